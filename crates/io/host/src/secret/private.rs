//! The names of the parameters that this machine's OCF agents mark as private.
//!
//! A value must be masked when it first appears, before any daemon has run its agent. Most agents
//! are scripts that contain their metadata, so the names are found by scanning the agents' files.

use std::collections::BTreeSet;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

const AGENTS: &str = "/usr/lib/ocf/resource.d";
const AGENT_BYTES_MAX: u64 = 1 << 20;
/// How often the providers' directories are checked for new agents.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

struct Cache {
    checked: Instant,
    providers: Vec<(PathBuf, SystemTime)>,
    names: BTreeSet<String>,
}

static CACHE: Mutex<Option<Cache>> = Mutex::new(None);

/// Whether any installed agent has a private parameter of this name.
pub fn is_private(name: &str) -> bool {
    let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if cache.as_ref().is_none_or(|cache| cache.checked.elapsed() > CHECK_INTERVAL) {
        let modified = |path: PathBuf| Some((path.clone(), path.metadata().ok()?.modified().ok()?));
        let providers = Vec::from_iter(entries(AGENTS.as_ref()).filter_map(modified));
        let names = match cache.take().filter(|cache| cache.providers == providers) {
            Some(cache) => cache.names,
            None => providers.iter().flat_map(|it| entries(&it.0)).flat_map(read).collect(),
        };
        *cache = Some(Cache { checked: Instant::now(), providers, names });
    }
    cache.as_ref().is_some_and(|cache| cache.names.contains(name))
}

fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path())
}

fn read(agent: PathBuf) -> Vec<String> {
    let mut bytes = Vec::new();
    if let Some(file) = agent.is_file().then(|| std::fs::File::open(agent).ok()).flatten() {
        // After a read error, scan the part that was read.
        let _ = file.take(AGENT_BYTES_MAX).read_to_end(&mut bytes);
    }
    names_in(&String::from_utf8_lossy(&bytes))
}

fn names_in(agent: &str) -> Vec<String> {
    let tags = agent.split("<parameter").skip(1).filter_map(|rest| rest.split('>').next());
    let name = |tag: &str| {
        let tag = tag.replace(['"', '\'', '\\', '/'], "");
        let value = |name: &str| tag.split_whitespace().find_map(|word| word.strip_prefix(name));
        value("private=").filter(|it| pcmk_types::boolean::is_true(*it))?;
        value("name=").map(str::to_owned)
    };
    tags.filter(|tag| tag.contains("private")).filter_map(name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_names_are_found_in_any_quoting() {
        let agent = r#"<parameters><parameter name="pin" private="1"/><parameter name="ip">
            echo "<parameter private=\"true\"
            name=\"code\">" <parameter name='public' private='0'>"#;
        assert_eq!(names_in(agent), ["pin", "code"]);
    }
}
