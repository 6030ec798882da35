//! Standards of resource agents: where an agent is, what it is told, and what
//! its exit status means.

use pcmk_types::Task;

mod outcome;
mod results;

pub use outcome::Outcome;
pub use results::{Action, ended, lsb_to_ocf, ocf_to_ocf, output_of};

/// Where LSB scripts are.
const LSB_FOLDER: &str = "/etc/init.d";

/// A standard of agents that are programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standard {
    /// Open Cluster Framework.
    Ocf,
    /// Scripts of System V's init.
    Lsb,
    /// Units of systemd.
    Systemd,
    /// Whichever of LSB and systemd has the agent.
    Service,
    /// Fence devices, which are the fencer's.
    Stonith,
}

impl Standard {
    /// By its name, in any case of letters.
    pub fn from_name(name: &str) -> Option<Self> {
        [
            ("ocf", Self::Ocf),
            ("lsb", Self::Lsb),
            ("systemd", Self::Systemd),
            ("service", Self::Service),
            ("stonith", Self::Stonith),
        ]
        .into_iter()
        .find(|(known, _)| name.eq_ignore_ascii_case(known))
        .map(|(_, standard)| standard)
    }

    /// Whether its monitor is called `status`.
    pub fn has_status(self) -> bool {
        matches!(self, Self::Lsb | Self::Systemd | Self::Service)
    }

    /// The action by the name that the agent knows.
    pub fn action(self, action: &Task) -> &Task {
        if self.has_status() && action.eq_ignore_case(&Task::Monitor) {
            &Task::Status
        } else {
            action
        }
    }
}

/// Where agents are looked for, and what they inherit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Places {
    /// Folders of OCF providers, separated by colons.
    pub ocf_path: String,
    /// `OCF_ROOT`.
    pub ocf_root: String,
    /// Secrets: a folder a resource, a file a parameter.
    pub secrets: String,
    /// The environment of every agent, as the daemon itself got it.
    pub environment: Vec<(String, String)>,
}

/// An agent.
#[derive(Clone, Copy, Debug)]
pub struct Agent<'a> {
    /// Its standard.
    pub standard: Standard,
    /// Who provides it; OCF alone has providers.
    pub provider: &'a str,
    /// Its name.
    pub name: &'a str,
}

impl Agent<'_> {
    /// The programs that it may be, the first that is there counts.
    pub fn programs(&self, places: &Places) -> Vec<String> {
        match self.standard {
            Standard::Ocf => {
                let folders = places.ocf_path.split(':').filter(|folder| !folder.is_empty());
                folders.map(|folder| format!("{folder}/{}/{}", self.provider, self.name)).collect()
            }
            Standard::Lsb | Standard::Service if self.name.starts_with('/') => {
                vec![self.name.to_owned()]
            }
            Standard::Lsb | Standard::Service => vec![format!("{LSB_FOLDER}/{}", self.name)],
            Standard::Systemd | Standard::Stonith => Vec::new(),
        }
    }

    /// What the agent finds in its environment, and which of it are secrets.
    pub fn environment(
        &self,
        places: &Places,
        rsc: &str,
        parameters: &[(String, String)],
    ) -> (Vec<(String, String)>, Vec<sansio::edge::Secret>) {
        let mut all = Vec::with_capacity(places.environment.len() + parameters.len() + OWN);
        all.extend_from_slice(&places.environment);
        let mut secrets = Vec::new();
        if self.standard != Standard::Ocf {
            return (all, secrets);
        }
        for (name, value) in parameters {
            let variable = variable(name);
            if variable.contains('=') || value.contains('\0') {
                continue; // No environment can hold it.
            }
            if value == SECRET {
                let file = format!("{}/{rsc}/{name}", places.secrets);
                secrets.push(sansio::edge::Secret { variable, file });
            } else {
                all.push((variable, value.clone()));
            }
        }
        let own: [_; OWN] = [
            ("OCF_RA_VERSION_MAJOR", "1"),
            ("OCF_RA_VERSION_MINOR", "1"),
            ("OCF_ROOT", &places.ocf_root),
            ("OCF_EXIT_REASON_PREFIX", REASON_PREFIX),
            ("OCF_RESOURCE_INSTANCE", rsc),
            ("OCF_RESOURCE_TYPE", self.name),
            ("OCF_RESOURCE_PROVIDER", self.provider),
        ];
        all.extend(own.map(|(name, value)| (name.to_owned(), value.to_owned())));
        (all, secrets)
    }
}

/// Variables that every OCF agent has.
const OWN: usize = 7;

/// The value of a parameter whose true one is a secret of this node.
pub const SECRET: &str = "lrm://";

/// What an OCF agent writes before its reason.
pub const REASON_PREFIX: &str = "ocf-exit-reason:";

fn variable(parameter: &str) -> String {
    match parameter {
        "OCF_CHECK_LEVEL" => parameter.to_owned(),
        _ => format!("OCF_RESKEY_{parameter}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn places() -> Places {
        Places {
            ocf_path: "/a:/b".into(),
            ocf_root: "/usr/lib/ocf".into(),
            secrets: "/s".into(),
            environment: vec![("PATH".into(), "/bin".into())],
        }
    }

    #[test]
    fn programs_are_where_each_standard_has_them() {
        let programs = |standard, name| {
            Agent { standard, provider: "heartbeat", name }.programs(&places()).join(" ")
        };
        assert_eq!(programs(Standard::Ocf, "Dummy"), "/a/heartbeat/Dummy /b/heartbeat/Dummy");
        assert_eq!(programs(Standard::Lsb, "apache2"), "/etc/init.d/apache2");
        assert_eq!(programs(Standard::Service, "/opt/x"), "/opt/x");
        assert_eq!(programs(Standard::Systemd, "x"), "");
    }

    #[test]
    fn secrets_are_named_and_not_read() {
        let agent = Agent { standard: Standard::Ocf, provider: "heartbeat", name: "mysql" };
        let parameters: Vec<(String, String)> =
            [("passwd", "lrm://"), ("OCF_CHECK_LEVEL", "10"), ("CRM_meta_timeout", "20000")]
                .map(|(name, value)| (name.into(), value.into()))
                .into();
        let (all, secrets) = agent.environment(&places(), "db", &parameters);
        let value = |name: &str| all.iter().find(|(n, _)| n == name).map(|(_, v)| v.as_str());
        assert_eq!(value("OCF_RESKEY_passwd"), None);
        assert_eq!(value("OCF_CHECK_LEVEL"), Some("10"));
        assert_eq!(value("OCF_RESKEY_CRM_meta_timeout"), Some("20000"));
        assert_eq!((value("OCF_RESOURCE_INSTANCE"), value("PATH")), (Some("db"), Some("/bin")));
        let variable = "OCF_RESKEY_passwd".to_owned();
        assert_eq!(secrets, [sansio::edge::Secret { variable, file: "/s/db/passwd".into() }]);
        let script = Agent { standard: Standard::Lsb, provider: "", name: "x" };
        assert_eq!(script.environment(&places(), "db", &parameters).0, places().environment);
    }

    #[test]
    fn monitors_of_scripts_are_called_status() {
        assert_eq!(Standard::Lsb.action(&"Monitor".into()), &Task::Status);
        assert_eq!(Standard::Ocf.action(&Task::Monitor), &Task::Monitor);
        assert_eq!(Standard::from_name("OCF"), Some(Standard::Ocf));
        assert_eq!(Standard::from_name("upstart"), None);
    }
}
