//! Tests of uploads and of the files of messages, on in-memory rows. `raft-store/tests/operations/files.rs` mixes them with
//! deletion, retention, erasure and legal holds.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq},
    internal::{
        Actor, CompleteFile, Create, CreateFile, Due, ExpireUpload, Hold, Relate, RemoveUpload, Restrict, RunItem,
        Schedule, SendRun, command::Op,
    },
    record,
    v1::{ConversationKind, EntityKind, EventHeader, Relation, Restriction, TextEntity},
};

use super::*;
use crate::{
    apply::LEVEL,
    command,
    effect::Outcome,
    key::Kind,
    rows::{MemoryRows, Row},
    rules::{LEVEL_4, LEVEL_5},
    samples::key,
};

struct Group {
    rows: MemoryRows,
    now_ms: u64,
    level: ApplyLevel,
}

fn actor(user: &'static str) -> Option<Actor> {
    Some(Actor { user: user.into(), device: "d".into(), admin: false })
}

fn id(no: u32) -> String {
    format!("{no:016x}{no:016x}")
}

fn photo(no: u32) -> File {
    File { id: id(no), name: "海 \"1\".jpg".into(), size: 9, kind: 1, width: 4, height: 3, ..File::default() }
}

fn creation(user: &'static str, file: File) -> CreateFile {
    CreateFile { actor: actor(user), file: Some(Box::new(file)), key: vec![7; KEY_BYTES].into(), client_key: None }
}

fn item(files: &[u32]) -> RunItem {
    RunItem { files: files.iter().copied().map(id).collect(), ..RunItem::default() }
}

fn result(outcome: &Outcome) -> Result<u64, Reason> {
    match *outcome {
        Outcome::Accepted { seq, .. } => Ok(seq.0),
        Outcome::Refused { reason, .. } | Outcome::Barred { reason, .. } => Err(reason),
        _ => Ok(0),
    }
}

impl Group {
    /// Of ann, with bob. Its first message is event 3.
    fn new() -> Self {
        let mut group = Self { rows: MemoryRows::default(), now_ms: 1, level: LEVEL };
        let (kind, participants) = (ConversationKind::Group.into(), vec!["bob".into()]);
        group.apply(Op::Create(Create { actor: actor("ann"), kind, participants, ..Create::default() })).unwrap();
        group
    }

    fn outcomes(&mut self, op: Op) -> Vec<Outcome> {
        self.rows.applied(self.now_ms, self.level, &command::wrap("app".into(), "tea".into(), op)).outcomes
    }

    fn apply(&mut self, op: Op) -> Result<u64, Reason> {
        result(&self.outcomes(op)[0])
    }

    fn create(&mut self, user: &'static str, no: u32) -> Result<u64, Reason> {
        self.apply(Op::CreateFile(creation(user, photo(no))))
    }

    fn complete(&mut self, user: &'static str, file: File) -> Result<u64, Reason> {
        self.apply(Op::CompleteFile(CompleteFile { actor: actor(user), file: Some(Box::new(file)) }))
    }

    fn upload(&mut self, user: &'static str, no: u32) {
        self.create(user, no).unwrap();
        self.complete(user, photo(no)).unwrap();
    }

    fn remove(&mut self, user: &'static str, no: u32) -> Result<u64, Reason> {
        self.apply(Op::RemoveUpload(RemoveUpload { actor: actor(user), id: id(no), sent_as: None }))
    }

    fn send(&mut self, user: &'static str, item: RunItem) -> Result<u64, Reason> {
        self.apply(Op::SendRun(SendRun { actor: actor(user), items: vec![item], ..SendRun::default() }))
    }

    fn schedule(&mut self, no: u64, files: &[u32]) -> Result<u64, Reason> {
        let (item, at_ms) = (Some(item(files)), 9 * UNSENT_MS);
        self.apply(Op::Schedule(Schedule { actor: actor("ann"), item, at_ms, no, ..Schedule::default() }))
    }

    /// Lets time pass, and fires all timers of uploads, also those that are not due.
    fn wait(&mut self, ms: u64) {
        self.now_ms += ms;
        let timers = self.rows.rows.keys().filter(|key| key.kind() == Some(Kind::FileTimer));
        for sub in timers.map(|key| key.name().sub).collect::<Vec<_>>() {
            let [at_ms, no] = [&sub[..8], &sub[8..]].map(|number| u64::from_be_bytes(number.try_into().unwrap()));
            self.apply(Op::ExpireUpload(ExpireUpload { at_ms, no })).unwrap();
        }
    }

    fn file(&self, no: u32) -> Option<File> {
        let row = self.rows.rows.get(&Entity::conversation("app", "tea").file(&id(no)))?;
        if let Row::File(row) = row { row.file.clone() } else { None }
    }

    /// The numbers of files, timers and counters.
    fn counts(&self) -> [usize; 3] {
        let count = |kind| self.rows.rows.keys().filter(|key| key.kind() == Some(kind)).count();
        [Kind::File, Kind::FileTimer, Kind::Uploads].map(count)
    }

    fn record(&self, seq: u64) -> &[u8] {
        &self.rows.events[&(Entity::conversation("app", "tea"), Seq(seq))]
    }

    fn header(&self, seq: u64) -> EventHeader {
        record::header(self.record(seq)).unwrap()
    }
}

#[test]
fn a_message_takes_complete_uploads_of_its_sender_once() {
    let mut group = Group::new();
    group.upload("ann", 1);
    group.upload("ann", 2);
    group.create("ann", 3).unwrap();
    for (user, files, reason) in [
        ("ann", &[][..], Reason::EmptyBody),
        ("ann", &[1, 3][..], Reason::FileIncomplete),
        ("ann", &[1, 9][..], Reason::UnknownFile),
        ("ann", &[1, 1][..], Reason::Malformed),
        ("ann", &[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11][..], Reason::Malformed),
        ("bob", &[1][..], Reason::UnknownFile),
        ("eve", &[1][..], Reason::NotAParticipant),
    ] {
        assert_eq!(group.send(user, item(files)), Err(reason), "{user} {files:?}");
    }
    let keyed = |files: &[u32]| RunItem { client_key: key("k"), ..item(files) };
    assert_eq!([group.send("ann", keyed(&[2, 1])), group.send("ann", keyed(&[2, 1]))], [Ok(3); 2]);
    assert_eq!(group.send("ann", keyed(&[1, 2])), Err(Reason::ClientIdReused));
    assert_eq!(group.send("ann", item(&[1])), Err(Reason::UnknownFile));
    assert_eq!(group.header(3).files, [attachment(&photo(2)), attachment(&photo(1))]);
    assert_eq!(group.file(1), Some(File { sender: "ann".into(), seq: 3, ..photo(1) }));
    assert_eq!(record::header(&record::without_content(group.record(3)).unwrap()).unwrap().files, []);
    assert_eq!((group.remove("ann", 1), group.counts()), (Ok(0), [3, 1, 1]), "a sent file is no upload");
}

#[test]
fn two_sends_of_a_run_cannot_share_a_file() {
    let mut group = Group::new();
    group.upload("ann", 1);
    let run = |items| Op::SendRun(SendRun { actor: actor("ann"), send_no: 1, items, ..SendRun::default() });
    for _ in 0..2 {
        let outcomes = group.outcomes(run(vec![item(&[1]), item(&[1])]));
        assert_eq!(outcomes.iter().map(result).collect::<Vec<_>>(), [Ok(3), Err(Reason::UnknownFile)]);
    }
    assert_eq!(group.apply(run(vec![item(&[2])])), Err(Reason::SendNoTaken));
    assert_eq!(group.counts(), [1, 0, 0]);
}

#[test]
fn files_are_never_dropped_silently_below_level_5() {
    let mut group = Group { level: LEVEL_4, ..Group::new() };
    let items = vec![command::checked_item(RunItem { body: "hi".into(), ..item(&[1]) }, 100)];
    let run = SendRun { actor: actor("ann"), send_no: 1, items, ..SendRun::default() };
    let (app, tea) = (AppId::new("app").unwrap(), ConversationId::new("tea").unwrap());
    assert_eq!(group.apply(command::send_run(&app, &tea, run).op.unwrap()), Err(Reason::Malformed));
    assert_eq!(group.create("ann", 1), Err(Reason::Malformed));
}

#[test]
fn a_repeated_creation_names_the_first_file() {
    let mut group = Group::new();
    let keyed = |file| Op::CreateFile(CreateFile { client_key: key("k"), ..creation("ann", file) });
    assert_eq!(group.outcomes(keyed(photo(1))), [Outcome::Done]);
    let Outcome::LinkRepeated { salt, .. } = group.outcomes(keyed(photo(2))).remove(0) else { panic!("no repeat") };
    assert_eq!((id_of(salt), group.counts()), (id(1), [1, 1, 1]));
    assert_eq!(group.apply(keyed(File { size: 10, ..photo(1) })), Err(Reason::ClientIdReused));
    assert_eq!(group.create("bob", 1), Err(Reason::AlreadyExists));
}

#[test]
fn uploading_needs_the_right_to_send_and_is_bounded() {
    let mut group = Group::new();
    assert_eq!(group.create("eve", 1), Err(Reason::NotAParticipant));
    (1..=UPLOADS).for_each(|no| assert_eq!(group.create("bob", no), Ok(0)));
    assert_eq!([group.create("bob", 900), group.create("ann", 901)], [Err(Reason::TooManyUploads), Ok(0)]);
    group.remove("ann", 1).unwrap();
    assert!(group.file(1).is_some(), "it is bob's");
    group.remove("bob", 1).unwrap();
    assert_eq!(group.create("bob", 900), Ok(0));
    let restriction = Restriction::Mute.into();
    let mute = Restrict { actor: actor("ann"), user: "bob".into(), restriction, ..Restrict::default() };
    group.apply(Op::Restrict(mute)).unwrap();
    group.remove("bob", 2).unwrap();
    assert_eq!([group.create("bob", 902), group.complete("bob", photo(3))], [Err(Reason::Muted); 2]);
}

#[test]
fn a_second_completion_sets_only_the_thumbnail() {
    let mut group = Group::new();
    group.create("ann", 1).unwrap();
    let video = File { kind: 2, content_type: "video/mp4".into(), width: 0, height: 0, ..photo(1) };
    assert_eq!(group.complete("bob", video.clone()), Err(Reason::UnknownFile));
    group.complete("ann", File { name: "other".into(), size: 1, seq: 7, ..video.clone() }).unwrap();
    group.complete("ann", File { has_thumbnail: true, thumbhash: "blur".into(), ..photo(1) }).unwrap();
    group.complete("ann", video.clone()).unwrap();
    let poster = File { has_thumbnail: true, thumbhash: "blur".into(), width: 4, height: 3, ..video };
    assert_eq!(group.file(1), Some(File { sender: "ann".into(), ..poster }));
}

#[test]
fn a_thumbnail_makes_a_heic_file_a_picture_from_level_6() {
    for (level, media_type, kind) in [(LEVEL, "image/heif", 1), (LEVEL_5, "image/heif", 0), (LEVEL, "text/html", 0)] {
        let mut group = Group { level, ..Group::new() };
        let file = File { kind: 0, content_type: media_type.into(), ..photo(1) };
        group.create("ann", 1).unwrap();
        group.complete("ann", file.clone()).unwrap();
        group.complete("ann", File { has_thumbnail: true, ..file }).unwrap();
        assert_eq!(group.file(1).unwrap().kind, kind, "{media_type}");
    }
}

#[test]
fn descriptions_are_bounded_and_names_are_any_text() {
    let named = |name: &str| File { name: name.into(), ..photo(1) };
    for name in ["", "no extension", "../../etc/passwd", "<img src=x>", "שלום.pdf", &"é".repeat(127)] {
        assert_eq!(check(&named(name)), Ok(()), "{name}");
    }
    for (field, file) in [
        ("filename", named("a\r\nb")),
        ("filename", named("a\u{85}")),
        ("filename", named(&"é".repeat(128))),
        ("filetype", File { content_type: "a/b\n".into(), ..photo(1) }),
        ("id", File { id: "A".repeat(32), ..photo(1) }),
        ("kind", File { kind: 99, ..photo(1) }),
        ("size", File { size: u64::MAX, ..photo(1) }),
        ("waveform", File { waveform: vec![0; 129].into(), ..photo(1) }),
        ("thumbhash", File { thumbhash: vec![0; 65].into(), ..photo(1) }),
    ] {
        assert!(check(&file).unwrap_err().message.contains(&format!("`{field}`")), "{field}");
    }
}

#[test]
fn an_upload_expires_after_a_day_unless_a_scheduled_message_has_it() {
    let mut group = Group::new();
    (1..=3).for_each(|no| group.upload("ann", no));
    assert_eq!([group.schedule(11, &[2]), group.schedule(12, &[3])], [Ok(0); 2]);
    let taken = [group.schedule(13, &[2]), group.send("ann", item(&[2])), group.remove("ann", 2)];
    assert_eq!(taken, [Err(Reason::UnknownFile); 3]);
    group.wait(UNSENT_MS - 1);
    assert_eq!(group.counts(), [3, 3, 1]);
    (0..4).for_each(|_| group.wait(UNSENT_MS));
    assert_eq!((group.file(1), group.counts()), (None, [2, 2, 1]));
    let cancel = Schedule { actor: actor("ann"), cancel: true, no: 12, ..Schedule::default() };
    group.apply(Op::Schedule(cancel)).unwrap();
    group.wait(UNSENT_MS);
    let mut other = Group { rows: group.rows.clone(), ..group };
    assert_eq!(other.send("ann", item(&[3])), Ok(3), "a cancelled message frees its files");
    group.wait(9 * UNSENT_MS);
    assert_eq!(group.file(3), None);
    group.apply(Op::Due(Due { at_ms: 9 * UNSENT_MS, no: 1, ..Due::default() })).unwrap();
    assert_eq!((group.header(3).files, group.counts()), (vec![attachment(&photo(2))], [1, 0, 0]));
}

#[test]
fn only_a_message_with_files_can_lose_its_text_by_an_edit() {
    let mut group = Group::new();
    group.upload("ann", 1);
    group.send("ann", command::checked_item(RunItem { body: "look".into(), ..item(&[1]) }, 100)).unwrap();
    let (relation, author) = (Relation::Edit.into(), "ann".into());
    let edit = Relate { actor: actor("ann"), seq: 3, relation, author, ..Relate::default() };
    assert_eq!(group.apply(Op::Relate(edit.clone())), Err(Reason::EmptyBody));
    assert_eq!(group.apply(Op::Relate(Relate { has_files: true, ..edit })), Ok(4));
    assert_eq!(group.file(1).map(|file| file.seq), Some(3));
}

#[test]
fn an_edit_replaces_files_and_the_message_keeps_so_many() {
    let mut group = Group::new();
    (1..=105).for_each(|no| group.upload("ann", no));
    group.upload("bob", 200);
    group.send("ann", item(&[1])).unwrap();
    let about = |relation: Relation, files: &[u32]| {
        let (relation, author, files) = (relation.into(), "ann".into(), item(files).files);
        Op::Relate(Relate {
            actor: actor("ann"),
            seq: 3,
            relation,
            author,
            files,
            has_files: true,
            ..Relate::default()
        })
    };
    let hold = |release| Op::Hold(Hold { actor: Some(Actor { admin: true, ..actor("eve").unwrap() }), release });
    let stored =
        |group: &Group| (1..=105).filter(|&no| group.file(no).is_some_and(|it| it.seq == 3)).collect::<Vec<_>>();
    for taken in [1, 200] {
        assert_eq!(group.apply(about(Relation::Edit, &[taken])), Err(Reason::UnknownFile));
    }
    assert_eq!((group.apply(about(Relation::Edit, &[])), group.header(4).files), (Ok(4), Vec::new()));
    assert_eq!([&[2][..], &[]].map(|files| group.apply(about(Relation::Edit, files))), [Ok(5), Ok(6)]);
    assert_eq!((stored(&group), group.header(6).files), (vec![1, 2], vec![attachment(&photo(2))]));

    group.apply(hold(false)).unwrap();
    (3..=104).for_each(|no| assert!(group.apply(about(Relation::Edit, &[no])).is_ok()));
    assert_eq!(stored(&group).len(), 104);
    group.apply(hold(true)).unwrap();
    group.apply(about(Relation::Edit, &[105])).unwrap();
    assert_eq!(stored(&group), (1..=100).chain([105]).collect::<Vec<_>>());
    group.apply(about(Relation::Deleted, &[])).unwrap();
    assert_eq!(stored(&group), [0; 0]);
}

/// Released clients reject a larger header.
#[test]
fn the_largest_header_with_files_fits_a_record() {
    let mut group = Group::new();
    let files: Vec<u32> = (1..=PER_MESSAGE as u32).collect();
    for &no in &files {
        group.create("ann", no).unwrap();
        group.complete("ann", File { width: u32::MAX, height: u32::MAX, ..photo(no) }).unwrap();
    }
    let bold = |at| TextEntity { kind: EntityKind::Bold.into(), start: at, length: 1, ..TextEntity::default() };
    let full = RunItem {
        body: "x".repeat(200).into(),
        content_type: "x".repeat(128).into(),
        entities: (1..=100).map(bold).collect(),
        fields: (0..32).map(|no| (format!("{no:02}"), "x".repeat(43))).collect(),
        ..item(&files)
    };
    group.send("ann", command::checked_item(full, 200)).unwrap();
    // The longest ids of a user, a device and a client, and the numbers.
    let rest = 128 + 64 + 64 + 128;
    assert!(group.record(3).len() - record::PREFIX_BYTES - 200 + rest <= record::SMALL_HEADER_BYTES);
}

#[test]
fn a_staged_upload_needs_no_conversation_and_leads_to_its_copy_until_it_expires() {
    let (mut group, staged) = (Group::new(), staging::id("app", "ann"));
    let apply = |group: &mut Group, op: Op| {
        let made = command::wrap("app".into(), staged.clone().into(), op);
        result(&group.rows.outcome(group.now_ms, LEVEL, &made))
    };
    let create = Create { actor: actor("bob"), kind: ConversationKind::Group.into(), ..Create::default() };
    assert_eq!(apply(&mut group, Op::Create(create)), Err(Reason::BadId));
    assert_eq!(apply(&mut group, Op::CreateFile(creation("bob", photo(1)))), Err(Reason::UnknownConversation));
    for no in [1, 2] {
        assert_eq!(apply(&mut group, Op::CreateFile(creation("ann", photo(no)))), Ok(0));
    }
    let sent_as = Some(stentor_proto::internal::FileCopy { conversation: "tea".into(), id: id(9) });
    for _ in 0..2 {
        let sent = RemoveUpload { actor: actor("ann"), id: id(1), sent_as: sent_as.clone() };
        assert_eq!(apply(&mut group, Op::RemoveUpload(sent)), Ok(0));
    }
    let Some(Row::File(row)) = group.rows.rows.get(&Entity::conversation("app", &staged).file(&id(1))) else {
        panic!()
    };
    let file = row.file.as_ref().unwrap();
    assert_eq!((&row.sent_as, row.key.len(), file.size, file.name.as_str()), (&sent_as, KEY_BYTES / 2, 0, ""));
    assert_eq!(group.counts(), [2, 2, 1]);
    for (no, at_ms, left) in [(2, 1 + UNSENT_MS, [1, 1, 0]), (1, 1 + staging::FORWARD_MS, [0, 0, 0])] {
        group.now_ms = at_ms;
        assert_eq!(apply(&mut group, Op::ExpireUpload(ExpireUpload { at_ms, no })), Ok(0));
        assert_eq!(group.counts(), left);
    }
}
