//! The Rust snippets of the manual of `8316c18f`, as printed. They must compile unchanged with every later SDK. The
//! imports and the signatures supply what the manual leaves to the reader.

use stentor_client::{Client, ConversationId, Create, Event, Item, Message, TimelineOptions, UserId};

type Outcome = Result<(), Box<dyn std::error::Error>>;

fn draw<'a>(_: impl Iterator<Item = &'a Item>) {}

async fn fetch_token() -> Result<String, String> {
    Ok(String::new())
}

async fn timeline(client: &Client, conversation: ConversationId) -> Outcome {
    let mut options = TimelineOptions::default();
    options.folded = true; // a load brings 30 messages, and the joins between them
    let mut timeline = client.timeline(&conversation, options);
    timeline.latest().await?;
    while let Some(incoming) = client.next().await {
        if timeline.apply(&incoming) {
            timeline.refresh().await?;
            draw(timeline.items());
        }
    }
    Ok(())
}

async fn files(client: &Client, chat: ConversationId, event: Event) -> Outcome {
    use stentor_client::files::Upload;

    let photo = tokio::fs::File::open("cup.jpg").await?;
    let id = client.transfers().upload(&chat, &Upload::new("cup.jpg"), photo, |at| println!("{}/{}", at.done, at.total)).await?;
    client.send_files(&chat, Message::text("look"), vec![id]).await?;

    for file in client.files(&chat, &event.extras().files).await? {
        let target = tokio::fs::File::create(&file.id).await?; // `file.name` is the sender's: never use it as a path
        client.transfers().download(&chat, &file.id, .., target, |_| ()).await?;
    }
    Ok(())
}

async fn any_method(client: &Client) -> Outcome {
    use stentor_client::rpc::{ShowRequest, conversations::Show};

    let mut request = ShowRequest::default();
    request.conversation = "general".into();
    let conversation = client.call::<Show>(request).await?;
    Ok(())
}

async fn offline(address: String, conversation: ConversationId) -> Outcome {
    let builder = Client::builder().gateway(address).token_source(fetch_token).follow_all().skip_history().max_backlog(200);
    let client = builder.store("ann/device.db").open().await?;      // needs no network and no token
    let inbox = client.inbox("", 0).await?;
    client.send_pipelined(&conversation, Message::text("hello")).await?;   // on disk when it returns
    Ok(())
}

async fn encryption(token: String) -> Outcome {
    let client = Client::builder().gateway("chat.example:443").token(token).store("ann.db").encryption().connect().await?;
    let tea = client.create_encrypted(Create::group([UserId::new("bob")?])).await?.conversation;
    client.send(&tea, Message::text("only for bob")).await?;
    Ok(())
}
