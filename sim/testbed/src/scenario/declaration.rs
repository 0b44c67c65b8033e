//! Validation of the constants of a mode, so that a mistake in one is an error that names it.

use std::fmt::Display;

use super::{ModeInfo, ScenarioError, Source};

impl ModeInfo {
    /// Checks the constants that every scenario needs.
    pub(crate) fn check_declaration(&self) -> Result<(), ScenarioError> {
        if self.servers.is_empty() {
            let help = "name one, such as `NodeClass::alike(3..=9)`";
            return Err(self.wrong("SERVERS", "has no class").help(help));
        }
        for (place, class) in self.servers.iter().enumerate() {
            let (name, letter) = (&class.name, class.letter);
            let mut earlier = self.servers[..place].iter();
            let is_taken = letter == 'c' || earlier.any(|other| other.letter == letter);
            if is_taken || !letter.is_ascii_lowercase() && class.named.is_empty() {
                let help = "each class needs its own letter from a to z; clients have c";
                let what = format!("names `{name}` by the letter `{letter}`");
                return Err(self.wrong("SERVERS", what).help(help));
            }
            if class.number.is_empty() {
                let what = format!("allows {:?} servers of `{name}`", class.number);
                let help = "write the smaller number first";
                return Err(self.wrong("SERVERS", what).help(help));
            }
        }
        if self.operations.is_empty() && (self.has_clients || (self.judges_operations)()) {
            let help =
                "clients and their guarantees need one; a key-value store has `&kv::operations()`";
            return Err(self.wrong("OPERATIONS", "is empty").help(help));
        }
        Ok(())
    }

    /// Checks the constants that generated scenarios need besides.
    pub(crate) fn check_generator(&self) -> Result<(), ScenarioError> {
        let generator = self.generator;
        let has_empty_row = generator.options.iter().any(|row| row.is_empty());
        let mistakes = [
            (generator.latencies.is_empty(), "`latencies`"),
            (generator.keys.is_empty(), "`keys`"),
            (generator.values.is_empty(), "`values`"),
            (generator.rate.is_empty(), "`rate`"),
            (generator.often == 0, "`often`"),
            (has_empty_row, "a row of `options`"),
        ];
        if let Some((_, field)) = mistakes.iter().find(|(is_wrong, _)| *is_wrong) {
            let help = "`GeneratorConfig::DEFAULT` has valid values";
            let what = format!("leaves nothing to choose in {field}");
            return Err(self.wrong("GENERATOR", what).help(help));
        }
        if self.messages.is_empty() {
            let place = self.place("Message");
            let error = ScenarioError::new(&place, None, "`Protocol::Message` has no kinds");
            return Err(
                error.help("generated faults choose one: name them with `netsplit::kinds!`")
            );
        }
        // Otherwise the mode would refuse each scenario of the theme, and sweeps would go without it.
        let (operations, events) = (self.operation_names(), crate::name::texts(&self.events));
        for theme in self.themes {
            let after = theme.after.iter().copied();
            self.check_names("EXTRAS.themes", "event", after, &events)?;
            let weighted = theme.operations.iter().map(|(name, _)| *name);
            self.check_names("EXTRAS.themes", "operation", weighted, &operations)?;
        }
        Ok(())
    }

    /// Checks that the names in a constant are known.
    pub(crate) fn check_names<'a>(
        &self,
        constant: &str,
        what: &str,
        mut names: impl Iterator<Item = &'a str>,
        known: &[&str],
    ) -> Result<(), ScenarioError> {
        names
            .find(|name| !known.contains(name))
            .map_or(Ok(()), |name| {
                let (place, known) = (self.place(constant), known.iter().copied());
                Err(ScenarioError::unknown(&place, None, what, name, known))
            })
    }

    fn place(&self, constant: &str) -> Source {
        Source::new(format!("{constant} of {}", self.name), "")
    }

    fn wrong(&self, constant: &str, what: impl Display) -> ScenarioError {
        let message = format!("`Mode::{constant}` {what}");
        ScenarioError::new(&self.place(constant), None, message)
    }
}
