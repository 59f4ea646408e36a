//! The file exporter: one line of JSON per record.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;

use super::progress::Exported;
use super::values::line;

/// The output file. It holds only complete lines, even after a crash or a full disk.
#[derive(Debug)]
pub struct Lines {
    file: File,
    /// False for a terminal or a pipe, which cannot be truncated.
    is_regular_file: bool,
}

impl Lines {
    /// Opens the file for appending, or creates it.
    pub fn open(path: &Path) -> io::Result<Self> {
        let file = OpenOptions::new().create(true).append(true).open(path)?;
        let is_regular_file = file.metadata()?.is_file();
        if is_regular_file {
            truncate_partial_record(&mut OpenOptions::new().read(true).write(true).open(path)?)?;
        }
        Ok(Self { file, is_regular_file })
    }

    /// Writes all records.
    pub fn export(&mut self, records: &[Exported]) -> io::Result<usize> {
        let lines: String = records.iter().map(|exported| line(&exported.record)).collect();
        let before = self.file.metadata()?.len();
        let mut written = self.file.write_all(lines.as_bytes());
        if self.is_regular_file {
            written = written.and_then(|()| self.file.sync_data());
            if written.is_err() {
                // The records will be retried.
                self.file.set_len(before)?;
            }
        }
        written.map(|()| records.len())
    }
}

/// Truncates a record that was partly written when the process was killed.
fn truncate_partial_record(file: &mut File) -> io::Result<()> {
    const STEP: u64 = 64 << 10;
    let length = file.seek(SeekFrom::End(0))?;
    let mut begin = length;
    let mut line = Vec::new();
    while begin > 0 {
        let step = begin.min(STEP);
        begin -= step;
        let mut bytes = vec![0; usize::try_from(step).unwrap_or_default()];
        file.seek(SeekFrom::Start(begin))?;
        file.read_exact(&mut bytes)?;
        bytes.append(&mut line);
        line = bytes;
        if let Some(end) = line.iter().rposition(|byte| *byte == b'\n') {
            line.drain(..=end);
            break;
        }
    }
    match line.first() {
        None => Ok(()),
        Some(b'{') => file.set_len(length - line.len() as u64),
        // Not a record, so keep it: something else wrote it.
        Some(_) => file.seek(SeekFrom::End(0)).and_then(|_| file.write_all(b"\n")),
    }
}
