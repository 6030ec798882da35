//! What agents inherit.

use crate::Environment;

/// The environment of agents: that of this process, without the service
/// manager's socket (an agent's service would talk to it in our name), and with
/// where to log under both names that agents know.
pub(crate) fn environment(settings: &Environment, daemon: &str) -> Vec<(String, String)> {
    let texts = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    with_logs(texts.collect(), settings, daemon)
}

fn with_logs(
    mut all: Vec<(String, String)>,
    settings: &Environment,
    daemon: &str,
) -> Vec<(String, String)> {
    all.retain(|(name, _)| name != "NOTIFY_SOCKET" && name != "PCMK_service");
    // An agent can tell by this whether the cluster or crm_resource runs it.
    all.push(("PCMK_service".to_owned(), daemon.to_owned()));
    let mut set = |name: &str, value: &str| {
        for name in [format!("PCMK_{name}"), format!("HA_{name}")] {
            all.retain(|(known, _)| *known != name);
            all.push((name, value.to_owned()));
        }
    };
    let is_some = |value: &&str| !value.eq_ignore_ascii_case("none");
    if let Some(facility) = settings.option("logfacility").filter(is_some)
        && facility != "/dev/null"
    {
        set("LOGFACILITY", facility);
    }
    if let Some(file) = settings.option("logfile").filter(is_some) {
        set("LOGFILE", file);
        if settings.is_on("debug", daemon) {
            set("DEBUGLOG", file);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agents_know_where_to_log_and_not_the_service_manager() {
        let settings = Environment::of(&[
            ("PCMK_logfile", "/var/log/p.log"),
            ("PCMK_logfacility", "none"),
            ("PCMK_debug", "no"),
        ]);
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let all = with_logs(
            vec![pair("NOTIFY_SOCKET", "/x"), pair("HA_LOGFILE", "old"), pair("A", "b")],
            &settings,
            "pacemaker-execd",
        );
        let wanted = [
            ("A", "b"),
            ("PCMK_service", "pacemaker-execd"),
            ("PCMK_LOGFILE", "/var/log/p.log"),
            ("HA_LOGFILE", "/var/log/p.log"),
        ];
        assert_eq!(all, wanted.map(|(name, value)| pair(name, value)));
    }
}
