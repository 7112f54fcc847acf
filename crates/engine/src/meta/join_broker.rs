//! Assigns an incarnation to a broker's empty directory; since level 4, also to a broker that is new to the cluster. No
//! two directories ever get the same incarnation.

use stentor_proto::{
    ids::Incarnation,
    internal::{BrokerRow, ClusterRow, Command, JoinBroker, command::Op},
    reason::Reason,
};

use super::{FIRST_INCARNATION, broker_key, cluster_key, numbers};
use crate::{
    apply::{ApplyError, Txn},
    command,
    effect::Outcome,
    operation::{Operation, Scope},
    rows::Rows,
    rules::LEVEL_4,
    state,
};

/// Gives an empty directory of a broker its incarnation, if the last one given is still `expect_given`.
pub fn join_broker(join: JoinBroker) -> Command {
    command::of_meta(Op::JoinBroker(join))
}

impl Operation for JoinBroker {
    const SCOPE: Scope = Scope::Meta;
    type Outcomes = Outcome;

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        apply(txn, self)
    }
}

/// Gives an empty directory of a broker the next incarnation, once. It takes nobody's place yet: the number may never
/// reach a disk.
fn apply<R: Rows>(txn: &mut Txn<'_, R>, join: &JoinBroker) -> Result<Outcome, ApplyError> {
    let Some(cluster) = state::read::<ClusterRow>(txn.rows, &cluster_key())? else {
        return Ok(Outcome::refused(Reason::Unavailable));
    };
    if cluster.cluster_id != join.cluster_id {
        return Ok(Outcome::refused(Reason::WrongCluster));
    }
    let key = broker_key(join.broker);
    let given = state::read::<BrokerRow>(txn.rows, &key)?.map(|row| numbers(row).1);
    let may_be_new = join.broker > 0 && join.expect_given == 0 && txn.ctx.level >= LEVEL_4;
    if given.is_none() && !may_be_new {
        return Ok(Outcome::refused(Reason::UnknownBroker));
    }
    // Those that found a cluster have the first number, and nobody else does.
    let next = match given {
        Some(given) => given.checked_add(1),
        None => Some(FIRST_INCARNATION.0 + 1),
    };
    let Some(next) = next.filter(|_| given.unwrap_or(0) == join.expect_given) else {
        return Ok(Outcome::refused(Reason::WrongVersion));
    };
    match given {
        Some(_) => state::change::<BrokerRow>(txn.rows, &key)?.given = next,
        None => txn.rows.put(key, BrokerRow { given: next, ..BrokerRow::default() }.into()),
    }
    Ok(Outcome::Joined { incarnation: Incarnation(next) })
}
