//! `stentor inbox`: the user's conversations by last activity, and the unread total.

use clap::Args;
use serde_json::{Value, json};
use stentor_cli_core::{
    api::Api,
    args::ContextArgs,
    context,
    event_line::moment,
    failure::Failure,
    listing::check_complete,
    output::Output,
    route::Route,
    text::{clip, one_line},
};
use stentor_proto::encryption::{MESSAGE_TYPE, UNDECRYPTABLE_TYPE};
use stentor_proto::{
    method::{conversations, users},
    v1::{CountUnreadRequest, Event, InboxEntry, InboxRequest, UnreadTotal, event::Content},
};

use crate::conversation;

/// Columns of a last message in the table.
const PREVIEW_COLUMNS: usize = 60;

/// Options of `inbox`.
#[derive(Debug, Args)]
pub struct InboxArgs {
    #[command(flatten)]
    context: ContextArgs,
    /// At most this many conversations
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..))]
    limit: u32,
    /// List the archived conversations instead
    #[arg(long)]
    archived: bool,
    /// Print only the unread total
    #[arg(long, conflicts_with_all = ["limit", "archived"])]
    count: bool,
}

pub(crate) async fn run(args: InboxArgs, output: Output) -> Result<(), Failure> {
    let api = Api::new(&context::api(&args.context)?)?;
    if args.count {
        let total = api.call::<users::CountUnread>(CountUnreadRequest { allow_partial: true }).await?;
        let UnreadTotal { conversations, messages, more_messages, .. } = total;
        let value = json!({ "conversations": conversations, "messages": messages, "more_messages": more_messages });
        output.result(&value, &total_line(total))?;
        return check_complete(total.partial);
    }
    let route = Route::about(&api, &args.context, None).await;
    let listed = list(&route, &args, output).await;
    route.finish(listed).await
}

async fn list(route: &Route<'_>, args: &InboxArgs, output: Output) -> Result<(), Failure> {
    let (mut entries, mut after, mut is_partial) = (Vec::new(), String::new(), false);
    let total = loop {
        let limit = args.limit.saturating_sub(entries.len() as u32);
        let page = route
            .call::<conversations::Inbox>(InboxRequest {
                after,
                limit,
                archived: args.archived,
                allow_partial: Some(true),
                ..InboxRequest::default()
            })
            .await?;
        entries.extend(page.entries);
        is_partial |= page.partial;
        if page.next.is_empty() || entries.len() >= args.limit as usize {
            break page.unread.unwrap_or_default();
        }
        after = page.next;
    };
    if output.json() {
        entries.into_iter().try_for_each(|entry| output.value(&value(entry)))?;
        return check_complete(is_partial);
    }
    output.table(&["conversation", "activity", "unread", "last message"], entries.into_iter().map(row))?;
    output.text(&total_line(total))?;
    check_complete(is_partial)
}

fn total_line(UnreadTotal { conversations, messages, more_messages, .. }: UnreadTotal) -> String {
    format!(
        "unread conversations: {conversations}, messages: {messages}{}",
        if more_messages { " or more" } else { "" }
    )
}

fn text(message: &Event) -> Option<&str> {
    if let Some(Content::Text(text)) = &message.content { Some(text) } else { None }
}

fn value(entry: InboxEntry) -> Value {
    let shown = entry.conversation.unwrap_or_default();
    let mut value = conversation::value(&shown);
    (value["read"], value["unread"]) = (shown.read.into(), shown.unread.into());
    value["activity_ms"] = entry.activity_ms.into();
    if let Some(message) = &entry.last_message {
        let Event { seq, sender, time_ms, content_type, .. } = message;
        value["last_message"] = json!({ "seq": seq, "sender": sender, "time_ms": time_ms, "content_type": content_type, "body": text(message) });
    }
    value
}

fn row(entry: InboxEntry) -> Vec<String> {
    let shown = entry.conversation.unwrap_or_default();
    let preview = |message: Event| {
        let files = if message.files.is_empty() { "" } else { "[file] " };
        let is_sealed = shown.encrypted && matches!(&*message.content_type, MESSAGE_TYPE | UNDECRYPTABLE_TYPE);
        let text = if is_sealed { "‹encrypted›" } else { text(&message).unwrap_or(&message.content_type) };
        format!("{}: {files}{text}", message.sender)
    };
    let preview = clip(&one_line(&entry.last_message.map(preview).unwrap_or_default()), PREVIEW_COLUMNS);
    let unread = format!("{}{}", shown.unread, if shown.mentions.is_empty() { "" } else { " @" });
    vec![shown.conversation, moment(entry.activity_ms), unread, preview]
}
