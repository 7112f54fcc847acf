//! A user's own settings for a conversation: `stentor conversation archive`, `favourite`, `draft` and the like.

use serde_json::{Value, json};
use stentor_cli_core::{api::Api, event_line::moment, failure::Failure, output::Output, route::Route, text::one_line};
use stentor_proto::{
    ids::ConversationId,
    method::users,
    v1::{ConversationView, SetViewRequest},
};

use crate::conversation::args::{ConversationVerb, KeptArgs};

/// Calls a verb that changes it; others are nobody's here.
pub(crate) async fn set(api: &Api, verb: ConversationVerb, output: Output) -> Result<(), Failure> {
    let context = verb.context().clone();
    let Some(request) = request(verb) else { return Ok(()) };
    ConversationId::new(&request.conversation)?;
    let route = match request.draft {
        Some(_) => Route::to(api, &context, &request.conversation).await?,
        None => Route::direct(api),
    };
    let set = route.call::<users::SetView>(request.clone()).await;
    route.finish(set).await?;
    output.result(&json!({ "conversation": request.conversation }), "set")
}

fn request(verb: ConversationVerb) -> Option<SetViewRequest> {
    let of = |KeptArgs { conversation, .. }| SetViewRequest { conversation, ..SetViewRequest::default() };
    Some(match verb {
        ConversationVerb::Archive(kept) => SetViewRequest { archived: Some(!kept.remove), ..of(kept) },
        ConversationVerb::Hide(kept) => SetViewRequest { hidden: Some(!kept.remove), ..of(kept) },
        ConversationVerb::Unread(kept) => SetViewRequest { unread: Some(!kept.remove), ..of(kept) },
        ConversationVerb::Favourite { of: kept, place } => {
            SetViewRequest { favourite: Some(if kept.remove { 0 } else { place }), ..of(kept) }
        }
        ConversationVerb::Mute { of: kept, lasts } => {
            let mute_for_ms = lasts.map_or(0, |lasts| lasts.as_millis() as u64);
            SetViewRequest { muted: Some(!kept.remove), mute_for_ms, ..of(kept) }
        }
        ConversationVerb::Draft { at, text } => {
            SetViewRequest { conversation: at.conversation, draft: Some(text), ..SetViewRequest::default() }
        }
        _ => return None,
    })
}

/// For programs.
pub(crate) fn value(view: &ConversationView) -> Value {
    let ConversationView { archived, favourite, muted, muted_until_ms, unread, draft, saved, .. } = view;
    let mut value = json!({
        "archived": archived, "favourite": favourite, "muted": muted, "muted_until_ms": muted_until_ms,
        "marked_unread": unread, "draft": draft, "saved": saved,
    });
    for (name, seq) in [("hidden_seq", view.hidden_seq), ("cleared_seq", view.cleared_seq)] {
        if seq > 0 {
            value[name] = seq.into();
        }
    }
    if let Some(level) = stentor_cli_core::push::level(view.push_level()) {
        value["push_level"] = level.into();
    }
    if !view.deleted.is_empty() {
        value["deleted"] = json!(view.deleted);
    }
    value
}

/// For people; `None` if there is nothing to say.
pub(crate) fn line(view: &ConversationView) -> Option<String> {
    let mut said = Vec::new();
    said.extend(view.request.then(|| "message request".into()));
    if view.favourite > 0 {
        said.push(format!("favourite {}", view.favourite));
    }
    said.extend(view.archived.then(|| "archived".into()));
    said.extend(view.muted.then(|| match view.muted_until_ms {
        0 => "muted".into(),
        until_ms => format!("muted until {}", moment(until_ms)),
    }));
    said.extend(view.unread.then(|| "marked as unread".into()));
    if !view.draft.is_empty() {
        said.push(format!("draft: {}", one_line(&view.draft)));
    }
    (!said.is_empty()).then(|| said.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_says_what_is_set_and_a_draft_steers_nothing() {
        assert_eq!(line(&ConversationView::default()), None);
        let view =
            ConversationView { archived: true, muted: true, draft: "a\u{1b}[2J\nb".into(), ..Default::default() };
        let said = line(&view).unwrap();
        assert!(said.starts_with("archived, muted, draft: a") && !said.contains(char::is_control), "{said}");
    }
}
