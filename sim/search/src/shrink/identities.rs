//! The key `id` of faults and steps, with which they keep their random draws when others are removed.

use netsplit_testbed::scenario::document::Document;
use toml::{Table, Value};

/// Faults and then steps, in the order in which a run counts them.
pub(super) fn tables_mut(document: &mut Document) -> Vec<&mut Table> {
    let (mut faults, mut steps) = (Vec::new(), Vec::new());
    for (key, value) in document.0.iter_mut() {
        let tables = value.as_array_mut().into_iter().flatten();
        let tables = tables.filter_map(Value::as_table_mut);
        match key.as_str() {
            "fault" => faults.extend(tables),
            "step" => steps.extend(tables),
            _ => {}
        }
    }
    faults.into_iter().chain(steps).collect()
}

/// The `id` that is written in a table.
pub(super) fn id_of(table: &Table) -> Option<i64> {
    table.get("id")?.as_integer()
}

/// The same scenario with an `id` in every fault and step, so that any of them can be removed.
pub(super) fn explicit(document: &Document) -> Document {
    let (mut document, mut id) = (document.clone(), 0);
    for table in tables_mut(&mut document) {
        id = id_of(table).unwrap_or(id + 1);
        table.insert("id".into(), id.into());
    }
    document
}

/// The same scenario without each `id` that is the default.
pub(super) fn implicit(mut document: Document) -> Document {
    let mut before = 0;
    for table in tables_mut(&mut document) {
        let id = id_of(table).unwrap_or(before + 1);
        if id == before + 1 {
            table.retain(|key, _| key != "id");
        }
        before = id;
    }
    document
}

/// An `id` above those of a scenario in which all are written.
pub(super) fn unused(document: &Document) -> i64 {
    let mut document = document.clone();
    let ids = tables_mut(&mut document).into_iter();
    ids.filter_map(|table| id_of(table)).max().unwrap_or(0) + 1
}

/// The scenario without any `id`, and then without a single `id` or `only`.
pub(super) fn fewer(document: &Document) -> Vec<Document> {
    let without = |name: &str, place: Option<usize>| {
        let mut document = document.clone();
        for (index, table) in tables_mut(&mut document).into_iter().enumerate() {
            if place.is_none_or(|place| place == index) {
                table.retain(|key, _| key != name);
            }
        }
        implicit(document)
    };
    let count = tables_mut(&mut document.clone()).len();
    let single = |name| (0..count).map(move |place| without(name, Some(place)));
    let mut fewer = vec![without("id", None)];
    fewer.extend(single("id").chain(single("only")));
    fewer.retain(|other| other != document);
    fewer.dedup();
    fewer
}

#[cfg(test)]
mod tests {
    use super::*;

    fn document(text: &str) -> Document {
        Document(text.parse().unwrap())
    }

    #[test]
    fn removal_leaves_an_id_only_behind_the_gap() {
        let all = explicit(&document("step = [{}]\nfault = [{}, {}, {}, {}]"));
        let mut faults = all.faults();
        faults.remove(1);
        assert_eq!(
            implicit(all.with_faults(faults)),
            document("step = [{}]\nfault = [{}, { id = 3 }, {}]")
        );
        assert_eq!(
            implicit(all.with_faults(Vec::new())),
            document("step = [{ id = 5 }]")
        );
    }
}
