//! The CIB that is worked on.

use std::path::Path;

use ha_xml::Document;
use pcmk_types::FeatureSet;
use pcmk_types::codes::{ExitCode, ReturnCode};
use schema::{VERSIONS, Version};

use super::Failure;
use super::options::Source;
use crate::cib_source;
use crate::input::Origin;
use crate::print::print_error;
use crate::schemas::{self, Verdict};

/// What is told of an input that nobody checks.
const NOT_VALIDATED: &str = "Schema validation of configuration is disabled (support for \
     validate-with set to \"none\" is deprecated and will be removed in a future release)\n";
/// The language that everything is upgraded to at least.
const OLDEST_USABLE: Version = Version::new(3, 0);

/// Reads a CIB, brings it to a language that the cluster works with, and checks it.
///
/// # Errors
/// It cannot be read, is not valid, or is too old to be upgraded.
pub(super) fn read(source: &Source, chosen: Option<FeatureSet>) -> Result<Document, Failure> {
    let origin = match source {
        Source::Live => {
            let live = cib_source::whole("crm_simulate");
            let live = live.map_err(|(code, why)| (code.exit(), format!("crm_simulate: {why}")))?;
            return usable("crm_simulate", live, None);
        }
        Source::Standard => Origin::Standard,
        Source::File(file) => Origin::File(file.clone()),
    };
    let mut document = origin.read().map_err(|why| {
        let what = "crm_simulate: Could not read input XML: Bad input value provided";
        (ExitCode::DATAERR, format!("{what}\ncrm_simulate: {why}"))
    })?;
    let file = match source {
        Source::File(file) => Some(file.as_str()),
        _ => None,
    };
    let stated = FeatureSet::parse_or_zero(document.root().attr("crm_feature_set"));
    let claimed = document.root().attr("validate-with").and_then(Version::named);
    let checked = usable("crm_simulate", document.snapshot(), file);
    // Pacemaker 3 upgrades before it validates, so a file may use the syntax of a later schema.
    if checked.is_err()
        && chosen.unwrap_or(stated).has_schema_4_0()
        && claimed.is_some_and(|version| VERSIONS.contains(&version))
        && schema::upgrade(&mut document, Version::V4_0).is_ok()
    {
        let upgraded = usable("crm_simulate", document, file)?;
        print_error("crm_simulate: warning: the input needs a later schema than it names\n");
        return Ok(upgraded);
    }
    checked
}

/// Brings a CIB to a language that the cluster works with, and checks it.
///
/// # Errors
/// It is not valid, or is too old to be upgraded.
pub(crate) fn usable(
    tool: &str,
    mut document: Document,
    file: Option<&str>,
) -> Result<Document, Failure> {
    let root = document.root().id();
    let unfit = |why: String| (ReturnCode::SCHEMA_VALIDATION.exit(), why);
    if document.root().child("status").is_none() {
        let status = document.add_element(root, "status");
        status.map_err(|why| unfit(format!("{tool}: {why}")))?;
    }
    let claimed = document.root().attr("validate-with").map(str::to_owned);
    if claimed.as_deref().is_some_and(schema::disables_validation) {
        print_error(NOT_VALIDATED);
        return Ok(document);
    }
    if claimed.is_none() {
        // No schema means no validation. An old syntax is still upgraded if possible.
        print_error(NOT_VALIDATED);
        let _ = schema::upgrade(&mut document, Version::V3_10);
        return Ok(document);
    }
    let version = claimed.as_deref().and_then(Version::named);
    if version.is_some_and(|version| version < OLDEST_USABLE) {
        upgrade(tool, &mut document, claimed.as_deref())?;
    }
    // What is worked on may be from a newer cluster than this machine's.
    match schemas::judge_up_to(&document, Version::V4_0) {
        Verdict::Valid | Verdict::Unchecked => Ok(document),
        Verdict::UnknownSchema(name) => {
            let newest = Version::V4_0.name();
            let unknown =
                format!("unknown schema '{name}'; the newest supported schema is {newest}");
            Err(unfit(format!("{tool}: {}", cib::too_new(document.root()).unwrap_or(unknown))))
        }
        Verdict::Invalid(violations) => {
            let file = file.unwrap_or("the input");
            let lines = violations.iter().map(ToString::to_string);
            let why = format!("{tool}: {file} failed schema validation");
            Err(unfit(lines.chain([why]).collect::<Vec<_>>().join("\n")))
        }
    }
}

fn upgrade(tool: &str, document: &mut Document, claimed: Option<&str>) -> Result<(), Failure> {
    let upgraded = schema::upgrade(document, Version::V3_10);
    let reached = match &upgraded {
        Ok(upgraded) => upgraded.to,
        Err(_) => document.root().attr("validate-with").and_then(Version::named),
    };
    if reached.is_some_and(|reached| reached >= OLDEST_USABLE) {
        return Ok(());
    }
    let claim = claimed.unwrap_or("no");
    let first = claimed.unwrap_or("the first");
    let mut why = format!(
        "Cannot upgrade configuration (claiming {claim} schema) to at least {} because it does \
         not validate with any schema from {first} to the latest",
        OLDEST_USABLE.name()
    );
    if let Err(refused) = upgraded {
        why.push_str(&format!("\n{tool}: {refused}"));
    }
    Err((ReturnCode::TRANSFORM_FAILED.exit(), why))
}

/// Writes a document for people and programs.
///
/// # Errors
/// The system's.
pub(super) fn save(path: &str, document: &Document) -> Result<(), std::io::Error> {
    cib_source::save(Path::new(path), document)
}
