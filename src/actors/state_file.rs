//! The files that a gateway keeps in its folder for state.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use beegate_config::Config;
use beegate_runtime::os;

/// Several gateways may share the folder, and a gateway may move to another cluster.
pub(crate) fn path(folder: &Path, config: &Config, name: &str, extension: &str) -> PathBuf {
    let cluster = config.cluster.name.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
    folder.join(format!("{name}-{cluster}-{}.{extension}", config.grpc.port))
}

/// Replaces a file, so that a crash leaves either its old or its new content. It blocks.
pub(crate) fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    let partial = path.with_extension("partial");
    let mut file = File::create(&partial)?;
    file.write_all(content)?;
    file.sync_all()?;
    drop(file);
    fs::rename(&partial, path)?;
    path.parent().map_or(Ok(()), os::sync)
}
