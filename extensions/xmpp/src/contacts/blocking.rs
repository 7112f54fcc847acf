//! The blocking command (XEP-0191) as the user's blocks. Addresses of other servers cannot reach the user anyway, so they
//! are only listed, until the session ends.

use std::collections::BTreeSet;

use stentor_proto::{
    method::users,
    v1::{BlockRequest, ListBlockedRequest, Refusal},
};

use super::{lock_lists, push, read, renew_watch};
use crate::{
    dispatch::{Iq, IqResult},
    error::{Condition, StanzaError},
    jid::Target,
    session::Session,
    xml::Element,
};

pub(super) const BLOCKING: &str = "urn:xmpp:blocking";

/// Pages of 100. A user has at most 10,000 blocks.
const PAGES: usize = 101;
const MAX_REMOTE: usize = 100;
/// RFC 7622, 3.1.
const MAX_JID_BYTES: usize = 3_071;

#[derive(Debug, Default)]
pub(super) struct Blocklist {
    users: BTreeSet<String>,
    remote: BTreeSet<String>,
}

impl Blocklist {
    pub(super) fn contains(&self, user: &str) -> bool {
        self.users.contains(user)
    }
}

enum Item {
    User(String),
    Remote(String),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    Block,
    Unblock,
    UnblockAll,
}

fn element(name: &'static str, jids: impl IntoIterator<Item = String>) -> Element {
    Element::new(name, BLOCKING)
        .with_children(jids.into_iter().map(|it| Element::new("item", BLOCKING).with("jid", it)))
}

fn parse_item(session: &Session, item: &Element) -> Result<Item, StanzaError> {
    let jid = item.attribute("jid").filter(|jid| jid.len() <= MAX_JID_BYTES);
    let jid = jid.ok_or_else(|| StanzaError::bad_request("an item needs a jid"))?;
    match session.domain.target(Some(jid), &session.user) {
        Ok(Target::User { user, .. }) if user != session.user => Ok(Item::User(user.to_string())),
        Ok(_) => Err(StanzaError::new(Condition::NotAcceptable, "only other users can be blocked")),
        Err(error) if error.condition == Condition::RemoteServerNotFound => Ok(Item::Remote(jid.to_owned())),
        Err(error) => Err(error),
    }
}

async fn list(session: &Session) -> Result<BTreeSet<String>, Refusal> {
    let (mut users, mut after) = (BTreeSet::new(), String::new());
    for _ in 0..PAGES {
        let page = read::<users::ListBlocked>(session, ListBlockedRequest { after, limit: 0 }).await?;
        users.extend(page.users);
        after = page.next;
        if after.is_empty() {
            break;
        }
    }
    Ok(users)
}

pub(super) async fn iq(session: &Session, iq: &Iq<'_>) -> IqResult {
    let items = iq.payload.children().filter(|item| item.is("item", BLOCKING));
    let items = items.map(|item| parse_item(session, item)).collect::<Result<Vec<_>, _>>()?;
    let _lists = lock_lists(session).await;
    let result = match (&*iq.payload.name, iq.is_set, items.is_empty()) {
        ("blocklist", false, _) => get(session).await.map(Some),
        ("block", true, false) => change(session, items, Change::Block).await.map(|()| None),
        ("unblock", true, false) => change(session, items, Change::Unblock).await.map(|()| None),
        ("unblock", true, true) => {
            let remote = session.contacts.lock().blocklist.as_ref().map(|list| list.remote.clone()).unwrap_or_default();
            let all = list(session).await?.into_iter().map(Item::User).chain(remote.into_iter().map(Item::Remote));
            change(session, all.collect(), Change::UnblockAll).await.map(|()| None)
        }
        _ => Err(StanzaError::bad_request("expected a get of the blocklist, a block with items, or an unblock")),
    };
    renew_watch(session);
    result
}

async fn get(session: &Session) -> Result<Element, StanzaError> {
    let users = list(session).await?;
    let mut state = session.contacts.lock();
    let known = state.blocklist.get_or_insert_default();
    known.users = users;
    let jids = known.users.iter().map(|user| session.domain.user_jid(user)).chain(known.remote.iter().cloned());
    Ok(element("blocklist", jids))
}

/// Stops at the first failure, and pushes what was changed before it.
async fn change(session: &Session, items: Vec<Item>, change: Change) -> Result<(), StanzaError> {
    let (mut changed, mut result) = (Vec::new(), Ok(()));
    for item in items {
        result = change_one(session, item, change != Change::Block).await.map(|jid| changed.push(jid));
        if result.is_err() {
            break;
        }
    }
    if session.contacts.lock().blocklist.is_some() {
        match change {
            Change::Block => push_change(session, "block", changed),
            Change::UnblockAll if result.is_ok() => push(session, element("unblock", [])),
            Change::Unblock | Change::UnblockAll => push_change(session, "unblock", changed),
        }
    }
    result
}

/// Returns the JID that is listed.
async fn change_one(session: &Session, item: Item, remove: bool) -> Result<String, StanzaError> {
    if let Item::User(user) = &item {
        session.call_with_retries::<users::Block>(BlockRequest { user: user.clone(), remove }).await?;
    }
    let known = &mut session.contacts.lock().blocklist;
    let (set, key, jid) = match item {
        Item::User(user) => (known.as_mut().map(|list| &mut list.users), user.clone(), session.domain.user_jid(&user)),
        Item::Remote(_) if !remove && known.as_ref().is_some_and(|list| list.remote.len() >= MAX_REMOTE) => {
            return Err(StanzaError::new(Condition::ResourceConstraint, "too many addresses of other servers"));
        }
        Item::Remote(jid) => (known.as_mut().map(|list| &mut list.remote), jid.clone(), jid),
    };
    match set {
        Some(set) if remove => set.remove(&key),
        Some(set) => set.insert(key),
        None => false,
    };
    Ok(jid)
}

/// An `<unblock/>` without items would mean all of them.
fn push_change(session: &Session, name: &'static str, jids: Vec<String>) {
    if !jids.is_empty() {
        push(session, element(name, jids));
    }
}

/// Pushes what other devices have changed.
pub(super) async fn refresh(session: &Session) -> Result<(), Refusal> {
    let _lists = lock_lists(session).await;
    if session.contacts.lock().blocklist.is_none() {
        return Ok(());
    }
    let users = list(session).await?;
    if let Some(known) = &mut session.contacts.lock().blocklist {
        let jid = |user: &String| session.domain.user_jid(user);
        push_change(session, "block", users.difference(&known.users).map(jid).collect());
        push_change(session, "unblock", known.users.difference(&users).map(jid).collect());
        known.users = users;
    }
    Ok(())
}
