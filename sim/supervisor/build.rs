//! Sets `cfg(supervised)` where the supervisor works: on Linux for x86-64, with the GNU C library.

fn main() {
    let has = |name: &str, value: &str| std::env::var_os(name).is_some_and(|found| found == value);
    // It reads no file. A path would be wrong for `sim/tests/units`, which has this script too.
    println!("cargo::rerun-if-env-changed=TARGET");
    println!("cargo::rustc-check-cfg=cfg(supervised)");
    let fits = has("CARGO_CFG_TARGET_OS", "linux")
        && has("CARGO_CFG_TARGET_ARCH", "x86_64")
        && has("CARGO_CFG_TARGET_ENV", "gnu");
    if fits && !has("CARGO_FEATURE_OTHER_SYSTEM", "1") {
        println!("cargo::rustc-cfg=supervised");
    }
}
