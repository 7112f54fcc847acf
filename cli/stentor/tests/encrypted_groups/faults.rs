//! Devices join, leave, commit and send while leaders, gateways and devices are killed. Each must read every message of its
//! user's time in the conversation. At the end, a new device reads the history with the recovery key, a removed one reads
//! nothing later, and one that is slipped in is flagged.

use std::{
    collections::{BTreeMap, BTreeSet},
    process::Child,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use stentor_client::{About, Client, Event, EventKind, Message, Role, encryption::WarningKind};
use stentor_proto::ids::{SLOTS, Slot};
use tokio::runtime::Runtime;

use super::{
    World, chat, create,
    device::{self, END, Process},
    events, intruders, text, texts, until, user,
};
use crate::support::{DEADLINE, eventually, processes::APP};

/// The counts are of the whole run.
struct Size {
    users: usize,
    /// So many users have a second device.
    second_devices: usize,
    messages: usize,
    /// Each adds or removes a user and kills a device.
    rounds: usize,
    /// Leaders and gateways take turns.
    node_kills: usize,
}

#[derive(Default)]
struct Run {
    /// The seq of each acknowledged text.
    acknowledged: Mutex<BTreeMap<String, u64>>,
    unreadable: Arc<Mutex<Vec<(Value, Value)>>>,
    children: Mutex<BTreeMap<usize, Arc<Mutex<Child>>>>,
    /// No further message is begun while this many are acknowledged, so that the faults keep pace.
    allowed: AtomicUsize,
    over: AtomicBool,
    device_kills: AtomicUsize,
}

/// Ends the senders, also after a panic.
struct Over<'a>(&'a Run);

impl Drop for Over<'_> {
    fn drop(&mut self) {
        self.0.over.store(true, Ordering::Relaxed);
    }
}

impl Run {
    fn count(&self) -> usize {
        self.acknowledged.lock().unwrap().len()
    }

    fn start(&self, at: usize, settings: &Value) -> Process {
        let process = Process::start(settings, &self.unreadable);
        self.children.lock().unwrap().insert(at, Arc::clone(&process.child));
        process
    }

    /// Sends until the run is over. After a kill, it starts the device again and repeats the open send.
    fn drive(&self, at: usize, settings: &Value) -> Process {
        let (_over, mut process, mut number) = (Over(self), self.start(at, settings), 0);
        while !self.over.load(Ordering::Relaxed) {
            if self.count() >= self.allowed.load(Ordering::Relaxed) {
                std::thread::sleep(Duration::from_millis(10));
                continue;
            }
            number += 1;
            let text = format!("d{at}-{number}");
            let answer = self.ask(at, settings, &mut process, &text);
            if let Some(seq) = answer["seq"].as_u64() {
                self.acknowledged.lock().unwrap().insert(text, seq);
            } else {
                // After a lost attempt, the SDK reports this refusal as an unknown outcome.
                let error = answer["error"].as_str().unwrap();
                assert!(error.contains("NOT_A_PARTICIPANT") || error.contains("not a participant"), "{text}: {answer}");
                std::thread::sleep(Duration::from_millis(200));
            }
        }
        process
    }

    fn ask(&self, at: usize, settings: &Value, process: &mut Process, command: &str) -> Value {
        loop {
            if let Some(answer) = process.ask(command) {
                return answer;
            }
            self.device_kills.fetch_add(1, Ordering::Relaxed);
            *process = self.start(at, settings);
        }
    }

    fn wait_for(&self, count: usize) {
        let began = Instant::now();
        while self.count() < count {
            assert!(!self.over.load(Ordering::Relaxed), "a device has failed");
            assert!(began.elapsed() < 2 * DEADLINE, "stuck at {} messages", self.count());
            std::thread::sleep(Duration::from_millis(5));
        }
    }
}

fn leader(world: &World) -> String {
    let shard = 1 + Slot::of(APP, "chat").0 / (SLOTS / 2);
    eventually("the conversation's shard has a leader", || {
        let shards = world.run("admin shards").rows();
        let row = shards.iter().find(|row| row["shard"] == shard)?;
        row["leader"].as_str().filter(|name| name.starts_with("broker")).map(str::to_owned)
    })
}

/// Causes the faults. In the end all users are participants.
fn disturb(world: &World, runtime: &Runtime, owner: &Client, run: &Run, size: &Size) {
    let (_over, mut outside, mut down) = (Over(run), BTreeSet::from([size.users - 1]), None::<String>);
    let toggle = |outside: &mut BTreeSet<usize>, number: usize| {
        let (chat, user) = (chat(), user(&format!("u{number}")));
        if outside.remove(&number) {
            runtime.block_on(owner.add(&chat, &user, Role::Writer)).unwrap();
        } else {
            outside.insert(number);
            runtime.block_on(owner.remove(&chat, &user)).unwrap();
        }
    };
    let (step, nodes_every) = (size.messages / size.rounds, size.rounds / size.node_kills);
    for round in 0..size.rounds {
        run.allowed.store((round + 1) * step, Ordering::Relaxed);
        run.wait_for(round * step + step / 2);
        if let Some(child) = run.children.lock().unwrap().get(&(round * 7 % (size.users + size.second_devices))) {
            child.lock().unwrap().kill().unwrap();
        }
        if round % nodes_every == 0 {
            down.iter().for_each(|node| drop(world.run(&format!("cluster start {node}")).well()));
            let kill = round / nodes_every;
            let node = if kill % 2 == 0 { leader(world) } else { format!("gateway-{}", 1 + kill / 2 % 2) };
            world.run(&format!("cluster kill {node}")).well();
            down = Some(node);
        }
        // The user who has been outside returns in every other round. The first user stays.
        let returning =
            outside.first().copied().filter(|_| round % 2 == 0 && (round == 0 || outside.len() > size.users / 8));
        toggle(&mut outside, returning.unwrap_or(1 + round * 5 % (size.users - 1)));
    }
    run.wait_for(size.messages);
    down.iter().for_each(|node| drop(world.run(&format!("cluster start {node}")).well()));
    for number in outside.clone() {
        toggle(&mut outside, number);
    }
}

/// The texts that were sent while this user was a participant.
fn expected(log: &[Event], name: &str, mut inside: bool) -> Vec<String> {
    let mut texts = Vec::new();
    for event in log {
        if &*event.subject == name {
            inside = event.kind == EventKind::ParticipantAdded;
        }
        texts.extend(text(event).filter(|_| inside));
    }
    texts
}

/// Makes the keys of all devices. Returns their users and settings, and the recovery key of the first user.
async fn enroll(world: &World, size: &Size) -> (Vec<(String, Value)>, String) {
    let (mut devices, mut first_key) = (Vec::new(), None);
    for number in 0..size.users {
        let name = format!("u{number}");
        let phone = world.connect(&name, "phone").await;
        devices.push((name.clone(), device::settings(world, &name, "phone", 1 + number % 2)));
        if number == 0 {
            first_key = Some(phone.keys().create_recovery_key().await.unwrap());
        } else if number <= size.second_devices {
            // These two share an archive. The other users have one device, so nothing makes up for what it fails to decrypt.
            let laptop = world.connect(&name, "laptop").await;
            phone.keys().approve(&laptop.keys().status().await.unwrap().approval_code).await.unwrap();
            assert!(laptop.keys().status().await.unwrap().approved);
            laptop.close().await;
            devices.push((name.clone(), device::settings(world, &name, "laptop", 2 - number % 2)));
        }
        phone.close().await;
    }
    (devices, first_key.unwrap())
}

/// A new device of the first user reads nothing old until it has the recovery key.
async fn recover(world: &World, key: &str, all: &[String]) {
    let phone = world.connect("u0", "phone").await;
    phone.keys().sync_archive().await.unwrap();
    phone.close().await;
    let new = world.connect("u0", "new").await;
    assert_eq!(texts(&new).await, vec!["!NOT_APPROVED"; all.len()]);
    assert!(new.keys().recover(key).await.unwrap().approved);
    assert!(texts(&new).await == all, "the new device reads the old history");
}

/// The user stays a participant, so the removed device gets the later ciphertext. It still has its keys.
async fn remove_device(world: &World, owner: &Client, name: &str, mut before: Vec<String>) {
    let member = format!("{name}/phone");
    assert!(intruders::devices(owner).await.contains(&member));
    Box::pin(intruders::remove_device(world, name, "phone")).await;
    until("the device is out", async || (!intruders::devices(owner).await.contains(&member)).then_some(())).await;
    owner.send(&chat(), Message::text("later")).await.unwrap();
    let read = texts(&world.connect(name, "phone").await).await;
    before.push("!NOT_A_MEMBER".into());
    assert!(read == before, "{} of {} texts, and the last is {:?}", read.len(), before.len(), read.last());
}

async fn slip_in(world: &World, owner: &Client) {
    assert!(intruders::warnings(owner).await.is_empty());
    Box::pin(intruders::slip_in(world, "u1")).await;
    let warnings = until("the device is flagged", async || {
        assert!(!intruders::devices(owner).await.contains(&"u1/bug".into()));
        Some(intruders::warnings(owner).await).filter(|warnings| !warnings.is_empty())
    });
    assert_eq!(warnings.await, [(WarningKind::UnapprovedDevice, "u1".into(), "bug".into())]);
}

/// No stream has shown a message as undecryptable, or has hidden one of `wanted`, the messages of its user's time.
fn check_stream(run: &Run, store: &Value, wanted: &BTreeSet<u64>) {
    for (_, line) in run.unreadable.lock().unwrap().iter().filter(|(of, _)| of == store) {
        let seqs = line["from"].as_u64().unwrap()..=line["to"].as_u64().unwrap();
        assert!(line["unreadable"] == "hidden" && wanted.range(seqs).next().is_none(), "{store}: {line}");
    }
}

fn check(size: &Size) {
    let (world, runtime, run, began) = (World::start(3, 2), Runtime::new().unwrap(), Run::default(), Instant::now());
    let (devices, key) = runtime.block_on(Box::pin(enroll(&world, size)));
    let owner =
        runtime.block_on(Box::pin(super::publish(world.builder("owner", "desk").gateway(world.0.quic("gateway-2")))));
    let founders = Vec::from_iter((0..size.users - 1).map(|number| format!("u{number}")));
    runtime.block_on(Box::pin(create(&owner, founders.iter().map(String::as_str))));
    let processes: Vec<Process> = std::thread::scope(|scope| {
        let run = &run;
        let threads =
            devices.iter().enumerate().map(|(at, (_, settings))| scope.spawn(move || run.drive(at, settings)));
        let threads = Vec::from_iter(threads);
        disturb(&world, &runtime, &owner, run, size);
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    });

    runtime.block_on(Box::pin(owner.send(&chat(), Message::text(END)))).unwrap();
    let log = runtime.block_on(Box::pin(events(&owner)));
    let all = Vec::from_iter(log.iter().filter_map(text));
    let seqs = BTreeMap::from_iter(log.iter().filter_map(|event| Some((text(event)?, event.seq.0))));
    assert_eq!(all.iter().find(|text| text.starts_with('!')), None);
    assert_eq!(seqs.len(), all.len(), "a message has arrived twice");
    assert!(run.acknowledged.lock().unwrap().iter().all(|(text, seq)| seqs.get(text) == Some(seq)));
    let mut read = 0;
    for (at, ((name, settings), mut process)) in devices.iter().zip(processes).enumerate() {
        // Its stream has then reported everything, and has not been helped by the read below.
        assert_eq!(run.ask(at, settings, &mut process, END), json!(true));
        let texts: Vec<String> = serde_json::from_value(run.ask(at, settings, &mut process, "texts")).unwrap();
        let wanted = expected(&log, name, founders.contains(name));
        let difference = texts.iter().zip(&wanted).find(|(text, wanted)| text != wanted);
        assert_eq!((difference, texts.len()), (None, wanted.len()), "{}", settings["store"]);
        assert_eq!(run.ask(at, settings, &mut process, "warnings"), json!([]));
        check_stream(&run, &settings["store"], &wanted.iter().map(|text| seqs[text]).collect());
        read += texts.len();
    }
    let commits = log.iter().filter(|event| matches!(event.about, Some(About::Commit { .. }))).count();
    let resets = log.iter().filter(|event| event.about == Some(About::Commit { reset: true })).count();
    let kills = run.device_kills.load(Ordering::Relaxed);
    assert!(commits >= size.rounds / 2 && kills >= size.rounds / 2 && resets == 0, "{commits} {kills} {resets}");
    runtime.block_on(Box::pin(recover(&world, &key, &all)));
    let last = format!("u{}", size.users - 1);
    runtime.block_on(Box::pin(remove_device(&world, &owner, &last, expected(&log, &last, false))));
    runtime.block_on(Box::pin(slip_in(&world, &owner)));
    println!(
        "{} devices, {} messages, {read} readings, {commits} commits, {kills} kills of devices, {} of nodes, {:.0?}",
        devices.len(),
        all.len(),
        size.node_kills,
        began.elapsed()
    );
}

#[test]
fn five_devices_read_everything_under_kills() {
    check(&Size { users: 4, second_devices: 1, messages: 120, rounds: 6, node_kills: 2 });
}

#[test]
#[ignore = "takes minutes; `make encryption-test` runs it"]
fn twenty_devices_read_10_000_messages_under_kills() {
    check(&Size { users: 16, second_devices: 4, messages: 10_000, rounds: 100, node_kills: 20 });
}
