//! What operators and their machines do to real servers: signals, commands, other versions, new addresses, and damage to files.

use netsplit::MachineEvent;
use netsplit_format::fault_file::{CorruptFile, ExecFile, RollingFile, SignalFile};
use netsplit_format::words::{HARMS, SIGNALS};

use super::CrashKind;
use super::prelude::*;
use crate::name::{Class, Operable};

kinds! {
    signal: Operator => read_signal, is_possible = |system| offers(system, |it| !it.signals.is_empty()),
        lacks = "`signals` in a class", generate = generate_signal, timing = Timing::Instant;
    exec: Operator => read_command, is_possible = |system| offers(system, |it| !it.commands.is_empty()),
        lacks = "`commands` in a class", generate = generate_command, timing = Timing::Instant;
    upgrade: Operator => |reader, file| read_change(reader, file, 1), is_possible = |system| offers(system, has_versions),
        lacks = "`versions` in a class", comes_with = &["downgrade"], generate = generate_change, duration = downtime;
    downgrade: Operator => |reader, file| read_change(reader, file, -1), is_possible = |system| offers(system, has_versions),
        lacks = "`versions` in a class", generate = generate_downgrade, duration = downtime;
    new_address: Operator => |reader, on| read(reader, on, |_| true, Order::Restart(MachineEvent::NewAddress)),
        is_possible = |system| system.mode.hosts_programs;
    corrupt_file: Operator => read_damage, is_possible = |system| system.mode.hosts_programs,
        loses_data = true, does = &[(Damages, 1)], generate = generate_damage;
}

/// What is done to real servers, and the classes that allow it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Operation {
    pub(crate) order: Order,
    /// The letter of each, and its number of versions; none for all.
    pub(crate) classes: Vec<(char, usize)>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Order {
    /// A running server is told at once.
    Tell(MachineEvent),
    /// A server crashes, and is told behind its next boot.
    Restart(MachineEvent),
    /// The servers take turns to restart with the next version, or with the one before.
    Change {
        by: i32,
        gap: SpanRange,
        graceful: bool,
    },
}

impl Fault {
    /// What it does to the machines of real servers, beyond taking them down.
    pub(crate) fn operation(&self) -> Option<&Operation> {
        static FLIPS_A_BIT: Operation = Operation {
            order: Order::Restart(MachineEvent::Damage {
                files: None,
                truncates: false,
            }),
            classes: Vec::new(),
        };
        match self {
            Fault::Operate { operation, .. } => Some(operation),
            Fault::Crash {
                how: CrashKind::Corrupt,
                ..
            } => Some(&FLIPS_A_BIT),
            _ => None,
        }
    }
}

fn has_versions(class: &Operable) -> bool {
    class.versions.len() > 1
}

fn offers(system: &System, test: fn(&Operable) -> bool) -> bool {
    system
        .mode
        .servers
        .iter()
        .any(|class| test(&class.operable))
}

fn read_servers(reader: &Reader, names: &Spanned<Names>) -> Read<Group> {
    if !reader.mode.hosts_programs {
        let message = format!("{} has no real servers", reader.mode.name);
        return Err(reader
            .at(names.span(), message)
            .help("this fault is for the mode `system`"));
    }
    let on = reader.group(names)?;
    match on.iter().any(Target::is_client) {
        true => Err(reader
            .at(names.span(), "this fault is for servers")
            .help("leave the clients out")),
        false => Ok(on),
    }
}

fn read(
    reader: &Reader,
    names: &Spanned<Names>,
    allows: impl Fn(&Operable) -> bool,
    order: Order,
) -> Read {
    let on = read_servers(reader, names)?;
    let classes = reader.mode.servers.iter().filter(|it| allows(&it.operable));
    let classes = Vec::from_iter(classes.map(|it| (it.letter, it.operable.versions.len())));
    let lacks = |target: &Target| match target {
        Target::Node(id) => classes.iter().all(|it| it.0 != id.letter()),
        Target::Service(service) | Target::AnyReplica(service) => {
            classes.iter().all(|it| it.0 != service.nodes[0].letter())
        }
        Target::Class(letter, _) => classes.iter().all(|it| it.0 != *letter),
        _ => classes.is_empty(),
    };
    if let Some(target) = on.iter().find(|it| lacks(it)) {
        let (what, help) = match order {
            Order::Change { .. } => (
                "other version",
                r#"write in its class versions = ["1", "2"], and {{ version }} in its command"#,
            ),
            _ => (
                "such command",
                "name servers of the class that has it under `commands`",
            ),
        };
        return Err(reader
            .at(names.span(), format!("`{target}` has no {what}"))
            .help(help));
    }
    Ok(Fault::Operate {
        on,
        operation: Operation { order, classes },
    })
}

fn read_signal(reader: &Reader, SignalFile { on, send }: &SignalFile) -> Read {
    let name = Spanned::new(
        send.span(),
        send.get_ref().trim_start_matches("SIG").to_owned(),
    );
    let number = reader.one_of(&name, "signal", &SIGNALS)?;
    read(
        reader,
        on,
        |_| true,
        Order::Tell(MachineEvent::Signal(number)),
    )
}

fn read_command(reader: &Reader, ExecFile { on, command }: &ExecFile) -> Read {
    read_servers(reader, on)?;
    let (name, classes) = (command.get_ref(), reader.mode.servers.iter());
    let known = Vec::from_iter(
        classes
            .flat_map(|it| &it.operable.commands)
            .map(String::as_str),
    );
    if known.is_empty() {
        let help = format!("write in the table of a class commands.{name} = \"program argument\"");
        return Err(reader
            .at(command.span(), "no class has commands for its machines")
            .help(help));
    }
    reader.find(name, command.span(), "command of a class", &known)?;
    read(
        reader,
        on,
        |it| it.commands.contains(name),
        Order::Tell(MachineEvent::Command(name.clone())),
    )
}

fn read_change(reader: &Reader, file: &RollingFile, by: i32) -> Read {
    let (gap, graceful) = (
        file.pause_between.unwrap_or(Span::ZERO.into()),
        file.stop.unwrap_or(true),
    );
    read(
        reader,
        &file.on,
        has_versions,
        Order::Change { by, gap, graceful },
    )
}

fn read_damage(reader: &Reader, CorruptFile { on, files, by }: &CorruptFile) -> Read {
    let harm = by
        .as_ref()
        .map(|it| reader.find(it.get_ref(), it.span(), "kind of damage", &HARMS));
    let (files, truncates) = (files.clone(), harm.transpose()? == Some(1));
    read(
        reader,
        on,
        |_| true,
        Order::Restart(MachineEvent::Damage { files, truncates }),
    )
}

/// A class that passes a test, and a target among its servers.
fn draw_class<'a>(sampler: &mut Sampler<'a>, test: fn(&Operable) -> bool) -> (&'a Class, Value) {
    let System { mode, servers, .. } = sampler.system;
    let class = sampler.rng.one(&Vec::from_iter(
        mode.servers.iter().filter(|it| test(&it.operable)),
    ));
    let own = Vec::from_iter(servers.iter().filter(|it| it.letter() == class.letter));
    let target = match mode.servers.len() {
        1 => sampler.target_or_most(),
        _ if own.is_empty() || sampler.rng.often(30) => (*class.name).into(),
        _ => sampler.rng.one(&own).to_string().into(),
    };
    (class, target)
}

fn draw_word(sampler: &mut Sampler, words: &[String]) -> Value {
    sampler.rng.one(&Vec::from_iter(words)).as_str().into()
}

fn generate_signal(sampler: &mut Sampler) -> Value {
    let (class, on) = draw_class(sampler, |it| !it.signals.is_empty());
    table!(on = on, send = draw_word(sampler, &class.operable.signals)).into()
}

fn generate_command(sampler: &mut Sampler) -> Value {
    let (class, on) = draw_class(sampler, |it| !it.commands.is_empty());
    let command = draw_word(sampler, &class.operable.commands);
    table!(on = on, command = command).into()
}

/// Half of them are for all servers, and the others leave a mixed cluster.
fn generate_change(sampler: &mut Sampler) -> Value {
    let some = draw_class(sampler, has_versions).1;
    let on = if sampler.rng.often(50) {
        "all".into()
    } else {
        some
    };
    let gap = sampler.rng.span(Span::millis(100), Span::secs(3));
    table!(on = on, pause_between = gap.to_string()).into()
}

/// It waits for its companion, and so turns an upgrade back that is under way.
fn generate_downgrade(sampler: &mut Sampler) -> Value {
    let upgrade = table!(on = "all", pause_between = "1s");
    sampler.companion = Some(("upgrade", upgrade.into()));
    table!(on = "all").into()
}

/// Short enough for several turns.
fn downtime(sampler: &mut Sampler, least: Span, most: Span) -> SpanRange {
    sampler.rng.range(least, most.min(Span::secs(2)))
}

fn generate_damage(sampler: &mut Sampler) -> Value {
    let has_patterns: fn(&Operable) -> bool = |it| !it.damaged_files.is_empty();
    let (class, on) = draw_class(
        sampler,
        if offers(&sampler.system, has_patterns) {
            has_patterns
        } else {
            |_| true
        },
    );
    let mut damage = table!(on = on);
    if let patterns @ [_, ..] = &class.operable.damaged_files[..] {
        damage.extend(table!(files = draw_word(sampler, patterns)));
    }
    damage.extend(table!(by = sampler.rng.one(&HARMS)));
    damage.into()
}

impl Behavior for &Operation {
    fn describe(&self, on: Labels) -> String {
        let on = &on[0];
        match &self.order {
            Order::Change { by: 1.., .. } => format!("upgrade of {on}"),
            Order::Change { .. } => format!("downgrade of {on}"),
            Order::Tell(event) | Order::Restart(event) => match event {
                MachineEvent::Signal(number) => {
                    let name = SIGNALS
                        .iter()
                        .find(|it| it.1 == *number)
                        .map_or("", |it| it.0);
                    format!("signal {name} to {on}")
                }
                MachineEvent::Command(name) => format!("command `{name}` on {on}"),
                MachineEvent::Damage { files, truncates } => {
                    let files = files
                        .as_ref()
                        .map_or(String::new(), |it| format!(" of `{}`", it.escape_debug()));
                    let harm = if *truncates { "truncated" } else { "corrupt" };
                    format!("crash, and a {harm} file{files}, at {on}")
                }
                _ => format!("crash, and a new address, at {on}"),
            },
        }
    }

    fn action(&self) -> FaultAction {
        match self.order {
            Order::Tell(_) => FaultAction::Tell,
            Order::Restart(MachineEvent::Damage { .. }) => FaultAction::Down(CrashKind::Corrupt),
            Order::Change { graceful: true, .. } => FaultAction::Down(CrashKind::Stop),
            Order::Restart(_) | Order::Change { .. } => FaultAction::Down(CrashKind::Crash),
        }
    }

    fn gap(&self) -> Option<SpanRange> {
        match self.order {
            Order::Change { gap, .. } => Some(gap),
            _ => None,
        }
    }
}
