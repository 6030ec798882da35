//! Resource agent standards: where an agent is installed, which environment it receives, and what
//! its exit status means.

use pcmk_types::Task;

mod outcome;
mod results;

pub use outcome::Outcome;
pub use results::{ActionContext, interpret_exit, lsb_to_ocf, ocf_to_ocf, output_of};

const LSB_DIR: &str = "/etc/init.d";

/// The standard of a resource agent, which is the resource's `class`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standard {
    /// Open Cluster Framework.
    Ocf,
    /// System V init scripts.
    Lsb,
    /// systemd units.
    Systemd,
    /// An init script or a systemd unit, whichever exists.
    Service,
    /// Fence devices, whose agents the fencer runs.
    Stonith,
}

impl Standard {
    /// Looks up a standard by name, ignoring case.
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

    /// Whether its agents call the monitor action `status`.
    pub fn has_status(self) -> bool {
        matches!(self, Self::Lsb | Self::Systemd | Self::Service)
    }

    /// Translates an action to the name that this standard's agents use.
    pub fn action(self, action: &Task) -> &Task {
        if self.has_status() && action.eq_ignore_case(&Task::Monitor) {
            &Task::Status
        } else {
            action
        }
    }
}

/// The node's settings for running agents: their directories and their inherited environment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AgentSettings {
    /// The directories that contain OCF providers, separated by colons.
    pub ocf_path: String,
    /// `OCF_ROOT`.
    pub ocf_root: String,
    /// The directory of CIB secrets, with a subdirectory for each resource and a file for each
    /// parameter.
    pub secrets: String,
    /// The variables that every agent inherits from the daemon.
    pub environment: Vec<(String, String)>,
}

/// Identifies a resource agent.
#[derive(Clone, Copy, Debug)]
pub struct Agent<'a> {
    pub standard: Standard,
    /// Only OCF agents have a provider.
    pub provider: &'a str,
    /// The resource's `type`.
    pub name: &'a str,
}

impl Agent<'_> {
    /// The paths at which the agent may be installed. The first one that exists is used.
    pub fn candidate_paths(&self, settings: &AgentSettings) -> Vec<String> {
        match self.standard {
            Standard::Ocf => {
                let dirs = settings.ocf_path.split(':').filter(|dir| !dir.is_empty());
                dirs.map(|dir| format!("{dir}/{}/{}", self.provider, self.name)).collect()
            }
            Standard::Lsb | Standard::Service if self.name.starts_with('/') => {
                vec![self.name.to_owned()]
            }
            Standard::Lsb | Standard::Service => vec![format!("{LSB_DIR}/{}", self.name)],
            Standard::Systemd | Standard::Stonith => Vec::new(),
        }
    }

    /// The agent's environment, and the variables whose values the driver must read from secret
    /// files. Only OCF agents receive parameters.
    pub fn environment(
        &self,
        settings: &AgentSettings,
        rsc: &str,
        parameters: &[(String, String)],
    ) -> (Vec<(String, String)>, Vec<sansio::edge::Secret>) {
        let mut all =
            Vec::with_capacity(settings.environment.len() + parameters.len() + OCF_VARIABLE_COUNT);
        all.extend_from_slice(&settings.environment);
        let mut secrets = Vec::new();
        if self.standard != Standard::Ocf {
            return (all, secrets);
        }
        for (name, value) in parameters {
            let variable = variable(name);
            if variable.contains('=') || value.contains('\0') {
                continue; // It cannot be represented in an environment.
            }
            if value == SECRET {
                let file = format!("{}/{rsc}/{name}", settings.secrets);
                secrets.push(sansio::edge::Secret { variable, file });
            } else {
                all.push((variable, value.clone()));
            }
        }
        let standard_variables: [_; OCF_VARIABLE_COUNT] = [
            ("OCF_RA_VERSION_MAJOR", "1"),
            ("OCF_RA_VERSION_MINOR", "1"),
            ("OCF_ROOT", &settings.ocf_root),
            ("OCF_EXIT_REASON_PREFIX", REASON_PREFIX),
            ("OCF_RESOURCE_INSTANCE", rsc),
            ("OCF_RESOURCE_TYPE", self.name),
            ("OCF_RESOURCE_PROVIDER", self.provider),
        ];
        all.extend(standard_variables.map(|(name, value)| (name.to_owned(), value.to_owned())));
        (all, secrets)
    }
}

/// The number of standard variables that every OCF agent receives.
const OCF_VARIABLE_COUNT: usize = 7;

/// The value that marks a parameter as a secret, which is stored in a file on each node.
pub const SECRET: &str = pcmk_types::secret::CIB_SECRET;

/// The prefix of the exit reason that an OCF agent prints to stderr.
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

    fn settings() -> AgentSettings {
        AgentSettings {
            ocf_path: "/a:/b".into(),
            ocf_root: "/usr/lib/ocf".into(),
            secrets: "/s".into(),
            environment: vec![("PATH".into(), "/bin".into())],
        }
    }

    #[test]
    fn programs_are_where_each_standard_has_them() {
        let programs = |standard, name| {
            Agent { standard, provider: "heartbeat", name }.candidate_paths(&settings()).join(" ")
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
        let (all, secrets) = agent.environment(&settings(), "db", &parameters);
        let value = |name: &str| all.iter().find(|(n, _)| n == name).map(|(_, v)| v.as_str());
        assert_eq!(value("OCF_RESKEY_passwd"), None);
        assert_eq!(value("OCF_CHECK_LEVEL"), Some("10"));
        assert_eq!(value("OCF_RESKEY_CRM_meta_timeout"), Some("20000"));
        assert_eq!((value("OCF_RESOURCE_INSTANCE"), value("PATH")), (Some("db"), Some("/bin")));
        let variable = "OCF_RESKEY_passwd".to_owned();
        assert_eq!(secrets, [sansio::edge::Secret { variable, file: "/s/db/passwd".into() }]);
        let script = Agent { standard: Standard::Lsb, provider: "", name: "x" };
        assert_eq!(script.environment(&settings(), "db", &parameters).0, settings().environment);
    }

    #[test]
    fn monitors_of_scripts_are_called_status() {
        assert_eq!(Standard::Lsb.action(&"Monitor".into()), &Task::Status);
        assert_eq!(Standard::Ocf.action(&Task::Monitor), &Task::Monitor);
        assert_eq!(Standard::from_name("OCF"), Some(Standard::Ocf));
        assert_eq!(Standard::from_name("upstart"), None);
    }
}
