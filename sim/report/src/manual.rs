//! The manual of scenario files, scenarios/README.md, and the page of each mode, `scenarios/<mode>/README.md`.
//!
//! The prose is in manual.md beside this file; the tables come from the schema, the machine classes and the modes.

use std::fmt::Write as _;

use netsplit_format::option_docs;
use netsplit_testbed::modes::AnyMode;
use netsplit_testbed::run::CONSEQUENCES;
use netsplit_testbed::scenario::Machine;
use netsplit_testbed::scenario::schema_docs::{Fault, Key, SchemaDocs};
use netsplit_testbed::world::WORLD_GUARANTEES;

const PROSE: &str = include_str!("manual.md");

/// The reference of the file format, as Markdown, with a table of these modes.
pub fn render(modes: &[&dyn AnyMode]) -> String {
    let form = super::schema::docs(modes);
    let of_every_fault = form.of_every_fault();
    let parts = [
        ("{{values}}", values(&form)),
        ("{{keys}}", table_of_file(&form)),
        ("{{tables}}", tables(&form)),
        ("{{distributions}}", distributions(&form)),
        ("{{machines}}", machines()),
        ("{{every_fault}}", table(&form, &of_every_fault)),
        ("{{faults}}", faults(&form)),
        ("{{step}}", table(&form, &form.keys(form.named("Step")))),
        ("{{load}}", table(&form, &form.keys(form.named("Load")))),
        ("{{world}}", code(&WORLD_GUARANTEES)),
        ("{{consequences}}", code(&CONSEQUENCES)),
        ("{{modes}}", table_of_modes(modes)),
    ];
    let text = PROSE.to_owned();
    parts.iter().fold(text, |text, (mark, part)| {
        text.replace(mark, part.trim_end())
    })
}

/// Words as code, separated by commas.
fn code<T: AsRef<str>>(words: &[T]) -> String {
    let words: Vec<String> = words
        .iter()
        .map(|word| format!("`{}`", word.as_ref()))
        .collect();
    words.join(", ")
}

/// A Markdown table.
fn rows<const N: usize>(header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let mut text = format!("| {} |\n|{}\n", header.join(" | "), "---|".repeat(N));
    for row in rows {
        let _ = writeln!(
            text,
            "| {} |",
            row.map(|cell| cell.replace('|', "\\|")).join(" | ")
        );
    }
    text
}

fn values(form: &SchemaDocs) -> String {
    let values = form.values().into_iter();
    rows(
        ["value", "what it is"],
        values.map(|(name, about)| [name.into(), about.into()]),
    )
}

/// Keys of a table.
fn table(form: &SchemaDocs, keys: &[Key<'_>]) -> String {
    table_with(keys, |key| format!("`{}`", form.write(key.part)))
}

/// Top-level keys. Those that are tables have a section of their own.
fn table_of_file(form: &SchemaDocs) -> String {
    table_with(&form.keys(form.root()), |key| match key.name {
        "fault" => "[tables](#faults)".into(),
        "step" => "[tables](#events-and-steps)".into(),
        "load" => "[tables](#phases-of-load)".into(),
        "options" => "[a table](#modes)".into(),
        name if !form.keys(key.part).is_empty() => format!("[a table](#{name})"),
        _ => format!("`{}`", form.write(key.part)),
    })
}

fn table_with(keys: &[Key<'_>], value: impl Fn(&Key<'_>) -> String) -> String {
    let row = |key: &Key<'_>| {
        let needed = if key.required { "" } else { "?" };
        let name = format!("`{}`{needed}", key.name);
        [name, value(key), key.about.to_owned()]
    };
    rows(["key", "value", "meaning"], keys.iter().map(row))
}

fn tables(form: &SchemaDocs) -> String {
    let mut text = String::new();
    for key in form.keys(form.root()) {
        let keys = form.keys(key.part);
        if !keys.is_empty() {
            let _ = writeln!(
                text,
                "### `[{}]`\n\n{}\n\n{}",
                key.name,
                key.about,
                table(form, &keys)
            );
        }
    }
    text
}

fn distributions(form: &SchemaDocs) -> String {
    let mut text = String::new();
    for distribution in form.named("Distribution")["oneOf"]
        .as_array()
        .into_iter()
        .flatten()
    {
        let about = distribution["description"].as_str().unwrap_or_default();
        for key in form.keys(distribution) {
            let keys = form.keys(key.part);
            let _ = writeln!(
                text,
                "### `{}`\n\n{about}\n\n{}",
                key.name,
                table(form, &keys)
            );
        }
    }
    text
}

fn machines() -> String {
    let header = [
        "machine",
        "a message",
        "each KiB",
        "a link",
        "a flush",
        "writing",
        "latency",
    ];
    let row = |(name, machine): &(&str, Machine)| {
        let any = || "any amount".to_owned();
        let link = machine.bandwidth;
        let writing = machine.disk.bandwidth;
        [
            format!("`{name}`"),
            machine.cpu.message.to_string(),
            machine.cpu.kib.to_string(),
            link.map_or_else(any, |bits| format!("{} Mbit/s", bits / 1_000_000)),
            machine.disk.flush.to_string(),
            writing.map_or_else(any, |bytes| format!("{} MiB/s", bytes >> 20)),
            machine.latency.to_string(),
        ]
    };
    let mut text = rows(header, Machine::ALL.iter().map(row));
    for (name, machine) in Machine::ALL {
        let _ = write!(text, "\n- `{name}`: {}", machine.about);
    }
    text
}

fn faults(form: &SchemaDocs) -> String {
    let (mut text, mut kind) = (String::new(), "");
    for fault in form.faults() {
        if fault.kind != kind {
            kind = fault.kind;
            let _ = writeln!(text, "### {kind}\n");
        }
        text += &one_fault(form, &fault);
    }
    text
}

fn one_fault(form: &SchemaDocs, fault: &Fault<'_>) -> String {
    let Key {
        name, about, part, ..
    } = fault.key;
    let mut text = format!("#### `{name}`\n\n{about}\n\n");
    let keys = form.keys(part);
    if keys.is_empty() {
        let _ = writeln!(text, "Value: `{}`\n", form.write(part));
    } else {
        let _ = writeln!(text, "{}", table(form, &keys));
    }
    text += "```toml\n";
    let lasts = if fault.is_instant {
        ""
    } else {
        "for = \"1s\"\n"
    };
    let one = |example| format!("[[fault]]\nat = \"2s\"\n{name} = {example}\n{lasts}");
    let examples: Vec<String> = fault.key.examples().into_iter().map(one).collect();
    text += &examples.join("\n");
    text += "```\n\n";
    text
}

fn table_of_modes(modes: &[&dyn AnyMode]) -> String {
    let row = |mode: &&dyn AnyMode| {
        let name = mode.name();
        let folder = if name == "system" { "systems" } else { name };
        [
            format!("[`{name}`]({folder}/README.md)"),
            mode.about().into(),
        ]
    };
    rows(["mode", "what it simulates"], modes.iter().map(row))
}

/// The page of a mode, as Markdown: its nodes, fault model, operations, options, events, guarantees, invariants and bugs.
pub fn page(mode: &dyn AnyMode) -> String {
    let name = mode.name();
    let mut text = format!(
        "# `{name}`\n\n{}.\n\nThe names and options that a scenario with `mode = \"{name}\"` can use. \
         [The manual](../README.md) explains the keys.\n",
        mode.about()
    );
    for (heading, lines) in mode.describe() {
        let body = match heading {
            "about" => continue,
            "options" => options(mode),
            "nodes" => nodes(&lines),
            _ if lines.is_empty() => "None.".into(),
            _ if lines.iter().any(|line| line.contains(": ")) => {
                let parts = lines.iter().filter_map(|line| line.split_once(": "));
                match heading {
                    "survives" => rows(
                        ["fault", "limit"],
                        parts.map(|(fault, limit)| [fault.into(), limit.into()]),
                    ),
                    "slow links in sweeps" => rows(
                        ["bandwidth", "used with"],
                        parts.map(|(bandwidth, rest)| [bandwidth.into(), rest.into()]),
                    ),
                    _ => {
                        let cells = parts.map(|(name, about)| [code(&[name]), about.into()]);
                        rows(["name", "meaning"], cells)
                    }
                }
            }
            _ => code(&lines),
        };
        let _ = write!(
            text,
            "\n## {}\n\n{}\n",
            capitalized(heading),
            body.trim_end()
        );
    }
    text
}

/// Allowed numbers of nodes, and how to write them where there are several classes.
fn nodes(lines: &[String]) -> String {
    let classes: Vec<_> = lines
        .iter()
        .filter_map(|line| line.split_once(": "))
        .collect();
    if classes.is_empty() {
        return lines.join("\n");
    }
    let names = classes
        .iter()
        .filter_map(|(class, _)| class.split(' ').next());
    let numbers: Vec<String> = names.map(|name| format!("{name} = N")).collect();
    let table = classes
        .iter()
        .map(|(class, number)| [(*class).to_owned(), (*number).to_owned()]);
    format!(
        "`nodes = {{ {} }}`\n\n{}",
        numbers.join(", "),
        rows(["class", "number"], table)
    )
}

fn capitalized(heading: &str) -> String {
    heading[..1].to_uppercase() + &heading[1..]
}

/// The options of a mode with their descriptions and defaults, as a part of a scenario.
fn options(mode: &dyn AnyMode) -> String {
    let layout = textwrap::Options::new(120).word_splitter(textwrap::WordSplitter::NoHyphenation);
    let comment = |about: &str| textwrap::fill(about, &layout);
    let lines = option_docs::commented_lines("options", &mode.schema()["Options"], &comment);
    format!(
        "```toml\nmode = \"{}\"\n\n{}\n```",
        mode.name(),
        lines.join("\n")
    )
}
