//! Options of release 0.1.0: each stands for one that exists.

use netsplit::Mode;

use super::*;

#[test]
fn former_options_stand_for_existing_ones() {
    // The derived text has the name of every field.
    let options = format!("{:?}", Options::default());
    for (former, present) in SiblingQuorum::FORMER_OPTIONS {
        let field = |name: &str| format!(" {}: ", name.rsplit('.').next().unwrap_or(name));
        assert!(options.contains(&field(present)), "{present}");
        assert!(!options.contains(&field(former)), "{former}");
    }
}
