//! Invariants of a server's memory: it agrees with the disk that the server has found, and with its configuration.

use netsplit::Incarnation;
use netsplit::invariant::InvariantViolation;
use netsplit::process::Damage;
use netsplit_common::membership::Members;
use netsplit_common::register::Register;

use crate::configuration::initial_acceptors;
use crate::server::Server;
use crate::storage::{Content, Record};

/// Whether a server must not take part with this disk: it was wiped, or a durable record cannot be read.
pub(super) fn is_damaged(disk: &[Result<Record, Damage>]) -> bool {
    !matches!(disk.first(), Some(Ok(Record::Identity(_)))) || disk.contains(&Err(Damage::Rotten))
}

/// Checks the registers that may have taken part in a step: that of a key, and that of the configuration.
pub(super) fn check(
    server: &Server,
    of_key: Option<&Register<Content>>,
    life: Incarnation,
    is_damaged: bool,
    found: &mut Vec<InvariantViolation>,
) {
    let me = server.me;
    let key = server.last_key;
    if is_damaged && let Some(key) = key {
        let evidence = format!(
            "{me} has handled {key}, although it found its disk empty or corrupt when it started"
        );
        found.push(InvariantViolation::new(
            "damaged_servers_take_no_part",
            evidence,
        ));
    }
    if let Some(register) = of_key {
        check_register(server, life, register, found);
    }
    if let Some(register) = &server.change.register {
        check_register(server, life, register, found);
    }
}

/// Acceptors of a register.
fn acceptors<V>(register: &Register<V>) -> Members {
    let initial = || Members::of(register.members.iter().copied());
    register.acceptors.unwrap_or_else(initial)
}

/// Whether a register has the acceptors of the server's configuration.
#[inline]
fn knows_acceptors<V>(server: &Server, register: &Register<V>) -> bool {
    match (&register.acceptors, &server.change.configuration) {
        (Some(acceptors), Some(configuration)) => *acceptors == configuration.acceptors,
        (None, None) if *register.members == *initial_acceptors(&server.config) => true,
        _ => acceptors(register) == server.acceptors(),
    }
}

#[inline]
fn check_register<V: Clone + Eq>(
    server: &Server,
    life: Incarnation,
    register: &Register<V>,
    found: &mut Vec<InvariantViolation>,
) {
    let me = server.me;
    if !knows_acceptors(server, register) {
        let (acceptors, expected) = (acceptors(register), server.acceptors());
        let evidence = format!(
            "{me} counts the votes of {acceptors} in a register, but its configuration has the acceptors {expected}"
        );
        found.push(InvariantViolation::new(
            "registers_know_the_acceptors",
            evidence,
        ));
    }
    if let Some(ballot) = register
        .proposed_ballot()
        .filter(|ballot| ballot.life != life)
    {
        let evidence = format!(
            "{me} proposes {ballot} in its incarnation {}, and may have used that ballot before",
            life.0
        );
        found.push(InvariantViolation::new(
            "ballots_name_their_incarnation",
            evidence,
        ));
    }
}
