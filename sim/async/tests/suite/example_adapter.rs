//! The adapter of the guide, with a server that returns a torn value.

#[path = "../../examples/store/adapter.rs"]
mod adapter;

use netsplit_async::Async;
use netsplit_sim::{Source, assert_scenario};

/// Replacement of the guide's service, which the adapter finds as `crate::service`.
pub(crate) mod service {
    use netsplit_async::net::TcpListener;
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

    pub(crate) const PORT: u16 = 7000;

    pub(crate) async fn serve() -> std::io::Result<()> {
        let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
        loop {
            let mut stream = BufReader::new(listener.accept().await?.0);
            stream.read_line(&mut String::new()).await?;
            stream.write_all(b"found 1 41/16..\n").await?;
        }
    }
}

#[test]
#[should_panic(expected = "invalid response `found 1 41/16..`")]
fn adapter_reports_a_torn_value() {
    let text = "mode = 'store'\nnodes = 1\nseeds = '0..1'\nduration = '1s'\n\
        workload = { clients = 1, rate = '10/s', mix = { get = 1 } }";
    assert_scenario(
        &[&Async::new(adapter::Store)],
        &Source::new("torn.toml", text),
    );
}
