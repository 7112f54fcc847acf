//! Runs the model's effects with the SDK. Sends keep their order; other requests run in tasks, a few at a time.

use std::sync::Arc;

use stentor_cli_core::files::Descriptions;
use stentor_client::{
    Client, ClientError, Conversation, ConversationId, Create, EntityKind, From, History, Identity, Item, Message,
    Role, Seq, UserId, rpc,
};
use tokio::sync::{Semaphore, mpsc};

use super::{
    conversation::{Fate, Page},
    encryption,
    model::{Effect, Input, MOST_CONVERSATIONS, MOST_SENDING},
    people::TYPING,
    row::Row,
    text,
};

/// Requests at once for what nobody waits for: a connection carries eight.
const QUIETLY: usize = 3;
/// Requests at once for what somebody waits for.
const URGENTLY: usize = 3;
/// First events that say who takes part.
const FIRST_EVENTS: u32 = 8;

/// A message in its turn.
struct Outgoing {
    conversation: ConversationId,
    number: u64,
    message: Message,
}

/// See the module. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Work {
    client: Client,
    me: Identity,
    inputs: mpsc::Sender<Input>,
    sends: mpsc::Sender<Outgoing>,
    quiet: Arc<Semaphore>,
    urgent: Arc<Semaphore>,
}

impl Work {
    /// Works for a client; what comes of it goes to `inputs`.
    pub(crate) fn new(client: Client, me: Identity, inputs: mpsc::Sender<Input>) -> Self {
        let (sends, turn) = mpsc::channel(MOST_SENDING);
        tokio::spawn(send_in_turn(client.clone(), turn, inputs.clone()));
        let (quiet, urgent) = (Arc::new(Semaphore::new(QUIETLY)), Arc::new(Semaphore::new(URGENTLY)));
        Self { client, me, inputs, sends, quiet, urgent }
    }

    /// Begins one effect.
    pub(crate) fn begin(&self, effect: Effect) {
        match effect {
            Effect::Delivered(conversation, seq) => self.client.delivered(&conversation, Seq(seq)),
            Effect::Read(conversation, seq) => self.client.read(&conversation, Seq(seq)),
            Effect::Send { conversation, number, text, is_action } => {
                let message = if is_action { Message::action(text) } else { Message::text(text) };
                let lost = self.sends.try_send(Outgoing { conversation: conversation.clone(), number, message });
                if lost.is_err() {
                    let fate = Fate::Refused("too many messages wait".into());
                    self.later(false, async move |_| Some(Input::Answered { conversation, number, fate }));
                }
            }
            Effect::List => self.later(true, async move |work| {
                let listed = work.list().await;
                Some(Input::Listed(listed.map_err(words)))
            }),
            Effect::Subscribe(conversation) => self.later(false, async move |work| {
                // Refused by the session when it has too many; then there is no stream, and no count of what is new.
                let _ = work.client.subscribe(&conversation, From::Head).await;
                None
            }),
            Effect::Load { conversation, page, limit, urgent } => self.later(urgent, async move |work| {
                let result = work.load(&conversation, page, limit).await.map_err(words);
                Some(Input::Page { conversation, page, result })
            }),
            Effect::Refresh { conversation, seq, uncovered } => {
                self.later(uncovered, async move |work| work.refresh(conversation, seq, uncovered).await);
            }
            Effect::Do { conversation, seq, command, line } => {
                self.later(true, async move |work| match command.run(&work.client, &conversation, Seq(seq)).await {
                    Ok(()) => work.refresh(conversation, seq, false).await,
                    Err(error) => Some(Input::NotDone { conversation, line, why: words(error) }),
                })
            }
            Effect::Encryption { conversation, command, line } => self.later(true, async move |work| {
                let done = match command.run(&work.client, &conversation).await {
                    Ok(what) => Input::Done(what),
                    Err(error) => return Some(Input::NotDone { conversation, line, why: words(error) }),
                };
                let _ = work.inputs.send(done).await;
                encryption::read_keys(&work.client).await
            }),
            Effect::ReadKeys => self.later(false, async move |work| encryption::read_keys(&work.client).await),
            Effect::ReadWaiting(id) => {
                self.later(false, async move |work| encryption::read_waiting(&work.client, id).await)
            }
            Effect::Meet(conversation) => self.later(false, async move |work| work.meet(conversation).await),
            Effect::Create { id, with } => self.later(true, async move |work| {
                Some(Input::Created(create(&work.client, id, with).await.map_err(words)))
            }),
            Effect::Add { conversation, user } => self.later(true, async move |work| {
                let added = work.client.add(&conversation, &user, Role::Unspecified).await;
                let user = text::one_line(user.as_str());
                Some(Input::Added { user, result: added.map(drop).map_err(words) })
            }),
            Effect::Watch(users) => self.later(false, async move |work| {
                let users: Vec<_> = users.into_iter().filter_map(|user| UserId::new(user).ok()).collect();
                let _ = work.client.watch_presence(&[], &users).await;
                None
            }),
            Effect::Typing(conversation) => self.later(false, async move |work| {
                let _ = work.client.signal(&conversation, TYPING, "").await;
                None
            }),
            // The loop's own.
            Effect::Redraw | Effect::Leave => {}
        }
    }

    fn later<F>(&self, urgent: bool, task: impl FnOnce(Self) -> F + Send + 'static)
    where
        F: Future<Output = Option<Input>> + Send,
    {
        let work = self.clone();
        let places = Arc::clone(if urgent { &self.urgent } else { &self.quiet });
        tokio::spawn(async move {
            let Ok(_place) = places.acquire_owned().await else { return };
            let inputs = work.inputs.clone();
            if let Some(input) = task(work).await {
                // Nobody listens any more when the chat ends.
                let _ = inputs.send(input).await;
            }
        });
    }

    async fn load(&self, id: &ConversationId, page: Page, limit: u32) -> Result<(Vec<Row>, u64), ClientError> {
        let which = match page {
            Page::Before(seq) => History::before(Seq(seq)),
            Page::After(seq) => History::after(Seq(seq)),
        };
        let page = self.client.history(id, which.limit(limit)).await?;
        let files = Descriptions::of_items(&self.client, id, &page.items).await;
        Ok((page.items.iter().map(|item| Row::item(item, &self.me, &files)).collect(), page.head.0))
    }

    async fn refresh(&self, conversation: ConversationId, seq: u64, uncovered: bool) -> Option<Input> {
        let which = History::after(Seq(seq.checked_sub(1)?)).limit(1);
        let mut page = match self.client.history(&conversation, which).await {
            Ok(page) => page,
            Err(error) if error.refusal().is_some_and(|refusal| !refusal.retryable) => return None,
            Err(_) => return Some(Input::Refreshed { conversation, row: Err(seq) }),
        };
        let Item::Event(mut event) = page.items.pop()? else {
            return None;
        };
        event.entities.retain(|entity| !uncovered || entity.kind() != EntityKind::Spoiler);
        let files = Descriptions::fetch(&self.client, &conversation, &event.extras().files).await;
        Some(Input::Refreshed { conversation, row: Ok(Row::event(&event, &self.me, &files)) })
    }

    /// A conversation does not list its participants, but its first events name them.
    async fn meet(&self, conversation: ConversationId) -> Option<Input> {
        let first = History::after(Seq(0)).limit(FIRST_EVENTS);
        let page = self.client.history(&conversation, first).await.ok()?;
        let mut users = Vec::new();
        for item in page.items {
            let Item::Event(event) = item else { continue };
            users.extend(
                [&event.sender, &event.subject].map(|user| text::one_line(user)).into_iter().filter(|u| !u.is_empty()),
            );
        }
        Some(Input::People { conversation, users })
    }

    /// The user's conversations, and whether there are more.
    async fn list(&self) -> Result<(Vec<Conversation>, bool), ClientError> {
        let (mut all, mut request) = (Vec::new(), rpc::ListRequest::default());
        request.allow_partial = true;
        loop {
            let page = self.client.call::<rpc::conversations::List>(request.clone()).await?;
            if page.partial {
                let _ = self.inputs.send(Input::Done("some conversations are unavailable right now".into())).await;
            }
            let encrypted = page.conversations.iter().filter(|listed| listed.encrypted);
            let encrypted = encrypted.filter_map(|listed| ConversationId::new(&listed.conversation).ok()).collect();
            let _ = self.inputs.send(Input::Encrypted(encrypted)).await;
            all.extend(page.conversations);
            request.after = page.next;
            if request.after.is_empty() || all.len() >= MOST_CONVERSATIONS {
                let more = !request.after.is_empty() || all.len() > MOST_CONVERSATIONS;
                all.truncate(MOST_CONVERSATIONS);
                return Ok((all, more));
            }
        }
    }
}

async fn create(client: &Client, id: Option<ConversationId>, with: Vec<UserId>) -> Result<Conversation, ClientError> {
    let created = match client.encryption_mode() {
        rpc::EncryptionMode::Require => client.create_encrypted(wanted(id, with)).await?,
        _ => client.create_conversation(wanted(id, with)).await?,
    };
    client.show(&created.conversation).await
}

fn wanted(id: Option<ConversationId>, with: Vec<UserId>) -> Create {
    match (id, <[UserId; 1]>::try_from(with)) {
        (None, Ok([user])) => Create::direct(user),
        (Some(id), Ok(user)) => Create::group(user).id(id),
        (None, Err(with)) => Create::group(with),
        (Some(id), Err(with)) => Create::group(with).id(id),
    }
}

async fn send_in_turn(client: Client, mut turn: mpsc::Receiver<Outgoing>, inputs: mpsc::Sender<Input>) {
    while let Some(Outgoing { conversation, number, message }) = turn.recv().await {
        let queued = client.send_pipelined(&conversation, message).await;
        let inputs = inputs.clone();
        tokio::spawn(async move {
            let sent = match queued {
                Ok(handle) => handle.await,
                Err(error) => Err(error),
            };
            let fate = match sent {
                Ok(sent) => Fate::Acknowledged(sent.seq.0),
                Err(error) if error.is_unknown() => Fate::Unknown(words(error)),
                Err(error) => Fate::Refused(words(error)),
            };
            let _ = inputs.send(Input::Answered { conversation, number, fate }).await;
        });
    }
}

/// A failure for people; a refusal by its own sentence and its stable reason.
fn words(error: ClientError) -> String {
    match error.refusal() {
        Some(refusal) => format!("{} ({})", refusal.message, refusal.reason),
        None => error.to_string(),
    }
}
