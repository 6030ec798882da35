//! What the schema says of the CIB, kept from change to change.

use std::sync::Arc;

use ha_xml::Document;
use pcmk_types::codes::ReturnCode;
use schema::{Names, NamesChange, VERSIONS, Validator, Version, Violation};

use crate::call::Refusal;

/// What is known of the document as it is. Clones share it until a change.
#[derive(Debug, Clone, Default)]
pub(crate) struct Validity(Option<Arc<Known>>);

/// The document is valid by this version and has these names.
#[derive(Debug, Clone)]
struct Known {
    validator: Validator,
    names: Names,
}

/// What is known of a document after a change, to be taken over when the change
/// stands.
#[derive(Debug, Default)]
pub(crate) enum Judged {
    /// Nothing was touched that the schema says something of.
    #[default]
    Unasked,
    /// The same version; the names changed so.
    Still(NamesChange),
    /// All is new.
    Anew(Validity),
}

impl Validity {
    /// Whether the schema allows the document of an open change: at the cost
    /// of the change where it was valid before by the same version.
    pub(crate) fn judge(
        &mut self,
        document: &mut Document,
        newest: Version,
    ) -> Result<Judged, Refusal> {
        let named = document.root().attr("validate-with");
        let version = match named {
            None => {
                // The reference tries all that it knows, the last of which takes anything.
                let root = document.root().id();
                document.set_attr(root, "validate-with", "none")?;
                return Ok(Judged::Anew(Self(None)));
            }
            Some(name) if schema::disables_validation(name) => return Ok(Judged::Anew(Self(None))),
            // Pacemaker's schema for features under development extends its newest one.
            Some("pacemaker-next") => newest.min(Version::V3_10),
            Some(name) => {
                let known = Version::named(name).filter(|v| VERSIONS.contains(v) && *v <= newest);
                known.ok_or_else(|| unknown(name, newest))?
            }
        };
        let log =
            document.changes().filter(|log| log.before().root().attr("validate-with") == named);
        if let (Some(known), Some(log)) = (&mut self.0, log)
            && known.validator.version() == version
        {
            let Known { validator, names } = Arc::make_mut(known);
            let change = validator.validate_changes(names, document, log);
            return change.map(Judged::Still).map_err(|found| refused(version, found));
        }
        let mut validator = Validator::new(version);
        let names = validator.validate(document).map_err(|found| refused(version, found))?;
        Ok(Judged::Anew(Self(Some(Arc::new(Known { validator, names })))))
    }

    /// Takes over what is known after a change, and gives what takes that back.
    pub(crate) fn follow(&mut self, judged: Judged) -> Judged {
        match judged {
            Judged::Unasked => Judged::Unasked,
            Judged::Still(change) => {
                let known = self.0.as_mut().expect("judged by what is known");
                let back = change.clone().inverted();
                Arc::make_mut(known).names.apply(change);
                Judged::Still(back)
            }
            Judged::Anew(new) => Judged::Anew(std::mem::replace(self, new)),
        }
    }
}

fn unknown(name: &str, newest: Version) -> Refusal {
    let shown: String = name.chars().take(60).collect();
    let what = match Version::named(name) {
        Some(Version::V4_0) => format!("schema {shown:?} needs feature set 3.20.0 or higher"),
        Some(version) if version > Version::V4_0 => {
            format!("schema {shown:?} is newer than this release of Systole supports (4.0)")
        }
        _ => format!("unknown schema {shown:?}; the newest supported is {newest}"),
    };
    Refusal::new(ReturnCode::SCHEMA_VALIDATION, what)
}

fn refused(version: Version, violations: Vec<Violation>) -> Refusal {
    let first = violations.first().map(ToString::to_string).unwrap_or_default();
    let what = format!("validation against schema {version} failed: {first}");
    Refusal { violations, ..Refusal::new(ReturnCode::SCHEMA_VALIDATION, what) }
}
