//! An experiment as CSV (RFC 4180): a record for each scenario or cell.

use csv::{QuoteStyle, Terminator, WriterBuilder};
use toml::Value;

use super::{Experiment, Outcome, Row, rounded};
use netsplit_search::figures::Figure;

pub(crate) fn records(experiment: &Experiment) -> String {
    let rows: Vec<_> = experiment.rows.iter().map(fields).collect();
    let headings = rows.iter().take(1).flatten().map(|field| text(&field.0));
    let mut lines = vec![Vec::from_iter(headings)];
    lines.extend(
        rows.into_iter()
            .map(|row| row.into_iter().map(|it| it.1).collect()),
    );
    table(&lines).expect("memory can be written")
}

fn table(lines: &[Vec<String>]) -> csv::Result<String> {
    // Some spreadsheets also split at a semicolon or a tab, and would find a formula behind it.
    let quotes = match lines.iter().flatten().any(|it| it.contains([';', '\t'])) {
        true => QuoteStyle::NonNumeric,
        false => QuoteStyle::Necessary,
    };
    let mut writer = WriterBuilder::new()
        .terminator(Terminator::CRLF)
        .quote_style(quotes)
        .flexible(true)
        .from_writer(Vec::new());
    (lines.iter().filter(|line| !line.is_empty()))
        .try_for_each(|line| writer.write_record(line))?;
    writer.flush()?;
    Ok(String::from_utf8_lossy(writer.get_ref()).into_owned())
}

/// Heading and content of each field of a row.
fn fields(row: &Row) -> Vec<(String, String)> {
    let mut fields = Vec::new();
    let mut add = |heading: &str, content| fields.push((heading.to_owned(), content));
    let number = |value: Option<f64>| value.map_or_else(String::new, |it| rounded(it).to_string());
    add("scenario", text(&row.scenario));
    add("mode", text(row.mode));
    for setting in &row.varied {
        let content = match &setting.value {
            Some(Value::Integer(number)) => number.to_string(),
            Some(Value::Float(number)) if number.is_finite() => number.to_string(),
            Some(Value::String(string)) => text(string),
            _ => text(&setting.text),
        };
        // `mode` and `seeds` are columns already.
        match setting.key().as_str() {
            key @ ("mode" | "seeds") => add(&format!("varied_{key}"), content),
            key => add(key, content),
        }
    }
    add("seeds", row.runs.len().to_string());
    match &row.outcome {
        Outcome::Checked(verdict, _) => {
            let name = serde_json::json!(verdict);
            add("verdict", text(name.as_str().unwrap_or_default()));
        }
        Outcome::Searched(search) => {
            add("ended_by", text(search.end.name()));
            for kind in ["link", "disk", "processor"] {
                let limit = search.limits.iter().find(|it| it.kind == kind);
                let heading = format!("{kind}_limit_per_s");
                add(&heading, number(limit.map(|it| it.ok_per_s)));
            }
        }
    }
    let heading = |figure: Figure| figure.key().replace('.', "_");
    for figure in Figure::all() {
        add(&heading(figure), number(row.median(figure)));
    }
    for figure in Figure::all() {
        let (heading, spread) = (heading(figure), row.spread(figure));
        add(
            &format!("{heading}_least"),
            number(spread.map(|it| it.least)),
        );
        add(&format!("{heading}_most"), number(spread.map(|it| it.most)));
    }
    if let Some(search) = row.search() {
        fields.push(("peak_per_s".to_owned(), number(Some(search.peak))));
    }
    fields
}

/// A field of text. Quotes do not stop a spreadsheet from taking it for a formula, a number, a date or a time; an apostrophe does.
fn text(text: &str) -> String {
    let is_formula = text.starts_with(char::is_whitespace)
        || text.starts_with(['=', '+', '-', '@', '\'', '＝', '＋', '－', '＠']);
    let letters = text
        .to_lowercase()
        .replace(|c: char| !c.is_alphabetic(), "");
    let is_numeric = text.contains(|c: char| c.is_ascii_digit())
        && !text.starts_with(char::is_alphabetic)
        && ["", "e", "a", "p", "am", "pm"].contains(&letters.as_str());
    let mark = if is_formula || is_numeric { "'" } else { "" };
    format!("{mark}{text}")
}

#[cfg(test)]
mod tests {
    use super::{table, text};

    #[test]
    fn text_stays_text_in_a_spreadsheet() {
        for marked in [
            "=1+1", "-a", "@b", " =c", "1..2", "1/2", "007", "1e5", "3pm",
        ] {
            assert_eq!(text(marked), format!("'{marked}"));
        }
        for plain in ["raft/bridge", "150ms..300ms", "200/s", "e1"] {
            assert_eq!(text(plain), plain);
        }
    }

    #[test]
    fn separators_of_any_spreadsheet_are_quoted() {
        let line = |field| table(&[vec![text(field), "1".into()]]).unwrap();
        assert_eq!(line("=a,\"b\""), "\"'=a,\"\"b\"\"\",1\r\n");
        assert_eq!(line("a;=b"), "\"a;=b\",1\r\n");
    }
}
