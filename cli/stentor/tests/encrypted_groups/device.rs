//! A device in a process of its own, so that it can be killed. The process is this test program. It takes a command on each
//! line of its input, and answers on lines that begin with `> `.

use std::{
    io::{BufRead, BufReader, Write},
    process::{Child, ChildStdin, Command, Stdio},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
};

use serde_json::{Value, json};
use stentor_client::{Client, ClientId, Incoming, Message};

use super::{World, chat, text, texts, until};
use crate::support::{DEADLINE, cluster_file};

const SETTINGS: &str = "ENCRYPTED_DEVICE";
/// The text of a run's last message, and the command that waits until the stream has brought it.
pub(super) const END: &str = "end";
static HAS_END: AtomicBool = AtomicBool::new(false);

/// A running device. It is killed when dropped.
pub(super) struct Process {
    pub(super) child: Arc<Mutex<Child>>,
    input: ChildStdin,
    answers: mpsc::Receiver<Value>,
}

impl Process {
    /// Whatever its stream hides or shows as undecryptable is added to `unreadable`, with the device's store.
    pub(super) fn start(settings: &Value, unreadable: &Arc<Mutex<Vec<(Value, Value)>>>) -> Self {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["--exact", "encrypted_groups::device::process", "--ignored", "--nocapture"]);
        let mut child =
            command.env(SETTINGS, settings.to_string()).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let (input, output) = (child.stdin.take().unwrap(), child.stdout.take().unwrap());
        let ((sender, answers), unreadable) = (mpsc::channel(), Arc::clone(unreadable));
        let store = settings["store"].clone();
        std::thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                // A kill can cut a line short.
                match line.strip_prefix("> ").and_then(|json| serde_json::from_str::<Value>(json).ok()) {
                    Some(line) if line["unreadable"].is_string() => {
                        unreadable.lock().unwrap().push((store.clone(), line))
                    }
                    Some(line) => drop(sender.send(line)),
                    None => {}
                }
            }
        });
        Self { child: Arc::new(Mutex::new(child)), input, answers }
    }

    /// `None` if the process has been killed.
    pub(super) fn ask(&mut self, command: &str) -> Option<Value> {
        writeln!(self.input, "{command}").ok()?;
        match self.answers.recv_timeout(2 * DEADLINE) {
            Err(mpsc::RecvTimeoutError::Timeout) => panic!("no answer to {command}"),
            Ok(answer) => Some(answer),
            Err(mpsc::RecvTimeoutError::Disconnected) => {
                let status = self.child.lock().unwrap().wait().unwrap();
                assert_eq!(status.code(), None, "the device has ended by itself");
                None
            }
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Ok(mut child) = self.child.lock() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// `first` is the gateway that the device tries first, 1 or 2.
pub(super) fn settings(world: &World, user: &str, device: &str, first: usize) -> Value {
    let file = cluster_file(&world.0.dir);
    let gateways = [first, 3 - first].map(|n| world.0.quic(&format!("gateway-{n}")).to_string());
    json!({ "gateways": gateways, "ca": file["ca"], "token": world.0.token(user, device), "store": world.store(user, device) })
}

fn answer(line: &Value) {
    println!("\n> {line}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "not a test: the process that `Process::start` runs"]
async fn process() {
    let Ok(settings) = std::env::var(SETTINGS) else { return };
    let settings: Value = serde_json::from_str(&settings).unwrap();
    let field = |name: &str| settings.pointer(name).and_then(Value::as_str).unwrap();
    let builder = Client::builder().gateway(field("/gateways/0")).gateway(field("/gateways/1")).ca_file(field("/ca"));
    let builder =
        builder.token(field("/token")).store(field("/store")).encryption().follow_all().request_timeout(DEADLINE);
    let client = Box::pin(builder.open()).await.unwrap();
    let reader = client.clone();
    tokio::spawn(async move {
        while let Some(incoming) = reader.next().await {
            match incoming {
                Incoming::Event { conversation, event } => {
                    if let Some(text) = text(&event).filter(|text| text.starts_with('!')) {
                        answer(&json!({ "unreadable": text, "from": event.seq.0, "to": event.seq.0 }));
                    }
                    HAS_END.fetch_or(text(&event).as_deref() == Some(END), Ordering::Relaxed);
                    reader.delivered(&conversation, event.seq);
                }
                Incoming::Hidden { hidden, .. } => {
                    answer(&json!({ "unreadable": "hidden", "from": hidden.from.0, "to": hidden.to.0 }));
                }
                _ => {}
            }
        }
    });
    // This thread is no worker of the runtime, so it may block.
    for command in std::io::stdin().lines().map_while(Result::ok) {
        answer(&Box::pin(obey(&client, &command)).await);
    }
}

async fn obey(client: &Client, command: &str) -> Value {
    match command {
        END => until("the stream has the end", async || HAS_END.load(Ordering::Relaxed).then_some(json!(true))).await,
        "texts" => json!(texts(client).await),
        "warnings" => {
            json!(client.keys().warnings().await.unwrap().iter().map(|it| format!("{it:?}")).collect::<Vec<_>>())
        }
        text => match client.send(&chat(), Message::text(text).client_id(ClientId::new(text).unwrap())).await {
            Ok(sent) => json!({ "seq": sent.seq.0 }),
            Err(error) => json!({ "error": error.to_string() }),
        },
    }
}
