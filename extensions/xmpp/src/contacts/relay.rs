//! Carries stanzas that are not stored from one client to another, as addressed signals in their direct conversation.
//! Blocks, the app's policy and rates apply as to any signal. Signals can be lost, so each is repeated until the other
//! session acknowledges it.
//!
//! Any client can forge such a signal. The receiving session takes the sender from the signal, never from the stanza, and
//! passes on nothing that only a server or a stored message may say.

use std::{collections::VecDeque, sync::Arc};

use futures_util::future::{Either, select};
use stentor_flow::limits::SIGNAL_BYTES;
use stentor_proto::{
    Bytes,
    ids::{ConversationId, DeviceId, UserId},
    method::{conversations, messages},
    reason::Reason,
    v1::{ConversationKind, CreateRequest, Refusal, Signal, Signaled},
};
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::{directed, watch::RESOURCE};
use crate::{
    disco,
    dispatch::{Pending, is_response, response},
    error::{Condition, StanzaError},
    jid::{self, Target},
    ns,
    session::Session,
    xml::{self, Element, Node},
};

/// The body is an [`Id`] and the stanza's XML. Its `from` and `to` have only the suffixes of the two resources.
const STANZA_TYPE: &str = "application/vnd.stentor.xmpp-stanza";
/// The body is the stanza's [`Id`].
const ACK_TYPE: &str = "application/vnd.stentor.xmpp-ack";

/// The wait after each attempt. The first ones are short, because both sessions follow a new conversation only a moment
/// after its creation.
const ACK_TIMEOUTS_MS: [u64; 7] = [50, 100, 200, 400, 750, 1_000, 1_500];
/// Of each: unacknowledged stanzas, recent recipients, acknowledgements in flight, and ids that are kept to drop duplicates.
const CAPACITY: usize = 64;

/// Prefixes of the namespaces in which only a server or a stored message speaks.
const RESERVED: &[&str] = &[
    "eu.siacs.conversations.axolotl",
    "http://jabber.org/protocol/address",
    "http://jabber.org/protocol/muc",
    "http://jabber.org/protocol/nick",
    "http://jabber.org/protocol/pubsub",
    "http://jabber.org/protocol/xhtml-im",
    "jabber:iq:roster",
    "jabber:x:conference",
    "jabber:x:delay",
    "jabber:x:encrypted",
    "jabber:x:oob",
    "urn:xmpp:blocking",
    "urn:xmpp:carbons:",
    "urn:xmpp:chat-markers:",
    "urn:xmpp:delay",
    "urn:xmpp:fasten:",
    "urn:xmpp:forward:",
    "urn:xmpp:mam:",
    "urn:xmpp:message-",
    "urn:xmpp:occupant-id:",
    "urn:xmpp:omemo:",
    "urn:xmpp:openpgp:",
    "urn:xmpp:reactions:",
    "urn:xmpp:receipts",
    "urn:xmpp:sfs:",
    "urn:xmpp:sid:",
];

/// No element may have one of these as its default namespace.
const XML_NAMESPACES: [&str; 2] = ["http://www.w3.org/XML/1998/namespace", "http://www.w3.org/2000/xmlns/"];

type Id = [u8; 16];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Address {
    pub(super) user: UserId,
    /// Empty: all devices.
    pub(super) device: String,
    /// See [`Session::suffix`].
    pub(super) suffix: String,
}

#[derive(Debug, Default)]
pub(super) struct Relay {
    /// The latest last, each with whether its last stanza has arrived.
    recipients: Vec<(Address, oneshot::Receiver<bool>)>,
    unacknowledged: Vec<(Id, Option<oneshot::Sender<()>>)>,
    received: VecDeque<Id>,
    acks_in_flight: usize,
}

impl Address {
    /// `None` if no device can have the resource.
    pub(super) fn of(user: &UserId, resource: &str) -> Option<Self> {
        let (resource, suffix) = resource.split_at(resource.find('~').unwrap_or(resource.len()));
        let device = jid::decode(resource).filter(|id| jid::encode(id) == resource && DeviceId::new(id).is_ok())?;
        jid::is_suffix(suffix).then(|| Self { user: user.clone(), device, suffix: suffix.to_owned() })
    }

    pub(super) fn jid(&self, session: &Session) -> String {
        format!("{}/{}{}", session.domain.user_jid(self.user.as_str()), jid::encode(&self.device), self.suffix)
    }
}

/// Absent, native, hidden and blocking devices all get this.
pub(super) fn unreachable() -> StanzaError {
    StanzaError::new(Condition::ServiceUnavailable, "no XMPP client is available at this address")
}

/// Whether the parsers of all clients accept the names. Some end the stream at a name or a namespace that ours accepts.
fn is_portable(element: &Element) -> bool {
    let is_uri =
        element.ns.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~:/?#[]@!$&'()*+,;=%".contains(&byte));
    let is_ascii = element.name.is_ascii() && element.attributes.iter().all(|(name, _)| name.is_ascii());
    is_uri && is_ascii && !XML_NAMESPACES.contains(&&*element.ns) && element.children().all(is_portable)
}

/// The stanza without its addresses and reserved children. `None` if it cannot pass between clients.
fn sanitized(mut stanza: Element) -> Option<Element> {
    let is_message = stanza.name == "message";
    let children = stanza.children().count();
    stanza.attributes.retain(|(name, _)| matches!(&**name, "id" | "type" | "xml:lang"));
    stanza.nodes.retain(|node| {
        let Node::Element(child) = node else { return false };
        // A body would evade the word filters, the history and moderation.
        let is_content = is_message && matches!(&*child.name, "body" | "subject");
        !is_content && !RESERVED.iter().any(|prefix| child.ns.starts_with(prefix))
    });
    let is_whole_iq = stanza.nodes.len() == children && stanza.attribute("id").is_some();
    let passes = match (&*stanza.name, stanza.attribute("type")) {
        ("iq", Some("get" | "set")) => is_whole_iq && children == 1,
        ("iq", Some("result" | "error")) => is_whole_iq,
        ("message", None | Some("normal" | "chat" | "headline" | "error")) => !stanza.nodes.is_empty(),
        ("presence", None | Some("unavailable")) => true,
        _ => false,
    };
    (passes && stanza.ns == ns::CLIENT && is_portable(&stanza)).then_some(stanza)
}

/// Applies the word filters to the texts and the attributes of a stanza's payloads.
fn check_words(session: &Session, stanza: &Element) -> Result<(), Refusal> {
    fn collect(element: &Element, text: &mut String) {
        // The base64 of a file transfer has words by chance.
        for child in element.children().filter(|child| !child.is("data", "http://jabber.org/protocol/ibb")) {
            text.extend(child.attributes.iter().flat_map(|(_, value)| [value.as_str(), "|"]));
            text.extend([&child.text(), "|"]);
            collect(child, text);
        }
    }
    let mut text = String::new();
    collect(stanza, &mut text);
    session.check_words(&text)
}

/// An `<iq/>` of any type to a full JID.
pub(crate) fn route_iq(session: &Arc<Session>, stanza: &Element, to: &Target) -> Result<Option<Pending>, StanzaError> {
    let is_for_user = matches!(to, Target::User { resource: Some(resource), .. } if resource == RESOURCE);
    match stanza.child("query", ns::DISCO_INFO) {
        Some(query) if is_for_user && stanza.attribute("type") == Some("get") => {
            session.emit(response(stanza, "result").with_child(disco::user_info(query)?));
            Ok(None)
        }
        _ => send(session, stanza, address(to).ok_or_else(unreachable)?),
    }
}

/// A `<message/>` with nothing to store. It needs the address of a device.
pub(crate) fn route_message(
    session: &Arc<Session>,
    stanza: &Element,
    to: &Target,
) -> Result<Option<Pending>, StanzaError> {
    send(session, stanza, address(to).ok_or_else(unreachable)?)
}

fn address(to: &Target) -> Option<Address> {
    let Target::User { user, resource: Some(resource) } = to else { return None };
    Address::of(user, resource)
}

fn signal(session: &Session, to: &Address, content_type: &str, body: Bytes) -> Signal {
    Signal {
        conversation: ConversationId::direct(&session.user, &to.user).to_string(),
        content_type: content_type.to_owned(),
        body,
        to_user: to.user.to_string(),
        to_device: to.device.clone(),
        id: 0,
    }
}

fn encode(session: &Session, stanza: &Element, to: &Address) -> (Id, Signal) {
    let (id, mut xml) = (session.environment.random().to_be_bytes(), String::new());
    let suffix = |suffix: &str| (!suffix.is_empty()).then(|| suffix.to_owned());
    let addressed =
        stanza.clone().with_optional("from", suffix(&session.suffix)).with_optional("to", suffix(&to.suffix));
    addressed.write("", &mut xml);
    (id, signal(session, to, STANZA_TYPE, [&id, xml.as_bytes()].concat().into()))
}

/// Sends a stanza without waiting for its acknowledgement.
pub(super) async fn send_once(session: &Session, stanza: &Element, to: &Address) {
    let _ = session.call::<messages::Signal>(encode(session, stanza, to).1).await;
}

/// Queues a stanza behind the earlier ones to the same address.
pub(super) fn send(session: &Arc<Session>, stanza: &Element, to: Address) -> Result<Option<Pending>, StanzaError> {
    // A presence to a user needs no XMPP client, since the user's devices see it anyway.
    let is_optional = stanza.name == "presence" && (to.device.is_empty() || stanza.attribute("type").is_some());
    if to.user == session.user {
        // A user has no conversation with themselves, so nothing can carry a stanza to their other devices.
        if to.device == session.device_id && to.suffix == session.suffix {
            session.emit(stanza.clone().with("from", &session.full_jid));
        } else if !is_optional {
            return Err(unreachable());
        }
        return Ok(None);
    }
    let stanza = sanitized(stanza.clone()).ok_or_else(unreachable)?;
    let may_create = !is_response(&stanza) && stanza.attribute("type") != Some("unavailable");
    let (id, signal) = encode(session, &stanza, &to);
    Reason::BodyTooLarge.at_most("stanza", STANZA_TYPE.len() + signal.body.len(), SIGNAL_BYTES, "bytes")?;
    check_words(session, &stanza)?;
    let ((ack_sender, ack), (done, is_done)) = (oneshot::channel(), oneshot::channel());
    let mut previous = {
        let relay = &mut session.contacts.lock().relay;
        if relay.unacknowledged.len() >= CAPACITY {
            return Err(StanzaError::new(Condition::ResourceConstraint, "too many stanzas wait for other clients"));
        }
        relay.unacknowledged.push((id, Some(ack_sender)));
        let previous = relay.recipients.extract_if(.., |(known, _)| *known == to).next();
        relay.recipients.drain(..relay.recipients.len().saturating_sub(CAPACITY - 1));
        relay.recipients.push((to, is_done));
        previous.map(|(_, is_done)| is_done)
    };
    previous.take_if(|is_done| is_done.try_recv() != Err(TryRecvError::Empty));
    let session = session.clone();
    Ok(Some(Box::pin(async move {
        // Stanzas behind one that timed out fail with it, which bounds their wait.
        let is_reachable = match previous {
            Some(is_done) => is_done.await != Ok(false),
            None => true,
        };
        let result = if is_reachable { deliver(&session, signal, may_create, ack).await } else { Ok(false) };
        session.contacts.lock().relay.unacknowledged.retain(|(known, _)| *known != id);
        let _ = done.send(result != Ok(false));
        match result {
            Err(refusal) if refusal.retryable => Err(refusal.into()),
            Ok(false) | Err(_) if !is_optional => Err(unreachable()),
            _ => Ok(()),
        }
    })))
}

/// Whether the signal was acknowledged in time.
async fn deliver(
    session: &Session,
    signal: Signal,
    mut may_create: bool,
    mut ack: oneshot::Receiver<()>,
) -> Result<bool, Refusal> {
    for timeout_ms in ACK_TIMEOUTS_MS {
        // A call, unlike a frame, reports its refusal and does not mark an idle user as active.
        match session.call::<messages::Signal>(signal.clone()).await {
            Err(refusal) if refusal.reason == Reason::UnknownConversation.code() && may_create => {
                may_create = false;
                let (kind, participants) = (ConversationKind::Direct.into(), vec![signal.to_user.clone()]);
                session
                    .call::<conversations::Create>(CreateRequest { kind, participants, ..Default::default() })
                    .await?;
            }
            Err(refusal) if !refusal.retryable || refusal.reason == Reason::RateLimited.code() => return Err(refusal),
            _ => {}
        }
        if let Either::Left(_) = select(&mut ack, session.environment.sleep(timeout_ms)).await {
            return Ok(true);
        }
    }
    Ok(false)
}

pub(super) fn handles(signaled: &Signaled) -> bool {
    signaled.content_type == STANZA_TYPE || signaled.content_type == ACK_TYPE
}

pub(super) fn receive(session: &Arc<Session>, conversation: &ConversationId, signaled: &Signaled) {
    let Some((id, xml)) = signaled.body.split_first_chunk() else { return };
    let Ok(user) = UserId::new(&signaled.user) else { return };
    // In a group, a blocked user can still signal.
    let is_direct = *conversation == ConversationId::direct(&session.user, &user);
    if !is_direct || signaled.to_user != session.user.as_str() || signaled.device.is_empty() {
        return;
    }
    if signaled.content_type == ACK_TYPE {
        let relay = &mut session.contacts.lock().relay;
        let waiting = relay.unacknowledged.iter_mut().find(|(known, _)| known == id);
        let _ = waiting.and_then(|(_, ack)| ack.take()).map(|ack| ack.send(()));
        return;
    }
    let Some(stanza) = xml::parse(xml) else { return };
    let suffix = |name| stanza.attribute(name).filter(|it| jid::is_suffix(it)).unwrap_or_default().to_owned();
    let from = Address { user, device: signaled.device.clone(), suffix: suffix("from") };
    let is_to_bare_jid = signaled.to_device.is_empty();
    if !is_to_bare_jid && suffix("to") != session.suffix {
        return;
    }
    let Some(stanza) = sanitized(stanza) else { return };
    if !accepts(session, &stanza, &from, is_to_bare_jid) || check_words(session, &stanza).is_err() {
        return;
    }
    if is_new(session, id) {
        if stanza.name == "presence" {
            directed::received(session, &stanza, &from);
        }
        session.emit(stanza.with("from", from.jid(session)));
    }
    acknowledge(session, signal(session, &from, ACK_TYPE, Bytes::copy_from_slice(id)));
}

/// Runs in the background, so that no message waits for it. The sender repeats a stanza whose acknowledgement is lost.
fn acknowledge(session: &Arc<Session>, ack: Signal) {
    {
        let relay = &mut session.contacts.lock().relay;
        if relay.acks_in_flight >= CAPACITY {
            return;
        }
        relay.acks_in_flight += 1;
    }
    let shared = session.clone();
    session.spawn(Box::pin(async move {
        let _ = shared.call::<messages::Signal>(ack).await;
        shared.contacts.lock().relay.acks_in_flight -= 1;
    }));
}

fn accepts(session: &Session, stanza: &Element, from: &Address, is_to_bare_jid: bool) -> bool {
    let (was_addressed, is_available) = {
        let state = session.contacts.lock();
        (state.relay.recipients.iter().any(|(to, _)| to.user == from.user), state.own.is_available)
    };
    if is_to_bare_jid && !(stanza.name == "presence" && is_available) {
        return false;
    }
    // An acknowledgement or a response would give away a user who hides.
    was_addressed || !is_response(stanza) && !session.environment.appears_offline(&session.app, session.user.as_str())
}

fn is_new(session: &Session, id: &Id) -> bool {
    let received = &mut session.contacts.lock().relay.received;
    if received.contains(id) {
        return false;
    }
    received.truncate(CAPACITY - 1);
    received.push_front(*id);
    true
}
