//! Output of `netsplit list`: names of modes, faults and workloads.

use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::scenario::schema_docs::{Key, SchemaDocs};

/// Names of these modes, and the faults of scenario files.
pub fn render(modes: &[&dyn AnyMode], form: &SchemaDocs) -> String {
    let mut text = String::new();
    for mode in modes {
        text += &format!("mode {}\n", mode.name());
        for (what, lines) in mode.describe() {
            let none = if lines.is_empty() { ": none" } else { "" };
            text += &format!("  {what}{none}\n");
            lines
                .iter()
                .for_each(|line| text += &format!("    {line}\n"));
        }
    }
    text + &faults(form)
}

/// The workloads, each with its rule and its operations.
pub fn workloads() -> String {
    let mut text = String::from("workloads\n");
    for workload in netsplit_workloads::ALL {
        let names = Vec::from_iter(workload.names()).join(", ");
        text += &format!("  {names}: {}\n", workload.about);
        for operation in workload.generated_operations() {
            text += &format!("    {}: {}\n", operation.name, operation.about);
        }
        if workload.generated_operations().next().is_none() {
            text += "    only for `check`\n";
        }
    }
    text
}

/// Keys of a fault, one a line.
fn faults(form: &SchemaDocs) -> String {
    let line = |key: &Key<'_>| {
        let needed = if key.required { "" } else { "?" };
        let (name, value, about) = (key.name, form.write(key.part), key.in_short());
        format!("    {name}{needed} = {value}: {about}\n")
    };
    let mut text = String::from("faults\n  each, with one of those below (`?`: can be left out)\n");
    form.of_every_fault()
        .iter()
        .for_each(|key| text += &line(key));
    let mut kind = "";
    for fault in form.faults() {
        if fault.kind != kind {
            kind = fault.kind;
            text += &format!("  {}\n", kind.to_lowercase());
        }
        text += &line(&Key {
            required: true,
            ..fault.key
        });
    }
    text += "values\n";
    for (name, about) in form.values() {
        text += &format!("  {name}: {}\n", about.replace('`', ""));
    }
    text
}
