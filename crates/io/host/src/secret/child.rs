//! The secrets that a child receives, so that its output can be masked.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt;

use super::{Masker, masker};

/// An OCF agent has its parameters in the environment, and a fence agent on standard input. An
/// alert agent's parameters have no prefix.
pub(crate) fn of_child(env: &BTreeMap<OsString, OsString>, stdin: &[u8]) -> Masker {
    let mut secrets = masker();
    for (name, value) in env {
        let name = name.to_string_lossy();
        let name = name.strip_prefix("OCF_RESKEY_").unwrap_or(&name);
        let is_own = ["CRM_", "PCMK_", "HA_", "OCF_"].iter().any(|it| name.starts_with(it));
        let is_recipient = name.ends_with("_recipient");
        if is_recipient || !is_own && !["PWD", "OLDPWD"].contains(&name) {
            secrets.add_parameter(name, value.as_bytes());
        }
    }
    let of_alert = |name: &str| env.get(&OsString::from(format!("CRM_alert_attribute_{name}")));
    if let Some((name, value)) = of_alert("name").zip(of_alert("value")) {
        secrets.add_parameter(&name.to_string_lossy(), value.as_bytes());
    }
    for (name, value) in String::from_utf8_lossy(stdin).lines().filter_map(|it| it.split_once('='))
    {
        secrets.add_parameter(name, value.as_bytes());
    }
    secrets
}
