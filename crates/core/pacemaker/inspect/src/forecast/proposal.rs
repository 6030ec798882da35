//! Builds the CIB that the cluster would have once a file is pushed.

use cib::{Call, Cib, Operation};
use ha_xml::patchset::Version;
use ha_xml::{Document, EditError, NodeRef};
use schema::Violation;

const VIOLATIONS_MAX: usize = 5;

/// Why a file cannot become the configuration.
#[derive(Debug, thiserror::Error)]
pub enum ProposalError {
    #[error(
        "<{0}> is not a CIB with a configuration, a <configuration> or one of its sections. Save \
         one with `pcs cluster cib` or `cibadmin --query`, and edit that"
    )]
    NotConfiguration(String),
    #[error("the CIB manager would refuse this file: {0}")]
    Refused(String),
    #[error(transparent)]
    TooLarge(#[from] EditError),
}

/// A new configuration with the present status.
#[derive(Debug)]
pub struct Proposal {
    pub(super) cib: Document,
    pub(super) warnings: Vec<String>,
}

impl Proposal {
    /// Replaces the configuration of `present`, or one section of it, with that in `file`.
    ///
    /// # Errors
    /// The file has no configuration, or the CIB manager would refuse the result.
    pub fn new(present: &Document, file: &Document) -> Result<Self, ProposalError> {
        if let Some(reason) = cib::too_new(file.root()) {
            return Err(ProposalError::Refused(reason));
        }
        let merged = merge(present, file.root())?;
        let mut manager = Cib::new(present.snapshot());
        let newest_schema = cib::usable_schema(schema::Version::V3_10, present.root());
        let outcome = manager.perform(&Call {
            input: Some(merged.root()),
            level: manager.level().unwrap_or_default(),
            newest_schema,
            ..Call::new(Operation::Replace)
        });
        if !outcome.is_ok() {
            let violations = outcome.violations.iter().take(VIOLATIONS_MAX);
            let reasons: Vec<String> = violations.map(|it| describe(it, file)).collect();
            let other = outcome.reason.filter(|_| reasons.is_empty());
            return Err(ProposalError::Refused(other.unwrap_or_else(|| reasons.join("; "))));
        }
        let mut cib = manager.document().snapshot();
        let version = cib.root().attr("validate-with").and_then(schema::Version::from_name);
        if version.is_some_and(|version| version < schema::Version::new(3, 0)) {
            schema::upgrade(&mut cib, schema::Version::V3_10)
                .map_err(|error| ProposalError::Refused(error.to_string()))?;
        }
        let mut warnings = Vec::from_iter(staleness(present.root(), file.root()));
        for name in restore_members(&mut cib, present)? {
            warnings.push(format!(
                "The file lacks the node {name}. The DC would add it again, without its attributes."
            ));
        }
        Ok(Self { cib, warnings })
    }

    pub fn cib(&self) -> &Document {
        &self.cib
    }

    /// Whether a fence device is added, removed or edited.
    pub fn changes_fence_devices(&self, present: &Document) -> bool {
        let [old, new] = [present, &self.cib].map(|cib| {
            let all = super::section(cib, "resources").into_iter().flat_map(NodeRef::descendants);
            let devices = all.filter(|it| it.attr("class") == Some("stonith"));
            let elements = devices.flat_map(|it| std::iter::once(it).chain(it.descendants()));
            elements.flat_map(NodeRef::attrs).map(|it| (it.name, it.value))
        });
        !old.eq(new)
    }
}

fn merge(present: &Document, file: NodeRef<'_>) -> Result<Document, ProposalError> {
    let (mut merged, root) = (present.snapshot(), present.root());
    let unusable = || ProposalError::NotConfiguration(file.name().to_owned());
    let configuration = root.child("configuration").ok_or_else(unusable)?;
    let (parent, old, new) = match file.name() {
        "cib" if file.child("configuration").is_some() => {
            if let Some(schema) = file.attr("validate-with") {
                merged.set_attr(root.id(), "validate-with", schema)?;
            }
            // A misplaced section is copied too, so that the validation rejects it.
            (root, Some(configuration), file.elements().filter(|it| !it.is("status")).collect())
        }
        "configuration" => (root, Some(configuration), vec![file]),
        // Sections have no attributes. The validation rejects one with an unknown name.
        name if file.attrs().next().is_none() && !["cib", "status"].contains(&name) => {
            (configuration, configuration.child(name), vec![file])
        }
        _ => return Err(unusable()),
    };
    for element in new {
        merged.insert_copy(parent.id(), old.map(NodeRef::id), element)?;
    }
    old.map_or(Ok(()), |old| merged.remove(old.id()))?;
    Ok(merged)
}

/// A violation with its line in the file, if the element is there.
fn describe(violation: &Violation, file: &Document) -> String {
    let Violation { element, id, message, .. } = violation;
    let all = file.root().descendants();
    let found: Vec<_> = all.filter(|it| it.is(element) && it.xml_id() == id.as_deref()).collect();
    let line = found.last().filter(|_| id.is_some() || found.len() == 1).and_then(|it| it.line());
    let place = line.map(|line| format!("line {line}: ")).unwrap_or_default();
    // Such a message quotes all attributes of the element, and a value may be a secret.
    if message.contains("value=\"") {
        return format!(
            "{place}the attributes of {element} {} conflict",
            id.as_deref().unwrap_or("without an ID")
        );
    }
    format!("{place}{message}")
}

fn staleness(present: NodeRef<'_>, file: NodeRef<'_>) -> Option<String> {
    let (current, saved) = (Version::of(present), Version::of(file));
    (file.is("cib") && saved.0[..2] < current.0[..2]).then(|| {
        format!(
            "The file's version {saved} is older than the cluster's {current}. The CIB manager \
             would refuse the whole file, and a push of only its configuration would undo the \
             changes that were made since it was saved."
        )
    })
}

/// Adds the cluster members that the new configuration lacks, and returns their names. The
/// scheduler would otherwise ignore what runs on them.
fn restore_members<'a>(
    cib: &mut Document,
    present: &'a Document,
) -> Result<Vec<&'a str>, EditError> {
    let Some(nodes) = super::section(cib, "nodes") else { return Ok(Vec::new()) };
    let members = cib_status::cluster_nodes(present.root()).filter(|it| it.is_member());
    let missing: Vec<_> =
        members.filter(|it| nodes.child_with_id("node", it.id()).is_none()).collect();
    let nodes = nodes.id();
    for member in &missing {
        let node = cib.add_element(nodes, "node")?;
        cib.replace_attrs(node, [("id", member.id()), ("uname", member.name())].into_iter())?;
    }
    Ok(missing.iter().map(|member| member.name()).collect())
}
