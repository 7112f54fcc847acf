//! Plays the model's commands in a shard that is rescued twice. Versions skip to the floor. Apart from their numbering,
//! the events and all answers must be the same.

use std::collections::BTreeMap;

use stentor_engine::{command, effect::Outcome, rescue::floor::raise_app_floor};
use stentor_proto::internal::{Command, command::Op};

use super::{
    draw::{CONVERSATIONS, Step, Then, proposed, steps},
    naive::{self, Answer, Naive, text},
    replicas::Replicas,
};
use crate::support::{Place, simulate};

/// For each conversation and rescue: the model's head at that time, and the floor.
#[derive(Default)]
struct Numbering(BTreeMap<String, Vec<(u64, u64)>>);

impl Numbering {
    /// The real seq of an event of the model.
    fn seq(&self, id: &str, seq: u64) -> u64 {
        let latest = self.0.get(id).and_then(|rescues| rescues.iter().rfind(|(head, _)| seq > *head));
        latest.map_or(seq, |(head, floor)| floor + (seq - head - 1))
    }

    fn command(&self, id: &str, command: Command) -> Command {
        let (mut op, renumber) = (command.op.unwrap(), |seq: &mut u64| *seq = self.seq(id, *seq));
        match &mut op {
            Op::Relate(relate) => [&mut relate.seq, &mut relate.answers].into_iter().for_each(renumber),
            Op::SendRun(run) => run.items.iter_mut().map(|item| &mut item.reply_to).for_each(renumber),
            Op::Receive(op) => {
                op.positions.iter_mut().flat_map(|at| [&mut at.delivered, &mut at.read]).for_each(renumber)
            }
            _ => {}
        }
        command::wrap(command.app, command.target, op)
    }
}

/// By device, send number and the model's seq: the real seq that a send has replied to.
#[derive(Default)]
struct Replies(BTreeMap<(naive::Place, u64, u64), u64>);

impl Replies {
    /// A retry repeats its request, also if a rescue has since renumbered the future event that it names.
    fn keep(&mut self, naive: &Naive, asked: &Command, real: &mut Command) {
        let (Some(Op::SendRun(run)), Some(Op::SendRun(renumbered))) = (&asked.op, &mut real.op) else { return };
        let Some(actor) = run.actor.as_ref().filter(|_| run.send_no > 0) else { return };
        let place = (text(&asked.target), text(&actor.user), text(&actor.device));
        let last = naive.sends.get(&place).map_or(0, |sends| sends.all.len() as u64);
        for ((number, item), sent) in (run.send_no..).zip(&run.items).zip(&mut renumbered.items) {
            let first = self.0.entry((place.clone(), number, item.reply_to)).or_insert(sent.reply_to);
            if number > last {
                *first = sent.reply_to;
            }
            sent.reply_to = *first;
        }
    }
}

async fn play(seed: u64) {
    let (mut replicas, mut naive, mut numbering) =
        (Replicas::new(Place::twin).await, Naive::default(), Numbering::default());
    let (mut open, mut entries, mut above) = (Vec::new(), 0u64, 0);
    let mut replies = Replies::default();
    for step in steps(seed) {
        let (after_ms, then) = match step {
            Step::Ask(id, head, op) => {
                open.push((id, head, op));
                continue;
            }
            Step::Apply(after_ms, then) => (after_ms, then),
        };
        entries += 1;
        if entries == 1 + seed % 10 || entries == 20 {
            let floor = entries << 32;
            // The app's own floor acts like the shard's, and another app's has no effect.
            let [own, other] = ["app", "other"].map(|app| stentor_proto::ids::AppId::new(app).unwrap());
            let is_own = (seed + entries).is_multiple_of(3);
            let raise = if is_own { raise_app_floor(&own, floor) } else { command::raise_seq_floor(floor) };
            let raised = replicas.apply(&[raise, raise_app_floor(&other, 2 * floor)], naive.now, Then::Nothing).await;
            assert_eq!(raised, [Outcome::Done, Outcome::Done]);
            naive.floor = floor;
            naive.conversations.values_mut().for_each(|there| there.shown.version = floor);
            CONVERSATIONS
                .iter()
                .for_each(|(id, _)| numbering.0.entry((*id).into()).or_default().push((naive.head(id), floor)));
        }
        naive.now += after_ms;
        let (mut commands, mut wanted) = (Vec::new(), Vec::new());
        for (id, head, op) in open.drain(..) {
            let Some(command) = proposed(id, head, &op, &naive) else { continue };
            let mut real = numbering.command(id, command.clone());
            replies.keep(&naive, &command, &mut real);
            wanted.extend(naive.apply(&command).into_iter().map(|answer| (answer, command.clone())));
            commands.push(real);
        }
        let outcomes = replicas.apply(&commands, naive.now, then).await;
        assert_eq!(outcomes.len(), wanted.len(), "seed {seed}");
        for (outcome, (mut answer, command)) in outcomes.iter().zip(wanted) {
            // A direct conversation that exists already reports seq 1, whatever its first event is.
            let exists = matches!(outcome, Outcome::Accepted { seq, repeat: true, .. } if seq.0 == 1);
            if let Answer::Event { seq, .. } = &mut answer
                && !(exists && matches!(command.op, Some(Op::Create(_))))
            {
                *seq = numbering.seq(&text(&command.target), *seq);
                above += u64::from(*seq >> 32 > 0);
            }
            assert!(answer.is(outcome), "seed {seed}: {command:?} has the outcome {outcome:?} and not {answer:?}");
        }
    }
    replicas.compare().await.unwrap_or_else(|what| panic!("seed {seed}: {what}"));
    assert!(above > 0, "seed {seed} has no event after a rescue");
}

#[test]
fn rescued_replicas_stay_equal_and_only_the_seqs_change() {
    (0..12).for_each(|seed| simulate(seed, play(seed)));
}
