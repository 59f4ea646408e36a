//! Export targets: a file or a server.

use super::failure::Failure;
use super::file::Lines;
use super::progress::Exported;
use super::server::Server;

/// An export target.
pub enum Target {
    /// A line for each record.
    File(Lines),
    /// Requests with batches of records.
    Server(Box<Server>),
    /// Panics when it is used.
    #[cfg(test)]
    Broken,
}

impl Target {
    /// Opens the target that an entry of `broker.export_to` names.
    pub fn open(name: &str) -> Result<Self, String> {
        match name.strip_prefix("file:") {
            Some(path) => Lines::open(path.as_ref()).map(Self::File).map_err(|e| e.to_string()),
            None => Server::new(name).map(|server| Self::Server(Box::new(server))),
        }
    }

    /// The number of records that were skipped since the last call.
    pub fn take_skipped(&mut self) -> u64 {
        if let Self::Server(server) = self { std::mem::take(&mut server.skipped) } else { 0 }
    }

    /// Exports a prefix of these records and returns its length.
    pub fn export(&mut self, records: &[Exported]) -> Result<usize, Failure> {
        match self {
            Self::File(file) => file.export(records).map_err(|error| error.to_string().into()),
            Self::Server(server) => server.export(records),
            #[cfg(test)]
            Self::Broken => panic!("a broken target"),
        }
    }
}
