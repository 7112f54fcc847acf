//! `stentor contact`, `stentor invitation` and `stentor request`: contacts, invitations and message requests.

pub(crate) mod args;

use serde_json::json;
use stentor_cli_core::{
    api::Api, args::ContextArgs, context, event_line::short, failure::Failure, output::Output, text::one_line,
};
use stentor_proto::{
    method::{conversations, users},
    v1,
};

use self::args::{AnswerArgs, ContactArgs, ContactVerb, InvitationVerb, OwnerArgs, RequestVerb};

fn connect(args: &ContextArgs) -> Result<Api, Failure> {
    Api::new(&context::api(args)?)
}

/// Runs a verb of `stentor contact`.
pub(crate) async fn contacts(verb: ContactVerb, output: Output) -> Result<(), Failure> {
    let parts = |with: &ContactArgs| (with.other.clone(), with.owner.of.clone().unwrap_or_default());
    let (user, done) = match &verb {
        ContactVerb::List(owner) => return list_contacts(owner, output).await,
        ContactVerb::Request { with, accepted } => {
            let (user, owner) = parts(with);
            let request = v1::RequestContactRequest { user, owner, accepted: *accepted };
            connect(&with.owner.context)?.call::<users::RequestContact>(request).await?;
            (&with.other, if *accepted { "added" } else { "requested" })
        }
        ContactVerb::Accept(with) | ContactVerb::Decline(with) => {
            let ((user, owner), decline) = (parts(with), matches!(verb, ContactVerb::Decline(_)));
            let request = v1::AnswerContactRequest { user, owner, decline };
            connect(&with.owner.context)?.call::<users::AnswerContact>(request).await?;
            (&with.other, answer(decline))
        }
        ContactVerb::Remove(with) => {
            let (user, owner) = parts(with);
            connect(&with.owner.context)?
                .call::<users::RemoveContact>(v1::RemoveContactRequest { user, owner })
                .await?;
            (&with.other, "removed")
        }
    };
    output.result(&json!({ "user": user, "result": done }), done)
}

fn answer(decline: bool) -> &'static str {
    if decline { "declined" } else { "accepted" }
}

async fn list_contacts(owner: &OwnerArgs, output: Output) -> Result<(), Failure> {
    let (api, owner) = (connect(&owner.context)?, owner.of.as_deref().unwrap_or_default());
    let request = |after| v1::ListContactsRequest { owner: owner.into(), after, ..Default::default() };
    api.pages::<users::ListContacts>(request, |page| {
        for contact in page.contacts {
            let state = short(contact.state().as_str_name(), "CONTACT_STATE_");
            let value = json!({ "user": contact.user, "state": state, "since_ms": contact.since_ms });
            output.result(&value, &format!("{} ({state})", one_line(&contact.user)))?;
        }
        Ok(page.next)
    })
    .await
}

/// Runs a verb of `stentor invitation`.
pub(crate) async fn invitations(verb: InvitationVerb, output: Output) -> Result<(), Failure> {
    let (at, done) = match &verb {
        InvitationVerb::List { context, conversation: None } => return list_received(context, output).await,
        InvitationVerb::List { context, conversation: Some(id) } => return list_invited(context, id, output).await,
        InvitationVerb::Accept(at) | InvitationVerb::Decline(at) => {
            let decline = matches!(verb, InvitationVerb::Decline(_));
            let request = v1::AnswerInvitationRequest { conversation: at.conversation.clone(), decline };
            connect(&at.context)?.call::<conversations::AnswerInvitation>(request).await?;
            (at, answer(decline))
        }
        InvitationVerb::Withdraw { at, invited } => {
            let request =
                v1::WithdrawInvitationRequest { conversation: at.conversation.clone(), user: invited.clone() };
            connect(&at.context)?.call::<conversations::WithdrawInvitation>(request).await?;
            (at, "withdrawn")
        }
    };
    print_result(at, done, output)
}

fn print_result(at: &AnswerArgs, done: &str, output: Output) -> Result<(), Failure> {
    output.result(&json!({ "conversation": at.conversation, "result": done }), done)
}

async fn list_received(context: &ContextArgs, output: Output) -> Result<(), Failure> {
    let (api, request) = (connect(context)?, |after| v1::ListInvitationsRequest { after, ..Default::default() });
    api.pages::<users::ListInvitations>(request, |page| {
        for v1::ReceivedInvitation { conversation, title, inviter, invited_ms } in page.invitations {
            let line = one_line(format!("{conversation} from {inviter}  {title}").trim_end());
            let value =
                json!({ "conversation": conversation, "title": title, "inviter": inviter, "invited_ms": invited_ms });
            output.result(&value, &line)?;
        }
        Ok(page.next)
    })
    .await
}

async fn list_invited(context: &ContextArgs, conversation: &str, output: Output) -> Result<(), Failure> {
    let api = connect(context)?;
    let request = |after| v1::ListInvitedRequest { conversation: conversation.into(), after, ..Default::default() };
    api.pages::<conversations::ListInvited>(request, |page| {
        for v1::InvitedUser { user, inviter, invited_ms, lapsed, .. } in page.users {
            let line = format!("{user} by {inviter}{}", if lapsed { " (lapsed)" } else { "" });
            let value = json!({ "user": user, "inviter": inviter, "invited_ms": invited_ms, "lapsed": lapsed });
            output.result(&value, &one_line(&line))?;
        }
        Ok(page.next)
    })
    .await
}

/// Runs a verb of `stentor request`.
pub(crate) async fn requests(verb: RequestVerb, output: Output) -> Result<(), Failure> {
    let (at, decline) = match &verb {
        RequestVerb::List { context } => return list_requests(context, output).await,
        RequestVerb::Accept(at) => (at, false),
        RequestVerb::Decline(at) => (at, true),
    };
    let request = v1::AnswerMessageRequestRequest { conversation: at.conversation.clone(), decline };
    connect(&at.context)?.call::<conversations::AnswerMessageRequest>(request).await?;
    print_result(at, answer(decline), output)
}

async fn list_requests(context: &ContextArgs, output: Output) -> Result<(), Failure> {
    let api = connect(context)?;
    let request = |after| v1::ListRequest { request: Some(true), after, ..Default::default() };
    api.pages::<conversations::List>(request, |page| {
        for v1::Conversation { conversation, unread, .. } in page.conversations {
            let line = format!("{} ({unread} unread)", one_line(&conversation));
            output.result(&json!({ "conversation": conversation, "unread": unread }), &line)?;
        }
        Ok(page.next)
    })
    .await
}
