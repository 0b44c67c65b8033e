//! Operations in Jepsen's shape.

use std::fmt;

use crate::Datum;

/// An operation that a client invokes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Op {
    /// Its name, such as `write`.
    pub f: &'static str,
    /// The object that it is about, if there are several independent ones.
    pub key: Option<u64>,
    /// Its argument; nil for a read.
    pub value: Datum,
}

/// As in `write k3 4`. Keys are written with their `k`, by which a trace can be filtered.
impl fmt::Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.value.in_words();
        // The only step of a `send` is called the same.
        if value.split(' ').next() == Some(self.f) {
            return f.write_str(&value);
        }
        f.write_str(self.f)?;
        self.key.map_or(Ok(()), |key| write!(f, " k{key}"))?;
        match self.value {
            Datum::Nil => Ok(()),
            _ => write!(f, " {value}"),
        }
    }
}

impl Datum {
    /// Its text in a trace. That is EDN, but for steps, which read as in `append k3 7, r k4`.
    pub fn in_words(&self) -> String {
        let step = |step: &Datum| {
            let (name, key, value) = match step.elements() {
                [Datum::Keyword(name)] => return Some((*name).to_owned()),
                [Datum::Keyword(name), value] => return Some(format!("{name} {value}")),
                [Datum::Keyword(name), key, value] => (name, key, value),
                _ => return None,
            };
            let key = key.name().map_or_else(|| key.to_string(), str::to_owned);
            Some(match value {
                Datum::Nil => format!("{name} k{key}"),
                _ => format!("{name} k{key} {value}"),
            })
        };
        let steps: Option<Vec<String>> = self.elements().iter().map(step).collect();
        let steps = steps.filter(|it| !it.is_empty());
        steps.map_or_else(|| self.to_string(), |it| it.join(", "))
    }
}
