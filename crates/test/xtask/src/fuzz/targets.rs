//! The list of fuzz targets, read from `tests/fuzz/targets/*.txt`.

use std::fs;
use std::path::Path;

use crate::run::Failure;

const DIRECTORY: &str = "tests/fuzz/targets";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FuzzTarget {
    pub(crate) name: String,
    pub(crate) cpu_seconds: u64,
    pub(super) max_input_bytes: usize,
    /// The files and directories of the parser, relative to the repository.
    pub(super) sources: Vec<String>,
}

/// All targets, the longest first, so that parallel jobs finish at about the same time.
pub(crate) fn read(root: &Path) -> Result<Vec<FuzzTarget>, Failure> {
    let entries = fs::read_dir(root.join(DIRECTORY))
        .map_err(|error| Failure(format!("{DIRECTORY}: {error}")))?;
    let mut lists = Vec::new();
    for entry in entries {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "txt") {
            lists.push(fs::read_to_string(path)?);
        }
    }
    parse(&lists.join("\n"))
}

pub(crate) fn parse(text: &str) -> Result<Vec<FuzzTarget>, Failure> {
    let mut targets = Vec::<FuzzTarget>::new();
    let lines = text.lines().map(|line| line.split('#').next().unwrap_or_default().trim());
    for line in lines.filter(|line| !line.is_empty()) {
        let target = parse_line(line).ok_or_else(|| {
            Failure(format!("{DIRECTORY}: {line:?} is not NAME network|local MAX_LEN PATH[,PATH]"))
        })?;
        if targets.iter().any(|other| other.name == target.name) {
            return Err(Failure(format!("{DIRECTORY}: {} is listed twice", target.name)));
        }
        targets.push(target);
    }
    targets.sort_by(|a, b| b.cpu_seconds.cmp(&a.cpu_seconds).then(a.name.cmp(&b.name)));
    Ok(targets)
}

fn parse_line(line: &str) -> Option<FuzzTarget> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let [name, exposure, max_len, sources] = fields[..] else { return None };
    Some(FuzzTarget {
        name: name.to_owned(),
        cpu_seconds: match exposure {
            "network" => 20 * 60,
            "local" => 5 * 60,
            _ => return None,
        },
        max_input_bytes: max_len.parse().ok()?,
        sources: sources.split(',').map(str::to_owned).collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::Workspace;

    #[test]
    fn network_targets_run_first_and_longer() {
        let targets = parse("# text\n\nconf local 64 a\ntotem network 1500 b,c # text\n").unwrap();
        let times: Vec<_> = targets.iter().map(|t| (t.name.as_str(), t.cpu_seconds)).collect();
        assert_eq!(times, [("totem", 1200), ("conf", 300)]);
        assert_eq!(targets[0].sources, ["b", "c"]);
    }

    #[test]
    fn malformed_and_repeated_targets_are_refused() {
        for text in ["a local 1", "a remote 1 b", "a local many b", "a local 1 b\na network 1 b"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn the_listed_sources_exist() {
        let root = Workspace::find().unwrap().root;
        for source in read(&root).unwrap().iter().flat_map(|target| &target.sources) {
            assert!(root.join(source).exists(), "{source}");
        }
    }
}
