//! Writes one small conversation with what the IRC logs lack: a picture, a thread, reactions and a poll. Its people are invented.

use std::io::Cursor;

use stentor_cli_core::{cluster_file::ClusterFile, context, failure::Failure, session::failure};
use stentor_client::{Client, ClientError, ConversationId, Create, Details, Message, UserId, files::Upload};
use stentor_proto::ids::DeviceId;

const ID: &str = "saturday-hike";
const PICTURE: &[u8] = include_bytes!("ridge.png");
const POLL_TYPE: &str = "application/vnd.stentor.poll+json";
const POLL: &str = r#"{"question":"When do we start?","options":["7:00","8:30","10:00"]}"#;

/// Refused with `ALREADY_EXISTS` if an earlier run has written it.
pub(super) async fn write(cluster: &ClusterFile) -> Result<(), Failure> {
    let (id, people) = (ConversationId::new(ID)?, [UserId::new("Mia")?, UserId::new("Noah")?]);
    let guests = cluster.users.iter().map(|guest| UserId::new(&guest.user)).collect::<Result<Vec<_>, _>>()?;
    let (mia, noah) = (connect(cluster, &people[0]).await?, connect(cluster, &people[1]).await?);
    let written = async {
        let participants = guests.into_iter().chain([people[1].clone()]);
        mia.create_conversation(Create::group(participants).id(id.clone())).await.map_err(failure)?;
        let upload = Upload::new("ridge.png");
        let picture =
            mia.transfers().upload(&id, &upload, Cursor::new(PICTURE), drop).await.map_err(Failure::failed)?;
        talk(&id, (&mia, &noah), picture).await.map_err(failure)
    };
    let written = written.await;
    tokio::join!(mia.close(), noah.close());
    written
}

async fn connect(cluster: &ClusterFile, user: &UserId) -> Result<Client, Failure> {
    let token = context::mint(&cluster.signing_key, &cluster.app, user, Some(DeviceId::new("phone")?), false)?;
    let builder = Client::builder().ca_file(&cluster.ca).token(&token);
    let builder = cluster.gateways().into_iter().fold(builder, |builder, gateway| builder.gateway(gateway));
    Box::pin(builder.connect()).await.map_err(failure)
}

async fn talk(id: &ConversationId, (mia, noah): (&Client, &Client), picture: String) -> Result<(), ClientError> {
    let mut details = Details::default();
    details.title = Some("Saturday's hike".into());
    mia.update(id, details, None).await?;
    let ridge = mia.send_files(id, Message::text("This ridge, on Saturday?"), vec![picture]).await?.seq;
    for (client, reaction) in [(noah, "😍"), (noah, "👍"), (mia, "👍")] {
        client.react(id, ridge, reaction).await?;
    }
    noah.reply(id, ridge, Message::text("How long is the way up?")).await?;
    mia.reply(id, ridge, Message::text("Three hours, with a break at the lake.")).await?;
    let poll = noah.send(id, Message::bytes(POLL_TYPE, POLL)).await?.seq;
    mia.vote(id, poll, &[0]).await?;
    noah.vote(id, poll, &[1]).await.map(drop)
}
