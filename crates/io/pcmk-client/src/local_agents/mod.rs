//! Agents that are installed on this machine, for tools: what there is, what they
//! say of themselves, and one action of one of them, waited for.
//!
//! In a cluster agents are the executor's; this is for questions that need none,
//! and for administrators who go around it. Where agents are and what they find
//! in their environment is said by the crate `executor`, so that both agree.
//!
//! systemd's units are asked of systemd and not read from folders, which do not
//! say what is masked, generated or loaded: whoever can ask it hands in
//! [`Units`].
//!
//! Source: `lib/services` and `lib/lrmd` of Pacemaker 2.1.5, and what Debian's
//! `crm_resource` shows.

mod fence;
mod run;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use agents::lsb;
use agents::standard::{Agent, Places, Standard};
use pcmk_types::ocf;
use sansio::edge::ChildEvent;

pub use fence::agents as fence_agents;
pub use run::{Run, run};

/// The root of all that belongs to OCF.
const OCF_ROOT: &str = "/usr/lib/ocf";
/// Where init scripts are.
const SCRIPTS: &str = "/etc/init.d";
/// Secrets of this node.
const SECRETS: &str = "/var/lib/pacemaker/lrm/secrets";
/// How long an agent may take to describe itself.
const METADATA_TIMEOUT: Duration = Duration::from_secs(30);

/// The service manager's units, by whoever can ask it.
pub trait Units {
    /// The names of all units that may be resources, without `.service`.
    fn list(&self) -> Vec<String>;

    /// Whether there is one of a name.
    fn exists(&self, name: &str) -> bool {
        self.list().iter().any(|known| known == name)
    }

    /// What is known of a unit, as an agent would describe itself.
    fn metadata(&self, name: &str) -> Option<String>;
}

/// For a machine whose service manager cannot be asked.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoUnits;

impl Units for NoUnits {
    fn list(&self) -> Vec<String> {
        Vec::new()
    }

    fn metadata(&self, _name: &str) -> Option<String> {
        None
    }
}

/// The agents of a machine.
#[derive(Clone, Copy, Debug)]
pub struct Installed<'a, U> {
    /// The service manager's units.
    pub units: &'a U,
}

/// Where the executor looks for agents, with this environment for them.
pub fn places(environment: Vec<(String, String)>) -> Places {
    Places {
        ocf_path: format!("{OCF_ROOT}/resource.d"),
        ocf_root: OCF_ROOT.to_owned(),
        secrets: SECRETS.to_owned(),
        environment,
    }
}

impl<U: Units> Installed<'_, U> {
    /// Standards of which there may be agents: those without a condition first.
    pub fn standards(&self) -> Vec<&'static str> {
        let mut all = vec!["ocf", "lsb", "service"];
        if !self.units.list().is_empty() {
            all.push("systemd");
        }
        if !fence_agents().is_empty() {
            all.push("stonith");
        }
        all
    }

    /// Providers of OCF agents; of those that have a certain one, its name in any
    /// case of letters.
    pub fn providers(&self, having: Option<&str>) -> Vec<String> {
        let mut all = names(&folder(&[]), |meta| !meta.is_file());
        all.retain(|provider| {
            having.is_none_or(|agent| {
                self.ocf_agents(provider).iter().any(|known| known.eq_ignore_ascii_case(agent))
            })
        });
        all
    }

    /// Agents of a standard, of OCF also those of one provider alone. Empty where
    /// there is no such standard.
    pub fn agents(&self, standard: &str, provider: Option<&str>) -> Vec<String> {
        match Standard::from_name(standard) {
            Some(Standard::Ocf) => match provider {
                Some(provider) => self.ocf_agents(provider),
                None => self.providers(None).iter().flat_map(|one| self.ocf_agents(one)).collect(),
            },
            Some(Standard::Lsb) => scripts(),
            Some(Standard::Systemd) => self.units.list(),
            Some(Standard::Service) => [scripts(), self.units.list()].concat(),
            Some(Standard::Stonith) => fence_agents(),
            None => Vec::new(),
        }
    }

    fn ocf_agents(&self, provider: &str) -> Vec<String> {
        let is_agent = |meta: &fs::Metadata| {
            !meta.is_dir() && (!meta.is_file() || meta.permissions().mode() & 0o111 != 0)
        };
        names(&folder(&[provider]), is_agent)
    }

    /// Whether there is an agent, by the standard's own name; only OCF agents have
    /// a provider, and they must.
    pub fn exists(&self, standard: &str, provider: Option<&str>, agent: &str) -> bool {
        match (standard, provider) {
            ("ocf", Some(provider)) => folder(&[provider, agent]).exists(),
            ("lsb", None) => script(agent).exists(),
            ("systemd", None) => self.units.exists(agent),
            ("service", None) => script(agent).exists() || self.units.exists(agent),
            ("stonith", None) => fence_agents().iter().any(|known| known == agent),
            _ => false,
        }
    }

    /// The standard that `service` stands for.
    pub fn service_standard(&self, agent: &str) -> Standard {
        let is_unit = !script(agent).exists() && self.units.exists(agent);
        if is_unit { Standard::Systemd } else { Standard::Lsb }
    }

    /// What an agent says of itself, as it prints it. `environment` is what it
    /// finds beside what OCF has for it.
    ///
    /// None: there is no such agent, or it says nothing.
    pub fn metadata(
        &self,
        standard: &str,
        provider: Option<&str>,
        agent: &str,
        environment: &[(String, String)],
    ) -> Option<String> {
        let mut standard = Standard::from_name(standard)?;
        if standard == Standard::Service {
            standard = self.service_standard(agent);
        }
        match standard {
            Standard::Ocf => ocf_metadata(provider?, agent, environment),
            Standard::Lsb => {
                let text = fs::read(script(agent)).ok()?;
                Some(lsb::metadata(agent, &String::from_utf8_lossy(&text)))
            }
            Standard::Systemd => self.units.metadata(agent),
            Standard::Stonith => fence::metadata(agent, environment),
            Standard::Service => None,
        }
    }
}

fn ocf_metadata(provider: &str, name: &str, environment: &[(String, String)]) -> Option<String> {
    let agent = Agent { standard: Standard::Ocf, provider, name };
    let places = places(environment.to_vec());
    let program = agent.programs(&places).into_iter().find(|path| Path::new(path).exists())?;
    // Agents show the defaults of a resource that has their own name.
    let (env, _) = agent.environment(&places, name, &[]);
    let (args, input) = (vec!["meta-data".to_owned()], String::new());
    let asked = Run { program, args, env, input, timeout: METADATA_TIMEOUT };
    match run(&asked) {
        ChildEvent::Exited { code: ocf::OK, said } if !said.stdout.is_empty() => {
            Some(String::from_utf8_lossy(&said.stdout).into_owned())
        }
        _ => None,
    }
}

/// A path below the folder of OCF agents.
fn folder(parts: &[&str]) -> PathBuf {
    let mut path = PathBuf::from(format!("{OCF_ROOT}/resource.d"));
    path.extend(parts);
    path
}

fn script(name: &str) -> PathBuf {
    Path::new(SCRIPTS).join(name)
}

fn scripts() -> Vec<String> {
    let is_script = |meta: &fs::Metadata| {
        !meta.is_dir() && (!meta.is_file() || meta.permissions().mode() & 0o111 != 0)
    };
    names(Path::new(SCRIPTS), is_script)
}

/// What is in a folder and not hidden, sorted.
fn names(folder: &Path, wanted: impl Fn(&fs::Metadata) -> bool) -> Vec<String> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut found: Vec<String> = entries
        .filter(|entry| fs::metadata(entry.path()).is_ok_and(|meta| wanted(&meta)))
        .filter_map(|entry| entry.file_name().into_string().ok())
        .filter(|name| !name.starts_with('.'))
        .collect();
    found.sort();
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Units of a machine that has some.
    struct Some2;

    impl Units for Some2 {
        fn list(&self) -> Vec<String> {
            vec!["cron".to_owned(), "ssh".to_owned()]
        }

        fn metadata(&self, name: &str) -> Option<String> {
            self.exists(name).then(|| format!("<resource-agent name='{name}'/>"))
        }
    }

    #[test]
    fn units_come_from_whoever_can_ask() {
        let with = Installed { units: &Some2 };
        assert!(with.standards().contains(&"systemd"));
        assert_eq!(with.agents("systemd", None), ["cron", "ssh"]);
        assert!(with.exists("systemd", None, "ssh") && with.exists("service", None, "ssh"));
        assert!(!with.exists("systemd", Some("x"), "ssh") && !with.exists("systemd", None, "x"));
        assert_eq!(with.service_standard("ssh"), Standard::Systemd);
        assert!(with.metadata("service", None, "cron", &[]).is_some());
        let without = Installed { units: &NoUnits };
        assert!(!without.standards().contains(&"systemd"));
        assert_eq!(without.agents("systemd", None), [""; 0]);
        assert_eq!(without.metadata("systemd", None, "cron", &[]), None);
    }

    #[test]
    fn what_is_nowhere_has_no_metadata() {
        let installed = Installed { units: &NoUnits };
        for (standard, provider) in
            [("ocf", Some("nobody")), ("ocf", None), ("lsb", None), ("stonith", None), ("x", None)]
        {
            assert_eq!(installed.metadata(standard, provider, "no-such-agent", &[]), None);
            assert!(!installed.exists(standard, provider, "no-such-agent"));
        }
        assert_eq!(installed.agents("nonsense", None), [""; 0]);
    }
}
