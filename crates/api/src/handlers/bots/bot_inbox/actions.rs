//! What passes between a user and a bot without becoming a message: presses, private commands, their answers, and the text
//! of a streamed answer.

use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};
use stentor_content::buttons::{self, STREAM_BYTES};
use stentor_engine::bot::{inbox::DATA_BYTES, scope};
use stentor_flow::limits;
use stentor_proto::{
    Message, bot_queries,
    ids::UserId,
    internal::{BotCheck, BotMembers, BotMembersRead, BotUpdateRow, StoredBot, lookup::What},
    method::{Method, bots},
    reason::Reason,
    text::quoted,
    v1::{
        AppendTextRequest, AppendTextResponse, BotAnswerRequest, BotAnswerResponse, BotScope, BotUpdateKind,
        ConversationBot, Event, EventKind, GetTextRequest, GetTextResponse, InvokeRequest, ListConversationBotsRequest,
        ListConversationBotsResponse, PressButtonRequest, QueuedUpdate, Refusal, Rpc, Signal, StreamTextRequest,
        StreamTextResponse,
    },
};
use stentor_session::signals;
use stentor_transport::token::Claims;

use super::{AT_ONCE, fill::Events};
use crate::{
    Handlers,
    decisions::bot::answers::PART_BYTES,
    handlers::{conversation_id, query::decode_response, user_id},
};

const ANSWER_TYPE: &str = "application/vnd.stentor.bot-answer+json";
const STREAM_TYPE: &str = "application/vnd.stentor.stream+json";
const MAX_URL_BYTES: usize = 2 * 1024;
/// How much of an answer the filters see before a new part.
const FILTERED_CONTEXT_BYTES: u32 = 256;

impl Handlers {
    /// Finds these bots among a conversation's present and former participants. The caller must be a participant or an
    /// admin.
    pub async fn bot_members(
        &self,
        claims: &Claims,
        conversation: &str,
        bots: Vec<String>,
        check: BotCheck,
    ) -> Result<BotMembers, Refusal> {
        let id = conversation_id(conversation)?;
        // The ids of all bots of an app can exceed the size of a caller's query.
        let request = BotMembersRead { conversation: id.to_string(), bots, check: check as i32 }.encode_to_vec().into();
        let what = What::Query(Rpc { method: bot_queries::Members::PATH.into(), request });
        decode_response(self.run_query(self.question(claims, id.as_str(), what)?).await?)
    }

    /// Serves `Bots/ListInConversation`.
    pub async fn list_conversation_bots(
        &self,
        claims: &Claims,
        request: ListConversationBotsRequest,
    ) -> Result<ListConversationBotsResponse, Refusal> {
        let settings = self.cluster.integrations(&claims.app);
        let all = settings.bots.iter().map(|stored| scope::user_of(stored).to_owned()).collect();
        let found = self.bot_members(claims, &request.conversation, all, BotCheck::Unspecified).await?;
        let present = found.members.iter().filter(|member| member.present && !found.encrypted);
        let mut reads = Vec::new();
        for bot in present.filter_map(|member| scope::bot(&settings, &member.user)) {
            reads.push(Box::pin(async move {
                let (commands, _) = self.inbox_state(&claims.app, &user_id(&bot.user)?).await?;
                let reads_all = scope::has(bot, BotScope::ReadAll);
                Ok::<_, Refusal>(ConversationBot { user: bot.user.clone(), commands, reads_all })
            }));
        }
        let bots = stream::iter(reads).buffered(AT_ONCE).try_collect().await?;
        Ok(ListConversationBotsResponse { bots })
    }

    /// The bot, if it is in the conversation and the caller may address it there.
    pub(crate) async fn reachable_bot(
        &self,
        claims: &Claims,
        (conversation, bot): (&str, &str),
        check: BotCheck,
    ) -> Result<StoredBot, Refusal> {
        let stored = self.stored_bot(&claims.app, bot);
        let bots = stored.iter().map(|_| bot.to_owned()).collect();
        let found = self.bot_members(claims, conversation, bots, check).await?;
        if found.encrypted {
            return Err(Reason::EncryptionRequired.with("bots take no part in an encrypted conversation"));
        }
        match found.members.iter().any(|member| member.present) {
            true => stored,
            false => Err(Reason::UnknownBot.with(format!("the conversation has no bot {}", quoted(bot)))),
        }
    }

    /// A bot's message as history shows it to the caller, if the caller may use its buttons, and that bot.
    pub async fn bot_message(
        &self,
        claims: &Claims,
        conversation: &str,
        seq: u64,
    ) -> Result<(Event, StoredBot), Refusal> {
        conversation_id(conversation)?;
        let mut events = Events::default();
        Box::pin(self.read_events(claims, conversation, [seq].into(), &mut events)).await?;
        let is_message =
            |event: &Event| matches!(event.kind(), EventKind::Message | EventKind::Action) && !event.deleted;
        let message = events.shown.remove(&seq).filter(is_message).ok_or(Reason::UnknownEvent)?;
        // An admin token can have the id of a bot.
        let sender = if message.system { "" } else { message.sender.as_str() };
        let stored = self.reachable_bot(claims, (conversation, sender), BotCheck::Press).await?;
        Ok((message, stored))
    }

    /// Serves `Bots/PressButton`.
    pub async fn press_button(&self, claims: &Claims, request: PressButtonRequest) -> Result<QueuedUpdate, Refusal> {
        let PressButtonRequest { conversation, seq, data, client_id } = request;
        let (message, stored) = self.bot_message(claims, &conversation, seq).await?;
        if !buttons::has_data(&message.fields, &data) {
            // A bot often answers a press by replacing the buttons, and the press may be a retry.
            let bot = stored.bot.unwrap_or_default();
            let first = self.queued_earlier(claims, &bot, &conversation, &client_id).await?;
            return first.map(|update| QueuedUpdate { update }).ok_or_else(|| Reason::UnknownButton.refusal());
        }
        let kind = BotUpdateKind::Press as i32;
        let row = BotUpdateRow { kind, conversation, about_seq: seq, data, ..BotUpdateRow::default() };
        self.queue_own(claims, stored, row, &client_id).await
    }

    /// Serves `Bots/Invoke`.
    pub async fn invoke(&self, claims: &Claims, request: InvokeRequest) -> Result<QueuedUpdate, Refusal> {
        let InvokeRequest { conversation, bot, text, client_id } = request;
        UserId::from_field("bot", &bot)?;
        Reason::BodyTooLarge.at_most("text", text.len(), DATA_BYTES, "bytes")?;
        if !text.starts_with('/') {
            return Err(Reason::Malformed.with("`text` must begin with \"/\""));
        }
        let stored = self.reachable_bot(claims, (&conversation, &bot), BotCheck::Send).await?;
        self.check_labels(claims, &[("text", &text)])?;
        let row =
            BotUpdateRow { kind: BotUpdateKind::Command as i32, conversation, data: text, ..BotUpdateRow::default() };
        self.queue_own(claims, stored, row, &client_id).await
    }

    async fn queue_own(
        &self,
        claims: &Claims,
        stored: StoredBot,
        row: BotUpdateRow,
        client_id: &str,
    ) -> Result<QueuedUpdate, Refusal> {
        let (bot, row) = (stored.bot.unwrap_or_default(), BotUpdateRow { user: claims.user.to_string(), ..row });
        Ok(QueuedUpdate { update: self.queue_update(&claims.app, &bot, row, client_id).await? })
    }

    /// Serves `Bots/Answer`.
    pub async fn answer_privately(
        &self,
        claims: &Claims,
        request: BotAnswerRequest,
    ) -> Result<BotAnswerResponse, Refusal> {
        self.bot_of(claims)?;
        let BotAnswerRequest { conversation, user, update, text, alert, url } = request;
        user_id(&user)?;
        Reason::BodyTooLarge.at_most("text", text.len(), DATA_BYTES, "bytes")?;
        Reason::Malformed.at_most("url", url.len(), MAX_URL_BYTES, "bytes")?;
        if !url.is_empty() && !buttons::is_web_url(&url) {
            return Err(Reason::Malformed.with("`url` needs http or https, without spaces or a password"));
        }
        self.check_labels(claims, &[("url", &url)])?;
        let signal = Signal { conversation, content_type: ANSWER_TYPE.into(), to_user: user, ..Signal::default() };
        let body = json!({ "update": update, "text": text, "alert": alert, "url": url });
        self.signal_text(claims, signal, &text, body).await.map(|()| BotAnswerResponse {})
    }

    /// Serves `Bots/StreamText`.
    pub async fn stream_text(
        &self,
        claims: &Claims,
        request: StreamTextRequest,
    ) -> Result<StreamTextResponse, Refusal> {
        self.bot_of(claims)?;
        let StreamTextRequest { conversation, stream, text } = request;
        check_stream(&stream)?;
        Reason::BodyTooLarge.at_most("text", text.len(), limits::SIGNAL_BYTES, "bytes")?;
        let signal = Signal { conversation, content_type: STREAM_TYPE.into(), ..Signal::default() };
        let body = json!({ "stream": stream, "text": text });
        self.signal_text(claims, signal, &text, body).await.map(|()| StreamTextResponse {})
    }

    /// Serves `Bots/AppendText`.
    pub async fn append_text(
        &self,
        claims: &Claims,
        mut part: AppendTextRequest,
    ) -> Result<AppendTextResponse, Refusal> {
        self.bot_of(claims)?;
        check_stream(&part.stream)?;
        Reason::BodyTooLarge.at_most("text", part.text.len(), PART_BYTES, "bytes")?;
        let (length, max) = (part.offset as usize + part.text.len(), self.cluster.services().max_body_bytes);
        if length > max {
            return Err(
                Reason::BodyTooLarge.with(format!("`text` makes the answer {length} bytes; the limit is {max}"))
            );
        }
        self.reachable_bot(claims, (&part.conversation, claims.user.as_str()), BotCheck::Send).await?;
        if let Some(checks) = self.checks(claims) {
            let text = self.text_before(claims, &part).await? + &part.text;
            let withheld = checks.check_unfinished(&crate::queue_owner(claims), text).await?;
            part.text.truncate(part.text.len().saturating_sub(withheld));
            if withheld > 0 && part.text.is_empty() {
                return Ok(AppendTextResponse { length: part.offset });
            }
        }
        self.query::<bots::AppendText>(claims, &part.conversation, &part).await
    }

    /// The words before a part, so that a filter finds one that is spread over several parts.
    async fn text_before(&self, claims: &Claims, part: &AppendTextRequest) -> Result<String, Refusal> {
        let (conversation, stream) = (part.conversation.clone(), part.stream.clone());
        let offset = part.offset.saturating_sub(FILTERED_CONTEXT_BYTES);
        let request = GetTextRequest { conversation, user: claims.user.to_string(), stream, offset };
        let text = self.text_so_far(claims, request).await?.text;
        // A retry also finds what follows its offset.
        let text = stentor_content::text::prefix(&text, (part.offset - offset) as usize);
        let cut_word = text.split_once(char::is_whitespace).filter(|_| offset > 0);
        Ok(cut_word.map_or(text, |(_, rest)| rest).to_owned())
    }

    /// Serves `Bots/GetText`.
    pub async fn text_so_far(&self, claims: &Claims, request: GetTextRequest) -> Result<GetTextResponse, Refusal> {
        let conversation = conversation_id(&request.conversation)?;
        self.query::<bots::GetText>(claims, conversation.as_str(), &request).await
    }

    /// Sends a bot's signal, whose text users will read.
    async fn signal_text(&self, claims: &Claims, signal: Signal, text: &str, body: Value) -> Result<(), Refusal> {
        self.reachable_bot(claims, (&signal.conversation, claims.user.as_str()), BotCheck::Send).await?;
        if let Some(checks) = self.checks(claims) {
            checks.check_text(&crate::queue_owner(claims), "text", text.to_owned()).await?;
        }
        let signal = Signal { body: body.to_string().into(), ..signal };
        signals::check(&signal)?;
        self.relay_signal(claims, signal).await.map(drop)
    }
}

fn check_stream(stream: &str) -> Result<(), Refusal> {
    if !(1..=STREAM_BYTES).contains(&stream.len()) || stream.contains(char::is_control) {
        return Err(Reason::Malformed.invalid("stream", quoted(stream), "1 to 64 bytes without control characters"));
    }
    Ok(())
}
