//! The library that the SDKs of Antithesis load.

use std::process::Command;

use crate::support::{Folder, Run, shell, start};

/// Uses the library as an SDK does.
const USER: &str = r#"
use std::ffi::{CStr, c_char, c_void};
unsafe extern "C" {
    fn dlopen(path: *const c_char, flags: i32) -> *mut c_void;
    fn dlsym(library: *mut c_void, name: *const c_char) -> Option<extern "C" fn(*const u8, usize) -> u64>;
}
fn main() {
    let library = unsafe { dlopen(c"/usr/lib/libvoidstar.so".as_ptr(), 2) };
    assert!(!library.is_null());
    let find = |name: &CStr| unsafe { dlsym(library, name.as_ptr()) };
    let call = |name: &CStr, text: &str| find(name).unwrap()(text.as_ptr(), text.len());
    call(c"fuzz_json_data", "{\n\"a\": 1}");
    call(c"fuzz_json_data", "{}\n");
    for name in [c"fuzz_flush", c"init_coverage_module", c"notify_coverage", c"__sanitizer_cov_trace_pc_guard_internal"] {
        assert_eq!(call(name, ""), 0);
    }
    assert!(find(c"notify_coverage_v2").is_none());
    println!("{} {}", call(c"fuzz_get_random", ""), call(c"fuzz_get_random", ""));
}
"#;

#[test]
fn library_is_ours_whatever_is_there_and_writes_whole_lines() {
    let folder = Folder::new();
    let source = folder.executable("user.rs", USER.as_bytes());
    let built = Command::new("rustc")
        .args(["--edition=2024", "--out-dir", folder.text()])
        .arg(source)
        .status();
    assert!(built.unwrap().success());
    let script = format!(
        "printf open >$ANTITHESIS_SDK_LOCAL_OUTPUT; {0}/user; echo stub >/usr/lib/libvoidstar.so; {0}/user",
        folder.text()
    );
    let [mut first, again, other] = [0, 0, 1].map(|seed| Run::new(&shell(&script), &start(seed)));
    let [lines, _] = first.guest.take_reports();
    assert_eq!(
        String::from_utf8_lossy(&lines),
        "open\n{ \"a\": 1}\n{}\n{ \"a\": 1}\n{}\n",
        "{}",
        first.stderr
    );
    assert_eq!(first.fingerprint(), again.fingerprint());
    assert_ne!(first.stdout, other.stdout);
}
