//! Validation of `id` and `only`, which keep the random draws of a fault or step when others are removed.

use std::ops::Range;

use netsplit::{SortedMap, SortedSet};
use netsplit_format::file::File;
use toml::Spanned;

use super::ScenarioError;
use super::validator::Validator;
use crate::faults::FaultSpec;
use crate::setup::FaultIdentity;

/// Largest `id`: the key of a draw has 16 bits for it.
const LARGEST_ID: usize = 1 << 16;

/// The keys `id` and `only` of a fault or step.
pub(super) struct IdentityKeys {
    table: Range<usize>,
    id: Option<Spanned<u32>>,
    only: Option<Spanned<Vec<Spanned<u32>>>>,
}

impl IdentityKeys {
    /// Those of all faults of a file, and then of its steps.
    pub(super) fn of(file: &File) -> Vec<IdentityKeys> {
        let keys = |table, id: &Option<_>, only: &Option<_>| IdentityKeys {
            table,
            id: id.clone(),
            only: only.clone(),
        };
        let (faults, steps) = (file.fault.iter(), file.step.iter());
        let faults = faults.map(|it| keys(it.span(), &it.get_ref().id, &it.get_ref().only));
        let steps = steps.map(|it| keys(it.span(), &it.get_ref().id, &it.get_ref().only));
        faults.chain(steps).collect()
    }
}

impl Validator<'_> {
    /// Identities of all faults and steps.
    pub(super) fn identities(
        &self,
        written: &[IdentityKeys],
        specs: &[FaultSpec],
    ) -> Result<Vec<FaultIdentity>, ScenarioError> {
        let has_ids = written.iter().any(|keys| keys.id.is_some());
        let (mut identities, mut lines, mut id) = (Vec::new(), SortedMap::new(), 0);
        for (keys, spec) in written.iter().zip(specs) {
            id = keys.id.as_ref().map_or(id + 1, |it| *it.get_ref() as usize);
            let refuse = |problem: String, help: String| {
                let (place, which) = match &keys.id {
                    Some(written) => (written.span(), ""),
                    None => (
                        keys.table.clone(),
                        ", one more than that of the table before,",
                    ),
                };
                let message = format!("the id {id}{which} {problem}");
                Err(self.at(place, message).help(help))
            };
            if has_ids && !(1..=LARGEST_ID).contains(&id) {
                let help = format!("write an `id` from 1 to {LARGEST_ID}");
                return refuse("is out of range".into(), help);
            }
            if let Some(line) = lines.insert(id, spec.line) {
                let problem = format!("is also that of the table in line {line}");
                let help = "write an `id` that no other fault or step has";
                return refuse(problem, help.into());
            }
            let only = keys.only.as_ref().map(|only| self.repetitions(only, spec));
            identities.push(FaultIdentity {
                number: id - 1,
                only: only.transpose()?,
            });
        }
        Ok(identities)
    }

    /// Repetitions under `only`. Each of them has to be possible in the fault phase.
    fn repetitions(
        &self,
        only: &Spanned<Vec<Spanned<u32>>>,
        spec: &FaultSpec,
    ) -> Result<SortedSet<u32>, ScenarioError> {
        if spec.every.is_none() && !spec.counts_points() {
            return Err(self
                .at(only.span(), "`only` names repetitions, and there are none")
                .help("add `every`, or leave out `only`"));
        }
        if only.get_ref().is_empty() {
            return Err(self
                .at(only.span(), "no repetition would happen")
                .help("name one, as in only = [1], or remove the table"));
        }
        let length = self.within.length;
        let left = (length - spec.at.min).as_nanos().saturating_sub(1);
        let last = spec.every.map_or(u64::from(u16::MAX), |every| {
            1 + left / every.min.as_nanos().max(1)
        });
        let mut repetitions = SortedSet::new();
        for written in only.get_ref() {
            let number = *written.get_ref();
            if !(1..=last).contains(&u64::from(number)) {
                let message = format!("there is no repetition {number}");
                let help = format!("in a fault phase of {length} they count from 1 to {last}");
                return Err(self.at(written.span(), message).help(help));
            }
            if !repetitions.insert(number) {
                let message = format!("repetition {number} is named twice");
                return Err(self.at(written.span(), message).help("name it once"));
            }
        }
        Ok(repetitions)
    }
}
