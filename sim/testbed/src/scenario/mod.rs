//! Scenario files: from TOML to a validated scenario, with errors that point at the line.

mod bounds;
mod declaration;
mod disabled_guarantees;
mod effect;
mod fault_model;
mod faults;
mod identities;
mod limits;
mod load;
mod membership;
mod mode_info;
mod option_remedy;
mod resources;
pub mod schema;
mod steps;
mod validator;
mod vocabulary;

use std::sync::Arc;

use netsplit::{Config, FaultModel, Mode, OpKind};
pub use netsplit_format::source::{ScenarioError, Source};
pub use netsplit_format::{document, schema_docs};
use netsplit_format::{file, options};

pub use self::effect::cut_to_phase;
pub use self::mode_info::{ModeInfo, OperationInfo, Sections};
pub(crate) use self::mode_info::{USUAL_SERVERS, default_config, default_servers};
pub use self::resources::{CALL, Machine};
use self::validator::Validator;
pub use self::validator::{scenario_seeds, seed_range};
pub use self::vocabulary::Vocabulary;
pub use crate::name::{CYCLE_FAULTS, CYCLE_START, Class, Name, Operable, success_of};
pub use crate::services::{Service, Services};
pub use crate::setup::resources::CpuSetup;
pub use crate::setup::{
    Contract, DisabledGuarantee, Expect, Invocation, RecoveryScope, Scenario, Setup,
};

impl<M: Mode> Scenario<M> {
    /// Reads a scenario of this mode.
    ///
    /// # Errors
    /// The first error, with its position in the file and what would be right.
    pub fn read(source: &Source) -> Result<Scenario<M>, ScenarioError> {
        Self::read_as(source, None, Contract::of)
    }

    /// Reads a scenario of a mode that [hosts programs](netsplit::Extras::hosts_programs), with the names that its options define.
    ///
    /// # Errors
    /// As for [`Scenario::read`].
    pub fn read_with(source: &Source, names: &Vocabulary) -> Result<Scenario<M>, ScenarioError> {
        Self::read_as(source, Some(names), Contract::of)
    }

    fn read_as(
        source: &Source,
        names: Option<&Vocabulary>,
        contract: fn(&Config<M>) -> Contract,
    ) -> Result<Scenario<M>, ScenarioError> {
        let (file, mut options) = file::read(source)?;
        file.refuse_extends(source)?;
        let mut values = options::read::<M>(options.as_mut())?;
        let at_nodes = |why| ScenarioError::new(source, Some(file.nodes.span()), why);
        let mut mode = ModeInfo::of::<M>();
        mode.set_cluster(
            M::classes(&values).map_err(at_nodes)?,
            (M::EXTRAS.has_clients)(&values),
        );
        if let Some(names) = names {
            mode = names.apply(mode);
        }
        let checks = Validator::begin(source, &mode, &file)?;
        for server in steps::named_servers(&file, &checks.servers) {
            (M::EXTRAS.note_named_server)(&mut values, server);
        }
        let config = Config {
            servers: checks.servers.clone(),
            options: values,
        };
        let membership = M::membership(&config);
        if mode.has_clients && membership.is_none() && !file.workload.is_written() {
            return Err(file::missing_workload(source));
        }
        let is_renamed = names.is_some_and(|names| !names.operations.is_empty());
        let uses_key = |operation: usize, keys| match is_renamed || operation >= M::OPERATIONS.len()
        {
            true => mode.operations[operation].does != OpKind::Admin,
            false => steps::uses_key(&config, operation, keys),
        };
        let remedy = |permits: &dyn Fn(&FaultModel) -> bool| fault_model::remedy(&config, permits);
        let (mut setup, bug) = checks.finish(file, contract(&config), &uses_key, &remedy)?;
        if is_renamed {
            setup.contract.final_reads = mode.reads();
        }
        let terms = membership.map(|it| membership::terms(&it, &mode, &setup));
        setup.membership = terms.transpose()?;
        setup.declare(netsplit_checkers::Checkers::of(&config));
        let conditions = effect::conditions(&setup, &mode);
        let disabled = &mut setup.contract.disabled;
        disabled.retain(|it| it.concerns_any(&conditions.operations));
        let warnings = (M::EXTRAS.option_warnings)(&config, &conditions);
        effect::warn_of_options(&mut setup, options.as_ref(), warnings);
        if setup.expect.is_untested(crate::setup::SETTINGS) {
            setup.warnings.clear();
        }
        Ok(Scenario {
            setup,
            config: Arc::new(config),
            request: None,
            role: None,
            mistake: bug.map(|number| &M::BUGS[number]),
        })
    }
}

/// Name of the mode that a scenario file is for.
///
/// # Errors
/// If it names none, or one that is not among `known`.
pub fn mode_of<'a>(source: &Source, known: &[&'a str]) -> Result<&'a str, ScenarioError> {
    validator::mode_of(source, known)
}

#[cfg(test)]
mod tests {
    use netsplit_format::words;

    use super::{Machine, validator};

    #[test]
    fn schema_lists_the_words_that_validation_accepts() {
        assert_eq!(validator::HEAL.map(|it| it.0), words::HEAL);
        assert_eq!(Machine::ALL.map(|it| it.0), words::MACHINES);
    }
}
