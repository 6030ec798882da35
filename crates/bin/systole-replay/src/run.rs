//! The command `run`: finds the segments and the core that recorded them.

use std::path::{Path, PathBuf};

use recorder::replay::{read, segments};

use crate::Verdict;
use crate::cores::CORES;
use crate::error::Error;
use crate::play::Replay;

/// Replays the recording in `path`. Without a `core`, it uses the daemon that the recording names.
pub(crate) fn run(
    core: Option<String>,
    from: Option<u64>,
    quiet: bool,
    path: &Path,
) -> Result<Verdict, Error> {
    let files = segments(path).map_err(|error| Error::Read { path: path.into(), error })?;
    let first = from.map(|number| format!("segment-{number:08}.flr"));
    let name = |file: &PathBuf| file.file_name().map(|name| name.to_string_lossy().into_owned());
    let files: Vec<PathBuf> = match &first {
        Some(first) => files.into_iter().skip_while(|f| name(f).as_ref() != Some(first)).collect(),
        None => files,
    };
    if files.is_empty() {
        return Err(Error::NoSuchSegment(path.into()));
    }
    let recorded = || files.iter().find_map(|file| Some(read(file).ok()?.header.daemon));
    let Some(core) = core.or_else(recorded) else {
        // No segment is readable, and printing reports the reason for each.
        return Ok(crate::print::print(&files));
    };
    let Some((_, play)) = CORES.iter().find(|(name, _)| *name == core) else {
        return Err(Error::UnknownCore { core, known: CORES.map(|(name, _)| name).to_vec() });
    };
    Ok(play(&Replay { files, quiet }))
}
