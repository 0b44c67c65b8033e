//! Reads and writes histories of operations. This package of netsplit promises nothing beyond the paths in the manual.
//!
//! # Input
//!
//! The history of a [Jepsen](https://jepsen.io) run, as in its `history.edn`: events in EDN, in one vector or one after
//! another. Each event has a `:process`, a `:type` (`:invoke`, and then `:ok`, `:fail` if the operation certainly was
//! not done, or `:info` if its outcome is unknown), a function `:f` and a `:value`. Everything else is ignored: tags,
//! indices, and the events of the nemesis, which injects faults. The order in the file is the order of the
//! events, unless their `:time` goes back, as in a file that was joined from several: then they are sorted by it, and operations that
//! meet at one time count as concurrent, even those of one process.
//!
//! ```text
//! {:process 0, :type :invoke, :f :write, :value 3}
//! {:process 0, :type :ok, :f :write, :value 3}
//! ```
//!
//! The same in JSON, one event a line, which is what `netsplit replay --history` writes of a simulated run:
//!
//! ```text
//! {"process": 0, "type": "invoke", "f": "write", "value": 3}
//! ```
//!
//! The text that Jepsen writes beside it, `history.txt`, and the log of a run, of which only lines count that end in an
//! event: `jepsen.util - 0 :invoke :write 3`. The logger is called `jepsen.print` since version 0.3.12.
//!
//! Operations of [Porcupine](https://github.com/anishathalye/porcupine) in JSON, as etcd's robustness tests write them:
//! see `porcupine` and `etcd`.
//!
//! ```text
//! {"ClientId": 1, "Input": {"Op": "put", "Key": "k", "Value": 3}, "Call": 10, "Output": {}, "Return": 20}
//! ```
//!
//! The format is found by content. [`decode`] unpacks gzip, and reads UTF-8 and UTF-16.
//!
//! A value that is missing is an error, and no `nil`. Names may be written in any letter case. Every process but the
//! nemesis is a client; one named by a keyword only if the [`Vocabulary`] has any of its operations.
//! A response has the operation and the key of its invocation. A write has the value of its invocation, or
//! that of its response if the invocation has `nil`. A keyword or a bare string in an `info` is taken for an error, and is no value.
//!
//! A history can have many keys, each of which is checked by itself. They stand under `:key`, or before every value, as
//! Jepsen's independent keys do: `:value [k 3]`.
//!
//! # Modules
//!
//! `input` and `file` decode a file, and `edn` parses it into the values of `form`. `events` reads events, and `pairing` pairs each
//! invocation with its completion, in the order of `timestamp` if need be. `porcupine` and `etcd` read operations, and `revocation`
//! resolves the leases of etcd. `reader` chooses among them, and returns a `history`; `stream` hands over one operation at a time.
//!
//! A run has no file to borrow from, so its clients use the owned values of `datum` and `op`. `run` makes the same operations of them
//! as a reader does of a file, and writes them as EDN. [`json_lines`] writes the calls of a key-value store.

mod datum;
mod edn;
mod etcd;
mod events;
mod file;
mod form;
mod history;
mod input;
pub mod json_lines;
mod op;
mod pairing;
mod porcupine;
mod reader;
mod revocation;
mod run;
mod stream;
mod timestamp;
mod vocabulary;

pub use self::datum::Datum;
pub use self::edn::parse;
pub use self::events::{EVENT_HELP, MISMATCH, is_lines, key_and_value};
pub use self::file::decode;
pub use self::form::{Form, FormKind, bare, short, shortened, with_canonical_escapes};
pub use self::history::{Operation, Outcome, RecordedHistory, Stamp, number_of_event};
pub use self::input::InputLimit;
pub use self::op::Op;
pub use self::pairing::names_another;
pub use self::reader::find_keys;
pub use self::run::{RunOperation, edn_lines};
pub use self::stream::{History, Sink};
pub use self::vocabulary::Vocabulary;
