//! The operations of the recovery phase, round by round.

use std::collections::VecDeque;

use netsplit::OpKind;
use netsplit::kv::Key;

use super::{GeneratedOp, Replica, Workload, WorkloadConfig};

/// Operations that must succeed in the recovery phase.
///
/// In the first rounds every client does each operation once. Reads come first, since they must succeed without a write
/// before them. It also reads what another client has just read, in every way but the first, since that may come from a cache. In the
/// last rounds every key is read, by each operation in the mix that returns a value, so that the last writes are seen at once.
///
/// Each operation belongs to one client, which invokes them one by one, after the operation that it has still open from
/// the fault phase. So the system has not recovered while any client is locked out, and writes that are acknowledged
/// late are read too.
#[derive(Clone)]
pub(super) struct RecoveryOps {
    /// The operations of the present round that each client has yet to invoke.
    pending: Vec<VecDeque<GeneratedOp>>,
    /// The number of all pending operations.
    pending_count: usize,
    /// The number of operations that are invoked and have not ended.
    open: usize,
    /// The rounds to come, in order.
    rounds: VecDeque<Vec<GeneratedOp>>,
    /// The number of final rounds, which read every key.
    final_rounds: usize,
    /// The number of rounds before them that write.
    write_rounds: usize,
}

impl Workload {
    /// Ends the fault phase, and generates the operations of the recovery phase. The operations with the indexes `final_reads`
    /// read every key at its end. With `spares_keys`, the second half of the keys is not written before that.
    pub fn begin_recovery(&mut self, final_reads: &[usize], spares_keys: bool) {
        self.recovery = Some(RecoveryOps {
            pending: vec![VecDeque::new(); self.clients.len()],
            pending_count: 0,
            open: 0,
            rounds: VecDeque::new(),
            final_rounds: 0,
            write_rounds: 0,
        });
        let (clients, keys) = (self.config.clients, self.config.keys);
        if clients == 0 {
            return;
        }
        let of_kinds =
            |config: &WorkloadConfig, kinds: &[OpKind], only_mixed: bool| -> Vec<usize> {
                let operations = config.kinds.iter().zip(&config.mix).enumerate();
                let chosen = operations.filter(|(_, (kind, weight))| {
                    kinds.contains(kind) && (**weight > 0 || !only_mixed)
                });
                chosen.map(|(operation, _)| operation).collect()
            };
        let reads = of_kinds(&self.config, &[OpKind::Read], false);
        let writes = of_kinds(&self.config, &[OpKind::ReadWrite, OpKind::Write], true);
        let read_writes = of_kinds(&self.config, &[OpKind::ReadWrite], true);
        let mut rounds = VecDeque::new();
        let reads = reads.iter().map(|operation| (operation, 0, keys));
        let others = reads
            .clone()
            .skip(1)
            .map(|(operation, ..)| (operation, 1, keys));
        let written = if spares_keys { keys.div_ceil(2) } else { keys };
        let write_rounds = writes.len();
        let writes = writes.iter().map(|operation| (operation, 0, written));
        for (operation, shift, keys) in reads.chain(others).chain(writes) {
            let key = |client| Key((client + shift) % keys);
            let round = (0..clients).map(|client| self.generate(*operation, key(client)));
            rounds.push_back(round.collect());
        }
        let first_rounds = rounds.len();
        for operation in final_reads.iter().chain(&read_writes) {
            let round = (0..keys).map(|key| self.generate(*operation, Key(key)));
            rounds.push_back(round.collect());
        }
        if let Some(recovery) = &mut self.recovery {
            recovery.final_rounds = rounds.len() - first_rounds;
            (recovery.rounds, recovery.write_rounds) = (rounds, write_rounds);
        }
    }

    /// Adds a round of reads at single servers. It is the first of the final rounds, since later ones may write.
    pub(crate) fn add_replica_reads(&mut self, reads: &[(Key, Replica)]) {
        let read = |&(key, replica): &(Key, Replica)| GeneratedOp {
            is_required: true,
            ..self.read_at(key, replica)
        };
        let round: Vec<GeneratedOp> = reads.iter().map(read).collect();
        if let Some(recovery) = self.recovery.as_mut().filter(|_| !round.is_empty()) {
            let first_rounds = recovery.rounds.len() - recovery.final_rounds;
            recovery.rounds.insert(first_rounds, round);
            recovery.final_rounds += 1;
        }
    }

    /// Adds a round of closing reads to a recovery that [is done](Self::is_done).
    pub(crate) fn add_closing_reads(&mut self, reads: &[Replica]) {
        for &read in reads {
            let op = GeneratedOp {
                is_required: true,
                ..self.read_at(Key(0), read)
            };
            self.repeat_recovery_op(read.server.number() as usize - 1, op);
        }
        if let Some(recovery) = &mut self.recovery {
            recovery.final_rounds = recovery.final_rounds.max(1);
        }
    }

    /// Whether every operation of the recovery has succeeded.
    pub(crate) fn is_done(&self) -> bool {
        let is_done = |it: &RecoveryOps| it.open + it.pending_count + it.rounds.len() == 0;
        self.recovery.as_ref().is_some_and(is_done)
    }

    /// Returns true once every client has succeeded with each operation, and only the final reads of every key are
    /// left.
    pub fn is_in_final_reads(&self) -> bool {
        let is_final = |recovery: &RecoveryOps| recovery.rounds.len() < recovery.final_rounds;
        self.recovery.as_ref().is_some_and(is_final)
    }

    /// Returns true if the final reads are all that is left, and have not begun.
    pub fn is_before_final_reads(&self) -> bool {
        let is_before = |recovery: &RecoveryOps| {
            recovery.pending_count + recovery.open == 0
                && !recovery.rounds.is_empty()
                && recovery.rounds.len() == recovery.final_rounds
        };
        self.recovery.as_ref().is_some_and(is_before)
    }

    /// Returns true if the writes of the recovery are next, and have not begun.
    pub(crate) fn is_before_writes(&self) -> bool {
        self.recovery.as_ref().is_some_and(|recovery| {
            recovery.pending_count + recovery.open == 0
                && recovery.write_rounds > 0
                && recovery.rounds.len() == recovery.write_rounds + recovery.final_rounds
        })
    }

    /// Makes copies of the final rounds the next ones, but for those that write.
    pub(crate) fn read_every_key_first(&mut self) {
        let Some(recovery) = &mut self.recovery else {
            return;
        };
        let is_read = |op: &GeneratedOp| self.config.kinds[op.operation] == OpKind::Read;
        let last = recovery.rounds.iter().rev().take(recovery.final_rounds);
        let reads = Vec::from_iter(last.filter(|round| round.iter().all(is_read)).cloned());
        for round in reads {
            recovery.rounds.push_front(round);
        }
    }

    /// Returns true in the recovery phase.
    pub fn is_recovering(&self) -> bool {
        self.recovery.is_some()
    }

    /// Returns true if [`Workload::next_recovery_op`] has an operation for some client.
    pub fn has_recovery_op(&self) -> bool {
        let has_next = |recovery: &RecoveryOps| {
            recovery.pending_count > 0 || recovery.open == 0 && !recovery.rounds.is_empty()
        };
        self.recovery.as_ref().is_some_and(has_next)
    }

    /// The next operation that an idle client must do in the recovery phase; none if it has done its part of the round,
    /// and other clients have not.
    pub fn next_recovery_op(&mut self, client: usize) -> Option<GeneratedOp> {
        let recovery = self.recovery.as_mut()?;
        if recovery.pending_count + recovery.open == 0 {
            let round = recovery.rounds.pop_front()?;
            recovery.pending_count = round.len();
            for (index, op) in round.into_iter().enumerate() {
                let client = index % recovery.pending.len();
                recovery.pending[client].push_back(op);
            }
        }
        let mut op = recovery.pending[client].pop_front()?;
        // Earlier rounds have written the key, and a comparison with its older value would never write.
        op.args.known = self.known[op.args.key.0 as usize];
        recovery.pending_count -= 1;
        recovery.open += 1;
        Some(op)
    }

    /// Makes an operation of the recovery the next of its client again.
    pub(crate) fn repeat_recovery_op(&mut self, client: usize, op: GeneratedOp) {
        if let Some(recovery) = &mut self.recovery {
            recovery.pending_count += 1;
            recovery.pending[client].push_front(op);
        }
    }

    /// Records the end of an operation in the recovery phase. A required operation that failed is generated again. An
    /// operation left over from the fault phase may end in any way.
    pub fn end_recovery_op(&mut self, client: usize, op: GeneratedOp, succeeded: bool) {
        let retry = (op.is_required && !succeeded).then(|| GeneratedOp {
            replica: op.replica,
            ..self.generate(op.operation, op.args.key)
        });
        if let Some(recovery) = self.recovery.as_mut().filter(|_| op.is_required) {
            recovery.open -= 1;
            recovery.pending_count += usize::from(retry.is_some());
            recovery.pending[client].extend(retry);
        }
    }

    /// The reason why the clients have not recovered; none if every required operation has succeeded.
    pub fn unfinished(&self) -> Option<String> {
        let recovery = self.recovery.as_ref()?;
        let to_come = recovery.rounds.iter().map(Vec::len).sum::<usize>();
        let unfinished = recovery.open + recovery.pending_count + to_come;
        match unfinished {
            0 => None,
            1 => Some("1 fresh operation has not succeeded".into()),
            _ => Some(format!("{unfinished} fresh operations have not succeeded")),
        }
    }
}

#[cfg(test)]
mod tests {
    use netsplit::kv::Value;

    use super::super::tests::config;
    use super::*;

    #[test]
    fn recovery_offers_an_operation_whenever_it_has_one_and_ends() {
        let mut workload = Workload::new(1, &config());
        assert!(!workload.has_recovery_op(), "the fault phase has not ended");
        workload.begin_recovery(&[0], false);
        let mut open = VecDeque::new();
        for turn in 0..200 {
            if turn % 3 > 0 {
                let says = workload.has_recovery_op();
                let next = |client| Some((client, workload.next_recovery_op(client)?));
                let next = (0..3).find_map(next);
                assert_eq!(next.is_some(), says, "{next:?}");
                open.extend(next);
            } else if let Some((client, op)) = open.pop_front() {
                workload.end_recovery_op(client, op, turn % 2 == 0);
            }
        }
        assert_eq!(
            (workload.unfinished(), workload.has_recovery_op()),
            (None, false)
        );
    }

    #[test]
    fn recovery_compares_with_the_newest_value() {
        let mut workload = Workload::new(1, &config());
        workload.begin_recovery(&[0], false);
        let newest = Some(Value { name: 7, bytes: 8 });
        workload.observe(Key(0), newest);
        let op = workload.next_recovery_op(0).expect("the first round");
        assert_eq!((op.args.key, op.args.known), (Key(0), newest));
    }

    #[test]
    fn recovery_does_not_end_while_a_client_is_locked_out() {
        let mut workload = Workload::new(1, &config());
        workload.begin_recovery(&[0], false);
        for _ in 0..200 {
            for client in [0, 2] {
                while let Some(op) = workload.next_recovery_op(client) {
                    workload.end_recovery_op(client, op, true);
                }
            }
        }
        assert!(workload.unfinished().is_some() && !workload.is_in_final_reads());
    }
}
