//! How far an exporter is with each partition, and the numbers of the records that come next.
//!
//! Positions and counts of a partition only rise. Those of a broker that keeps nothing begin at the time of
//! its start, so that what it tells does not take the place of what it told before.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::json;
use crate::time::since_2024;
use beegate_engine::Record;
use beegate_model::{Millis, PartitionId};

/// Raise it when older releases cannot read what is written, and read the older one, too. The first one had no
/// number: a list with the name, and the last position of each partition.
const FORMAT: u32 = 2;

/// A record as it goes out.
#[derive(Clone, Debug, PartialEq)]
pub struct Exported {
    /// The record, with its position.
    pub record: Value,
    /// Grows with every record of its partition and value type.
    pub count: u64,
}

/// How far an exporter is.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Progress {
    /// Where numbers begin.
    first: u64,
    partitions: BTreeMap<u16, Partition>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Partition {
    /// The engine's position up to which all was taken.
    taken: u64,
    /// That of the last record.
    position: u64,
    /// The last one of each value type.
    counts: BTreeMap<String, u64>,
}

impl Progress {
    /// Nothing was told yet. A million records a second can be told before the next start would give the same
    /// numbers.
    #[must_use]
    pub fn new(now: Millis) -> Self {
        Self { first: since_2024(now) << 10, partitions: BTreeMap::new() }
    }

    /// What is new of these, with numbers.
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

    /// What the exporter of this name wrote into this folder; nothing where there is none, or where it cannot
    /// be read, which is told.
    #[must_use]
    pub fn recall(folder: &Path, number: usize, name: &str, now: Millis) -> Self {
        let own = path(folder, number);
        let files = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
        let is_exporters = |path: &PathBuf| {
            let file = path.file_name().unwrap_or_default().to_string_lossy();
            file.starts_with("exporter-") && file.ends_with(".json") && *path != own
        };
        // It had another number when something before it in the configuration came or went since.
        let others = files.filter(is_exporters);
        for file in std::iter::once(own.clone()).chain(others) {
            let known = fs::read(&file).map_err(|error| error.to_string());
            match known.and_then(|bytes| read(&bytes)) {
                Ok(kept) if kept.to == name => {
                    let first = if kept.first > 0 { kept.first } else { Self::new(now).first };
                    return Self { first, partitions: kept.partitions };
                }
                Err(problem) if file.exists() => {
                    let file = file.display();
                    log::warn!("event=exporter_begins_anew file={file} cause=\"{problem}\"");
                }
                Ok(_) | Err(_) => {}
            }
        }
        Self::new(now)
    }

    /// Writes it for [`Self::recall`].
    ///
    /// # Errors
    /// The disk refuses.
    pub fn remember(&self, folder: &Path, number: usize, name: &str) -> io::Result<()> {
        let file = path(folder, number);
        let draft = file.with_extension("draft");
        let (to, partitions) = (name.to_owned(), self.partitions.clone());
        let kept = ProgressFile { format: FORMAT, to, first: self.first, partitions };
        fs::write(&draft, serde_json::to_vec(&kept)?).and_then(|()| fs::rename(&draft, file))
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

fn path(folder: &Path, number: usize) -> PathBuf {
    folder.join(format!("exporter-{number}.json"))
}

#[derive(Serialize, Deserialize)]
struct ProgressFile {
    format: u32,
    to: String,
    /// What is told again has the same numbers as before.
    #[serde(default)]
    first: u64,
    partitions: BTreeMap<u16, Partition>,
}

fn read(bytes: &[u8]) -> Result<ProgressFile, String> {
    if let Ok((to, positions)) = serde_json::from_slice(bytes) {
        return Ok(ProgressFile {
            format: 1,
            to,
            first: 0,
            partitions: of_first_format(positions),
        });
    }
    let kept: ProgressFile = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    let format = kept.format;
    if format != FORMAT {
        return Err(format!("format {format} is of a later release; this one reads {FORMAT}"));
    }
    Ok(kept)
}

fn of_first_format(positions: BTreeMap<u16, u64>) -> BTreeMap<u16, Partition> {
    /// What told the records of one event apart.
    const RECORD_BITS: u32 = 16;
    let partition = |(id, position): (u16, u64)| {
        let taken = position >> RECORD_BITS;
        (id, Partition { taken, position, ..Partition::default() })
    };
    positions.into_iter().map(partition).collect()
}
