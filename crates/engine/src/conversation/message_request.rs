//! Message requests: a direct conversation that a stranger has started. Until the recipient accepts it, explicitly or by
//! replying, the sender can only send a few messages (`rights`) and the recipient leaves no receipts (`receive`).

use bytes::Bytes;
use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, DIRECT_PREFIX, Seq},
    internal::{
        AcceptRequest, Actor, Admission, ChangeParticipant, Command, ConversationRow, Create, ParticipantRow,
        RequestSide, change_participant::Change, command::Op,
    },
    reason::Reason,
    v1::ConversationKind,
};

use super::{
    change_participant::{Subject, write},
    head, invitation, outbox,
};
use crate::{
    apply::{ApplyError, Txn},
    command,
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor},
    rows::{Row, Rows},
    rules::{LEVEL_5, Rules},
    state,
};

/// Messages of a request. Frozen: another value needs a new apply level.
const MESSAGES: u32 = 3;

/// Accepts a message request.
pub fn accept_request(app: &AppId, conversation: &ConversationId, actor: Actor) -> Command {
    command::of(app, conversation.as_str(), Op::AcceptRequest(AcceptRequest { actor: Some(actor) }))
}

/// Returns the side that the user had before.
fn set_side<R: Rows>(txn: &mut Txn<'_, R>, key: &RowKey, side: RequestSide, limit: u32) -> RequestSide {
    let Some(Row::Participant(row)) = txn.rows.get_mut(key) else { return RequestSide::None };
    let before = row.request();
    (row.request, row.request_limit) = (side.into(), limit);
    before
}

/// Decides whether a direct conversation is a request, after this command has added one of its users or both. It must have
/// read or written both participant rows.
pub(super) fn begin<R: Rows>(txn: &mut Txn<'_, R>, entity: &Entity, head: &ConversationRow, create: &Create) {
    let (sender, other) = match (&create.actor, &create.participants[..]) {
        _ if txn.ctx.level < LEVEL_5 => return,
        (Some(actor), [other]) => (&actor.user, other),
        // An admin who does not join. This ends a request whose other user was erased.
        (_, [one, other]) => (one, other),
        _ => return,
    };
    let limit = u32::try_from(head.messages).unwrap_or(u32::MAX).saturating_add(MESSAGES);
    let sides = match invitation::admission(create, other) {
        Admission::Invite => [(RequestSide::Sender, limit), (RequestSide::Recipient, 0)],
        _ => [(RequestSide::None, 0); 2],
    };
    for (user, (side, limit)) in [sender, other].into_iter().zip(sides) {
        let before = set_side(txn, &entity.participant(command::text(user)), side, limit);
        if (before == RequestSide::Recipient) != (side == RequestSide::Recipient) {
            outbox(txn, entity, Seq(head.next_seq.saturating_sub(1)), user, false);
        }
    }
}

/// The participant rows of a request that its recipient may be about to accept.
pub(super) struct Acceptance {
    keys: Vec<RowKey>,
    recipient: Bytes,
}

impl Acceptance {
    pub(super) fn read<R: Rows>(txn: &mut Txn<'_, R>, entity: &Entity, recipient: &Bytes) -> Result<Self, ApplyError> {
        let users = txn.target().strip_prefix(DIRECT_PREFIX).and_then(|users| users.split_once('/'));
        let keys: Vec<_> =
            users.into_iter().flat_map(|(a, b)| [entity.participant(a), entity.participant(b)]).collect();
        for key in &keys {
            txn.rows.get(key)?;
        }
        Ok(Self { keys, recipient: recipient.clone() })
    }

    /// Ends the request with the event `seq`, and reports that to the recipient's list.
    pub(super) fn write<R: Rows>(self, txn: &mut Txn<'_, R>, entity: &Entity, seq: Seq) {
        for key in &self.keys {
            set_side(txn, key, RequestSide::None, 0);
        }
        outbox(txn, entity, seq, &self.recipient, false);
    }
}

impl Operation for AcceptRequest {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        check_actor(self.actor.as_ref()).map(drop)
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        super::prefetch_actor(entity, self.actor.as_ref(), None, visit);
    }

    /// The sender learns of the acceptance from a role change that leaves the role as it is.
    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let actor = self.actor.as_ref().ok_or(Reason::Malformed)?;
        let (entity, user) = (Entity::conversation(txn.app(), txn.target()), command::text(&actor.user));
        // One refusal for all cases: it must not reveal whether others have a direct conversation.
        let head = head(txn, &entity.head())?.filter(|head| head.kind() == ConversationKind::Direct);
        let head = head.ok_or(Reason::UnknownRequest)?;
        let subject = Subject::read(txn, &entity, user, &head)?;
        let role = subject.role.ok_or(Reason::UnknownRequest)?;
        match state::read::<ParticipantRow>(txn.rows, &entity.participant(user))?.map(|row| row.request()) {
            Some(RequestSide::Recipient) if head.blocked => return Err(Reason::PermissionDenied.into()),
            Some(RequestSide::Recipient) => {}
            Some(RequestSide::None) => return Ok(Outcome::Done),
            Some(RequestSide::Sender) | None => return Err(Reason::UnknownRequest.into()),
        }
        let acceptance = Acceptance::read(txn, &entity, &actor.user)?;
        let (actor, user) = (Some(actor.clone()), actor.user.clone());
        let change = ChangeParticipant { actor, user, change: Change::Role.into(), ..ChangeParticipant::default() };
        write(txn, &change, &entity, (&head, &subject), role)?;
        acceptance.write(txn, &entity, Seq(head.next_seq));
        Ok(Outcome::Done)
    }
}
