//! The migration of stored files: scenarios, result lines and baselines of earlier releases get the names of today.
//!
//! `former_names.toml` has all former names, and no other module knows one. A renamed key keeps its position, so an error
//! points at what the user wrote. This file migrates scenarios, and [`results`] what commands have written.
//!
//! Anybody's mode can be called `raft`, or have a guarantee `fresh`. So a name of a mode in a scenario is replaced only if that mode
//! lacks it, and has the present one.

pub mod results;

use std::sync::LazyLock;

use serde_json::Value;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

static FORMER: LazyLock<DeTable<'static>> = LazyLock::new(|| {
    let table = DeTable::parse(include_str!("former_names.toml"));
    table.expect("a test reads this file").into_inner()
});

/// A table of `former_names.toml`.
fn table(path: &[&str]) -> Option<&'static DeTable<'static>> {
    let below = |table: &'static DeTable, name: &&str| table.get(*name)?.get_ref().as_table();
    path.iter().try_fold(&*FORMER, below)
}

/// The former names in a table of `former_names.toml`, each with the present one.
pub fn pairs(path: &[&str]) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
    let entries = table(path).into_iter().flatten();
    entries.filter_map(|(former, today)| Some((&**former.get_ref(), today.get_ref().as_str()?)))
}

/// The present name for a former one in a table of `former_names.toml`.
fn present(path: &[&str], former: &str) -> Option<&'static str> {
    table(path)?.get(former)?.get_ref().as_str()
}

/// Renames the keys that all scenario files share.
pub fn keys(file: &mut DeTable<'_>) {
    keys_of("scenario", file);
}

fn keys_of(name: &str, table: &mut DeTable<'_>) {
    for (former, today) in pairs(&["keys", name]) {
        rename(table, former, today);
    }
    for (key, value) in table.iter_mut() {
        let name = key.get_ref().as_ref();
        match value.get_mut() {
            DeValue::String(text) => {
                if let Some(today) = present(&["values", name], text) {
                    *text = today.into();
                }
            }
            // Options belong to the mode, and their names too.
            DeValue::Table(below) if name != "options" => keys_of(name, below),
            DeValue::Array(all) => {
                for one in all.iter_mut() {
                    if let DeValue::Table(below) = one.get_mut() {
                        keys_of(name, below);
                    }
                }
            }
            _ => {}
        }
    }
}

/// Renames a key. If the table has both names, the former one stays and is refused as unknown.
fn rename(table: &mut DeTable<'_>, former: &str, today: &'static str) {
    if table.contains_key(former)
        && !table.contains_key(today)
        && let Some((key, value)) = table.remove_entry(former)
    {
        table.insert(Spanned::new(key.span(), today.into()), value);
    }
}

/// Position of a name in a scenario among the `known` roles, messages, events, guarantees, invariants or injected bugs of a mode.
pub fn position(mode: &str, name: &str, known: &[&str]) -> Option<usize> {
    let position = |name: &str| known.iter().position(|known| *known == name);
    let of_kind = |kind| position(present(&["modes", mode, kind], name)?);
    let kinds = ["roles", "messages", "events", "invariants", "bugs"];
    position(name)
        .or_else(|| kinds.into_iter().find_map(of_kind))
        .or_else(|| position(present(&["guarantees"], name)?))
}

/// Whether a mode with these default options has renamed one of them in this way.
fn is_renamed(defaults: &Value, former: &str, today: &str) -> bool {
    let find = |option: &str| option.split('.').try_fold(defaults, Value::get);
    find(former).is_none() && find(today).is_some()
}

/// Renames the keys of `[options]`. The `defaults` are computed only for a file with a former key.
pub(crate) fn options(mode: &str, options: &mut DeValue<'_>, defaults: &dyn Fn() -> Value) {
    for (former, today) in pairs(&["modes", mode, "options"]) {
        let (tables, key) = former.rsplit_once('.').unwrap_or(("", former));
        let mut tables = tables.split('.').filter(|name| !name.is_empty());
        let table = tables.try_fold(&mut *options, |table, name| match table {
            DeValue::Table(table) => Some(table.get_mut(name)?.get_mut()),
            _ => None,
        });
        if let Some(DeValue::Table(table)) = table
            && table.contains_key(key)
            && is_renamed(&defaults(), former, today)
        {
            rename(table, key, today.rsplit('.').next().unwrap_or(today));
        }
    }
}

/// The same for the options that a sweep has fixed, which a result line stores as `data.compare = "1s"`.
pub fn option_lines(mode: &str, lines: &[String], defaults: &dyn Fn() -> Value) -> Vec<String> {
    let renamed = |line: &String| {
        let renamed = pairs(&["modes", mode, "options"]).find_map(|(former, today)| {
            let rest = line.strip_prefix(former)?;
            let is_it = rest.starts_with([' ', '.']) && is_renamed(&defaults(), former, today);
            is_it.then(|| format!("{today}{rest}"))
        });
        renamed.unwrap_or_else(|| line.clone())
    };
    lines.iter().map(renamed).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::document::Document;
    use crate::{Source, file};

    #[test]
    fn former_keys_and_values_give_the_same_document() {
        let read = |text: &str| Document::read(&Source::new("s.toml", text)).unwrap();
        let former = "length = '1s'\noptions.length = 1\nnetwork.latency.exponential.least = '1ms'\n\
                      fault = [{ kill_host = 'n1' }, { stall_streams = { way = 'back' } }]";
        let today = "duration = '1s'\noptions.length = 1\nnetwork.latency.exponential.min = '1ms'\n\
                     fault = [{ power_loss = 'n1' }, { stall_streams = { direction = 'from' } }]";
        assert_eq!(read(former), read(today));
    }

    #[test]
    fn error_points_at_what_the_user_wrote() {
        for (lines, wrong) in [
            ("length = 7", "7"),
            ("duration = '1s'\nlength = '1s'", "length"),
        ] {
            let source = Source::new("s.toml", format!("mode = 'raft'\n{lines}\nnodes = 3"));
            let error = file::read(&source).err().unwrap();
            let label = miette::Diagnostic::labels(&error).unwrap().next().unwrap();
            assert_eq!(&source.text[label.offset()..][..label.len()], wrong);
        }
    }

    #[test]
    fn name_is_replaced_only_if_the_mode_has_the_present_one_alone() {
        assert_eq!(position("raft", "ask", &["get", "request"]), Some(1));
        assert_eq!(position("raft", "ask", &["request", "ask"]), Some(1));
        assert_eq!(position("mine", "ask", &["request"]), None);
        assert_eq!(position("mine", "expires", &["ttl"]), Some(0));
        assert_eq!(position("ravel", "leads", &["leader_announce"]), Some(0));
        assert_eq!(position("ravel", "leads", &["becomes leader"]), Some(0));
    }

    #[test]
    fn option_is_renamed_only_if_the_mode_has_the_present_one_alone() {
        for (defaults, key) in [
            (json!({ "keyval": { "ttl": 1 } }), "ttl"),
            (json!({ "keyval": { "ttl": 1, "life": 1 } }), "life"),
            (json!({}), "life"),
        ] {
            let line = "keyval.life = 2";
            let lines = option_lines("zone_sync", &[line.into()], &|| defaults.clone());
            assert_eq!(lines, [format!("keyval.{key} = 2")]);
            let mut table = DeValue::Table(DeTable::parse(line).unwrap().into_inner());
            options("zone_sync", &mut table, &|| defaults.clone());
            assert!(table.get("keyval").unwrap().get_ref().get(key).is_some());
        }
    }
}
