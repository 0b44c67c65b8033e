//! A key-value store as it is written for tokio: a log on disk, and a line of text for each request over TCP. Nothing in this
//! file knows that it can be simulated.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::sync::{Mutex, mpsc};

use crate::rt::fs::{self, File};
use crate::rt::net::{TcpListener, TcpStream};
use crate::rt::{select, spawn};

pub(crate) const PORT: u16 = 7000;

/// Values with the revision of the write that made them. Revisions count the writes of the whole store.
struct Store {
    log: File,
    revision: u64,
    values: BTreeMap<String, (u64, Option<String>)>,
}

/// Serves until the log cannot be written. What is on disk is unknown then, until the next start reads it.
pub(crate) async fn serve() -> io::Result<()> {
    let store = Arc::new(Mutex::new(Store::open("store.log").await?));
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
    let (failed, mut failure) = mpsc::channel(1);
    loop {
        let stream = select! {
            connection = listener.accept() => connection?.0,
            Some(error) = failure.recv() => return Err(error),
        };
        spawn(serve_connection(stream, Arc::clone(&store), failed.clone()));
    }
}

async fn serve_connection(
    stream: TcpStream,
    store: Arc<Mutex<Store>>,
    failed: mpsc::Sender<io::Error>,
) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut line = String::new();
    while stream.read_line(&mut line).await? > 0 && line.ends_with('\n') {
        let mut store = store.lock().await;
        let response = match store.handle(line.trim_end()).await {
            Ok(response) => response,
            Err(error) => {
                // Nothing may follow what is lost, so the store stays locked.
                let _ = failed.send(error).await;
                return std::future::pending().await;
            }
        };
        drop(store);
        stream.write_all(format!("{response}\n").as_bytes()).await?;
        line.clear();
    }
    Ok(())
}

impl Store {
    /// Reads the log. A crash can have cut its last line.
    async fn open(path: &str) -> io::Result<Store> {
        let mut options = File::options();
        let log = options.create(true).append(true).open(path).await?;
        let mut store = Store {
            log,
            revision: 0,
            values: BTreeMap::new(),
        };
        let text = fs::read_to_string(path).await?;
        let complete = text.rfind('\n').map_or(0, |end| end + 1);
        store.log.set_len(complete as u64).await?;
        // What was read may not be on disk yet, nor the name of a new log.
        store.log.sync_data().await?;
        File::open(".").await?.sync_all().await?;
        for line in text[..complete].lines() {
            let (key, value) = line.split_once(' ').ok_or(io::ErrorKind::InvalidData)?;
            store.apply(key, Some(value).filter(|value| !value.is_empty()));
        }
        Ok(store)
    }

    fn apply(&mut self, key: &str, value: Option<&str>) {
        self.revision += 1;
        let value = value.map(str::to_owned);
        self.values.insert(key.to_owned(), (self.revision, value));
    }

    /// Handles `get KEY`, `put KEY VALUE`, `delete KEY` or `cas KEY EXPECTED VALUE`; nothing is written as `-`.
    async fn handle(&mut self, request: &str) -> io::Result<String> {
        let words: Vec<&str> = request.split(' ').collect();
        let found = |key: &str| match self.values.get(key) {
            Some((revision, value)) => (*revision, value.as_deref().unwrap_or("-")),
            None => (0, "-"),
        };
        let (key, value) = match words[..] {
            ["put", key, value] => (key, Some(value)),
            ["delete", key] => (key, None),
            ["cas", key, expected, value] if found(key).1 == expected => (key, Some(value)),
            ["get", key] | ["cas", key, _, _] => {
                let (revision, value) = found(key);
                return Ok(format!("found {revision} {value}"));
            }
            _ => return Ok(format!("error: unknown request `{request}`")),
        };
        let line = format!("{key} {}\n", value.unwrap_or_default());
        self.log.write_all(line.as_bytes()).await?;
        // A write returns early, and a sync does not report its error.
        self.log.flush().await?;
        self.log.sync_data().await?;
        self.apply(key, value);
        Ok(format!("written {}", self.revision))
    }
}
