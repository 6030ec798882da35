//! The secrets that a child receives, so that its output can be masked.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt;

use super::private::is_private;

pub(crate) type Masker = pcmk_types::secret::Masker<fn(&str) -> bool>;

/// Builds a masker for the secret parameters of a child.
///
/// An OCF agent has its parameters in the environment, and a fence agent on stdin. An alert agent's
/// parameters are environment variables without a prefix.
pub(crate) fn masker_for_child(env: &BTreeMap<OsString, OsString>, stdin: &[u8]) -> Masker {
    let mut secrets = Masker::new(is_private);
    for (name, value) in env {
        let name = name.to_string_lossy();
        let name = name.strip_prefix("OCF_RESKEY_").unwrap_or(&name);
        let is_cluster_variable =
            ["CRM_", "PCMK_", "HA_", "OCF_"].iter().any(|it| name.starts_with(it));
        let is_recipient = name.ends_with("_recipient");
        if is_recipient || !is_cluster_variable && !["PWD", "OLDPWD"].contains(&name) {
            secrets.add_parameter(name, value.as_bytes());
        }
    }
    let alert_attribute =
        |name: &str| env.get(&OsString::from(format!("CRM_alert_attribute_{name}")));
    if let Some((name, value)) = alert_attribute("name").zip(alert_attribute("value")) {
        secrets.add_parameter(&name.to_string_lossy(), value.as_bytes());
    }
    for (name, value) in String::from_utf8_lossy(stdin).lines().filter_map(|it| it.split_once('='))
    {
        secrets.add_parameter(name, value.as_bytes());
    }
    secrets
}
