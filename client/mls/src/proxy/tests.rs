//! Two devices use an encrypted conversation through the requests of a plain one.

mod erasure;

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use stentor_proto::{
    method::{Method, conversations, encryption, messages, search, users},
    reason::Reason,
    record,
    v1::{self, EntityKind, Relation, item::Item, request::Call, response},
};

use crate::{
    Device, Error, Result, UNDECRYPTABLE_TYPE,
    groups::Post,
    pb,
    testing::{Server, TestHost, block_on},
};

const ROOM: &str = "room";
const POLL: &str = "application/vnd.stentor.poll+json";

struct Person {
    host: Arc<TestHost>,
    device: Device,
}

fn pair() -> (Server, Person, Person) {
    let server = Server::new();
    let [ann, bob] = ["ann", "bob"].map(|user| {
        let host = server.host(user, "phone");
        let person = Person { device: host.open(), host };
        person.maintain(true);
        person
    });
    server.state().create(ROOM, &["ann", "bob"], true);
    (server, ann, bob)
}

fn text(text: &str) -> v1::Send {
    v1::Send { conversation: ROOM.into(), text: text.into(), ..<_>::default() }
}

fn refusal<T: std::fmt::Debug>(result: Result<T>) -> String {
    match result {
        Err(Error::Refused(refusal)) => refusal.reason,
        other => panic!("{other:?}"),
    }
}

impl Person {
    fn call<M: Method>(&self, request: M::Request) -> Result<M::Response> {
        block_on(self.device.call(M::into_call(request))).map(|result| M::from_result(result).unwrap())
    }

    fn driver<R: Message + Default>(&self, name: &str, request: &impl Message) -> R {
        let rpc =
            v1::Rpc { method: format!("/stentor.device.v1.Driver/{name}"), request: request.encode_to_vec().into() };
        let Ok(response::Result::Rpc(bytes)) = block_on(self.device.call(Call::Rpc(rpc))) else { panic!("{name}") };
        R::decode(bytes).unwrap()
    }

    fn maintain(&self, online: bool) -> u64 {
        self.driver::<pb::MaintainResponse>("Maintain", &pb::MaintainRequest { online, ..<_>::default() }).due_ms
    }

    fn send(&self, send: v1::Send) -> u64 {
        self.call::<messages::Send>(send).unwrap().seq
    }

    fn edit(&self, seq: u64, text: &str) -> Result<v1::RelateResponse> {
        self.call::<messages::Edit>(v1::EditRequest {
            conversation: ROOM.into(),
            seq,
            text: text.into(),
            ..<_>::default()
        })
    }

    fn react(&self, seq: u64, reaction: &str, remove: bool) -> u64 {
        let request =
            v1::ReactRequest { conversation: ROOM.into(), seq, reaction: reaction.into(), remove, ..<_>::default() };
        self.call::<messages::React>(request).unwrap().seq
    }

    fn vote(&self, seq: u64, choices: &[u32]) -> Result<v1::RelateResponse> {
        self.call::<messages::Vote>(v1::VoteRequest {
            conversation: ROOM.into(),
            seq,
            choices: choices.into(),
            ..<_>::default()
        })
    }

    /// Sends a payload without the sender's checks, as a modified client can.
    fn post_unchecked(&self, post: Post, payload: pb::Payload) -> u64 {
        let mut locked = block_on(self.device.lock(ROOM)).unwrap();
        let result = block_on(locked.group.post(&self.device.context, &self.device.identity, post, &payload, 0));
        locked.release(result).unwrap().seq
    }

    fn page(&self, seq: u64) -> v1::HistoryResponse {
        let request =
            v1::HistoryRequest { conversation: ROOM.into(), seqs: vec![seq], with_deleted: true, ..<_>::default() };
        self.call::<messages::History>(request).unwrap()
    }

    /// `None` for a hidden range.
    fn event(&self, seq: u64) -> Option<record::Event> {
        let Some(Item::Record(bytes)) = self.page(seq).items.remove(0).item else { return None };
        Some(decode(&bytes))
    }

    fn related(&self, seq: u64) -> v1::Related {
        self.page(seq).related.pop().unwrap_or_default()
    }

    fn search(&self, query: &str, after: &str, limit: u32) -> v1::SearchResponse {
        let (conversation, query, after) = (ROOM.into(), query.into(), after.into());
        self.call::<search::Messages>(v1::SearchRequest { conversation, query, after, limit, ..<_>::default() })
            .unwrap()
    }
}

fn decode(bytes: &Bytes) -> record::Event {
    record::decode(bytes, stentor_proto::ids::key_crc(b"app", ROOM.as_bytes())).unwrap()
}

fn has_reached(server: &Server, text: &str) -> bool {
    let encoded = |(_, call): &(_, Call)| v1::Request { id: 0, call: Some(call.clone()) }.encode_to_vec();
    server
        .state()
        .requests
        .iter()
        .map(encoded)
        .any(|bytes| bytes.windows(text.len()).any(|part| part == text.as_bytes()))
}

#[test]
fn no_content_reaches_the_server_and_the_same_check_finds_plain_text() {
    let (server, ann, bob) = pair();
    let link =
        v1::TextEntity { kind: EntityKind::Link.into(), start: 0, length: 6, value: "https://secret.example".into() };
    let fields = [("secret-name".to_owned(), "secret-value".to_owned())].into();
    let seq = ann.send(v1::Send {
        entities: vec![link.clone()],
        fields,
        content_type: "text/secret".into(),
        ..text("secret one")
    });
    ann.edit(seq, "secret two").unwrap();
    bob.react(seq, "secret-reaction", false);
    let draft = v1::SetViewRequest { conversation: ROOM.into(), draft: Some("secret draft".into()), ..<_>::default() };
    bob.call::<users::SetView>(draft).unwrap();
    let later = v1::ScheduleRequest { message: Some(text("secret later")), ..<_>::default() };
    assert_eq!(refusal(ann.call::<messages::Schedule>(later)), Reason::EncryptionRequired.code());
    assert_eq!(bob.search("SECRET two", "", 0).hits.len(), 1);

    let (event, related) = (bob.event(seq).unwrap(), bob.related(seq));
    assert_eq!((&event.body[..], &event.header.entities[..]), (&b"secret one"[..], &[link][..]));
    assert_eq!(
        (&event.header.fields["secret-name"][..], &event.header.content_type[..]),
        ("secret-value", &b"text/secret"[..])
    );
    assert_eq!(decode(&related.edit).body, "secret two");
    assert_eq!(related.reactions, [v1::Reaction { reaction: "secret-reaction".into(), count: 1, own: true }]);
    let shown =
        bob.call::<conversations::Show>(v1::ShowRequest { conversation: ROOM.into(), ..<_>::default() }).unwrap();
    assert_eq!(shown.view.unwrap().draft, "secret draft");
    assert!(!has_reached(&server, "secret"));

    server.state().create("plain", &["ann", "bob"], false);
    ann.send(v1::Send { conversation: "plain".into(), ..text("secret three") });
    assert!(has_reached(&server, "secret three"));
}

#[test]
fn a_server_that_denies_the_encryption_gets_no_plain_text() {
    let (server, ann, _) = pair();
    ann.send(text("first"));
    server.state().conversation(ROOM).encrypted_seq = 0;
    let ann = Person { device: ann.host.open(), host: ann.host };
    let _ = ann.call::<messages::Send>(text("secret"));
    let _ = ann.edit(2, "secret");
    assert!(!has_reached(&server, "secret"));
    let shown = ann.call::<conversations::Show>(v1::ShowRequest { conversation: ROOM.into(), ..<_>::default() });
    assert!(shown.unwrap().encrypted);
}

#[test]
fn a_device_without_a_stream_learns_of_the_switch() {
    let (server, ann, bob) = pair();
    let edit = |id: &str, seq, text: &str| {
        let request = v1::EditRequest { conversation: id.into(), seq, text: text.into(), ..<_>::default() };
        ann.call::<messages::Edit>(request).unwrap();
    };
    for id in ["refused", "offline", "later"] {
        server.state().create(id, &["ann", "bob"], false);
        let seq = ann.send(v1::Send { conversation: id.into(), ..text("plain") });
        bob.call::<encryption::Enable>(v1::EnableEncryptionRequest { conversation: id.into(), ..<_>::default() })
            .unwrap();
        match id {
            "refused" => edit(id, seq, "in the moment"),
            "offline" => _ = ann.maintain(false),
            _ => server.state().now_ms += 10_000,
        }
        edit(id, seq, "secret");
        let request = v1::HistoryRequest {
            conversation: id.into(),
            seqs: vec![server.state().conversation(id).head],
            ..<_>::default()
        };
        let Some(Item::Record(bytes)) = bob.call::<messages::History>(request).unwrap().items.remove(0).item else {
            panic!("{id}")
        };
        assert!(bytes.ends_with(b"secret") && !has_reached(&server, "secret"), "{id}");
    }
}

#[test]
fn reactions_and_votes_count_once_per_user() {
    let (_, ann, bob) = pair();
    let seq = ann.send(v1::Send { content_type: POLL.into(), ..text(r#"{"question":"Tea?","options":["yes","no"]}"#) });
    let added = ann.react(seq, "+1", false);
    assert_eq!((ann.react(seq, "+1", false), bob.react(seq, "+1", true)), (0, 0));
    assert_eq!(bob.event(added).unwrap().header.relation(), Relation::ReactionAdded);
    bob.react(seq, "+1", false);
    ann.react(seq, "+1", true);
    assert_eq!(ann.related(seq).reactions, [v1::Reaction { reaction: "+1".into(), count: 1, own: false }]);

    for (person, choice) in [(&ann, 0), (&bob, 0), (&bob, 1)] {
        person.vote(seq, &[choice]).unwrap();
    }
    assert_eq!(refusal(bob.vote(seq, &[0, 1])), Reason::BadVote.code());
    assert_eq!(refusal(ann.edit(seq, "other")), Reason::PollHasVotes.code());
    ann.call::<messages::EndPoll>(v1::EndPollRequest { conversation: ROOM.into(), seq, ..<_>::default() }).unwrap();
    assert_eq!(refusal(bob.vote(seq, &[0])), Reason::PollEnded.code());
    assert_eq!(bob.related(seq).poll, Some(v1::PollResult { votes: vec![1, 1], own: vec![1], voters: 2, ended: true }));
    let list = v1::ListReactionsRequest { conversation: ROOM.into(), seq, limit: 2, ..<_>::default() };
    let page = ann.call::<messages::ListReactions>(list).unwrap();
    assert_eq!((page.total, page.reactions.len(), &page.next[..]), (3, 2, "2"));
}

#[test]
fn receivers_check_what_the_server_cannot() {
    let (_, ann, bob) = pair();
    let seq = ann.send(text("mine"));
    ann.react(seq, "+1", false);
    let send = |id: &str| Post::Send(v1::Send { conversation: ROOM.into(), client_id: id.into(), ..<_>::default() });
    let message = pb::Payload { kind: v1::EventKind::Message.into(), body: "click".into(), ..<_>::default() };

    let script = v1::TextEntity { kind: EntityKind::Link.into(), start: 0, length: 5, value: "javascript:x".into() };
    let link = bob.post_unchecked(send("link"), pb::Payload { entities: vec![script], ..message.clone() });
    let event = ann.event(link).unwrap();
    assert_eq!((&event.header.content_type[..], &event.body[..]), (UNDECRYPTABLE_TYPE.as_bytes(), &b"INVALID"[..]));

    let edit = v1::EditRequest { conversation: ROOM.into(), seq, client_id: "edit".into(), ..<_>::default() };
    let payload =
        pb::Payload { relation: Relation::Edit.into(), about_seq: seq, body: "bob's".into(), ..<_>::default() };
    assert_eq!(ann.event(bob.post_unchecked(Post::Edit(edit), payload)), None);

    let annotation =
        v1::AnnotateRequest { conversation: ROOM.into(), seq, client_id: "remove".into(), ..<_>::default() };
    let (relation, reaction, subject) = (Relation::ReactionRemoved.into(), "+1".into(), "ann".into());
    let payload = pb::Payload { relation, about_seq: seq, reaction, subject, ..<_>::default() };
    assert_eq!(ann.event(bob.post_unchecked(Post::Annotate(annotation), payload)), None);
    let related = ann.related(seq);
    assert_eq!((related.edited_seq, related.reactions.len()), (0, 1));

    let (content_type, url) = ("image/svg+xml".into(), "https://tracker.example".into());
    let file = v1::File { id: "f".into(), kind: v1::FileKind::Picture.into(), content_type, url, ..<_>::default() };
    let post =
        v1::Send { conversation: ROOM.into(), client_id: "file".into(), files: vec!["f".into()], ..<_>::default() };
    let picture = bob.post_unchecked(Post::Send(post), pb::Payload { files: vec![file], ..message });
    assert_eq!(ann.event(picture).unwrap().header.files[0].kind(), v1::FileKind::Unspecified);
    assert!(!ann.host.holds("tracker.example"));
}

#[test]
fn a_search_pages_through_the_newest_first() {
    let (_, ann, bob) = pair();
    let seqs = ["tea 1", "coffee", "Tea 2", "téa 3"].map(|words| ann.send(text(words)));
    let first = bob.search("tea", "", 2);
    let second = bob.search("tea", &first.next, 2);
    let found: Vec<u64> = first.hits.iter().chain(&second.hits).map(|hit| hit.event.as_ref().unwrap().seq).collect();
    assert_eq!((found, &second.next[..]), (vec![seqs[3], seqs[2], seqs[0]], ""));
}
