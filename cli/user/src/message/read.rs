//! The `stentor message` commands that read: threads, receipts and saved messages.

use serde_json::json;
use stentor_cli_core::{
    api::Api,
    args::ContextArgs,
    event_line,
    failure::Failure,
    listing::all_conversations,
    output::Output,
    session::{self, failure},
    text::one_line,
};
use stentor_client::{Client, ConversationId, History, Item, ReceiptCount, Seq, View};

use super::existing;
use crate::message::args::ReadVerb;

/// Calls the verb.
pub(super) async fn run(verb: ReadVerb, output: Output) -> Result<(), Failure> {
    let id = ConversationId::new(&verb.at().conversation)?;
    let session = Box::pin(session::connect_to(&verb.at().context, 1, &id)).await?;
    let client = &session.client;
    match verb {
        ReadVerb::Thread { seq, read, .. } => thread(client, &id, Seq(existing(seq)?), read, output).await?,
        ReadVerb::Receipts { seqs, .. } => {
            let seqs: Vec<_> = seqs.into_iter().map(Seq).collect();
            for ReceiptCount { seq, delivered, read, .. } in client.receipts(&id, &seqs).await.map_err(failure)? {
                let value = json!({ "seq": seq, "delivered": delivered, "read": read });
                output.result(&value, &format!("{seq}: received by {delivered}, read by {read}"))?;
            }
        }
        ReadVerb::Save { seq, remove, .. } => {
            let [save, unsave] = [!remove, remove].map(|is_so| is_so.then_some(Seq(seq)));
            existing(seq)?;
            client.set_view(&id, View { save, unsave, ..View::default() }).await.map_err(failure)?;
            output.result(&json!({ "seq": seq, "saved": !remove }), "set")?;
        }
    }
    output.flush()?;
    session.close().await;
    Ok(())
}

/// Prints the saved messages of all conversations.
pub(super) async fn saved(api: &Api, context: &ContextArgs, output: Output) -> Result<(), Failure> {
    let session = Box::pin(session::connect(context, 1)).await?;
    for listed in all_conversations(api, None).await? {
        let (id, saved) = (ConversationId::new(&listed.conversation)?, listed.view.unwrap_or_default().saved);
        if !saved.is_empty() && !output.json() {
            output.text(&one_line(id.as_str()))?;
        }
        for seq in saved {
            let page = session.client.history(&id, History::after(Seq(seq.saturating_sub(1))).limit(1)).await;
            event_line::print_items(output, &session.client, &id, &page.map_err(failure)?.items).await?;
        }
    }
    session.close().await;
    Ok(())
}

async fn thread(client: &Client, id: &ConversationId, of: Seq, read: bool, output: Output) -> Result<(), Failure> {
    let mut after = of;
    loop {
        let page = client.thread(id, of, History::after(after)).await.map_err(failure)?;
        event_line::print_items(output, client, id, &page.items).await?;
        let Some(Item::Event(last)) = page.items.last() else { break };
        after = last.seq;
        if !page.more {
            break;
        }
    }
    if read { client.read_thread(id, of, Some(after)).await.map_err(failure) } else { Ok(()) }
}
