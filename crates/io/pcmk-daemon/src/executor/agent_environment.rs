//! The environment that agents inherit from the executor.

use crate::Environment;

/// This process's environment, adapted for agents.
///
/// `NOTIFY_SOCKET` is removed, because a service that an agent starts would otherwise notify
/// systemd on behalf of this daemon. The log settings are added with both prefixes that agents use,
/// `PCMK_` and `HA_`.
pub(crate) fn for_agents(settings: &Environment, daemon: &str) -> Vec<(String, String)> {
    let inherited = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    adapt(inherited.collect(), settings, daemon)
}

fn adapt(
    mut variables: Vec<(String, String)>,
    settings: &Environment,
    daemon: &str,
) -> Vec<(String, String)> {
    variables.retain(|(name, _)| name != "NOTIFY_SOCKET" && name != "PCMK_service");
    // This lets an agent distinguish a run by the cluster from one by crm_resource.
    variables.push(("PCMK_service".to_owned(), daemon.to_owned()));
    let mut set = |name: &str, value: &str| {
        for name in [format!("PCMK_{name}"), format!("HA_{name}")] {
            variables.retain(|(existing, _)| *existing != name);
            variables.push((name, value.to_owned()));
        }
    };
    let is_not_none = |value: &&str| !value.eq_ignore_ascii_case("none");
    if let Some(facility) = settings.option("logfacility").filter(is_not_none)
        && facility != "/dev/null"
    {
        set("LOGFACILITY", facility);
    }
    if let Some(file) = settings.option("logfile").filter(is_not_none) {
        set("LOGFILE", file);
        if settings.is_enabled_for("debug", daemon) {
            set("DEBUGLOG", file);
        }
    }
    variables
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agents_know_where_to_log_and_not_the_service_manager() {
        let settings = Environment::from_pairs(&[
            ("PCMK_logfile", "/var/log/p.log"),
            ("PCMK_logfacility", "none"),
            ("PCMK_debug", "no"),
        ]);
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let variables = adapt(
            vec![pair("NOTIFY_SOCKET", "/x"), pair("HA_LOGFILE", "old"), pair("A", "b")],
            &settings,
            "pacemaker-execd",
        );
        let expected = [
            ("A", "b"),
            ("PCMK_service", "pacemaker-execd"),
            ("PCMK_LOGFILE", "/var/log/p.log"),
            ("HA_LOGFILE", "/var/log/p.log"),
        ];
        assert_eq!(variables, expected.map(|(name, value)| pair(name, value)));
    }
}
