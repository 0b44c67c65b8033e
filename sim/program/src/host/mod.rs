//! Guests as processes of the world: servers, the programs of clients, and commands.
//!
//! | module | holds |
//! |---|---|
//! | `programs`, `hosted` | from a command to a guest on a node |
//! | `message`, `links` | the guests' connections on the world's streams |
//! | `storage`, `disk_story` | their files on the world's disks, and what a trace says of them |
//! | `server` | a server with its role and its end |
//! | `client` | a node that runs one of `clients/`, and the commands of the setup and of steps |

pub(crate) mod client;
mod disk_story;
mod hosted;
pub(crate) mod links;
pub(crate) mod message;
pub(crate) mod node;
pub(crate) mod programs;
pub(crate) mod recording;
pub(crate) mod server;
pub(crate) mod storage;
