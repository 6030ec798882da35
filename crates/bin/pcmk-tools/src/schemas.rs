//! Finds the installed schemas, validates documents against them, and builds an empty CIB.

use std::path::PathBuf;

use ha_xml::{Document, EditError, NodeRef};
use pcmk_types::FeatureSet;
use schema::{VERSIONS, Validator, Version, Violation};

/// The default of `PCMK_schema_directory`.
const DIRECTORY: &str = "/usr/share/pacemaker";

/// Where pacemaker-remoted stores the schemas that it has fetched from the cluster.
const REMOTE_DIRECTORY: &str = "/var/lib/pacemaker/schemas";

fn directory(setting: &str, default: &str) -> PathBuf {
    let set = ["PCMK_", "HA_"].into_iter().map(|prefix| format!("{prefix}{setting}"));
    let set = set.filter_map(std::env::var_os).find(|value| !value.is_empty());
    set.map_or_else(|| default.into(), PathBuf::from)
}

/// The feature set of a new CIB, and of the release that the tools report as their own.
pub(crate) fn initial_feature_set() -> FeatureSet {
    cib::initial_feature_set(installed())
}

/// The newest schema for this CIB, which is what an upgrade leads to.
pub(crate) fn newest_for(cib: NodeRef<'_>) -> Version {
    cib::usable_schema(installed(), cib)
}

/// The newest installed schema, which a new CIB uses.
fn installed() -> Version {
    let directories = [
        directory("schema_directory", DIRECTORY),
        directory("remote_schema_directory", REMOTE_DIRECTORY),
    ];
    let is_installed = |version: &&Version| {
        directories.iter().any(|path| path.join(format!("{}.rng", version.name())).exists())
    };
    VERSIONS.iter().rev().find(is_installed).copied().unwrap_or(Version::V3_10)
}

/// The result of validating a document against the schema in its `validate-with`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Validation {
    Valid,
    /// `validate-with` is absent or disables validation.
    Unchecked,
    /// The schema with this name is not installed or not supported.
    UnknownSchema(String),
    Invalid(Vec<Violation>),
}

/// Validates a document against its own schema, which must be installed.
pub(crate) fn validate(document: &Document) -> Validation {
    let Some(name) = document.root().attr("validate-with") else {
        return Validation::Unchecked;
    };
    if schema::disables_validation(name) {
        return Validation::Unchecked;
    }
    match named(name, newest_for(document.root())) {
        Some(version) => match Validator::new(version).validate(document) {
            Ok(_) => Validation::Valid,
            Err(violations) => Validation::Invalid(violations),
        },
        None => Validation::UnknownSchema(name.into()),
    }
}

/// The schema that a `validate-with` selects, unless it is unknown or newer than `newest`.
pub(crate) fn named(name: &str, newest: Version) -> Option<Version> {
    match name {
        "pacemaker-next" => Some(newest.min(Version::V3_10)),
        _ => Version::from_name(name).filter(|v| VERSIONS.contains(v) && *v <= newest),
    }
}

/// An empty CIB with the given schema, or else the newest installed one.
///
/// # Errors
/// The schema's name has a character that XML cannot hold.
pub(crate) fn empty_cib(epoch: u32, schema: Option<&str>) -> Result<Document, EditError> {
    let mut cib = Document::new("cib")?;
    let root = cib.root().id();
    let (newest, epoch) = (installed().name(), epoch.to_string());
    let feature_set = initial_feature_set().to_string();
    for (name, value) in [
        ("crm_feature_set", feature_set.as_str()),
        ("validate-with", schema.unwrap_or(&newest)),
        ("epoch", &epoch),
        ("num_updates", "0"),
        ("admin_epoch", "0"),
    ] {
        cib.set_attr(root, name, value)?;
    }
    let configuration = cib.add_element(root, "configuration")?;
    for section in ["crm_config", "nodes", "resources", "constraints"] {
        cib.add_element(configuration, section)?;
    }
    cib::add_build_defaults(&mut cib, configuration)?;
    cib.add_element(root, "status")?;
    Ok(cib)
}
