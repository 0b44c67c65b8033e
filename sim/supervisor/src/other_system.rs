//! What stands in for the supervisor on other systems. Its types have no values, since no program can be found or started.

use std::ffi::OsString;
use std::io;
use std::net::SocketAddrV4;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::{
    Arrival, Clock, ConnectionId, Departure, Directory, DiskAccess, DiskFault, Ending, Identity,
    Report, Start, StartError, SyncId,
};

#[derive(Debug, Default)]
pub(crate) struct Ledger {}

/// No guest ever writes to a directory here.
impl Ledger {
    pub(crate) fn clear(&mut self) {}

    pub(crate) fn add_disk(&mut self) {}

    pub(crate) fn sync_names_with_files(&mut self) {}

    pub(crate) fn take_accesses(&mut self) -> Vec<DiskAccess> {
        Vec::new()
    }

    pub(crate) fn set_fault(&mut self, _fault: Option<DiskFault>) {}

    pub(crate) fn persist_all(&mut self) -> io::Result<()> {
        Ok(())
    }

    pub(crate) fn persist(&mut self, _last: SyncId, _failure: Option<u64>) {}
}

pub(crate) fn forgo_clock_during_steps() {}

pub(crate) fn with_clock<T>(work: impl FnOnce() -> T) -> T {
    work()
}

pub(crate) fn search_path(_command: &Path, _working_directory: &Path) -> Option<PathBuf> {
    None
}

pub(crate) fn put_folder(_: &Directory, _path: &Path) -> io::Result<()> {
    Err(io::Error::other(StartError::OtherSystem))
}

pub(crate) fn put_file(_: &Directory, _path: &Path, _bytes: &[u8]) -> io::Result<()> {
    Err(io::Error::other(StartError::OtherSystem))
}

pub(crate) fn lose_power(_: &Directory, _seed: u64) -> io::Result<()> {
    Err(io::Error::other(StartError::OtherSystem))
}

pub(crate) fn corrupt(
    _: &Directory,
    _seed: u64,
    _may_hit: &dyn Fn(&Path) -> bool,
) -> io::Result<Option<(PathBuf, u64)>> {
    Err(io::Error::other(StartError::OtherSystem))
}

#[derive(Debug)]
pub(crate) enum Executable {}

impl Executable {
    pub(crate) fn new(
        _command: &Path,
        _arguments: Vec<OsString>,
        _working_directory: &Path,
    ) -> Result<Self, StartError> {
        Err(StartError::OtherSystem)
    }

    pub(crate) fn with_command_line(&self, _: &[String], _: &[(String, String)], _: &Path) -> Self {
        match *self {}
    }

    pub(crate) fn path(&self) -> &Path {
        match *self {}
    }

    pub(crate) fn identity(self: &Arc<Self>) -> &Identity {
        match **self {}
    }
}

pub(crate) enum Machine {}

impl Machine {
    pub(crate) fn start(_executable: &Arc<Executable>, _start: &Start) -> Result<Self, StartError> {
        Err(StartError::OtherSystem)
    }

    pub(crate) fn feed(&mut self, _bytes: &[u8]) {
        match *self {}
    }

    pub(crate) fn step(&mut self, _clock: Clock) -> Option<u64> {
        match *self {}
    }

    pub(crate) fn take_stdout(&mut self) -> Vec<u8> {
        match *self {}
    }

    pub(crate) fn take_stderr(&mut self) -> Vec<u8> {
        match *self {}
    }

    pub(crate) fn take_departures(&mut self) -> Vec<Departure> {
        match *self {}
    }

    pub(crate) fn deliver(&mut self, _arrival: Arrival, _clock: Clock) {
        match *self {}
    }

    pub(crate) fn admit(&mut self, _: SocketAddrV4, _port: u16, _: Clock) -> Option<ConnectionId> {
        match *self {}
    }

    pub(crate) fn listening_ports(&self) -> Vec<u16> {
        match *self {}
    }

    pub(crate) fn end_syncs(&mut self, _last: SyncId, _succeeded: bool) {
        match *self {}
    }

    pub(crate) fn ended(&self) -> Option<&Ending> {
        match *self {}
    }

    pub(crate) fn signal(&mut self, _number: i32) {
        match *self {}
    }

    pub(crate) fn path_digest(&self) -> u64 {
        match *self {}
    }

    pub(crate) fn stops(&self) -> u64 {
        match *self {}
    }

    pub(crate) fn report(&self) -> Report {
        match *self {}
    }

    pub(crate) fn is_repeatable(&self) -> bool {
        match *self {}
    }
}
