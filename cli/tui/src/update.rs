//! Applies an input to the model and returns the effects in order. It never blocks or does I/O.

use std::cmp::Reverse;

use stentor_client::{About, Connection, Conversation as Listed, ConversationId, Incoming, Refusal};

use super::{
    command::{self, Command},
    conversation::{Conversation, Page, Place},
    encryption, keys,
    model::{Effect, Focus, Input, MOST_CONVERSATIONS, MOST_SENDING, Model},
    people::{self, SAY_TYPING_MS, TYPING},
    row::Row,
    text,
};

/// A notice stays this long.
pub(super) const NOTICE_MS: u64 = 8_000;
/// The user's conversations are asked for this often: somebody else may have added him to one.
const LIST_EVERY_MS: u64 = 5_000;
/// Rows of the first page of a conversation that is not open.
const FIRST_PAGE: u32 = 20;
/// Rows of a page that somebody waits for.
const PAGE: u32 = 200;

impl Model {
    /// Takes what happened at `now_ms` (ms since the Unix epoch).
    pub(crate) fn update(&mut self, now_ms: u64, input: Input) -> Vec<Effect> {
        self.now_ms = now_ms;
        let mut effects = Vec::new();
        let written = self.written();
        match input {
            Input::Key(key) => keys::key(self, key, &mut effects),
            Input::Paste(text) => keys::paste(self, &text),
            Input::Resize(columns, rows) => (self.screen.width, self.screen.height) = (columns, rows),
            Input::Focus(has_it) => self.is_hidden = !has_it,
            Input::Tick(connection) => self.tick(connection, &mut effects),
            Input::Incoming(incoming) => self.incoming(incoming, &mut effects),
            Input::Listed(result) => self.listed(result, &mut effects),
            Input::Page { conversation, page, result } => self.page(&conversation, page, result),
            Input::People { conversation, users } => {
                if let Some(c) = self.conversations.get_mut(conversation.as_str()) {
                    c.know(users);
                }
            }
            Input::Answered { conversation, number, fate } => {
                if let Some(c) = self.conversations.get_mut(conversation.as_str()) {
                    c.answered(number, fate);
                }
            }
            Input::Refreshed { conversation, row } => {
                if let Some(c) = self.conversations.get_mut(conversation.as_str()) {
                    match row {
                        Ok(row) => c.refreshed(row, now_ms),
                        Err(seq) => c.mark_stale(seq),
                    }
                }
            }
            Input::NotDone { conversation, line, why } => {
                // What was typed is not lost.
                if let Some(c) = self.conversations.get_mut(conversation.as_str()).filter(|c| c.draft.text().is_empty())
                {
                    c.draft.insert(&line);
                }
                self.say(format!("not done: {why}"));
            }
            Input::Created(Ok(created)) => self.created(&created, &mut effects),
            Input::Created(Err(why)) => self.say(format!("not created: {why}")),
            Input::Added { user, result: Ok(()) } => self.say(format!("{user} takes part now")),
            Input::Added { user, result: Err(why) } => self.say(format!("{user} was not added: {why}")),
            Input::Encrypted(ids) => self.encrypted(ids, &mut effects),
            Input::Keys(keys) => self.encryption.keys = keys,
            Input::Waiting(conversation, all) => self.encryption.waiting = Some((conversation, all)),
            Input::Done(what) => self.say(what),
            Input::Ended(refusal) => self.end(refusal, &mut effects),
        }
        if self.written() > written && now_ms >= self.typed_ms + SAY_TYPING_MS {
            self.typed_ms = now_ms;
            effects.extend(self.open.clone().map(Effect::Typing));
        }
        self.settle(&mut effects);
        effects
    }

    /// So much stands in the composer.
    fn written(&self) -> usize {
        self.opened().map_or(0, |c| c.draft.text().len())
    }

    fn tick(&mut self, connection: Connection, effects: &mut Vec<Effect>) {
        self.connection = connection;
        if self.notice.as_ref().is_some_and(|(_, until)| *until <= self.now_ms) {
            self.notice = None;
        }
        self.conversations.values_mut().for_each(|c| c.vanish(self.now_ms));
        if matches!(self.connection, Connection::Online { .. })
            && let Some(c) = self.opened_mut()
        {
            let stale = c.take_stale().into_iter();
            effects.extend(stale.map(|seq| Effect::Refresh { conversation: c.id.clone(), seq, uncovered: false }));
            self.watch_waiting(effects);
        }
        let due = self.listed_ms.is_some_and(|at| at + LIST_EVERY_MS <= self.now_ms);
        if due && matches!(self.connection, Connection::Online { .. }) {
            self.list(effects);
        }
    }

    /// His own list hears of it a moment later.
    fn created(&mut self, created: &Listed, effects: &mut Vec<Effect>) {
        let Ok(id) = ConversationId::new(&created.conversation) else { return };
        if let Some(c) = self.known(&id, effects) {
            c.listed(created);
            self.open(&id);
        }
    }

    fn list(&mut self, effects: &mut Vec<Effect>) {
        if self.listed_ms.take().is_some() {
            effects.push(Effect::List);
        }
    }

    fn end(&mut self, refusal: Option<Refusal>, effects: &mut Vec<Effect>) {
        self.ended = refusal;
        effects.push(Effect::Leave);
    }

    fn incoming(&mut self, incoming: Incoming, effects: &mut Vec<Effect>) {
        match incoming {
            Incoming::Event { conversation, event } => {
                if matches!(event.about, Some(About::EncryptionEnabled | About::Commit { .. })) {
                    self.encrypted([conversation.clone()], effects);
                }
                let by_us = *event.sender == *self.me.user.as_str() && *event.device == *self.me.device.as_str();
                let row = Row::event(&event, &self.me, &Default::default());
                // Commands are not among the messages that wait.
                self.came(&conversation, row, by_us && event.about.is_none(), effects);
                if let (Some(about), Some(c)) = (&event.about, self.conversations.get_mut(conversation.as_str())) {
                    c.changed(about);
                }
                // An event has no file names; they come with the row when it is read again.
                if let Some(c) = self.conversations.get_mut(conversation.as_str()).filter(|_| !event.files().is_empty())
                {
                    c.mark_stale(event.seq.0);
                }
            }
            Incoming::Hidden { conversation, hidden } => {
                self.came(&conversation, Row::hidden(&hidden), false, effects);
            }
            Incoming::Expired { conversation, first } => {
                self.conversations.get_mut(conversation.as_str()).into_iter().for_each(|c| c.expired(first));
            }
            Incoming::State { conversation, head, delivered, read } => {
                if let Some(c) = self.known(&conversation, effects) {
                    let is_first = !c.has_begun();
                    c.state(head.0, delivered.0, read.0);
                    if is_first {
                        load(c, FIRST_PAGE, false, effects);
                    }
                }
            }
            Incoming::Ended { conversation, refusal } => {
                if let Some(c) = self.conversations.get_mut(conversation.as_str()) {
                    c.ended = Some(format!("{} ({})", refusal.message, refusal.reason));
                }
            }
            Incoming::Presence { users } => self.people.told(users),
            Incoming::Signal { conversation, signal }
                if signal.content_type == TYPING && signal.sender != self.me.user.as_str() =>
            {
                self.people.types(conversation, text::one_line(&signal.sender), self.now_ms);
            }
            Incoming::AddressedSignal { signal, .. } => {
                if let Some(answer) = stentor_cli_core::event_line::bots::answer(&signal) {
                    self.say(text::one_line(&answer));
                }
            }
            Incoming::Encryption(notice) => self.key_notice(notice, effects),
            Incoming::UpToDate => self.is_behind = false,
            Incoming::Connected { .. } => self.is_behind = true,
            Incoming::Disconnected { .. } => self.people.forget(),
            Incoming::StoreFailed(error) => self.say(format!("cursors are not kept: {error}")),
            // Shown by the connection's state and by the marks; the enum may grow.
            _ => {}
        }
    }

    fn came(&mut self, id: &ConversationId, row: Row, by_us: bool, effects: &mut Vec<Effect>) {
        self.people.stops(id, &row.sender);
        let Some(c) = self.known(id, effects) else { return };
        c.streamed(row, by_us);
        if let Some(seq) = c.deliver() {
            effects.push(Effect::Delivered(id.clone(), seq));
        }
    }

    /// The conversation, from now on if it is new; `None` if there are too many.
    fn known(&mut self, id: &ConversationId, effects: &mut Vec<Effect>) -> Option<&mut Conversation> {
        if !self.conversations.contains_key(id.as_str()) {
            if self.conversations.len() >= MOST_CONVERSATIONS {
                self.left_out = true;
                return None;
            }
            self.conversations.insert(id.clone(), Conversation::new(id.clone()));
            self.order.push(id.clone());
            effects.push(Effect::Subscribe(id.clone()));
            effects.push(Effect::Meet(id.clone()));
        }
        self.conversations.get_mut(id.as_str())
    }

    fn listed(&mut self, result: Result<(Vec<Listed>, bool), String>, effects: &mut Vec<Effect>) {
        self.listed_ms = Some(self.now_ms);
        let (all, more) = match result {
            Ok(listed) => listed,
            // Later ones are for what changed: the next one will find it.
            Err(_) if self.has_listed => return,
            Err(why) => return self.say(format!("the conversations cannot be listed: {why}")),
        };
        self.has_listed = true;
        self.left_out = more;
        for listed in &all {
            let Ok(id) = ConversationId::new(&listed.conversation) else { continue };
            let Some(c) = self.known(&id, effects) else { continue };
            if c.ended.is_some() {
                // He was added again.
                c.rejoin();
                effects.push(Effect::Subscribe(id.clone()));
            }
            c.listed(listed);
        }
    }

    fn page(&mut self, id: &ConversationId, page: Page, result: Result<(Vec<Row>, u64), String>) {
        let Some(c) = self.conversations.get_mut(id.as_str()) else { return };
        match result {
            Ok((rows, head)) => c.page(page, rows, head),
            Err(why) => {
                c.failed(page, self.now_ms);
                self.say(format!("older messages cannot be loaded: {why}"));
            }
        }
    }

    /// Looks at a conversation.
    pub(super) fn open(&mut self, id: &ConversationId) {
        if self.open.as_ref() != Some(id) {
            if let Some(left) = self.opened_mut() {
                left.close();
            }
            self.open = Some(id.clone());
            if let Some(c) = self.opened_mut() {
                c.open();
            }
        }
        self.selected = Some(id.clone());
        self.focus = Focus::Composer;
    }

    /// What follows from whatever happened: the list's order, pages that are needed, what was seen.
    fn settle(&mut self, effects: &mut Vec<Effect>) {
        let conversations = &self.conversations;
        self.order.sort_by_cached_key(|id| {
            let active_ms = conversations.get(id.as_str()).map_or(0, Conversation::active_ms);
            (Reverse(active_ms), id.clone())
        });
        let partners = people::partners(self.order.iter(), self.me.user.as_str());
        if partners != self.people.watched {
            self.people.watched.clone_from(&partners);
            effects.push(Effect::Watch(partners));
        }
        let placed = self.with_view(|c, view| {
            let place = view.down(c.place, 0);
            (place, view.is_near_begin(place), view.is_near_end(place))
        });
        let Some((place, near_begin, near_end)) = placed else { return };
        let (is_hidden, now_ms) = (self.is_hidden, self.now_ms);
        let Some(c) = self.opened_mut() else { return };
        if c.has_end() || place != Place::End {
            c.place = place;
        }
        if c.may_load(now_ms) {
            if near_begin {
                load(c, PAGE, true, effects);
            } else if near_end && !c.has_end() {
                let page = Page::After(c.last);
                c.loading = Some(page);
                effects.push(Effect::Load { conversation: c.id.clone(), page, limit: PAGE, urgent: true });
            }
        }
        let id = c.id.clone();
        if let Some(seq) = c.deliver() {
            effects.push(Effect::Delivered(id.clone(), seq));
        }
        if !is_hidden && let Some(seq) = c.see() {
            effects.push(Effect::Read(id, seq));
        }
    }

    /// Sends what stands in the composer of the open conversation.
    pub(super) fn send(&mut self, effects: &mut Vec<Effect>) {
        if self.waiting() >= MOST_SENDING {
            return self.say("too many messages wait for their answers");
        }
        let (number, now_ms) = (self.next_number, self.now_ms);
        let Some(c) = self.opened_mut() else { return };
        if c.draft.text().trim().is_empty() {
            return;
        }
        match encryption::parse(c.draft.text()) {
            Some(Err(usage)) => return self.say(usage),
            Some(Ok(command)) => {
                return effects.push(Effect::Encryption { conversation: c.id.clone(), command, line: c.draft.take() });
            }
            None => {}
        }
        match command::parse(c.draft.text()) {
            Some(Err(usage)) => return self.say(usage),
            Some(Ok((seq, command))) => {
                let (conversation, line) = (c.id.clone(), c.draft.take());
                return effects.push(match command {
                    Command::Show => Effect::Refresh { conversation, seq, uncovered: true },
                    command => Effect::Do { conversation, seq, command, line },
                });
            }
            None => {}
        }
        let text = c.draft.take();
        let (is_action, text) = match text.strip_prefix("/me ") {
            Some(action) if !action.trim().is_empty() => (true, action.to_owned()),
            _ => (false, text),
        };
        c.send(number, &text, is_action, now_ms);
        effects.push(Effect::Send { conversation: c.id.clone(), number, text, is_action });
        self.next_number += 1;
    }
}

/// Asks for the page before a conversation's window, unless it begins at the first event or one is awaited.
fn load(c: &mut Conversation, limit: u32, urgent: bool, effects: &mut Vec<Effect>) {
    if c.first > 1 && c.has_begun() && c.loading.is_none() {
        let page = Page::Before(c.first);
        c.loading = Some(page);
        effects.push(Effect::Load { conversation: c.id.clone(), page, limit, urgent });
    }
}
