//! A window on a conversation or a thread, as a screen shows it: history and live events joined without a gap or a duplicate,
//! with edits, deletions, reactions, pins and votes applied. Its size is bounded: loading at one end drops events at the other.

mod line;
mod page;

use std::collections::BTreeSet;

use stentor_proto::{ids::key_crc, method::messages, v1};

use self::{line::Line, page::Page};
use crate::{
    About, Client, ConversationId, Event, EventKind, Hidden, HiddenReason, Incoming, Item, Seq, StampMs,
    calls::live::OpenRoom, error::Result, rpc::default,
};

/// The settings of a [`Timeline`]. Start from `default()` and assign the fields that you need.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct TimelineOptions {
    /// Shows only the replies to this event.
    pub thread: Option<Seq>,
    /// The items in one load, by default 30.
    pub page_size: u32,
    /// The items in the window, by default 150.
    pub max_items: usize,
    /// A load counts only messages and shortens long runs of joins. The server leaves out reactions and edits, whose effect
    /// the messages show. Set it for a screen.
    pub folded: bool,
    /// With `folded`, and without `thread`: leaves out the replies that stay in their thread.
    pub without_thread_replies: bool,
}

impl Default for TimelineOptions {
    fn default() -> Self {
        Self { thread: None, page_size: 30, max_items: 150, folded: false, without_thread_replies: false }
    }
}

/// One load reads at most this many pages, each larger than the last, past events that have no line of their own.
const SCAN_PAGES: u32 = 5;

/// A window on a conversation or a thread; see [`Client::timeline`].
///
/// Pass it everything that [`Client::next`] returns. The client must follow the conversation.
///
/// ```no_run
/// # async fn show(client: stentor_client::Client, id: stentor_client::ConversationId) -> Result<(), stentor_client::ClientError> {
/// let mut timeline = client.timeline(&id, Default::default());
/// timeline.latest().await?;
/// while let Some(incoming) = client.next().await {
///     if timeline.apply(&incoming) {
///         timeline.refresh().await?;
///         println!("{} items", timeline.items().len());
///     }
/// }
/// # Ok(()) }
/// ```
#[derive(Debug)]
pub struct Timeline {
    client: Client,
    conversation: ConversationId,
    window: Window,
    room: Option<OpenRoom>,
}

/// The state of a timeline, without IO.
#[derive(Debug, Default)]
struct Window {
    options: TimelineOptions,
    lines: Vec<Line>,
    /// The window stands for the seqs from `from` to `to`.
    from: u64,
    to: u64,
    /// All changes up to this seq are in the lines.
    seen: u64,
    /// The highest seq that was heard of. No page may be older.
    head: u64,
    /// The events before this seq are gone.
    first: u64,
    has_older: bool,
    has_newer: bool,
    is_loaded: bool,
    /// The reader is not at the end, so live events must not push out what they read.
    stays: bool,
    /// Any line may have missed a change.
    is_stale: bool,
    /// Lines whose votes or replies only the server can count.
    recount: BTreeSet<u64>,
    /// It has so many readers that others' events must not make each of them read.
    is_live_room: bool,
}

impl Client {
    /// Creates an empty timeline. [`Timeline::latest`] or [`Timeline::around`] fills it.
    pub fn timeline(&self, conversation: &ConversationId, options: TimelineOptions) -> Timeline {
        let page_size = options.page_size.max(1);
        let folded = options.folded && options.thread.is_none();
        let (max_items, without_thread_replies) =
            (options.max_items.max(page_size as usize), folded && options.without_thread_replies);
        let options = TimelineOptions { page_size, max_items, folded, without_thread_replies, ..options };
        Timeline {
            client: self.clone(),
            conversation: conversation.clone(),
            window: Window { options, ..default() },
            room: None,
        }
    }
}

impl Timeline {
    pub(crate) fn of_room(mut self, room: OpenRoom) -> Self {
        (self.room, self.window.is_live_room) = (Some(room), true);
        self
    }

    /// Continues with another client of the same user, as after the first one was closed while an app was suspended. The
    /// window stays, and the next [`Timeline::refresh`] reads it again.
    ///
    /// # Errors
    /// If a live room cannot be opened again. The call can be repeated.
    pub async fn set_client(&mut self, client: &Client) -> Result<()> {
        (self.client, self.window.is_stale) = (client.clone(), true);
        self.vanish();
        if let Some(old) = &self.room {
            let applause = old.applause;
            self.room.insert(client.open_room(&self.conversation).await?).applause = applause;
        }
        Ok(())
    }

    /// About how many connections follow a room of [`Client::live_room`]; otherwise 0.
    pub fn viewers(&self) -> u32 {
        self.room.as_ref().map_or(0, |room| room.viewers)
    }

    /// The applause since the room was opened, by the number of the reaction.
    pub fn applause(&self) -> &[u64] {
        self.room.as_ref().map_or(&[], |room| &room.applause)
    }

    /// The items in ascending order, without the events that only change others.
    pub fn items(&self) -> impl DoubleEndedIterator<Item = &Item> + ExactSizeIterator {
        self.window.lines.iter().map(|line| &line.item)
    }

    /// The event with this seq, if it is in the window.
    pub fn get(&self, seq: Seq) -> Option<&Event> {
        self.window.lines.iter().filter_map(Line::event).find(|event| event.seq == seq)
    }

    /// Whether [`Timeline::older`] has more.
    pub fn has_older(&self) -> bool {
        self.window.has_older
    }

    /// Whether [`Timeline::newer`] has more. Live events are then not added.
    pub fn has_newer(&self) -> bool {
        self.window.has_newer
    }

    /// The last seq that the window stands for. A reader at its end has read up to here.
    pub fn upto(&self) -> Seq {
        Seq(self.window.to)
    }

    /// Sets whether the reader is at the end, which is the default. Otherwise live events do not push out older ones.
    pub fn set_follows(&mut self, follows: bool) {
        self.window.stays = !follows;
    }

    /// Applies an item of [`Client::next`], and ignores those of other conversations. Returns true if the window may have
    /// changed or needs [`Timeline::refresh`].
    pub fn apply(&mut self, incoming: &Incoming) -> bool {
        let user = self.client.identity().map_or("", |identity| identity.user.as_str());
        let window = &mut self.window;
        match incoming {
            Incoming::Event { conversation, event } if *conversation == self.conversation => {
                window.live(Item::Event(event.clone()), user);
            }
            Incoming::Hidden { conversation, hidden } if *conversation == self.conversation => {
                window.live(Item::Hidden(*hidden), user);
            }
            Incoming::Viewed { conversation, item } if *conversation == self.conversation => {
                window.live(item.clone(), user)
            }
            Incoming::Skipped { conversation, upto } if *conversation == self.conversation => window.skip(upto.0),
            Incoming::HistorySkipped { conversation, upto } if *conversation == self.conversation => {
                (window.head, window.is_stale) = (window.head.max(upto.0), window.is_stale || upto.0 > window.seen);
            }
            Incoming::Viewers { conversation, count, applause } if *conversation == self.conversation => {
                let Some(room) = &mut self.room else { return false };
                room.viewers = *count;
                room.applause.iter_mut().zip(applause).for_each(|(sum, more)| *sum += u64::from(*more));
            }
            Incoming::Expired { conversation, first } if *conversation == self.conversation => window.expire(first.0),
            Incoming::ViewChanged { conversation, .. } if *conversation == self.conversation => {
                // The user may have cleared or deleted messages for themselves, which only history tells.
                window.is_stale = true;
            }
            #[cfg(feature = "encryption")]
            Incoming::Encryption(crate::encryption::Notice::Readable(only))
                if only.as_ref().is_none_or(|id| *id == self.conversation) =>
            {
                window.is_stale = true;
            }
            Incoming::State { conversation, head, .. } if *conversation == self.conversation => {
                window.head = window.head.max(head.0);
                return false;
            }
            Incoming::Ended { conversation, refusal } if *conversation == self.conversation => {
                // No later deletion would reach the lines of a live room.
                if window.is_live_room || refusal.reason == crate::Reason::UnknownConversation.code() {
                    *window =
                        Window { options: window.options.clone(), is_live_room: window.is_live_room, ..default() };
                }
            }
            Incoming::UpToDate | Incoming::Connected { .. } => {
                window.is_stale |= matches!(incoming, Incoming::UpToDate) && window.seen < window.head;
                return window.is_stale || !window.recount.is_empty();
            }
            _ => return false,
        }
        self.vanish();
        true
    }

    /// When the next message of the window vanishes. Call [`Timeline::refresh`] then.
    pub fn vanishes_at(&self) -> Option<StampMs> {
        self.window
            .lines
            .iter()
            .filter_map(Line::event)
            .filter(|event| !event.deleted)
            .filter_map(|it| it.vanishes)
            .min()
    }

    fn vanish(&mut self) {
        self.window.vanish(self.client.shared.host.wall_ms());
    }

    /// Erases what has vanished, and reads what live events cannot tell: votes, and everything after a gap in the stream or an
    /// erasure. Usually there is nothing to read. After an error the window is unchanged, and the next call tries again.
    pub async fn refresh(&mut self) -> Result<()> {
        self.vanish();
        if self.window.is_loaded && self.window.is_stale {
            let Window { has_newer, stays, to, .. } = self.window;
            let wanted = self.window.counted(&self.window.lines).max(self.window.options.page_size as usize);
            self.replace((has_newer || stays).then_some(to + 1), wanted).await?;
        }
        while let Some(&seq) = self.window.recount.first() {
            let page = self.read(Some(seq - 1), None, 1, &default()).await?;
            self.window.recounted(seq, page);
        }
        self.vanish();
        Ok(())
    }

    /// Moves the window to the newest events.
    pub async fn latest(&mut self) -> Result<()> {
        self.replace(None, self.window.options.page_size as usize).await
    }

    /// Moves the window to an event.
    pub async fn around(&mut self, seq: Seq) -> Result<()> {
        let size = self.window.options.page_size;
        self.replace(Some(seq.0.saturating_add(u64::from(size.div_ceil(2)))), size as usize).await
    }

    /// Adds a page at the start.
    pub async fn older(&mut self) -> Result<()> {
        if self.window.has_older {
            let page = self.scan(None, Some(self.window.from), self.window.options.page_size as usize).await?;
            self.window.prepend(page);
            self.vanish();
        }
        Ok(())
    }

    /// Adds a page at the end.
    pub async fn newer(&mut self) -> Result<()> {
        if self.window.has_newer {
            let page = self.scan(Some(self.window.to), None, self.window.options.page_size as usize).await?;
            self.window.extend(page);
            self.vanish();
        }
        Ok(())
    }

    async fn replace(&mut self, before: Option<u64>, wanted: usize) -> Result<()> {
        let page = self.scan(None, before, wanted).await?;
        self.window.replace(page, before);
        self.vanish();
        Ok(())
    }

    /// Reads pages until `wanted` lines count. A failure after the first page ends the load there.
    async fn scan(&self, after: Option<u64>, before: Option<u64>, wanted: usize) -> Result<Page> {
        let (options, is_forward) = (&self.window.options, after.is_some());
        let max_lines = if options.folded { options.max_items } else { wanted };
        let mut all = self.read(after, before, wanted, options).await?;
        for pages in 1..SCAN_PAGES {
            let missing = wanted.saturating_sub(self.window.counted(&all.lines));
            let is_short = all.more && missing > 0 && all.lines.len() < max_lines;
            let Some((first, last)) = all.span.filter(|_| is_short) else { break };
            let (after, before) = (after.map(|_| last), (!is_forward).then_some(first));
            let Ok(page) = self.read(after, before, missing << (2 * pages), options).await else { break };
            all.join(page, is_forward, max_lines);
        }
        if options.folded {
            all.keep_messages(is_forward, wanted, max_lines);
        }
        Ok(all)
    }

    async fn read(&self, after: Option<u64>, before: Option<u64>, limit: usize, of: &TimelineOptions) -> Result<Page> {
        let request = v1::HistoryRequest {
            conversation: self.conversation.to_string(),
            after_seq: after,
            before_seq: before,
            limit: limit.try_into().unwrap_or(u32::MAX),
            at_least_seq: self.window.head,
            with_deleted: true,
            with_erasures: true,
            thread: of.thread.map_or(0, |seq| seq.0),
            folded: of.folded,
            without_thread_replies: of.without_thread_replies,
            ..default()
        };
        let response = self.client.request::<messages::History>(request).await?;
        let app = self.client.identity().map_or("", |identity| identity.app.as_str());
        let crc = key_crc(app.as_bytes(), self.conversation.as_str().as_bytes());
        let mut page = Page::of(response, crc, after, of.thread.is_none())?;
        // The store returns them anyway, and no server knows the fields of an encrypted reply.
        page.lines.retain(|line| !of.without_thread_replies || !line.stays_in_thread());
        if of.folded {
            line::shorten_runs(&mut page.lines);
        }
        Ok(page)
    }
}

impl Window {
    /// The lines that count towards a load.
    fn counted(&self, lines: &[Line]) -> usize {
        lines.iter().filter(|line| !self.options.folded || line.is_message()).count()
    }

    fn replace(&mut self, page: Page, before: Option<u64>) {
        self.begin_with(&page);
        self.has_newer = before.is_some_and(|before| before <= page.head);
        self.to = if self.has_newer { page.span.map_or(0, |span| span.1) } else { page.head };
        (self.seen, self.head, self.lines) = (page.head, self.head.max(page.head), page.lines);
        (self.is_loaded, self.is_stale) = (true, false);
        self.recount.clear();
        self.expire(self.first);
    }

    fn begin_with(&mut self, page: &Page) {
        self.from = page.span.map_or(1, |span| span.0);
        self.has_older = if self.options.thread.is_some() { page.more } else { self.from > 1 };
    }

    fn prepend(&mut self, page: Page) {
        self.begin_with(&page);
        self.head = self.head.max(page.head);
        self.lines.splice(..0, page.lines);
        if let Some(dropped) = self.lines.get(self.options.max_items) {
            (self.to, self.has_newer) = (dropped.first() - 1, true);
            self.lines.truncate(self.options.max_items);
        }
        self.expire(self.first);
    }

    fn extend(&mut self, page: Page) {
        self.to = if page.more { page.span.map_or(self.to, |span| span.1) } else { page.head };
        (self.has_newer, self.head) = (self.to < page.head, self.head.max(page.head));
        self.append(page.lines);
    }

    fn append(&mut self, lines: Vec<Line>) {
        self.lines.extend(lines);
        if self.options.folded && self.lines.len() > self.options.max_items {
            line::shorten_runs(&mut self.lines);
        }
        let surplus = self.lines.len().saturating_sub(self.options.max_items);
        if let Some(dropped) = self.lines.drain(..surplus).next_back() {
            (self.from, self.has_older) = (dropped.last() + 1, true);
        }
    }

    fn recounted(&mut self, seq: u64, page: Page) {
        self.recount.remove(&seq);
        let held = self.lines.iter_mut().find(|line| line.last() == seq);
        if let Some((held, fresh)) = held.zip(page.lines.into_iter().find(|line| line.last() == seq)) {
            *held = fresh;
        }
    }

    fn live(&mut self, item: Item, user: &str) {
        let line = Line::live(item);
        let seq = line.last();
        self.head = self.head.max(seq);
        if !self.is_loaded {
            return;
        }
        // What removes content is applied even after a gap.
        if let Some(event) = line.event() {
            self.relate(event, user);
        }
        // The events of a gap may have changed any line.
        self.is_stale |= line.first() > self.seen + 1;
        if line.first() > self.seen + 1 {
            return;
        }
        self.seen = self.seen.max(seq);
        if self.has_newer || seq <= self.to {
            return;
        }
        let is_reply = |thread| line.event().is_some_and(|event| event.about == Some(About::Reply(thread)));
        let is_left_out = self.options.without_thread_replies && line.stays_in_thread();
        let belongs = line.is_shown() && !is_left_out && self.options.thread.is_none_or(is_reply);
        self.has_newer = belongs && self.stays && self.lines.len() >= self.options.max_items;
        if !self.has_newer {
            self.to = seq;
            self.append(belongs.then_some(line).into_iter().collect());
        }
    }

    /// The events that a viewer has skipped may have deleted any line.
    fn skip(&mut self, upto: u64) {
        self.head = self.head.max(upto);
        if upto > self.seen {
            self.lines.clear();
            (self.is_stale, self.has_newer, self.to) = (true, false, upto);
        }
    }

    fn relate(&mut self, later: &Event, user: &str) {
        // After a creation, earlier events belong to a deleted conversation with this id.
        if later.about == Some(About::Cleared) || later.kind == EventKind::Created {
            return self.expire(later.seq.0);
        }
        let held = |seq: Seq| self.lines.iter().find(|line| line.last() == seq.0 && line.as_of < later.seq.0);
        let recounted = match later.about {
            Some(About::Vote(poll, _) | About::PollEnd(poll)) => Some(poll),
            // A deleted reply no longer counts.
            Some(About::Deletion(seq)) => match held(seq).and_then(Line::event).and_then(|it| it.about.as_ref()) {
                Some(About::Reply(root)) => Some(*root),
                _ => None,
            },
            _ => None,
        };
        let counts = !self.is_live_room || &*later.sender == user || matches!(later.about, Some(About::PollEnd(_)));
        let recounted = recounted.filter(|_| counts).and_then(held).map(Line::last);
        self.recount.extend(recounted);
        // Only the server knows which reactions, votes and replies were an erased user's.
        self.is_stale |= counts && matches!(later.about, Some(About::Erasure(_))) && later.seq.0 > self.seen;
        self.lines.iter_mut().for_each(|line| line.relate(later, user));
    }

    /// One hidden range takes the place of the events before `first`, as in history. A thread has no hidden ranges.
    fn expire(&mut self, first: u64) {
        self.first = self.first.max(first);
        if !self.lines.iter().any(|line| line.event().is_some() && line.last() < self.first) {
            return;
        }
        self.lines.retain(|line| line.last() >= self.first);
        if self.options.thread.is_none() {
            let hidden = Hidden { from: Seq(1), to: Seq(self.first - 1), reason: HiddenReason::Retention };
            self.lines.insert(0, Line::live(Item::Hidden(hidden)));
        }
        (self.from, self.has_older) = (1, false);
    }

    fn vanish(&mut self, now_ms: u64) {
        self.lines.iter_mut().for_each(|line| line.vanish(now_ms));
    }
}

#[cfg(test)]
mod tests;
