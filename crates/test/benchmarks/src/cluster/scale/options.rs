//! The command line of the benchmark.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

const USAGE: &str = "usage: cargo xtask lab bench scale --dist DIR [--sizes NODES[+REMOTES]xRESOURCES,...] \
    [--compare SIZES] [--transport NAME] [--soak SECONDS] [--limit SECONDS] [--logs DIR]";
const DEFAULTS: &str =
    "--sizes 8x200,16x500,16x1000,32x1000,16+64x1000 --compare 8x200 --transport knet --limit 600";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ClusterSize {
    pub(super) nodes: u32,
    pub(super) remotes: u32,
    pub(super) resources: u32,
}

impl ClusterSize {
    fn parse(text: &str) -> Option<Self> {
        let (nodes, resources) = text.split_once('x')?;
        let (nodes, remotes) = nodes.split_once('+').unwrap_or((nodes, "0"));
        let positive = |text: &str| text.parse().ok().filter(|count| *count > 0);
        Some(Self {
            nodes: positive(nodes)?,
            remotes: remotes.parse().ok()?,
            resources: positive(resources)?,
        })
    }

    /// Every resource is probed on every node.
    pub(super) fn probes(self) -> u64 {
        u64::from(self.nodes + self.remotes) * u64::from(self.resources)
    }
}

impl fmt::Display for ClusterSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.remotes {
            0 => write!(f, "{}x{}", self.nodes, self.resources),
            remotes => write!(f, "{}+{remotes}x{}", self.nodes, self.resources),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Options {
    pub(super) dist: PathBuf,
    pub(super) sizes: Vec<ClusterSize>,
    /// Those of the sizes that upstream's stack runs too.
    pub(super) compared: Vec<ClusterSize>,
    pub(super) transport: String,
    /// How long resources fail and recover afterwards.
    pub(super) soak: Duration,
    pub(super) limit: Duration,
    pub(super) logs: Option<PathBuf>,
}

impl Options {
    pub(super) fn parse(args: &[String]) -> Result<Self, String> {
        let mut options = Self::default();
        let mut words = DEFAULTS.split(' ').chain(args.iter().map(String::as_str));
        while let Some(name) = words.next() {
            let applied = words.next().and_then(|value| options.set(name, value));
            applied.ok_or_else(|| format!("{name} is unknown or has an invalid value\n{USAGE}"))?;
        }
        match options.dist.as_os_str().is_empty() {
            true => Err(USAGE.into()),
            false => Ok(options),
        }
    }

    fn set(&mut self, name: &str, value: &str) -> Option<()> {
        let sizes = || value.split_terminator(',').map(ClusterSize::parse).collect::<Option<_>>();
        match name {
            "--dist" => self.dist = std::path::absolute(value).ok()?,
            "--sizes" => self.sizes = sizes()?,
            "--compare" => self.compared = sizes()?,
            "--transport" => self.transport = value.into(),
            "--soak" => self.soak = Duration::from_secs(value.parse().ok()?),
            "--limit" => self.limit = Duration::from_secs(value.parse().ok()?),
            "--logs" => self.logs = Some(value.into()),
            _ => return None,
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_parsed_and_printed() {
        for text in ["8x200", "16+64x1000"] {
            assert_eq!(ClusterSize::parse(text).unwrap().to_string(), text);
        }
        assert_eq!(["8", "0x5", "2+x5"].map(ClusterSize::parse), [None; 3]);
    }
}
