//! The roster (RFC 6121, 2): the user's contacts, outgoing requests and partners of direct conversations, named by their
//! profiles. Nothing is stored for it, so the names and groups that a client sets are not kept.

use std::{cmp::Reverse, collections::BTreeMap};

use stentor_proto::{
    ids::{ConversationId, DIRECT_PREFIX, UserId},
    method::{conversations, users},
    v1::{
        ContactState, GetProfilesRequest, ListContactsRequest, ListRequest, Refusal, RemoveContactRequest,
        SetViewRequest, ShowRequest, WatchProfilesRequest,
    },
};

use super::{lock_lists, partner, push, read, renew_watch};
use crate::{
    dispatch::IqResult,
    error::{Condition, StanzaError},
    jid::Target,
    pep,
    session::Session,
    xml::Element,
};

pub(super) const ROSTER: &str = "jabber:iq:roster";

/// Pages of 100. A user has at most 5,000 contacts and 1,000 incoming requests.
const CONTACT_PAGES: usize = 64;
const PARTNER_PAGES: usize = 10;
/// Only contacts and requests are added to a roster of this size.
const MAX_ENTRIES: usize = 2_000;
const PROFILES_PER_CALL: usize = 100;
/// A connection watches 1,000 profiles, and rooms need some of them.
const MAX_WATCHED_PROFILES: usize = 500;

#[derive(Debug, Default)]
pub(super) struct Roster {
    pub(super) entries: BTreeMap<String, Entry>,
    /// It is loaded, or being loaded.
    is_needed: bool,
    pub(super) is_loaded: bool,
    /// The client has requested the roster.
    wants_pushes: bool,
    watched_profiles: usize,
}

#[derive(Debug, Default)]
pub(super) struct Entry {
    pub(super) contact: ContactState,
    /// Their direct conversation has a message.
    is_partner: bool,
    /// The client has added the item, which lasts until the session ends.
    is_added: bool,
    needs_push: bool,
    /// `None`: the profile has to be read.
    name: Option<String>,
    pub(super) active_ms: u64,
}

impl Entry {
    /// Contacts and partners see each other's presence.
    pub(super) fn shares_presence(&self) -> bool {
        self.is_partner || self.contact == ContactState::Contact
    }

    /// `None`: not in the roster. A partner's open request leaves its direction out, as clients expect.
    fn subscription(&self) -> Option<&'static str> {
        match (self.contact, self.is_partner) {
            (ContactState::Contact, _) | (ContactState::Unspecified, true) => Some("both"),
            (ContactState::Incoming, true) => Some("to"),
            (ContactState::Outgoing, true) => Some("from"),
            (ContactState::Outgoing, false) => Some("none"),
            (ContactState::Incoming | ContactState::Unspecified, false) => self.is_added.then_some("none"),
        }
    }

    fn item(&self, jid: String) -> Element {
        let item = Element::new("item", ROSTER).with("jid", jid);
        let Some(subscription) = self.subscription() else { return item.with("subscription", "remove") };
        item.with_optional("name", self.name.as_deref().filter(|name| !name.is_empty()))
            .with("subscription", subscription)
            .with_optional("ask", (self.contact == ContactState::Outgoing).then_some("subscribe"))
    }
}

impl Roster {
    pub(super) fn contact(&self, user: &str) -> ContactState {
        self.entries.get(user).map(|entry| entry.contact).unwrap_or_default()
    }

    /// Changes an entry. [`publish`] tells the client.
    pub(super) fn change(&mut self, user: &str, change: impl FnOnce(&mut Entry)) {
        let entry = self.entries.entry(user.to_owned()).or_default();
        let shown = |entry: &Entry| (entry.subscription(), entry.contact == ContactState::Outgoing);
        let before = shown(entry);
        change(entry);
        entry.needs_push |= shown(entry) != before;
    }

    pub(super) fn lacks_partner(&self, user: &str) -> bool {
        self.is_needed && self.entries.get(user).map_or(self.entries.len() < MAX_ENTRIES, |entry| !entry.is_partner)
    }

    /// The users whose presence can be shown, the most recently active first.
    pub(super) fn by_activity(&self) -> Vec<&String> {
        let mut entries: Vec<_> = self.entries.iter().filter(|(_, entry)| entry.shares_presence()).collect();
        entries.sort_by_key(|(_, entry)| Reverse(entry.active_ms));
        entries.into_iter().map(|(user, _)| user).collect()
    }
}

/// Contacts and requests, with the time of their last change.
pub(super) async fn list_contacts(session: &Session) -> Result<BTreeMap<String, (ContactState, u64)>, Refusal> {
    let (mut contacts, mut after) = (BTreeMap::new(), String::new());
    for _ in 0..CONTACT_PAGES {
        let page = read::<users::ListContacts>(session, ListContactsRequest { after, ..Default::default() }).await?;
        contacts.extend(page.contacts.iter().map(|it| (it.user.clone(), (it.state(), it.since_ms))));
        after = page.next;
        if after.is_empty() {
            break;
        }
    }
    Ok(contacts)
}

async fn list_partners(session: &Session) -> Result<Vec<(String, u64)>, Refusal> {
    // The list is sorted by id, so the direct conversations are adjacent.
    let (mut partners, mut after) = (Vec::new(), DIRECT_PREFIX.to_owned());
    for _ in 0..PARTNER_PAGES {
        let page = read::<conversations::List>(session, ListRequest { after, ..Default::default() }).await?;
        for listed in page.conversations.iter().filter(|listed| listed.last_message_seq > 0) {
            let Ok(conversation) = ConversationId::new(&listed.conversation) else { continue };
            partners.extend(partner(session, &conversation).map(|user| (user.to_owned(), listed.newest_ms)));
        }
        after = page.next;
        if !after.starts_with(DIRECT_PREFIX) {
            break;
        }
    }
    Ok(partners)
}

/// Reads the roster, once. The caller holds [`lock_lists`].
pub(super) async fn load(session: &Session) -> Result<(), Refusal> {
    if session.contacts.lock().roster.is_loaded {
        return Ok(());
    }
    session.contacts.lock().roster.is_needed = true;
    let (contacts, partners) = (list_contacts(session).await?, list_partners(session).await?);
    let roster = &mut session.contacts.lock().roster;
    for (user, (contact, active_ms)) in contacts {
        roster.entries.insert(user, Entry { contact, active_ms, ..Entry::default() });
    }
    for (user, active_ms) in partners {
        let entry = roster.entries.entry(user).or_default();
        (entry.is_partner, entry.active_ms) = (true, entry.active_ms.max(active_ms));
    }
    roster.is_loaded = true;
    Ok(())
}

/// Reads the names that are missing, and watches the first of these profiles.
async fn read_names(session: &Session) -> Result<(), Refusal> {
    let mut unnamed: Vec<String> = {
        let roster = &session.contacts.lock().roster;
        let entries = roster.entries.iter().filter(|(_, entry)| entry.name.is_none() && entry.subscription().is_some());
        entries.map(|(user, _)| user.clone()).collect()
    };
    while !unnamed.is_empty() {
        let users = unnamed.split_off(unnamed.len().saturating_sub(PROFILES_PER_CALL));
        let watches = session.contacts.lock().roster.watched_profiles < MAX_WATCHED_PROFILES;
        let (profiles, left) = if watches {
            let page =
                read::<users::WatchProfiles>(session, WatchProfilesRequest { users, allow_partial: false }).await?;
            (page.profiles, page.left)
        } else {
            let page = read::<users::GetProfiles>(session, GetProfilesRequest { users, allow_partial: false }).await?;
            (page.profiles, page.left)
        };
        if !profiles.is_empty() {
            unnamed.extend(left);
        }
        let roster = &mut session.contacts.lock().roster;
        roster.watched_profiles += profiles.len();
        for found in profiles {
            if let Some(entry) = roster.entries.get_mut(&found.user) {
                entry.name = Some(found.profile.and_then(|profile| profile.name).unwrap_or_default());
            }
        }
    }
    Ok(())
}

/// Pushes the changed items and adapts the presence watch. The caller holds [`lock_lists`].
pub(super) async fn publish(session: &Session) -> Result<(), Refusal> {
    if session.contacts.lock().roster.wants_pushes {
        read_names(session).await?;
    }
    {
        let Roster { entries, wants_pushes, .. } = &mut session.contacts.lock().roster;
        entries.retain(|user, entry| {
            if std::mem::take(&mut entry.needs_push) && *wants_pushes {
                push(session, Element::new("query", ROSTER).with_child(entry.item(session.domain.user_jid(user))));
            }
            entry.subscription().is_some() || entry.contact == ContactState::Incoming
        });
    }
    renew_watch(session);
    pep::follow_contacts(session);
    Ok(())
}

pub(super) async fn get(session: &Session) -> IqResult {
    let _lists = lock_lists(session).await;
    session.contacts.lock().roster.wants_pushes = true;
    load(session).await?;
    read_names(session).await?;
    let roster = &session.contacts.lock().roster;
    let entries = roster.entries.iter().filter(|(_, entry)| entry.subscription().is_some());
    let items = entries.map(|(user, entry)| entry.item(session.domain.user_jid(user)));
    Ok(Some(Element::new("query", ROSTER).with_children(items)))
}

pub(super) async fn set(session: &Session, query: &Element) -> IqResult {
    let mut items = query.children().filter(|item| item.is("item", ROSTER) && item.attribute("jid").is_some());
    let (Some(item), None) = (items.next(), items.next()) else {
        return Err(StanzaError::bad_request("a roster set needs exactly one item with a jid"));
    };
    let Target::User { user, resource: None } = session.domain.target(item.attribute("jid"), &session.user)? else {
        return Err(StanzaError::new(Condition::NotAllowed, "a roster item must be the bare JID of another user"));
    };
    let _lists = lock_lists(session).await;
    load(session).await?;
    if item.attribute("subscription") == Some("remove") {
        remove(session, &user).await?;
    } else {
        let roster = &mut session.contacts.lock().roster;
        if roster.entries.len() >= MAX_ENTRIES && !roster.entries.contains_key(user.as_str()) {
            return Err(StanzaError::new(Condition::ResourceConstraint, "the roster is full"));
        }
        roster.change(user.as_str(), |entry| (entry.is_added, entry.needs_push) = (true, true));
    }
    publish(session).await?;
    Ok(None)
}

/// Ends the contact, and hides the direct conversation until its next message.
async fn remove(session: &Session, user: &UserId) -> Result<(), StanzaError> {
    let entry = session.contacts.lock().roster.entries.get(user.as_str()).map(|it| (it.contact, it.is_partner));
    let (contact, is_partner) = entry.ok_or_else(|| StanzaError::new(Condition::ItemNotFound, "not in the roster"))?;
    if is_partner {
        let conversation = ConversationId::direct(&session.user, user).to_string();
        let hide = SetViewRequest { conversation, hidden: Some(true), ..Default::default() };
        session.call_with_retries::<users::SetView>(hide).await?;
    }
    if contact != ContactState::Unspecified {
        let request = RemoveContactRequest { user: user.to_string(), ..Default::default() };
        session.call_with_retries::<users::RemoveContact>(request).await?;
    }
    session.contacts.lock().roster.change(user.as_str(), |entry| *entry = Entry::default());
    Ok(())
}

/// Whether the user is in a direct conversation that is not a message request to them.
async fn is_open(session: &Session, conversation: &ConversationId) -> Result<bool, Refusal> {
    let show = ShowRequest { conversation: conversation.to_string(), linearizable: false };
    let shown = read::<conversations::Show>(session, show).await?;
    Ok(shown.participants > 0 && !shown.view.is_some_and(|view| view.request))
}

/// A direct conversation has a message.
pub(super) async fn add_partner(session: &Session, conversation: &ConversationId, user: &str) -> Result<(), Refusal> {
    let _lists = lock_lists(session).await;
    load(session).await?;
    if is_open(session, conversation).await? {
        let now_ms = session.environment.wall_ms();
        session.contacts.lock().roster.change(user, |entry| (entry.is_partner, entry.active_ms) = (true, now_ms));
    }
    publish(session).await
}

/// The stream of a direct conversation has ended, perhaps because it was deleted.
pub(super) async fn check_partner(session: &Session, conversation: &ConversationId, user: &str) -> Result<(), Refusal> {
    let _lists = lock_lists(session).await;
    let is_partner = session.contacts.lock().roster.entries.get(user).is_some_and(|entry| entry.is_partner);
    if is_partner && !is_open(session, conversation).await? {
        session.contacts.lock().roster.change(user, |entry| entry.is_partner = false);
        publish(session).await?;
    }
    Ok(())
}

/// These users' profiles may have changed.
pub(super) async fn rename(session: &Session, users: &[String]) -> Result<(), Refusal> {
    let _lists = lock_lists(session).await;
    let before: Vec<(&String, String)> = {
        let roster = &mut session.contacts.lock().roster;
        let names: Vec<_> =
            users.iter().filter_map(|it| Some((it, roster.entries.get_mut(it)?.name.take()?))).collect();
        // Reading them again counts them again.
        roster.watched_profiles = roster.watched_profiles.saturating_sub(names.len());
        names
    };
    if before.is_empty() {
        return Ok(());
    }
    read_names(session).await?;
    for (user, name) in before {
        let is_renamed = |entry: &Entry| entry.subscription().is_some() && entry.name.as_ref() != Some(&name);
        session.contacts.lock().roster.change(user, |entry| entry.needs_push |= is_renamed(entry));
    }
    publish(session).await
}
