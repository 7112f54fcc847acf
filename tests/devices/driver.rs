//! The Rust SDK behind the commands of conftest.py.

use std::{error::Error, io::BufRead};

use stentor_client::{
    Client, ClientError, ConversationId, Create, EventKind, Extras, Incoming, Item, Message, SendOptions, Seq,
    Timeline, TimelineOptions, UserId,
    files::Upload,
    rpc,
    store::{LocalFile, MessageChange},
};
use tokio::sync::mpsc;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const UNSUPPORTED: &str = "UNSUPPORTED";

struct Device {
    client: Client,
    log: Vec<String>,
    timeline: Option<Timeline>,
}

fn text_of(event: Option<rpc::Event>) -> String {
    if let Some(rpc::event::Content::Text(text)) = event.and_then(|event| event.content) { text } else { String::new() }
}

fn line_of(item: &Item) -> Option<String> {
    let Item::Event(event) = item else { return None };
    let reactions = event.related.iter().flat_map(|related| &related.reactions);
    let text = String::from_utf8_lossy(&event.body).into_owned();
    (event.kind == EventKind::Message).then(|| reactions.fold(text, |line, it| format!("{line} {}", it.reaction)))
}

impl Device {
    async fn open(folder: &str, gateway: &str) -> Result<Self> {
        let token = format!("{folder}/token");
        let builder = (Client::builder().gateway(gateway).ca_file("ca.pem"))
            .token_source(move || std::future::ready(std::fs::read_to_string(&token).map_err(|why| why.to_string())))
            .follow_all()
            .skip_history()
            .max_backlog(200)
            .store(format!("{folder}/store"))
            .encryption();
        Ok(Self { client: Box::pin(builder.open()).await?, log: Vec::new(), timeline: None })
    }

    async fn receive(&mut self, incoming: Incoming) -> Result<()> {
        match &incoming {
            Incoming::Connected { .. } => self.log.push("online".into()),
            Incoming::Disconnected { .. } => self.log.push("offline".into()),
            Incoming::UpToDate => self.log.push("up-to-date".into()),
            Incoming::HistorySkipped { conversation, upto, .. } => self.client.delivered(conversation, *upto),
            Incoming::Event { conversation, event } => {
                if event.kind == EventKind::Message {
                    self.log.push(format!("message {}", String::from_utf8_lossy(&event.body)));
                }
                self.client.delivered(conversation, event.seq);
            }
            _ => {}
        }
        if let Some(timeline) = &mut self.timeline
            && timeline.apply(&incoming)
        {
            timeline.refresh().await?;
        }
        Ok(())
    }

    async fn query(&mut self, words: &[&str]) -> Result<Vec<String>> {
        let client = &self.client;
        Ok(match *words {
            ["log"] => self.log.clone(),
            ["pending"] => vec![(client.pending_sends().len() + client.pending_changes().len()).to_string()],
            ["shown"] => self.timeline.iter().flat_map(Timeline::items).filter_map(line_of).collect(),
            ["inbox"] => {
                let line = |entry: rpc::InboxEntry| {
                    let conversation = entry.conversation.unwrap_or_default();
                    format!("{} {} {}", conversation.conversation, conversation.unread, text_of(entry.last_message))
                };
                client.inbox("", 0).await?.entries.into_iter().map(line).collect()
            }
            ["profile", user] => {
                client.profiles(&[UserId::new(user)?]).await?.into_iter().filter_map(|it| it.profile?.name).collect()
            }
            ["search", query] => client.search(query, "").await?.hits.into_iter().map(|it| text_of(it.event)).collect(),
            ["approved"] => vec![client.keys().status().await?.approved.to_string()],
            ["encrypt", user] => {
                vec![client.create_encrypted(Create::direct(UserId::new(user)?)).await?.conversation.to_string()]
            }
            ["send", id, text] => {
                vec![client.send(&ConversationId::new(id)?, Message::text(text)).await?.seq.to_string()]
            }
            ["reply", id, root, text] => {
                let options = SendOptions { reply_to: Some(Seq(root.parse()?)), ..SendOptions::default() };
                let (id, extras) = (ConversationId::new(id)?, Extras::default().field("stentor.thread", "only"));
                vec![client.send_with_extras(&id, Message::text(text), options, extras).await?.seq.to_string()]
            }
            ["reconnect"] => client.reconnect().await.map(|()| Vec::new())?,
            ["older"] => self.timeline.as_mut().ok_or("no timeline")?.older().await.map(|()| Vec::new())?,
            [name, id, ref rest @ ..] => self.act(name, &ConversationId::new(id)?, rest).await.map(|()| Vec::new())?,
            _ => return Err(UNSUPPORTED.into()),
        })
    }

    /// The commands about a conversation that return nothing.
    async fn act(&mut self, name: &str, id: &ConversationId, words: &[&str]) -> Result<()> {
        let client = &self.client;
        let change = async |seq: &str, change| -> Result<()> {
            Ok(client.enqueue_change(id, Seq(seq.parse()?), change).await.map(drop)?)
        };
        let mut options = TimelineOptions::default();
        (options.folded, options.without_thread_replies) = (true, true);
        match (name, words) {
            ("enqueue", [text, paths @ ..]) => {
                let files = paths.iter().map(|path| LocalFile::new(path, Upload::new("file"))).collect();
                client.enqueue_with_files(id, Message::text(*text), <_>::default(), <_>::default(), files).await?;
            }
            ("edit", [seq, text]) => {
                change(seq, MessageChange::Edit(Message::text(*text), Vec::new(), <_>::default())).await?;
            }
            ("delete", [seq]) => change(seq, MessageChange::Delete).await?,
            ("react", [seq, reaction]) => change(seq, MessageChange::React((*reaction).into())).await?,
            ("read", [seq]) => client.read(id, Seq(seq.parse()?)),
            ("show", thread) => {
                options.thread = thread.first().map(|root| root.parse()).transpose()?.map(Seq);
                self.timeline.insert(client.timeline(id, options)).latest().await?;
            }
            ("watch", []) => self.timeline.insert(client.live_room(id, options).await?).latest().await?,
            ("download", [file, path]) => {
                client.transfers().download(id, file, .., tokio::fs::File::create(path).await?, drop).await?;
            }
            _ => return Err(UNSUPPORTED.into()),
        }
        Ok(())
    }
}

async fn run(device: &mut Option<Device>, words: &[&str]) -> Result<Vec<String>> {
    if !matches!(words, ["open" | "close", ..]) {
        return Box::pin(device.as_mut().ok_or("no client")?.query(words)).await;
    }
    if let Some(old) = device.take() {
        old.client.close().await;
    }
    if let ["open", folder, gateway, _] = words {
        *device = Some(Device::open(folder, gateway).await?);
    }
    Ok(Vec::new())
}

#[tokio::main]
async fn main() -> Result<()> {
    let (sender, mut lines) = mpsc::unbounded_channel();
    std::thread::spawn(move || std::io::stdin().lock().lines().try_for_each(|line| sender.send(line)));
    let mut device: Option<Device> = None;
    loop {
        let line = tokio::select! {
            Some(incoming) = async { device.as_ref()?.client.next().await } => {
                Box::pin(device.as_mut().ok_or("no client")?.receive(incoming)).await?;
                continue;
            }
            line = lines.recv() => match line {
                Some(line) => line?,
                None => return Ok(()),
            },
        };
        match run(&mut device, &line.split('\t').collect::<Vec<_>>()).await {
            Ok(values) => println!("{}", [vec!["ok".into()], values].concat().join("\t")),
            Err(error) => match error.downcast_ref().and_then(ClientError::refusal) {
                Some(refusal) => println!("error\t{}", refusal.reason),
                None => println!("error\t{error}"),
            },
        }
    }
}
