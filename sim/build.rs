//! Finds the files from outside this package that it embeds: the shipped scenarios, and the example of the guide.

fn main() -> std::io::Result<()> {
    let package = std::env::current_dir()?;
    // Cargo leaves this file in what it packs. There the scenarios are a copy, and the example, a crate of its own, is left out.
    let is_packed = package.join("Cargo.toml.orig").exists();
    let scenarios = if is_packed {
        "scenarios"
    } else {
        "../scenarios"
    };
    println!(
        "cargo::rustc-env=NETSPLIT_SCENARIOS={}",
        package.join(scenarios).display()
    );
    // A folder is watched with all that it holds, so a new scenario is embedded too.
    println!("cargo::rerun-if-changed={scenarios}");
    println!("cargo::rustc-check-cfg=cfg(has_example)");
    if !is_packed {
        println!("cargo::rustc-cfg=has_example");
    }
    Ok(())
}
