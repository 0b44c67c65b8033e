//! Tells one binary, runtime and processor from another.

use std::ffi::OsString;
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::sync::Arc;

use super::executable::{Language, is_shim};
use super::random::Digest;
use super::templates::trial_start;
use super::{Executable, Machine};
use crate::Identity;

/// The features by which libraries choose their code. Others come and go with the kernel and the hypervisor.
const FEATURES: &str = "ssse3 sse4_1 sse4_2 popcnt aes pclmulqdq avx avx2 fma bmi1 bmi2 adx erms \
    fsrm sha_ni vaes rdrand rdseed avx512f avx512bw avx512vl";

/// Where a system keeps its own settings, locales and modules. They differ between machines that run the same programs.
const SYSTEM_FOLDERS: [&str; 6] = [
    "/etc",
    "/lib",
    "/lib64",
    "/usr/lib",
    "/usr/lib64",
    "/usr/share",
];

impl Machine {
    /// Notes a file of the machine that the guest runs as code.
    pub(super) fn note_code(&self, path: &Path) {
        let real = self
            .overlay
            .users_path(path)
            .map(|real| real.components().collect());
        self.code_files.borrow_mut().extend(real);
    }

    /// The same for the file that the current process has executed.
    pub(super) fn note_execution(&mut self, file: &Path) {
        self.note_code(file);
        if is_shim(file) {
            self.process_mut().shim = file.file_name().map(OsString::from);
        }
    }

    /// The same for a file that it reads. An interpreter reads its scripts and modules as it does any other.
    pub(super) fn note_read(&self, path: &Path) {
        let is_of_system = SYSTEM_FOLDERS.iter().any(|it| path.starts_with(it));
        // A user's archives and certificates are there too, beside the authorities that the system trusts.
        let is_own_kind = match path.extension().and_then(|it| it.to_str()) {
            Some("pem" | "crt") => {
                path.starts_with("/etc")
                    && !path.starts_with("/etc/ssl/certs")
                    && !path.starts_with("/etc/pki")
            }
            extension => extension == Some("jar"),
        };
        let cache = path.parent().filter(|it| it.ends_with("__pycache__"));
        match cache.zip(path.file_prefix()) {
            _ if is_of_system && !is_own_kind && !self.is_rooted => {}
            // Python reads its cache in place of a module. The cache has a time in it, and stays when the module changes.
            Some((cache, name)) => self.note_code(&cache.with_file_name(name).with_extension("py")),
            None => self.note_code(path),
        }
    }
}

/// Hashes the program's file, and each argument that names a file, as in `python3 node.py`.
pub(super) fn hash_program(file: &Path, arguments: &[OsString], working_directory: &Path) -> u64 {
    let named = arguments
        .iter()
        .map(|argument| working_directory.join(argument))
        .filter(|path| path.is_file());
    named
        .fold(
            hash_file(Digest::default(), file, u64::MAX),
            |digest, path| hash_file(digest, &path, 64 << 20),
        )
        .value()
}

/// Hashes the length of a file, and its first bytes.
fn hash_file(mut digest: Digest, path: &Path, most: u64) -> Digest {
    let Ok(file) = File::open(path) else {
        return digest;
    };
    digest = digest.word(file.metadata().map_or(0, |metadata| metadata.len()));
    let (mut rest, mut block) = (file.take(most), Vec::with_capacity(1 << 16));
    while rest
        .by_ref()
        .take(1 << 16)
        .read_to_end(&mut block)
        .is_ok_and(|length| length > 0)
    {
        digest = digest.bytes(&block);
        block.clear();
    }
    digest
}

impl Executable {
    pub(crate) fn identity(self: &Arc<Self>) -> &Identity {
        self.identity.get_or_init(|| Identity {
            binary: format!("{:016x}", self.binary_hash),
            runtime: self.runtime_name(),
            processor: processor(),
        })
    }

    fn runtime_name(self: &Arc<Self>) -> String {
        match &self.language {
            _ if self.owner.is_some() => return "image".to_owned(),
            Language::Go(version) => return version.clone(),
            Language::Native => return "native".to_owned(),
            Language::Interpreted => {}
        }
        // Only a start shows which binary a wrapper script ends up with.
        if self.runtime.get().is_none() {
            let _ = Machine::start(self, &trial_start());
        }
        let Some(binary) = self.runtime.get() else {
            return "unknown".to_owned();
        };
        let name = binary.file_name().unwrap_or_default().display();
        // The beginning of a binary has its build id.
        format!(
            "{name} {:08x}",
            hash_file(Digest::default(), binary, 1 << 20).value() as u32
        )
    }
}

fn processor() -> String {
    let lines = File::open("/proc/cpuinfo")
        .into_iter()
        .flat_map(|file| BufReader::new(file).lines().map_while(Result::ok));
    let first: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let field = |name: &str| {
        first
            .iter()
            .filter_map(|line| line.split_once(':'))
            .find(|(key, _)| key.trim() == name)
            .map(|(_, value)| value.trim())
    };
    let flags = field("flags").unwrap_or_default();
    let present = FEATURES
        .split(' ')
        .filter(|feature| flags.split(' ').any(|flag| flag == *feature));
    let digest = present.fold(Digest::default(), |digest, feature| {
        digest.bytes(feature.as_bytes())
    });
    format!(
        "{} {:08x}",
        field("model name").unwrap_or("x86-64"),
        digest.value() as u32
    )
}
