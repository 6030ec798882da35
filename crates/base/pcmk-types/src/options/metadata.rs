//! The output of `pacemaker-DAEMON metadata`: a daemon's options as an agent's metadata.

use std::fmt::Write as _;

use super::{OptionSpec, Usage, ValueType, cluster, fencing};
use crate::FeatureSet;

/// A daemon that has options.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Daemon {
    /// `pacemaker-based`
    CibManager,
    /// `pacemaker-controld`
    Controller,
    /// `pacemaker-fenced`
    Fencer,
    /// `pacemaker-schedulerd`
    Scheduler,
}

impl Daemon {
    /// The options in the daemon's metadata. The fencer's are the parameters of all devices.
    pub fn options(self, feature_set: FeatureSet) -> impl Iterator<Item = OptionSpec> {
        let is_fencer = self == Self::Fencer;
        let table = if is_fencer { fencing::ALL } else { cluster::ALL };
        let existing = table.iter().flat_map(move |option| option.listed_at(feature_set));
        existing.filter(move |option| is_fencer || option.owner == Some(self))
    }

    /// The XML that the daemon prints for the argument `metadata`.
    pub fn metadata_at(self, feature_set: FeatureSet) -> String {
        let release = feature_set.release();
        let [name, summary, description] = self.heading();
        let mut xml = format!(
            r#"<?xml version="1.0"?>
<resource-agent name="{name}" version="{release}">
  <version>1.1</version>
  <longdesc lang="en">{description}</longdesc>
  <shortdesc lang="en">{summary}</shortdesc>
  <parameters>
"#
        );
        for option in self.options(feature_set) {
            self.write_parameter(&option, feature_set, &mut xml);
        }
        xml.push_str("  </parameters>\n</resource-agent>\n");
        xml
    }

    fn heading(self) -> [&'static str; 3] {
        match self {
            Self::CibManager => [
                "pacemaker-based",
                "CIB manager options",
                "Cluster options that the CIB manager uses",
            ],
            Self::Controller => [
                "pacemaker-controld",
                "Controller options",
                "Cluster options that the controller uses",
            ],
            Self::Fencer => ["pacemaker-fenced", fencing::SUMMARY, fencing::DESCRIPTION],
            Self::Scheduler => [
                "pacemaker-schedulerd",
                "Scheduler options",
                "Cluster options that the scheduler uses",
            ],
        }
    }

    fn write_parameter(self, option: &OptionSpec, feature_set: FeatureSet, xml: &mut String) {
        let (name, kind) = (option.name, legacy_type_name(option.value_type));
        let (summary, description) = self.descriptions(option, feature_set);
        let _ = write!(
            xml,
            r#"    <parameter name="{name}">
      <longdesc lang="en">{description}</longdesc>
      <shortdesc lang="en">{summary}</shortdesc>
      <content type="{kind}""#
        );
        if let Some(default) = option.default {
            let _ = write!(xml, " default=\"{default}\"");
        }
        if option.choices.is_empty() {
            xml.push_str("/>\n");
        } else {
            xml.push_str(">\n");
            let end = if self == Self::Fencer { "/>" } else { " />" };
            for choice in option.choices {
                let _ = writeln!(xml, "        <option value=\"{choice}\"{end}");
            }
            xml.push_str("      </content>\n");
        }
        xml.push_str("    </parameter>\n");
    }

    /// The short and the long description. This format has no attribute for advanced options, so
    /// pcs recognizes them by a prefix of the short description.
    fn descriptions(self, option: &OptionSpec, feature_set: FeatureSet) -> (String, String) {
        let is_uniform = feature_set.has_tools_of_3_0_0();
        let deprecation = match option.replacement {
            Some(name) => format!("*** Deprecated *** *** Replaced with {name} *** "),
            None if is_uniform && option.is_deprecated() => "*** Deprecated *** ".to_owned(),
            None => String::new(),
        };
        let prefix = match (self, option.usage) {
            (_, Usage::Advanced) if is_uniform || self == Self::Controller => {
                "*** Advanced Use Only *** "
            }
            (Self::Fencer, Usage::Advanced) => "Advanced use only: ",
            _ => "",
        };
        let summary = format!("{deprecation}{prefix}{}", option.summary);
        let description = option.description;
        match self {
            Self::Fencer => (summary.replace('\'', "&apos;"), description.replace('\'', "&apos;")),
            // pcs recognizes the list only after two spaces.
            Self::Scheduler if !option.choices.is_empty() => {
                (summary, format!("{description}  Allowed values: {}", option.choices.join(", ")))
            }
            _ => (summary, description.to_owned()),
        }
    }
}

/// The daemons' metadata has fewer types than `--list-options`.
fn legacy_type_name(value_type: ValueType) -> &'static str {
    match value_type {
        ValueType::Duration | ValueType::Timeout => "time",
        ValueType::NonnegativeInteger | ValueType::Score => "integer",
        ValueType::Version => "string",
        other => other.name(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_check_is_a_choice_and_no_default_is_empty() {
        let text = Daemon::Fencer.metadata_at(FeatureSet::DEFAULT);
        let choice = "<content type=\"select\">\n        <option value=\"dynamic-list\"/>\n";
        assert!(text.contains(choice) && text.contains("<option value=\"none\"/>"), "{text}");
        assert!(text.contains("<content type=\"time\" default=\"60s\"/>"), "{text}");
        assert!(!text.contains("default=\"\""), "{text}");
    }

    #[test]
    fn descriptions_have_the_markers_that_pcs_parses() {
        for (daemon, marker) in [
            (Daemon::Controller, ">*** Advanced Use Only *** How long a DC election"),
            (Daemon::Fencer, ">Advanced use only: Agent action that implements &apos;on&apos;<"),
            (Daemon::Scheduler, ".  Allowed values: reboot, off, poweroff</longdesc>"),
        ] {
            assert!(daemon.metadata_at(FeatureSet::DEFAULT).contains(marker), "{marker}");
        }
    }

    #[test]
    fn the_options_follow_the_feature_set() {
        let texts = [FeatureSet::DEFAULT, FeatureSet::PACEMAKER_3, FeatureSet::HIGHEST]
            .map(|feature_set| Daemon::Scheduler.metadata_at(feature_set));
        for (part, expected) in [
            (r#"name="remove-after-stop""#, [true, false, false]),
            (r#"name="stonith-enabled""#, [true, true, true]),
            (r#"name="fencing-enabled""#, [false, false, true]),
            ("*** Replaced with fencing-enabled ***", [false, false, true]),
        ] {
            assert_eq!(texts.each_ref().map(|text| text.contains(part)), expected, "{part}");
        }
    }

    #[test]
    fn each_daemon_lists_its_own_options() {
        let names: Vec<&str> =
            Daemon::CibManager.options(FeatureSet::DEFAULT).map(|it| it.name).collect();
        assert_eq!(names, ["enable-acl", "cluster-ipc-limit"]);
        let end = "      <content type=\"integer\" default=\"500\"/>\n    </parameter>\n  \
                   </parameters>\n</resource-agent>\n";
        assert!(Daemon::CibManager.metadata_at(FeatureSet::DEFAULT).ends_with(end));
    }
}
