//! The command `run`: finds the segments and the core that recorded them.

use std::path::{Path, PathBuf};

use recorder::replay::{read, segments};

use crate::Verdict;
use crate::cores::CORES;
use crate::play::Replay;

/// Replays the recording in `path`. Without a `core`, the recording names its daemon.
pub(crate) fn run(
    core: Option<String>,
    from: Option<u64>,
    quiet: bool,
    path: &Path,
) -> Result<Verdict, String> {
    let files = segments(path).map_err(|error| format!("{}: {error}", path.display()))?;
    let first = from.map(|number| format!("segment-{number:08}.flr"));
    let name = |file: &PathBuf| file.file_name().map(|name| name.to_string_lossy().into_owned());
    let files: Vec<PathBuf> = match &first {
        Some(first) => files.into_iter().skip_while(|f| name(f).as_ref() != Some(first)).collect(),
        None => files,
    };
    if files.is_empty() {
        return Err(format!("{} has no such segment", path.display()));
    }
    let recorded = || files.iter().find_map(|file| Some(read(file).ok()?.header.daemon));
    let Some(core) = core.or_else(recorded) else {
        // No segment is readable, and printing reports the reason for each.
        return Ok(crate::print::print(&files));
    };
    let Some((_, play)) = CORES.iter().find(|(name, _)| *name == core) else {
        let names = CORES.map(|(name, _)| name).join(", ");
        return Err(format!("unknown core \"{core}\": use one of {names}"));
    };
    Ok(play(&Replay { files, quiet }))
}
