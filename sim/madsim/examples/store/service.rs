//! A key-value store as it is written for madsim: a line of text for each request over TCP, and its state in files. Nothing in this
//! file knows netsplit.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use madsim::fs::{self, File};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;

pub(crate) const PORT: u16 = 7000;

/// Values with the revision of the write that made them. Revisions count the writes of the whole store.
#[derive(Default)]
struct Store {
    revision: u64,
    values: BTreeMap<String, (u64, String)>,
}

pub(crate) async fn serve() -> io::Result<()> {
    let store = Arc::new(Mutex::new(Store::load().await));
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
    loop {
        let (stream, _) = listener.accept().await?;
        tokio::spawn(serve_connection(stream, Arc::clone(&store)));
    }
}

async fn serve_connection(stream: TcpStream, store: Arc<Mutex<Store>>) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut line = String::new();
    while stream.read_line(&mut line).await? > 0 {
        let response = store.lock().await.handle(line.trim_end()).await?;
        stream.write_all(format!("{response}\n").as_bytes()).await?;
        stream.flush().await?;
        line.clear();
    }
    Ok(())
}

impl Store {
    /// Reads the newer one of two files. On a real disk a crash can cut it short, and then it lacks its last line.
    async fn load() -> Store {
        let mut newest = Store::default();
        for path in ["store.0", "store.1"] {
            let text = fs::read(path).await.unwrap_or_default();
            let store = Store::from_text(&String::from_utf8_lossy(&text));
            newest = match store {
                Some(store) if store.revision > newest.revision => store,
                _ => newest,
            };
        }
        newest
    }

    fn from_text(text: &str) -> Option<Store> {
        let (lines, last) = text.strip_suffix('\n')?.rsplit_once('\n')?;
        let revision = last.strip_prefix("end ")?.parse().ok()?;
        let entry = |line: &str| {
            let (key, rest) = line.split_once(' ')?;
            let (revision, value) = rest.split_once(' ')?;
            Some((key.to_owned(), (revision.parse().ok()?, value.to_owned())))
        };
        let values = lines.lines().map(entry).collect::<Option<_>>()?;
        Some(Store { revision, values })
    }

    /// Writes the older one of the two files.
    async fn save(&self) -> io::Result<()> {
        let file = &mut File::create(format!("store.{}", self.revision % 2)).await?;
        let entry = |(key, (revision, value)): (&String, &(u64, String))| {
            format!("{key} {revision} {value}\n")
        };
        let lines: String = self.values.iter().map(entry).collect();
        let text = format!("{lines}end {}\n", self.revision);
        file.write_all_at(text.as_bytes(), 0).await?;
        file.sync_all().await
    }

    /// Handles `get KEY`, `put KEY VALUE`, `delete KEY` or `cas KEY EXPECTED VALUE`; nothing is written as `-`.
    async fn handle(&mut self, request: &str) -> io::Result<String> {
        let words: Vec<&str> = request.split(' ').collect();
        let found = |key: &str| match self.values.get(key) {
            Some((revision, value)) => (*revision, value.as_str()),
            None => (0, "-"),
        };
        let (key, value) = match words[..] {
            ["put", key, value] => (key, value),
            ["delete", key] => (key, "-"),
            ["cas", key, expected, value] if found(key).1 == expected => (key, value),
            ["get", key] | ["cas", key, _, _] => {
                let (revision, value) = found(key);
                return Ok(format!("found {revision} {value}"));
            }
            _ => return Ok(format!("error: unknown request `{request}`")),
        };
        self.revision += 1;
        let entry = (self.revision, value.to_owned());
        self.values.insert(key.to_owned(), entry);
        self.save().await?;
        Ok(format!("written {}", self.revision))
    }
}
