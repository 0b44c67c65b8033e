//! The environment of a guest: fixed, but for what finds the user's runtimes.
//!
//! Runtimes copy their variables and walk through `PATH`, so the text of `PATH` and `HOME` would change the course of a run. A guest
//! gets fixed ones: [`PROGRAMS`] has a link to each program that the user's `PATH` finds, and [`HOME`] shows the user's home.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use super::launch::Invocation;

pub(crate) const PROGRAMS: &str = "/netsplit-path";
pub(crate) const HOME: &str = "/netsplit-home";

const FIXED: [(&str, &str); 5] = [
    // The usual folders follow for the programs that the guest itself installs there.
    ("PATH", "/netsplit-path:/usr/local/bin:/usr/bin:/bin"),
    ("HOME", HOME),
    ("LANG", "C.UTF-8"),
    ("TZ", "UTC"),
    ("PYTHONDONTWRITEBYTECODE", "1"),
];

/// Where a guest reports its assertions and its history.
const REPORTS: [(&str, &str); 3] = [
    ("ANTITHESIS_OUTPUT_DIR", "/dev/netsplit"),
    ("ANTITHESIS_SDK_LOCAL_OUTPUT", crate::SDK_FILE),
    ("NETSPLIT_HISTORY", crate::HISTORY_FILE),
];

const PASSED: &str = "LD_LIBRARY_PATH XDG_CONFIG_HOME XDG_DATA_HOME XDG_CACHE_HOME \
    PYTHONPATH PYTHONHOME PYTHONUNBUFFERED PYTHONUSERBASE VIRTUAL_ENV CONDA_PREFIX NODE_PATH \
    NODE_OPTIONS NVM_DIR VOLTA_HOME DENO_DIR BUN_INSTALL GEM_HOME GEM_PATH RUBYLIB RUBYOPT \
    BUNDLE_GEMFILE BUNDLE_PATH JAVA_HOME JAVA_OPTS JAVA_TOOL_OPTIONS CLASSPATH SDKMAN_DIR \
    DOTNET_ROOT ERL_LIBS PERL5LIB LUA_PATH LUA_CPATH PYENV_ROOT PYENV_VERSION RBENV_ROOT \
    RBENV_VERSION NODENV_ROOT NODENV_VERSION JENV_ROOT JENV_VERSION";

const PASSED_PREFIXES: [&str; 2] = ["ASDF_", "MISE_"];

/// The variable that fills arguments and environment up to a multiple of [`BLOCK`] bytes.
const PADDING: &str = "NETSPLIT_PADDING=";
const ALIGNMENT: &str = "NETSPLIT_ALIGNMENT=";
const BLOCK: usize = 8192;

/// Where the machine has what a guest knows by this path.
pub(crate) fn real_path(path: &Path) -> Cow<'_, Path> {
    static REAL_HOME: LazyLock<Option<PathBuf>> =
        LazyLock::new(|| std::fs::canonicalize(std::env::var_os("HOME")?).ok());
    match (path.strip_prefix(HOME), &*REAL_HOME) {
        (Ok(rest), Some(home)) => home.join(rest).into(),
        _ => path.into(),
    }
}

/// The variables as `NAME=value`, in the order of their names.
pub(crate) fn variables(working_directory: &Path, own: &[(String, String)]) -> Vec<OsString> {
    let passes = |name: &str| {
        PASSED.split(' ').any(|passed| passed == name)
            || PASSED_PREFIXES
                .iter()
                .any(|prefix| name.starts_with(prefix))
    };
    let mut variables: BTreeMap<OsString, OsString> = std::env::vars_os()
        .filter(|(name, _)| name.to_str().is_some_and(passes))
        .collect();
    variables.insert("PWD".into(), working_directory.into());
    variables.extend(FIXED.map(|(name, value)| (name.into(), value.into())));
    with_own(variables, own)
}

/// The same for a program in a root, which has only its own.
pub(crate) fn in_root(own: &[(String, String)]) -> Vec<OsString> {
    with_own(BTreeMap::new(), own)
}

/// A harness may name a file for its assertions, where nobody would read them. So ours come last.
fn with_own(
    mut variables: BTreeMap<OsString, OsString>,
    own: &[(String, String)],
) -> Vec<OsString> {
    variables.extend(own.iter().map(|(name, value)| (name.into(), value.into())));
    variables.extend(REPORTS.map(|(name, value)| (name.into(), value.into())));
    variables
        .into_iter()
        .map(|(name, value)| [name, value].join(OsStr::new("=")))
        .collect()
}

/// Arguments and environment lie at the top of the stack. Padded, they move no address when a variable is a little longer.
pub(crate) fn pad(invocation: &mut Invocation) {
    invocation.environment.retain(|variable| {
        ![PADDING, ALIGNMENT]
            .iter()
            .any(|own| variable.as_encoded_bytes().starts_with(own.as_bytes()))
    });
    // The kernel aligns the pointers to 16 bytes, so their number must be even in every case.
    if (invocation.arguments.len() + invocation.environment.len()).is_multiple_of(2) {
        invocation.environment.push(ALIGNMENT.into());
    }
    // A string has a zero at its end, and a pointer to it.
    let strings: usize = invocation
        .arguments
        .iter()
        .chain(&invocation.environment)
        .map(|string| string.len() + 9)
        .sum();
    let used = strings + invocation.file.as_os_str().len() + PADDING.len();
    invocation.environment.push(
        format!(
            "{PADDING}{}",
            ".".repeat(used.next_multiple_of(BLOCK) - used)
        )
        .into(),
    );
}
