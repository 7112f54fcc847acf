//! Task lists and calendar events. As for a vote, the handler reads the card as the caller and passes its rules and its
//! version in the command.

use stentor_flow::limits;
use stentor_proto::{
    Bytes, Message,
    internal::{CardRules, Relate},
    method::cards,
    reason::Reason,
    text::quoted,
    v1::{
        CalendarFile, CardChange, ChangeTaskRequest, GetCalendarFileRequest, GetCardsRequest, GetCardsResponse,
        HistoryRequest, Refusal, RelateResponse, Relation, RespondRequest,
    },
};
use stentor_transport::token::Claims;
use twox_hash::XxHash3_64;

use super::relations::Earlier;
use crate::{
    card::{self, Card, ics},
    event,
    handlers::{Handlers, conversation_id, explained},
};

/// How often a change is proposed while edits of its card get in between.
const ATTEMPTS: usize = 4;

/// The rules that an edit gives its card. An edit makes no card of another message, and keeps a card's type.
pub(in crate::handlers) fn edited_rules(earlier: &Earlier, edit: &Relate) -> Result<Option<Box<CardRules>>, Refusal> {
    let (before, after) = (card::type_of(&earlier.content_type), card::type_of(&edit.content_type));
    // `apply` refuses these edits, but has the first answer to a repeat.
    let is_refused = earlier.is_gone() || edit.screened.as_ref().is_some_and(|screened| screened.refused != 0);
    match (before, after) {
        _ if is_refused => Ok(None),
        (Some(card::INVOICE), _) => Err(Reason::BadCard.with("`seq` is an invoice, which cannot be edited")),
        (None, Some(_)) => Err(Reason::BadCard.with("`contentType` is a card's, and `seq` is no card")),
        (Some(before), _) if after != Some(before) => {
            Err(Reason::BadCard.invalid("contentType", quoted(&edit.content_type), format!("{before}, as before")))
        }
        _ => Ok(Card::parse(&edit.content_type, &edit.body)?.and_then(|card| card.rules())),
    }
}

impl Handlers {
    /// Returns the states of cards.
    pub async fn get_cards(&self, claims: &Claims, request: GetCardsRequest) -> Result<GetCardsResponse, Refusal> {
        self.query::<cards::Get>(claims, conversation_id(&request.conversation)?.as_str(), &request).await
    }

    /// Ticks or assigns a task.
    pub async fn change_task(&self, claims: &Claims, request: ChangeTaskRequest) -> Result<RelateResponse, Refusal> {
        let ChangeTaskRequest { conversation, seq, task, done, assignee, client_id } = request;
        let unknown = Reason::BadCard.invalid("task", quoted(&task), "the id of a task in the list");
        let change = CardChange { task, done, assigned: assignee.is_some(), ..CardChange::default() };
        let assignee = Bytes::from(assignee.unwrap_or_default());
        let result = self.change_card(claims, (&conversation, seq), (change, assignee), &client_id).await;
        result.map_err(|refusal| explained(explained(refusal, Some(unknown)), Some(other_kind(seq, "a task list"))))
    }

    /// Accepts or declines a calendar event.
    pub async fn respond(&self, claims: &Claims, request: RespondRequest) -> Result<RelateResponse, Refusal> {
        let RespondRequest { conversation, seq, attendance, client_id } = request;
        let change = CardChange { attendance: Some(attendance), ..CardChange::default() };
        let result = self.change_card(claims, (&conversation, seq), (change, Bytes::new()), &client_id).await;
        result.map_err(|refusal| explained(refusal, Some(other_kind(seq, "a calendar event"))))
    }

    async fn change_card(
        &self,
        claims: &Claims,
        (conversation, seq): (&str, u64),
        (change, assignee): (CardChange, Bytes),
        client_id: &str,
    ) -> Result<RelateResponse, Refusal> {
        for _ in 0..ATTEMPTS {
            let earlier = self.earlier(claims, conversation, seq).await?;
            let card = Card::parse(&earlier.content_type, &earlier.body).ok().flatten();
            // Without a card the rules are empty, but the assignee is still part of the request.
            let rules = card.and_then(|card| card.rules()).unwrap_or_default();
            let relate = Relate {
                seq,
                relation: Relation::Card as i32,
                body: change.encode_to_vec().into(),
                card: Some(Box::new(CardRules { assignee: assignee.clone(), ..*rules })),
                edited_seq: Some(earlier.edited_seq),
                author: earlier.author.clone(),
                ..Relate::default()
            };
            match self.relate(claims, conversation, relate, client_id).await {
                Err(refusal) if refusal.reason == Reason::WrongVersion.code() => {}
                Err(refusal) if refusal.reason == Reason::NotAParticipant.code() && !earlier.is_gone() => {
                    let stranger = Reason::NotAParticipant.invalid("assignee", quoted(&assignee), "a participant");
                    return Err(if assignee.is_empty() { refusal } else { stranger });
                }
                result => return result,
            }
        }
        Err(Reason::Unavailable.with("the card is being edited"))
    }

    /// Returns a calendar event as an iCalendar file.
    pub async fn calendar_file(
        &self,
        claims: &Claims,
        request: GetCalendarFileRequest,
    ) -> Result<CalendarFile, Refusal> {
        let GetCalendarFileRequest { conversation, seq } = request;
        let after_seq = Some(seq.checked_sub(1).ok_or(Reason::UnknownEvent)?);
        let asked = HistoryRequest { conversation: conversation.clone(), after_seq, limit: 1, ..Default::default() };
        let page = self.history(claims, HistoryRequest { with_deleted: true, ..asked }, limits::PAGE_BYTES).await?;
        let app = claims.app.as_str();
        let message = event::of_page(app, &conversation, &page)?.into_iter().next();
        let message = message.filter(|it| it.seq == seq && it.hidden.is_none() && !it.deleted);
        let message = message.ok_or(Reason::UnknownEvent)?;
        let card = Card::of_event(&message).filter(|_| message.relation() != Relation::Edit);
        let Some(Card::Event(event)) = card else { return Err(other_kind(seq, "a calendar event")) };
        // With the time, since a deleted conversation's id can be used again.
        let id = XxHash3_64::oneshot(format!("{app}/{conversation}").as_bytes());
        let version = ics::Version {
            uid: format!("{id:016x}-{seq}-{}@stentor", message.stamp_ms),
            sequence: message.edited_seq.saturating_sub(seq),
            changed_ms: self.cluster.host().wall_ms(),
        };
        ics::file(&event, &version)
    }
}

fn other_kind(seq: u64, expected: &str) -> Refusal {
    Reason::BadKind.invalid("seq", seq, format!("the seq of {expected}"))
}
