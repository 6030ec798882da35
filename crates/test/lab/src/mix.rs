//! The mix selects upstream or Systole for each daemon on each node.

use std::fmt;
use std::path::{Path, PathBuf};

use crate::remote;

/// A daemon of the cluster stack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Daemon {
    /// The process name.
    pub name: &'static str,
    /// The path of the executable in a node.
    pub path: &'static str,
    /// The daemons that may exit and respawn when this one is killed, because they cannot survive
    /// losing their connection to it.
    pub dependents: &'static [&'static str],
}

impl Daemon {
    /// Whether pacemakerd starts this daemon.
    pub(crate) fn is_subdaemon(&self) -> bool {
        self.path.starts_with("/usr/lib/pacemaker/")
    }
}

/// All daemons of a cluster node, in start order.
pub const DAEMONS: &[Daemon] = &[
    Daemon { name: "corosync", path: "/usr/sbin/corosync", dependents: PACEMAKER_DAEMONS },
    Daemon { name: "pacemakerd", path: "/usr/sbin/pacemakerd", dependents: PACEMAKER_DAEMONS },
    Daemon {
        name: "pacemaker-based",
        path: "/usr/lib/pacemaker/pacemaker-based",
        dependents: &["pacemaker-fenced", "pacemaker-attrd", "pacemaker-controld"],
    },
    Daemon {
        name: "pacemaker-fenced",
        path: "/usr/lib/pacemaker/pacemaker-fenced",
        dependents: &["pacemaker-controld"],
    },
    Daemon {
        name: "pacemaker-execd",
        path: "/usr/lib/pacemaker/pacemaker-execd",
        dependents: &["pacemaker-controld"],
    },
    Daemon { name: "pacemaker-attrd", path: "/usr/lib/pacemaker/pacemaker-attrd", dependents: &[] },
    Daemon {
        name: "pacemaker-schedulerd",
        path: "/usr/lib/pacemaker/pacemaker-schedulerd",
        dependents: &["pacemaker-controld"],
    },
    Daemon {
        name: "pacemaker-controld",
        path: "/usr/lib/pacemaker/pacemaker-controld",
        dependents: &[],
    },
];

/// The only daemon of a remote node.
pub const REMOTED: Daemon =
    Daemon { name: "pacemaker-remoted", path: "/usr/sbin/pacemaker-remoted", dependents: &[] };

/// The name in a mix for all programs that are not daemons.
pub const TOOLS: &str = "tools";

/// The one daemon of a node without Pacemaker.
pub const COROSYNC_ONLY: &[Daemon] = DAEMONS.split_at(1).0;

const PACEMAKER_DAEMONS: &[&str] = &[
    "pacemakerd",
    "pacemaker-based",
    "pacemaker-fenced",
    "pacemaker-execd",
    "pacemaker-attrd",
    "pacemaker-schedulerd",
    "pacemaker-controld",
];

/// Looks up a daemon by name.
pub fn daemon(name: &str) -> Option<&'static Daemon> {
    all_daemons().find(|d| d.name == name)
}

/// The daemons of cluster nodes and of remote nodes.
fn all_daemons() -> impl Iterator<Item = &'static Daemon> {
    DAEMONS.iter().chain([&REMOTED])
}

/// The implementation that a program comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stack {
    /// Upstream, from the distribution's packages.
    Reference,
    /// Systole, from a tree that `cargo xtask dist` made.
    Ours,
}

impl fmt::Display for Stack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Stack::Reference => "reference",
            Stack::Ours => "ours",
        })
    }
}

/// A list of rules that select a stack. The text form is `reference`, `ours`, or comma-separated
/// rules such as `n2=ours`, `n2:pacemaker-attrd=ours`, `all:pacemaker-attrd=ours` and
/// `all:tools=ours`. The last matching rule wins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mix {
    rules: Vec<Rule>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Rule {
    node: Option<u32>,
    daemon: Option<&'static str>,
    stack: Stack,
}

impl Mix {
    pub fn parse(text: &str) -> Result<Self, String> {
        let words = text.split(',').map(str::trim).filter(|word| !word.is_empty());
        Ok(Mix { rules: words.map(rule).collect::<Result<_, _>>()? })
    }

    /// The stack that the mix selects for a daemon on a node.
    pub fn stack_of(&self, node: u32, daemon: &str) -> Stack {
        let applies = |rule: &&Rule| {
            rule.node.is_none_or(|n| n == node) && rule.daemon.is_none_or(|d| d == daemon)
        };
        self.rules.iter().rev().find(applies).map_or(Stack::Reference, |rule| rule.stack)
    }

    /// The daemons of a node that come from Systole.
    pub fn ours(&self, node: u32) -> Vec<&'static Daemon> {
        DAEMONS.iter().filter(|d| self.stack_of(node, d.name) == Stack::Ours).collect()
    }

    /// Whether every program on every node comes from Systole.
    pub(crate) fn is_all_ours(&self) -> bool {
        let everywhere = Rule { node: None, daemon: None, stack: Stack::Ours };
        self.rules.contains(&everywhere) && self.rules.iter().all(|rule| rule.stack == Stack::Ours)
    }

    /// The highest node that a rule names.
    pub fn highest_node(&self) -> u32 {
        self.rules.iter().filter_map(|rule| rule.node).max().unwrap_or(0)
    }
}

fn rule(word: &str) -> Result<Rule, String> {
    let (scope, stack) = word.split_once('=').unwrap_or(("all", word));
    let stack = match stack {
        "reference" => Stack::Reference,
        "ours" => Stack::Ours,
        _ => return Err(format!("\"{word}\": a stack is \"reference\" or \"ours\"")),
    };
    let (node, name) = scope.split_once(':').map_or((scope, None), |(n, d)| (n, Some(d)));
    let node = match node.strip_prefix('n').map(str::parse) {
        _ if node == "all" => None,
        Some(Ok(number)) if number > 0 => Some(number),
        _ => return Err(format!("\"{word}\": a place is n2, n2:DAEMON or all:DAEMON")),
    };
    let known = || all_daemons().map(|d| d.name).chain([TOOLS]).collect::<Vec<_>>().join(", ");
    let daemon = name
        .map(|name| {
            daemon(name)
                .map(|d| d.name)
                .or((name == TOOLS).then_some(TOOLS))
                .ok_or_else(|| format!("\"{word}\": no such daemon; there are {}", known()))
        })
        .transpose()?;
    Ok(Rule { node, daemon, stack })
}

impl fmt::Display for Mix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = |n: Option<u32>| n.map_or("all".to_string(), |n| format!("n{n}"));
        let text = |rule: &Rule| match (rule.node, rule.daemon) {
            (None, None) => rule.stack.to_string(),
            (n, None) => format!("{}={}", node(n), rule.stack),
            (n, Some(daemon)) => format!("{}:{daemon}={}", node(n), rule.stack),
        };
        if self.rules.is_empty() {
            return f.write_str("reference");
        }
        f.write_str(&self.rules.iter().map(text).collect::<Vec<_>>().join(","))
    }
}

/// The host's path of the executable that `stack` provides for `daemon`. `base` is the root of the
/// nodes' system: `/` or an image.
pub fn source(daemon: &Daemon, stack: Stack, base: &Path, dist: Option<&Path>) -> Option<PathBuf> {
    let relative = daemon.path.trim_start_matches('/');
    match stack {
        Stack::Reference if *daemon == REMOTED => Some(remote::package().ok()?.join(relative)),
        Stack::Reference => Some(base.join(relative)),
        Stack::Ours => dist.map(|dist| dist.join(relative)),
    }
}

/// Systole's programs other than daemons, as paths relative to the dist tree.
pub fn tools(dist: &Path) -> Vec<PathBuf> {
    let directories = ["usr/bin", "usr/sbin"].map(|directory| dist.join(directory));
    let files =
        directories.iter().flat_map(|directory| std::fs::read_dir(directory).into_iter().flatten());
    let mut found: Vec<PathBuf> = files
        .filter_map(|file| file.ok()?.path().strip_prefix(dist).ok().map(Path::to_path_buf))
        .filter(|file| !all_daemons().any(|d| Path::new(d.path) == Path::new("/").join(file)))
        .filter(|file| file != Path::new(remote::OLD_NAME))
        .collect();
    found.sort();
    found
}

/// Rejects a mix that names a node that does not exist.
pub(crate) fn check_nodes(mix: &Mix, nodes: u32) -> Result<(), String> {
    if mix.highest_node() > nodes {
        return Err(format!(
            "the mix names n{}, the cluster has {nodes} nodes",
            mix.highest_node()
        ));
    }
    Ok(())
}

/// Rejects a mix that needs daemons that the dist tree lacks.
pub fn check(mix: &Mix, nodes: u32, daemons: &[Daemon], dist: Option<&Path>) -> Result<(), String> {
    check_nodes(mix, nodes)?;
    for node in 1..=nodes {
        for daemon in mix.ours(node).into_iter().filter(|ours| daemons.contains(ours)) {
            let file = source(daemon, Stack::Ours, Path::new("/"), dist);
            match file {
                None => {
                    return Err(format!(
                        "n{node}: {} is to be ours, but no --dist DIR (cargo xtask dist DIR) is given",
                        daemon.name
                    ));
                }
                Some(file) if !file.is_file() => {
                    return Err(format!(
                        "n{node}: {} is to be ours, but {} does not exist",
                        daemon.name,
                        file.display()
                    ));
                }
                Some(_) => {}
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_rule_that_applies_wins() {
        let mix = Mix::parse("ours, n1=reference, n1:pacemaker-attrd=ours").unwrap();
        assert_eq!(mix.stack_of(2, "corosync"), Stack::Ours);
        assert_eq!(mix.stack_of(1, "corosync"), Stack::Reference);
        assert_eq!(mix.stack_of(1, "pacemaker-attrd"), Stack::Ours);
        assert_eq!(mix.to_string(), "ours,n1=reference,n1:pacemaker-attrd=ours");
        assert_eq!(Mix::default().to_string(), "reference");
        let tools = Mix::parse("all:tools=ours").unwrap();
        assert_eq!(tools.stack_of(3, TOOLS), Stack::Ours);
        assert!(tools.ours(3).is_empty());
        assert_eq!(Mix::parse("").unwrap().stack_of(1, "corosync"), Stack::Reference);
    }

    #[test]
    fn an_invalid_mix_is_refused_by_name() {
        for (text, wanted) in [
            ("theirs", "a stack is"),
            ("x2=ours", "a place is"),
            ("n0=ours", "a place is"),
            ("n2:lrmd=ours", "no such daemon"),
        ] {
            assert!(Mix::parse(text).unwrap_err().contains(wanted), "{text}");
        }
        let mix = Mix::parse("n4=ours").unwrap();
        assert!(check(&mix, 3, DAEMONS, None).unwrap_err().contains("the cluster has 3 nodes"));
        assert!(check(&mix, 4, DAEMONS, None).unwrap_err().contains("no --dist DIR"));
        let tree = Path::new("/nonexistent");
        assert!(check(&mix, 4, DAEMONS, Some(tree)).unwrap_err().contains("does not exist"));
        let pacemaker = Mix::parse("n4:pacemaker-attrd=ours").unwrap();
        assert_eq!(check(&pacemaker, 4, COROSYNC_ONLY, None), Ok(()));
    }
}
