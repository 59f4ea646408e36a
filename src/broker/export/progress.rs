//! An exporter's progress per partition, and the numbering of its records.
//!
//! Positions and counts only increase. Without a data directory they start from the broker's start
//! time, so that new records do not overwrite those of an earlier run.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::json;
use crate::time::since_2024;
use beegate_engine::Record;
use beegate_model::{Millis, PartitionId, event};

/// The format version. Increase it when older releases cannot read the file, and keep reading the
/// old format. Version 1 had no number: it was a list of the name and each partition's last
/// position. Version 3 names a server by a digest instead of its URL, and is written only for servers.
const FORMAT: u32 = 3;
/// The start of the name of a target that is a file.
const FILE: &str = "file:";

/// A record that is ready for export.
#[derive(Clone, Debug, PartialEq)]
pub struct Exported {
    /// The record, with its position.
    pub record: Value,
    /// Increases with every record of its partition and value type.
    pub count: u64,
}

/// The progress of an exporter.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Progress {
    /// The base of all positions and counts.
    first: u64,
    partitions: BTreeMap<u16, Partition>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Partition {
    /// The engine position up to which all records were exported.
    taken: u64,
    /// The position of the last exported record.
    position: u64,
    /// The last count of each value type.
    counts: BTreeMap<String, u64>,
}

impl Progress {
    /// Starts without progress.
    pub fn new(now: Millis) -> Self {
        Self { first: first_position(now), partitions: BTreeMap::new() }
    }

    /// Skips the records that were already exported, and numbers the rest.
    pub fn number(&mut self, partition: PartitionId, records: &[Record]) -> Vec<Exported> {
        let Self { first, partitions } = self;
        let nothing = || Partition { position: *first, ..Partition::default() };
        let progress = partitions.entry(partition.0).or_insert_with(nothing);
        let taken = progress.taken;
        let mut exported = Vec::new();
        for record in records.iter().filter(|record| record.position > taken) {
            progress.taken = record.position;
            let records = json::records(partition, record).into_iter();
            exported.extend(records.map(|record| progress.number_one(record, *first)));
        }
        exported
    }

    /// Notes that all records of a partition up to an engine position were exported.
    pub fn advance(&mut self, partition: PartitionId, position: u64) {
        let nothing = Partition { position: self.first, ..Partition::default() };
        let progress = self.partitions.entry(partition.0).or_insert(nothing);
        progress.taken = progress.taken.max(position);
    }

    /// The engine position up to which each partition was exported.
    pub fn positions(&self) -> BTreeMap<PartitionId, u64> {
        self.partitions.iter().map(|(id, progress)| (PartitionId(*id), progress.taken)).collect()
    }

    /// Loads the progress of the exporter with this name. Starts over if there is none, with a
    /// warning if the file is unreadable.
    pub fn load(dir: &Path, number: usize, name: &str, now: Millis) -> Self {
        let own = path(dir, number);
        // Its number changes when an earlier entry of the configuration is added or removed.
        let others = files(dir).filter(|file| *file != own);
        for file in std::iter::once(own.clone()).chain(others) {
            let known = fs::read(&file).map_err(|error| error.to_string());
            match known.and_then(|bytes| read(&bytes)) {
                Ok(stored) if stored.target() == stored_name(name) => {
                    let first = if stored.first > 0 { stored.first } else { Self::new(now).first };
                    return Self { first, partitions: stored.partitions };
                }
                Err(problem) if file.exists() => {
                    let file = file.display();
                    event!(Warn, "exporter_begins_anew", file, cause = quoted(problem));
                }
                Ok(_) | Err(_) => {}
            }
        }
        Self::new(now)
    }

    /// Saves the progress for [`Self::load`].
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn save(&self, dir: &Path, number: usize, name: &str) -> io::Result<()> {
        let format = if name.starts_with(FILE) { 2 } else { FORMAT };
        let partitions = self.partitions.clone();
        let stored = ProgressFile { format, to: stored_name(name), first: self.first, partitions };
        stored.write(&path(dir, number))
    }
}

impl Partition {
    fn number_one(&mut self, mut record: Value, first: u64) -> Exported {
        self.position += 1;
        record["position"] = self.position.into();
        let value_type = record["valueType"].as_str().unwrap_or_default();
        let count = match self.counts.get_mut(value_type) {
            Some(count) => count,
            None => self.counts.entry(value_type.to_owned()).or_insert(first),
        };
        *count += 1;
        Exported { count: *count, record }
    }
}

/// A million records per second can be numbered from here before a restart would repeat a number.
pub fn first_position(now: Millis) -> u64 {
    since_2024(now) << 10
}

/// The progress file of the exporter with this number.
pub fn path(dir: &Path, number: usize) -> PathBuf {
    dir.join(format!("exporter-{number}.json"))
}

/// The progress files in a directory.
fn files(dir: &Path) -> impl Iterator<Item = PathBuf> {
    let paths = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.filter(|path| {
        let file = path.file_name().unwrap_or_default().to_string_lossy();
        file.starts_with("exporter-") && file.ends_with(".json")
    })
}

/// Replaces the URLs in files of earlier formats, also in those of targets that were removed.
pub fn remove_urls(dir: &Path) {
    for file in files(dir) {
        // `Progress::load` reports a file that cannot be read.
        let Ok(Ok(stored)) = fs::read(&file).map(|bytes| read(&bytes)) else { continue };
        let to = stored.target();
        if to != stored.to
            && let Err(error) = (ProgressFile { format: FORMAT, to, ..stored }).write(&file)
        {
            event!(
                Warn,
                "exporter_file_not_upgraded",
                file = file.display(),
                cause = quoted(error)
            );
        }
    }
}

/// How a progress file names a target. A server's user, path and query may be secret, so it gets a
/// digest. That leaves out the password, which can change while the server stays the same.
fn stored_name(name: &str) -> String {
    if name.starts_with(FILE) {
        return name.to_owned();
    }
    let (scheme, rest) = name.split_once("://").unwrap_or(("", name));
    let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let (login, host) = authority.rsplit_once('@').unwrap_or(("", authority));
    let user = login.split(':').next().unwrap_or_default();
    beegate_auth::fingerprint(&format!("{scheme}://{user}@{host}{path}"))
}

#[derive(Serialize, Deserialize)]
struct ProgressFile {
    format: u32,
    to: String,
    /// Stored so that replayed records get the same numbers as before.
    #[serde(default)]
    first: u64,
    partitions: BTreeMap<u16, Partition>,
}

impl ProgressFile {
    /// The [`stored_name`] of its target.
    fn target(&self) -> String {
        if self.format < FORMAT { stored_name(&self.to) } else { self.to.clone() }
    }

    fn write(&self, file: &Path) -> io::Result<()> {
        let draft = file.with_extension("draft");
        fs::write(&draft, serde_json::to_vec(self)?)?;
        fs::rename(&draft, file)
    }
}

fn read(bytes: &[u8]) -> Result<ProgressFile, String> {
    if let Ok((to, positions)) = serde_json::from_slice(bytes) {
        return Ok(ProgressFile { format: 1, to, first: 0, partitions: from_format_1(positions) });
    }
    let stored: ProgressFile = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    let format = stored.format;
    if !(2..=FORMAT).contains(&format) {
        return Err(format!("format {format} is of a later release; this one reads {FORMAT}"));
    }
    Ok(stored)
}

fn from_format_1(positions: BTreeMap<u16, u64>) -> BTreeMap<u16, Partition> {
    /// The bits that distinguished the records of one event.
    const RECORD_BITS: u32 = 16;
    let partition = |(id, position): (u16, u64)| {
        let taken = position >> RECORD_BITS;
        (id, Partition { taken, position, ..Partition::default() })
    };
    positions.into_iter().map(partition).collect()
}
