//! Reads the input CIB of `crm_simulate`.

use ha_xml::Document;
use pcmk_types::FeatureSet;
use schema::{VERSIONS, Version};

use super::args::Source;
use super::error::CommandError;
use super::validate::{upgrade_and_validate, upgrade_queried};
use crate::cib_source;
use crate::input::XmlSource;
use crate::print::print_error;

const TOOL: &str = "crm_simulate";

/// Reads, upgrades and validates a CIB. `feature_set` overrides the one that the CIB states.
pub(super) fn read(
    source: &Source,
    feature_set: Option<FeatureSet>,
) -> Result<Document, CommandError> {
    let (origin, file) = match source {
        Source::Live => {
            let live = cib_source::read_cib(TOOL);
            let live = live.map_err(CommandError::QueryCib)?;
            return Ok(upgrade_queried(TOOL, live)?);
        }
        Source::Stdin => (XmlSource::Stdin, None),
        Source::File(file) => (XmlSource::File(file.clone()), Some(file.as_str())),
    };
    let mut document = origin.read().map_err(CommandError::ReadInput)?;
    let stated = FeatureSet::parse_or_zero(document.root().attr("crm_feature_set"));
    let schema = document.root().attr("validate-with").and_then(Version::from_name);
    let validated = upgrade_and_validate(TOOL, document.snapshot(), file);
    // Pacemaker 3 upgrades before it validates, so a file may use the syntax of a later schema.
    if validated.is_err()
        && feature_set.unwrap_or(stated).has_schema_4_0()
        && schema.is_some_and(|version| VERSIONS.contains(&version))
        && schema::upgrade(&mut document, Version::V4_0).is_ok()
    {
        let upgraded = upgrade_and_validate(TOOL, document, file)?;
        print_error("crm_simulate: warning: the input needs a later schema than it names\n");
        return Ok(upgraded);
    }
    Ok(validated?)
}
