//! Assigns an incarnation to a broker's empty directory; since level 4, also to a broker that is new to the cluster. No
//! two directories ever get the same incarnation.

use stentor_proto::{
    ids::Incarnation,
    internal::{BrokerRow, ClusterRow, Command, JoinBroker, command::Op},
    reason::Reason,
};

use super::{FIRST_INCARNATION, broker_key, cluster_key, numbers};
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    operation::{Operation, Scope, Stop},
    rescue,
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

    /// Gives an empty directory of a broker the next incarnation, once. It takes nobody's place yet: the number may never
    /// reach a disk.
    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let cluster = state::read::<ClusterRow>(txn.rows, &cluster_key())?.ok_or(Reason::Unavailable)?;
        if cluster.cluster_id != self.cluster_id {
            return Err(Reason::WrongCluster.into());
        }
        let fenced = rescue::unknown_fence(cluster.rescues, txn.ctx.level).map_or(0, |upto| upto.0);
        let key = broker_key(self.broker);
        let given = state::read::<BrokerRow>(txn.rows, &key)?.map(|row| numbers(row).1);
        let may_be_new = self.broker > 0 && self.expect_given == 0 && txn.ctx.level >= LEVEL_4;
        if given.is_none() && !may_be_new {
            return Err(Reason::UnknownBroker.into());
        }
        // Those that found a cluster have the first number, and nobody else does.
        let next = match given {
            Some(given) => given.checked_add(1),
            None => Some(FIRST_INCARNATION.0.max(fenced) + 1),
        };
        let next = next.filter(|_| given.unwrap_or(0) == self.expect_given).ok_or(Reason::WrongVersion)?;
        match given {
            Some(_) => state::change::<BrokerRow>(txn.rows, &key)?.given = next,
            None => txn.rows.put(key, BrokerRow { given: next, fenced, ..BrokerRow::default() }.into()),
        }
        Ok(Outcome::Joined { incarnation: Incarnation(next) })
    }
}
