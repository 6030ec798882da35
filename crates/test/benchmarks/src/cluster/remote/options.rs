//! The command line of the benchmark.

use std::path::PathBuf;
use std::time::Duration;

use lab::mix::Stack;

const USAGE: &str = "usage: cargo xtask lab bench remote --dist DIR [--rounds N] [--quick] \
    [--remotes N] [--only connect,memory,frozen,scale] [--stack reference|ours] \
    [--limit SECONDS] [--logs DIR]";

/// A Linux bridge has at most 1,023 ports.
const MAX_REMOTES: u32 = 1000;

/// A measurement that has a lab of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Connect,
    Memory,
    Frozen,
    Scale,
}

impl Part {
    const ALL: [Self; 4] = [Self::Connect, Self::Memory, Self::Frozen, Self::Scale];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Connect => "connect",
            Self::Memory => "memory",
            Self::Frozen => "frozen",
            Self::Scale => "scale",
        }
    }

    fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|part| part.name() == name)
    }
}

/// The counts and durations of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Sizes {
    pub(super) connects: u32,
    /// The remote nodes of [`Part::Frozen`], half of which are frozen.
    pub(super) frozen_part_nodes: u32,
    pub(super) frozen_window: Duration,
    pub(super) scale_nodes: u32,
    pub(super) idle: Duration,
}

impl Sizes {
    pub(super) const FULL: Self = Self {
        connects: 9,
        frozen_part_nodes: 100,
        frozen_window: Duration::from_secs(40),
        scale_nodes: 500,
        idle: Duration::from_secs(30),
    };

    const QUICK: Self = Self {
        connects: 3,
        frozen_part_nodes: 6,
        frozen_window: Duration::from_secs(25),
        scale_nodes: 10,
        idle: Duration::from_secs(3),
    };
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Options {
    pub(super) dist: PathBuf,
    pub(super) rounds: u32,
    pub(super) parts: Vec<Part>,
    pub(super) stacks: Vec<Stack>,
    pub(super) sizes: Sizes,
    /// How long a stack may take to start all resources and become idle.
    pub(super) start_limit: Duration,
    /// The directory that receives the logs of the cluster nodes.
    pub(super) logs: Option<PathBuf>,
}

impl Options {
    pub(super) fn parse(args: &[String]) -> Result<Self, String> {
        let mut options = Self {
            dist: PathBuf::new(),
            rounds: 1,
            parts: Part::ALL.to_vec(),
            stacks: vec![Stack::Reference, Stack::Ours],
            sizes: if args.iter().any(|arg| arg == "--quick") { Sizes::QUICK } else { Sizes::FULL },
            start_limit: Duration::from_secs(600),
            logs: None,
        };
        let mut args = args.iter();
        while let Some(name) = args.next() {
            if name == "--quick" {
                continue;
            }
            let value = args.next().map_or("", String::as_str);
            if options.set(name, value).is_none() {
                return Err(format!("invalid option or value: {name} {value}\n{USAGE}"));
            }
        }
        if options.dist.as_os_str().is_empty() {
            return Err(format!("--dist is missing\n{USAGE}"));
        }
        Ok(options)
    }

    fn set(&mut self, name: &str, value: &str) -> Option<()> {
        match (name, value) {
            ("--dist", _) => self.dist = std::path::absolute(value).ok()?,
            ("--logs", _) => self.logs = Some(std::path::absolute(value).ok()?),
            ("--limit", _) => {
                self.start_limit = Duration::from_secs(value.parse::<u32>().ok()?.into());
            }
            ("--rounds", _) => self.rounds = value.parse().ok().filter(|rounds| *rounds > 0)?,
            ("--remotes", _) => {
                let count = value.parse::<u32>().ok();
                self.sizes.scale_nodes = count.filter(|count| (1..=MAX_REMOTES).contains(count))?;
            }
            ("--only", _) => {
                self.parts = value.split(',').map(Part::parse).collect::<Option<_>>()?;
            }
            ("--stack", "reference") => self.stacks = vec![Stack::Reference],
            ("--stack", "ours") => self.stacks = vec![Stack::Ours],
            _ => return None,
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Options, String> {
        Options::parse(&line.split(' ').map(String::from).collect::<Vec<_>>())
    }

    #[test]
    fn parts_and_stacks_are_selectable() {
        let options = parse("--only scale,memory --quick --stack ours --dist /tree").unwrap();
        assert_eq!(options.parts, [Part::Scale, Part::Memory]);
        assert_eq!((options.stacks, options.sizes), (vec![Stack::Ours], Sizes::QUICK));
    }

    #[test]
    fn the_number_of_remote_nodes_overrides_quick() {
        let sizes = parse("--remotes 40 --quick --dist /tree").unwrap().sizes;
        assert_eq!(sizes, Sizes { scale_nodes: 40, ..Sizes::QUICK });
    }

    #[test]
    fn an_error_names_the_option() {
        for wrong in
            ["--only speed", "--stack both", "--rounds 0", "--remotes 0", "--logs", "--fast"]
        {
            assert!(parse(&format!("--dist /tree {wrong}")).unwrap_err().contains(wrong));
        }
        assert!(parse("--quick").unwrap_err().contains("--dist is missing"));
    }
}
