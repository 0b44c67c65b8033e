//! Parser of EDN and JSON that keeps the position of every value.
//!
//! Nothing is converted: numbers of any size, and strings with their escapes, stay as written. The checkers only
//! compare canonical forms for equality. The crates for EDN either convert values or do
//! not report their positions.

use std::ops::Range;

use netsplit_format::source::{ScenarioError, Source};

use super::form::{Form, FormKind};

/// The deepest nesting of values. Histories need four levels, and the parser is recursive.
const MAX_DEPTH: usize = 64;

/// All values of a text.
///
/// # Errors
/// If it is neither EDN nor JSON.
pub fn parse(source: &Source) -> Result<Vec<Form<'_>>, ScenarioError> {
    Reader::of(source, 0..source.text.len()).all()
}

/// Receiver of the entries of a map.
pub(crate) trait Entries<'a> {
    /// Takes an entry, given the name in its key if that has one.
    fn add(&mut self, name: Option<&'a str>, value: impl FnOnce() -> Form<'a>);
}

/// Parser of the values in a part of a file.
pub(crate) struct Reader<'a> {
    source: &'a Source,
    at: usize,
    end: usize,
    /// Whether a colon follows each key.
    json: bool,
    depth: usize,
    /// Elements of the collections that are open, so that each is allocated once and in its size.
    stack: Vec<Form<'a>>,
}

impl<'a> Reader<'a> {
    /// Creates a parser for this part of the file.
    pub(crate) fn of(source: &'a Source, part: Range<usize>) -> Reader<'a> {
        let mut within = source.text[part.clone()].trim_start();
        while let Some(comment) = within.strip_prefix("//") {
            let end = comment.find('\n').unwrap_or(comment.len());
            within = comment[end..].trim_start();
        }
        let opens = |c: char| c.is_whitespace() || "[{".contains(c);
        Reader {
            source,
            at: part.start,
            end: part.end,
            json: within.trim_start_matches(opens).starts_with('"'),
            depth: 0,
            stack: Vec::new(),
        }
    }

    /// Parses all remaining values.
    pub(crate) fn all(&mut self) -> Result<Vec<Form<'a>>, ScenarioError> {
        let mut forms = Vec::new();
        while let Some(form) = self.next()? {
            forms.push(form);
        }
        match self.rest().chars().next() {
            None => Ok(forms),
            Some(closing) => {
                let message = format!("this `{closing}` closes nothing");
                Err(self.problem(self.here(), message))
            }
        }
    }

    /// Enters a list that begins here, so that its elements can be parsed one by one. Returns its closing bracket.
    pub(crate) fn enter_list(&mut self) -> Option<char> {
        self.skip_blanks();
        let closing = match self.rest().as_bytes().first()? {
            b'[' => ']',
            b'(' => ')',
            _ => return None,
        };
        self.at += 1;
        Some(closing)
    }

    /// Returns true if a value may follow.
    pub(crate) fn has_value(&mut self) -> bool {
        self.skip_blanks();
        !matches!(self.rest().as_bytes(), [] | [b')' | b']' | b'}', ..])
    }

    /// Returns true if nothing is left but the closing bracket of the entered list.
    pub(crate) fn is_at_end(&mut self, closing: Option<char>) -> bool {
        self.skip_blanks();
        if let Some(closing) = closing {
            if !self.rest().starts_with(closing) {
                return false;
            }
            self.at += 1;
            self.skip_blanks();
        }
        self.rest().is_empty()
    }

    /// Parses the next value; none before a closing bracket, and at the end.
    #[inline(always)]
    pub(crate) fn next(&mut self) -> Result<Option<Form<'a>>, ScenarioError> {
        match self.simple_token() {
            Some(at) => Ok(Some(self.atom_at(at))),
            None => self.any_value(),
        }
    }

    /// Parses the next value if it is a map, and hands over its entries one by one. Returns its position; none for anything else,
    /// and after an error.
    #[inline]
    pub(crate) fn map(&mut self, entries: &mut impl Entries<'a>) -> Option<Range<usize>> {
        self.skip_blanks();
        let start = self.at;
        if !self.rest().starts_with('{') {
            // It may have a tag.
            let Form { kind, at } = self.any_value().ok()??;
            let FormKind::Map(all) = kind else {
                return None;
            };
            for (key, value) in all {
                entries.add(key.name(), || value);
            }
            return Some(at);
        }
        (self.at, self.depth) = (start + 1, self.depth + 1);
        // A form that comes from either of two parsers is copied through the stack, which takes longer than to parse it.
        loop {
            let name = match self.simple_token() {
                Some(at) => self.source.text[at].strip_prefix(':'),
                None => match self.any_value().ok()? {
                    Some(key) => key.name(),
                    None => break,
                },
            };
            if self.json {
                self.colon().ok()?;
            }
            if let Some(at) = self.simple_token() {
                entries.add(name, || self.atom_at(at));
            } else {
                let value = self.any_value().ok()??;
                entries.add(name, || value);
            }
        }
        if !self.rest().starts_with('}') {
            return None;
        }
        (self.at, self.depth) = (self.at + 1, self.depth - 1);
        Some(start..self.at)
    }

    /// Reads the next token if it is a keyword, a symbol or a number in ASCII, as nearly all of a history is.
    #[inline(always)]
    fn simple_token(&mut self) -> Option<Range<usize>> {
        let bytes = &self.source.text.as_bytes()[..self.end];
        let mut start = self.at;
        while is_blank(*bytes.get(start)?) {
            start += 1;
        }
        if !bytes[start].is_ascii_alphanumeric() && bytes[start] != b':' {
            return None;
        }
        let mut end = start + 1;
        while IS_IN_TOKEN[usize::from(*bytes.get(end)?)] {
            end += 1;
        }
        if !bytes[end].is_ascii() {
            return None;
        }
        self.at = end;
        Some(start..end)
    }

    #[inline(always)]
    fn atom_at(&self, at: Range<usize>) -> Form<'a> {
        let kind = atom(&self.source.text[at.clone()]);
        Form { kind, at }
    }

    fn any_value(&mut self) -> Result<Option<Form<'a>>, ScenarioError> {
        loop {
            self.skip_blanks();
            let start = self.at;
            let kind = match self.rest().as_bytes() {
                [] | [b')' | b']' | b'}', ..] => return Ok(None),
                [b'#', b'_', ..] => {
                    self.at += 2;
                    self.tagged(start)?;
                    continue;
                }
                // Metadata describes the value after it.
                [b'^', ..] | [b'#', b'^', ..] if !self.json && self.skip_metadata()? => continue,
                [b'\'' | b'@', b'(' | b'[' | b'{' | b'#', ..] => {
                    self.at += 1;
                    return self.tagged(start).map(Some);
                }
                [b'#', b'{', ..] => FormKind::Set(self.elements(2, '}')?),
                [b'#', b'(', ..] => FormKind::List(self.elements(2, ')')?),
                [b'#', b'#' | b'\'', ..] => atom(self.token()),
                [b'#', b'<', ..] => FormKind::Plain(self.unreadable()?),
                [b'#', b':', ..] => {
                    let namespace = &self.token()[2..];
                    return self
                        .tagged(start)
                        .map(|map| Some(qualified(namespace, map)));
                }
                [b'#', ..] => {
                    self.at += 1;
                    if !self.rest().starts_with('"') {
                        self.token();
                    }
                    return self.tagged(start).map(Some);
                }
                [b'(', ..] => FormKind::List(self.elements(1, ')')?),
                [b'[', ..] => FormKind::List(self.elements(1, ']')?),
                [b'{', ..] => FormKind::Map(self.entries()?.into()),
                [b'"', ..] => FormKind::Text(self.text()?),
                _ => atom(self.token()),
            };
            let at = start..self.at;
            return Ok(Some(Form { kind, at }));
        }
    }

    /// Skips `^` and the metadata after it. Returns false for a symbol that begins with `^` and describes no value.
    fn skip_metadata(&mut self) -> Result<bool, ScenarioError> {
        let start = self.at;
        self.at += if self.rest().starts_with('#') { 2 } else { 1 };
        let is_collection = self.rest().starts_with(['{', '[', '"']);
        if is_collection {
            self.tagged(start)?;
        } else if self
            .rest()
            .starts_with(|c: char| c == ':' || c.is_alphabetic())
        {
            self.token();
        } else {
            self.at = start;
            return Ok(false);
        }
        let is_metadata = is_collection || self.has_value();
        if !is_metadata {
            self.at = start;
        }
        Ok(is_metadata)
    }

    /// Reads an object as Clojure printed it before 1.7: `#<Socket Socket[port=1]>`.
    fn unreadable(&mut self) -> Result<&'a str, ScenarioError> {
        let (rest, mut depth) = (self.rest(), 0_usize);
        for (offset, byte) in rest.bytes().enumerate() {
            match byte {
                b'<' => depth += 1,
                b'>' if rest[..offset].ends_with('-') => {}
                b'>' if depth == 1 => {
                    self.at += offset + 1;
                    return Ok(&rest[..=offset]);
                }
                b'>' => depth -= 1,
                _ => {}
            }
        }
        Err(self
            .problem(self.at..self.at + 2, "`#<` is never closed")
            .help("`>` is missing"))
    }

    /// Parses the value after a tag.
    fn tagged(&mut self, start: usize) -> Result<Form<'a>, ScenarioError> {
        let tag = start..self.at;
        self.enter(start)?;
        let form = self.next()?;
        self.depth -= 1;
        form.ok_or_else(|| self.problem(tag, "a tag stands before a value, and here is none"))
    }

    /// Parses the elements up to the closing bracket. The opening bracket is `opening` bytes long.
    fn elements(
        &mut self,
        opening: usize,
        closing: char,
    ) -> Result<Box<[Form<'a>]>, ScenarioError> {
        let open = self.at..self.at + opening;
        self.enter(open.start)?;
        self.at = open.end;
        let first = self.stack.len();
        loop {
            if self.json && closing == '}' && (self.stack.len() - first) % 2 == 1 {
                self.colon()?;
            }
            if let Some(at) = self.simple_token() {
                let atom = self.atom_at(at);
                self.stack.push(atom);
                continue;
            }
            if self.rest().as_bytes().first() == Some(&(closing as u8)) {
                break;
            }
            match self.any_value()? {
                Some(element) => self.stack.push(element),
                None => break,
            }
        }
        match self.rest().chars().next() {
            Some(found) if found == closing => {
                self.at += 1;
                self.depth -= 1;
                Ok(self.stack.drain(first..).collect())
            }
            Some(found) => {
                let opened = &self.source.text[open];
                let message = format!("`{found}` cannot close what `{opened}` opened");
                let problem = self.problem(self.here(), message);
                Err(problem.label(format!("`{closing}` would")))
            }
            None => {
                let message = format!("`{}` is never closed", &self.source.text[open.clone()]);
                Err(self
                    .problem(open, message)
                    .help(format!("is the file cut short? `{closing}` is missing")))
            }
        }
    }

    fn entries(&mut self) -> Result<Vec<(Form<'a>, Form<'a>)>, ScenarioError> {
        let elements = self.elements(1, '}')?;
        let mut entries = Vec::with_capacity(elements.len() / 2);
        let mut elements = elements.into_vec().into_iter();
        while let Some(key) = elements.next() {
            let Some(value) = elements.next() else {
                let message = format!("the key {key} has no value");
                return Err(self.problem(key.at, message));
            };
            entries.push((key, value));
        }
        Ok(entries)
    }

    /// Skips the colon between a key and its value in JSON.
    fn colon(&mut self) -> Result<(), ScenarioError> {
        self.skip_blanks();
        if self.rest().starts_with(':') {
            self.at += 1;
            return Ok(());
        }
        Err(self
            .problem(self.here(), "a key is followed by a colon and its value")
            .help(r#"as in {"process": 0, "type": "invoke", "f": "read"}"#))
    }

    fn text(&mut self) -> Result<&'a str, ScenarioError> {
        let start = self.at;
        let mut escaped = false;
        for (offset, byte) in self.rest().bytes().enumerate().skip(1) {
            match byte {
                _ if escaped => escaped = false,
                b'\\' => escaped = true,
                b'"' => {
                    self.at = start + offset + 1;
                    return Ok(&self.source.text[start + 1..start + offset]);
                }
                _ => {}
            }
        }
        Err(self.problem(start..start + 1, "this string never ends"))
    }

    /// Reads up to a delimiter. The first character belongs to the token in any case, and so does a character after
    /// `\`.
    fn token(&mut self) -> &'a str {
        let rest = self.rest();
        let first = if rest.starts_with('\\') { 2 } else { 1 };
        let mut len: usize = rest.chars().take(first).map(char::len_utf8).sum();
        while let Some(&byte) = rest.as_bytes().get(len) {
            if byte.is_ascii() {
                if !IS_IN_TOKEN[usize::from(byte)] {
                    break;
                }
                len += 1;
            } else {
                match rest[len..].chars().next() {
                    Some(c) if !c.is_whitespace() => len += c.len_utf8(),
                    _ => break,
                }
            }
        }
        self.at += len;
        &rest[..len]
    }

    fn skip_blanks(&mut self) {
        loop {
            let bytes = &self.source.text.as_bytes()[self.at..self.end];
            self.at += bytes.iter().take_while(|byte| is_blank(**byte)).count();
            // Hardly anything else is blank.
            let next = self.source.text.as_bytes()[..self.end].get(self.at);
            if next.is_some_and(|next| next.is_ascii() && !matches!(next, b';' | b'/')) {
                return;
            }
            let rest = self.rest();
            let blank = |c: char| c.is_whitespace() || c == ',';
            let next = rest.trim_start_matches(blank);
            self.at += rest.len() - next.len();
            let is_comment = next.starts_with(';') || (self.json && next.starts_with("//"));
            if !is_comment {
                return;
            }
            self.at += next.find('\n').unwrap_or(next.len());
        }
    }

    fn enter(&mut self, start: usize) -> Result<(), ScenarioError> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            let message = format!("this is nested deeper than {MAX_DEPTH} levels");
            return Err(self.problem(start..start + 1, message));
        }
        Ok(())
    }

    fn rest(&self) -> &'a str {
        &self.source.text[self.at..self.end]
    }

    /// The range of the next character; empty at the end.
    fn here(&self) -> Range<usize> {
        let next = self.rest().chars().next();
        self.at..self.at + next.map_or(0, char::len_utf8)
    }

    fn problem(&self, at: Range<usize>, message: impl Into<String>) -> ScenarioError {
        ScenarioError::new(self.source, Some(at), message)
    }
}

/// A map whose keywords have this namespace, unless they have their own, or `_` for none.
fn qualified<'a>(namespace: &'a str, mut map: Form<'a>) -> Form<'a> {
    if let FormKind::Map(entries) = &mut map.kind {
        for (key, _) in entries {
            key.kind = match key.kind {
                FormKind::Keyword(name) => match name.split_once('/') {
                    None => FormKind::Qualified(Box::new((namespace, name))),
                    Some(("_", name)) => FormKind::Keyword(name),
                    Some(_) => continue,
                },
                _ => continue,
            };
        }
    }
    map
}

/// For each byte, whether it is an ASCII character that does not end a token.
static IS_IN_TOKEN: [bool; 256] = {
    let (mut all, mut byte) = ([false; 256], 0_u8);
    while byte.is_ascii() {
        let is_sign = matches!(byte, b';' | b'(' | b')' | b'[' | b']' | b'{' | b'}' | b'"');
        all[byte as usize] = !is_sign && !is_blank(byte);
        byte += 1;
    }
    all
};

/// The value of a token.
#[inline(always)]
fn atom(token: &str) -> FormKind<'_> {
    match token.as_bytes() {
        [b':', ..] => FormKind::Keyword(&token[1..]),
        b"nil" | b"null" => FormKind::Nil,
        [b'+', ..] | [.., b'N'] => FormKind::Plain(plain(token)),
        _ => FormKind::Plain(token),
    }
}

/// Whether an ASCII character separates values.
const fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b',' | b'\t'..=b'\r')
}

/// A number without redundant characters: `+7` and `7N` are 7.
fn plain(token: &str) -> &str {
    let digits = token.strip_prefix('+').unwrap_or(token);
    let digits = digits.strip_suffix('N').unwrap_or(digits);
    let number = digits.strip_prefix('-').unwrap_or(digits);
    let is_whole = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());
    if is_whole { digits } else { token }
}
