//! Checks on what servers report. Those that must fail are among the `failures`.

use netsplit_test::time::sleep;
use netsplit_test::{Node, Sim, fs, millis, secs};

/// Two servers that report at each start, and restart once. `report` gets the number of the life.
pub(crate) fn reporting(report: fn(&Node, u64)) {
    let server = move |node: Node| async move {
        let life = fs::read_dir(node.dir())
            .await?
            .next_entry()
            .await?
            .map_or(1, |_| 2);
        fs::File::create(node.dir().join("started"))
            .await?
            .sync_all()
            .await?;
        fs::File::open(node.dir()).await?.sync_all().await?;
        report(&node, life);
        std::future::pending::<std::io::Result<()>>().await
    };
    Sim::new().servers(2, server).seeds(0..1).test(async |sim| {
        sleep(secs(1)).await;
        sim.crash("all").await;
        sleep(millis(100)).await;
    });
}

#[test]
fn reports_that_keep_their_rules_pass() {
    reporting(|node, life| {
        node.one_value("entry", life, "x");
        node.one_own_value("vote", 1, &node.name);
        node.never_less("term", "", life);
        node.agree("applied", "", life);
    });
}
