//! Errors as rustc shows them: message, line with a label, and help.

use std::ops::Range;

use annotate_snippets::{
    AnnotationKind, Element, Group, Level, Origin, Renderer, Snippet, normalize_untrusted_str,
};
use miette::{Diagnostic, LabeledSpan, SourceCode};

use crate::ci_log;

/// The longest line that is shown whole, in bytes. The renderer panics on columns past 65,535, and JSON may be one line
/// of any length.
const LONGEST_LINE: usize = 400;

/// The number of characters that are shown before and after a position in a longer line.
const AROUND: usize = 40;

/// Renders a diagnostic as plain text.
pub fn plain(diagnostic: &dyn Diagnostic) -> String {
    render(diagnostic, &Renderer::plain(), true)
}

/// Prints a diagnostic to standard error.
///
/// Colours are for terminals, and `NO_COLOR` turns them off. `NO_GRAPHICS` asks for sentences alone, for a screen reader.
pub fn print(diagnostic: &dyn Diagnostic) {
    #[expect(
        clippy::disallowed_methods,
        reason = "how an error looks decides nothing"
    )]
    let no_graphics = std::env::var("NO_GRAPHICS").is_ok_and(|value| value != "0");
    let renderer = Renderer::styled().no_graphics(no_graphics);
    let styled = render(diagnostic, &renderer, !no_graphics);
    // A log has no colours, whose codes could hide a command from the search.
    let plain = anstream::adapter::strip_str(&styled).to_string();
    let inert = ci_log::inert(&plain);
    anstream::eprintln!("{}\n", if inert == plain { &*styled } else { &*inert });
}

fn render(diagnostic: &dyn Diagnostic, renderer: &Renderer, graphics: bool) -> String {
    let title = Level::ERROR.primary_title(diagnostic.to_string());
    let (mut error, mut parts) = (Group::with_title(title), Vec::new());
    if let Some(source) = diagnostic.source_code() {
        for label in diagnostic.labels().into_iter().flatten() {
            let Some((place, part)) = place(source, &label, graphics) else {
                continue;
            };
            error = error.element(place);
            parts.extend(part);
        }
    }
    let mut groups = vec![error];
    groups.append(&mut parts);
    if let Some(help) = diagnostic.help() {
        let help = normalize_untrusted_str(&help.to_string());
        groups.push(Group::with_title(Level::HELP.secondary_title(help)));
    }
    // The renderer replaces the controls of ASCII, but a terminal also obeys those of Latin-1.
    renderer
        .render(&groups)
        .replace(|c| matches!(c, '\u{80}'..='\u{9f}'), "\u{fffd}")
}

/// The line that a label is on. Of a long line the place alone, and then the part around it. None, if the place is
/// outside of the file.
fn place(
    source: &dyn SourceCode,
    label: &LabeledSpan,
    graphics: bool,
) -> Option<(Element<'static>, Option<Group<'static>>)> {
    // Without a line around it the text would begin and end with the label. The renderer leaves that line out again.
    let contents = source.read_span(label.inner(), 1, 1).ok()?;
    let text = String::from_utf8_lossy(contents.data()).into_owned();
    let begin = label.offset() - contents.span().offset();
    // The renderer panics if a place begins or ends within a character.
    let end = text.ceil_char_boundary(begin + label.len());
    let place = text.floor_char_boundary(begin)..end;
    let (path, first) = (
        contents
            .name()
            .map(|name| name.replace(char::is_control, "\u{fffd}")),
        contents.line() + 1,
    );
    let said = label.label().map(normalize_untrusted_str);
    let line = line_around(&text, place.start);
    if line.len() <= LONGEST_LINE {
        let mut covered =
            text[line.start..line_around(&text, place.end).end.max(line.start)].lines();
        let place = match covered.any(|line| line.len() > LONGEST_LINE) {
            true => place.start..line.end.max(place.start),
            false => place,
        };
        let annotation = AnnotationKind::Primary.span(place).label(said);
        let snippet = Snippet::source(text).path(path).line_start(first);
        return Some((snippet.annotation(annotation).into(), None));
    }
    let number = first + text[..line.start].matches('\n').count();
    let column = text[line.start..place.start].chars().count() + 1;
    let origin = Origin::path(path.unwrap_or_default());
    let origin = origin.line(number).char_column(column);
    let (excerpt, place) = excerpt(&text, &line, place);
    let part = match graphics {
        true => {
            let annotation = AnnotationKind::Primary.span(place).label(said);
            let snippet = Snippet::source(excerpt).line_start(number);
            let title = Level::NOTE.secondary_title("in this part of the line");
            Group::with_title(title).element(snippet.annotation(annotation))
        }
        // Without graphics the renderer would name the column within this part.
        false => {
            let said = said.unwrap_or_default();
            let said = normalize_untrusted_str(&format!("{said}: {}", &excerpt[place]));
            Group::with_title(Level::NOTE.secondary_title(said))
        }
    };
    Some((origin.into(), Some(part)))
}

/// The line that holds a position, without its end.
fn line_around(text: &str, at: usize) -> Range<usize> {
    let begin = text[..at].rfind('\n').map_or(0, |end| end + 1);
    let end = text[at..].find('\n').map_or(text.len(), |end| at + end);
    begin..end
}

/// The part of a long line around a place, and the place within it.
fn excerpt(text: &str, line: &Range<usize>, place: Range<usize>) -> (String, Range<usize>) {
    let before = text[line.start..place.start].char_indices();
    let from = before.rev().nth(AROUND - 1);
    let from = from.map_or(line.start, |(at, _)| line.start + at);
    let after = text[place.start..line.end].char_indices();
    let to = after.skip(AROUND).map(|(at, _)| place.start + at).next();
    let to = to.unwrap_or(line.end);
    let dots = |is_cut: bool| if is_cut { "..." } else { "" };
    let opening = dots(from > line.start);
    let excerpt = format!("{opening}{}{}", &text[from..to], dots(to < line.end));
    let within = |at: usize| at.clamp(from, to) - from + opening.len();
    (excerpt, within(place.start)..within(place.end))
}

#[cfg(test)]
mod tests {
    use insta::assert_snapshot;

    use super::*;
    use crate::{ScenarioError, Source};

    const TEXT: &str = "mode = 'raft'\nlenght = '5s'\nmachine = 'é'";

    fn problem(place: Option<std::ops::Range<usize>>) -> ScenarioError {
        let source = Source::new("a.toml", TEXT);
        ScenarioError::new(&source, place, "`lenght` is not a key here")
    }

    #[test]
    fn diagnostic_shows_line_label_and_help() {
        let problem = problem(Some(14..20)).label("did you mean `length`?");
        assert_snapshot!(plain(&problem.help("known: mode, length")), @"
        error: `lenght` is not a key here
         --> a.toml:2:1
          |
        2 | lenght = '5s'
          | ^^^^^^ did you mean `length`?
          |
        help: known: mode, length
        ");
    }

    #[test]
    fn diagnostic_without_place_names_file() {
        assert_snapshot!(plain(&problem(None)), @"error: a.toml: `lenght` is not a key here");
    }

    /// A place outside the text, or within a character, is no panic.
    #[test]
    fn diagnostic_renders_any_place() {
        for begin in 0..TEXT.len() + 3 {
            for end in begin..TEXT.len() + 3 {
                let text = plain(&problem(Some(begin..end)));
                assert!(
                    text.starts_with("error: `lenght` is not a key here"),
                    "{text}"
                );
            }
        }
    }

    #[test]
    fn diagnostic_in_a_line_of_any_length_shows_column_and_surroundings() {
        let line = format!(
            "[{}{{\"tipe\": 3}}{}]",
            "1, ".repeat(50_000),
            ", 2".repeat(9)
        );
        for text in [line.clone(), format!("[\n{line}\n]")] {
            let place = text.find("\"tipe").expect("it is there");
            let source = Source::new("a.json", text);
            let problem = ScenarioError::new(&source, Some(place..place + 6), "no `type`");
            let shown = plain(&problem);
            assert!(shown.contains("a.json:"), "{shown}");
            assert!(shown.contains(":150003"), "{shown}");
            assert!(shown.contains("1, 1, {\"tipe\": 3}, 2, 2"), "{shown}");
            assert!(shown.len() < 500, "{shown}");
        }
    }
}
