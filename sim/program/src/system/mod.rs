//! The mode `system`: unchanged servers on the world's network and disks, as a scenario describes them.
//!
//! | module | holds |
//! |---|---|
//! | `options`, `vocabulary`, `templates`, `description` | what a scenario says, and its checks |
//! | `message`, `links` | the guests' connections on the world's streams |
//! | `storage` | their files on the world's disks |
//! | `hosted`, `server` | a guest on a node, and a server with its role and its end |
//! | `operation`, `guarantees`, `client/` | the workload, its checkers, and the ways to ask a server |
//! | `evidence`, `trial`, `setup` | whether the requests do what their names say, and the setup has left time for a test |
//! | `shared` | what the processes of a run share |
//! | `mode`, `scenario`, `sweep`, `any_mode` | the mode; reading, running and generating its scenarios |

mod any_mode;
mod client;
mod description;
pub mod driver;
mod evidence;
mod guarantees;
mod hosted;
mod links;
mod message;
mod mode;
mod operation;
mod options;
mod programs;
mod scenario;
mod schema;
mod server;
mod setup;
mod shared;
mod storage;
mod sweep;
mod templates;
mod trial;
mod vocabulary;

pub(crate) use any_mode::Systems;
