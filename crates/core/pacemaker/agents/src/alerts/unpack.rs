//! The section `alerts` of the configuration.

use std::collections::BTreeMap;

use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;
use pcmk_types::interval::milliseconds;
use rules::{Complaint, Facts, Findings, Sets, Severity};

/// How long an agent may take where nobody says.
pub const DEFAULT_TIMEOUT_MS: u32 = 30_000;
/// How the moment is written where nobody says.
pub const DEFAULT_FORMAT: &str = "%H:%M:%S.%06N";

/// One program that is told, for one recipient or for none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alert {
    /// Of the alert, not of the recipient.
    pub id: String,
    /// The program.
    pub path: String,
    /// Whom it is to tell, in terms of the program.
    pub recipient: Option<String>,
    /// Of what it is told.
    pub selection: Selection,
    /// How long it may take, in milliseconds; above 0.
    pub timeout_ms: u32,
    /// How the moment is written for it: see [`crate::alerts::format`].
    pub timestamp_format: String,
    /// Its instance attributes, which become its environment.
    pub variables: BTreeMap<String, String>,
}

/// Kinds of events. Where none is selected, all but attributes are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selection {
    /// Nodes that come and go.
    pub nodes: bool,
    /// Fencing.
    pub fencing: bool,
    /// Actions of resources.
    pub resources: bool,
    /// Attributes of nodes.
    pub attributes: Attributes,
}

/// Of which attributes an alert is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Attributes {
    /// Of none.
    None,
    /// Of all.
    All,
    /// Of those with these names.
    Named(Vec<String>),
}

impl Default for Selection {
    fn default() -> Self {
        Self { nodes: true, fencing: true, resources: true, attributes: Attributes::None }
    }
}

impl Alert {
    fn new(id: &str, path: &str) -> Self {
        Self {
            id: id.to_owned(),
            path: path.to_owned(),
            recipient: None,
            selection: Selection::default(),
            timeout_ms: DEFAULT_TIMEOUT_MS,
            timestamp_format: DEFAULT_FORMAT.to_owned(),
            variables: BTreeMap::new(),
        }
    }

    /// Takes over what an alert or a recipient says about it; false: it is not
    /// enabled.
    fn read(&mut self, element: NodeRef<'_>, facts: &Facts<'_>, findings: &mut Findings) -> bool {
        // Without rules, and of the first set alone, as the reference has it.
        if let Some(set) = element.child("instance_attributes") {
            for pair in set.elements().filter(|child| child.is("nvpair")) {
                let Some(name) = pair.attr("name") else { continue };
                let value = pair.attr("value").unwrap_or_default();
                self.variables.insert(name.to_owned(), value.to_owned());
            }
        }
        for set in element.elements().filter(|child| child.is("instance_attributes")).skip(1) {
            let text = format!(
                "Alert {}: ignoring instance_attributes {} because only the first set is used",
                self.id,
                set.attr("id").or(set.attr("id-ref")).unwrap_or_default()
            );
            warn(findings, text);
        }
        let mut meta: BTreeMap<&str, &str> = BTreeMap::new();
        Sets::new("meta_attributes").unpack(element, facts, findings, &mut meta);
        if meta.get("enabled").is_some_and(|value| !is_true(*value)) {
            return false;
        }
        if let Some(value) = meta.get("timeout") {
            self.timeout_ms = self.timeout(value, findings);
        }
        if let Some(value) = meta.get("timestamp-format") {
            self.timestamp_format = (*value).to_owned();
        }
        if let Some(selection) = element.child("select").and_then(selection) {
            self.selection = selection;
        }
        true
    }

    fn timeout(&self, value: &str, findings: &mut Findings) -> u32 {
        match milliseconds(value) {
            Some(0) => DEFAULT_TIMEOUT_MS,
            Some(ms) if ms > 0 => {
                let most = i32::MAX.unsigned_abs();
                u32::try_from(ms).unwrap_or(most).min(most)
            }
            _ => {
                let text = format!(
                    "Alert {} has invalid timeout value '{value}', using default ({DEFAULT_TIMEOUT_MS} ms)",
                    self.id
                );
                warn(findings, text);
                DEFAULT_TIMEOUT_MS
            }
        }
    }
}

/// All alerts that are enabled, each recipient for itself, in the order in which
/// they are told: the last of the configuration first, as the reference has it.
///
/// `section` is the element `alerts`. Meta-attributes may stand under rules,
/// which are judged by `facts`. What cannot be used is left out and complained
/// of in `findings`.
pub fn unpack(section: NodeRef<'_>, facts: &Facts<'_>, findings: &mut Findings) -> Vec<Alert> {
    let mut list = Vec::new();
    for element in section.elements().filter(|child| child.is("alert")) {
        let Some(id) = element.attr("id") else {
            warn(findings, "Ignoring invalid alert without id".to_owned());
            continue;
        };
        let Some(path) = element.attr("path") else {
            warn(findings, format!("Ignoring alert {id}: No path"));
            continue;
        };
        let mut alert = Alert::new(id, path);
        if !alert.read(element, facts, findings) {
            continue;
        }
        let mut recipients = element.elements().filter(|child| child.is("recipient")).peekable();
        if recipients.peek().is_none() {
            list.push(alert);
            continue;
        }
        for recipient in recipients {
            let mut own = alert.clone();
            own.recipient = recipient.attr("value").map(str::to_owned);
            if own.read(recipient, facts, findings) {
                list.push(own);
            }
        }
    }
    list.reverse();
    list
}

fn warn(findings: &mut Findings, text: String) {
    let complaint = Complaint { severity: Severity::Warning, text };
    if !findings.complaints.contains(&complaint) {
        findings.complaints.push(complaint);
    }
}

/// What an element `select` asks for; None: for nothing that is known.
fn selection(select: NodeRef<'_>) -> Option<Selection> {
    let mut chosen =
        Selection { nodes: false, fencing: false, resources: false, attributes: Attributes::None };
    let mut any = false;
    for kind in select.elements() {
        match kind.name() {
            "select_nodes" => chosen.nodes = true,
            "select_fencing" => chosen.fencing = true,
            "select_resources" => chosen.resources = true,
            "select_attributes" => {
                let named = kind.elements().filter(|child| child.is("attribute"));
                let names: Vec<String> =
                    named.filter_map(|child| child.attr("name")).map(str::to_owned).collect();
                chosen.attributes =
                    if names.is_empty() { Attributes::All } else { Attributes::Named(names) };
            }
            _ => continue,
        }
        any = true;
    }
    any.then_some(chosen)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ha_xml::Document;
    use pcmk_types::time::Time;

    fn read(text: &str) -> (Vec<Alert>, Findings) {
        let doc = Document::parse(text.as_bytes()).expect("XML");
        let mut findings = Findings::default();
        let facts = Facts::at(Time::from_epoch(1_700_000_000));
        let list = unpack(doc.root(), &facts, &mut findings);
        (list, findings)
    }

    #[test]
    fn each_recipient_is_an_alert_of_its_own() {
        let (list, findings) = read(
            "<alerts>
             <alert id='a' path='/a'><instance_attributes id='a-i'><nvpair id='1' name='x' value='1'/>
               <nvpair id='2' name='y'/></instance_attributes>
               <meta_attributes id='a-m'><nvpair id='3' name='timeout' value='5s'/></meta_attributes>
               <recipient id='a-1' value='one'><instance_attributes id='a-1-i'>
                 <nvpair id='4' name='x' value='2'/></instance_attributes></recipient>
               <recipient id='a-2' value='two'><meta_attributes id='a-2-m'>
                 <nvpair id='5' name='timestamp-format' value='%s'/>
                 <nvpair id='6' name='timeout' value='7'/></meta_attributes></recipient>
               <recipient id='a-3' value='off'><meta_attributes id='a-3-m'>
                 <nvpair id='7' name='enabled' value='no'/></meta_attributes></recipient></alert>
             <alert id='b' path='/b'/></alerts>",
        );
        let short: Vec<_> = list
            .iter()
            .map(|a| (&*a.id, a.recipient.as_deref(), a.timeout_ms, &*a.timestamp_format))
            .collect();
        assert_eq!(
            short,
            [
                ("b", None, 30_000, DEFAULT_FORMAT),
                ("a", Some("two"), 7000, "%s"),
                ("a", Some("one"), 5000, DEFAULT_FORMAT),
            ]
        );
        assert_eq!((&*list[2].variables["x"], &*list[2].variables["y"]), ("2", ""));
        assert_eq!(list[1].variables["x"], "1");
        assert!(findings.complaints.is_empty(), "{findings:?}");
    }

    #[test]
    fn what_is_not_enabled_or_lacks_something_is_left_out() {
        let (list, findings) = read(
            "<alerts><alert id='a' path='/a'><meta_attributes id='m'>
               <nvpair id='n' name='enabled' value='false'/></meta_attributes>
               <recipient id='r' value='x'><meta_attributes id='m2'>
               <nvpair id='n2' name='enabled' value='true'/></meta_attributes></recipient></alert>
             <alert path='/b'/><alert id='c'/></alerts>",
        );
        assert_eq!(list, []);
        let texts: Vec<_> = findings.complaints.iter().map(|c| &*c.text).collect();
        assert_eq!(texts, ["Ignoring invalid alert without id", "Ignoring alert c: No path"]);
    }

    #[test]
    fn a_second_set_of_instance_attributes_is_ignored_with_a_warning() {
        let (list, findings) = read(
            "<alerts><alert id='a' path='/a'><instance_attributes id='one'/>
             <instance_attributes id='two'><nvpair id='n' name='x' value='1'/>
             </instance_attributes></alert></alerts>",
        );
        assert!(list[0].variables.is_empty());
        let texts: Vec<_> = findings.complaints.iter().map(|c| &*c.text).collect();
        assert_eq!(
            texts,
            ["Alert a: ignoring instance_attributes two because only the first set is used"]
        );
    }

    #[test]
    fn odd_timeouts_become_the_default() {
        for (value, ms, complaints) in [
            ("0", 30_000, 0),
            ("soon", 30_000, 1),
            ("-5s", 30_000, 1),
            ("99999999999999", i32::MAX.unsigned_abs(), 0),
            ("100ms", 100, 0),
        ] {
            let (list, findings) = read(&format!(
                "<alerts><alert id='a' path='/a'><meta_attributes id='m'>
                 <nvpair id='n' name='timeout' value='{value}'/></meta_attributes></alert></alerts>"
            ));
            assert_eq!(
                (list[0].timeout_ms, findings.complaints.len()),
                (ms, complaints),
                "{value}"
            );
        }
    }

    #[test]
    fn selections() {
        let select = |text: &str| {
            let (list, _) = read(&format!(
                "<alerts><alert id='a' path='/a'><select>{text}</select></alert></alerts>"
            ));
            list[0].selection.clone()
        };
        assert_eq!(select(""), Selection::default());
        assert_eq!(select("<select_unknown/>"), Selection::default());
        let nodes = select("<select_nodes/>");
        assert!(nodes.nodes && !nodes.fencing && !nodes.resources);
        assert_eq!(nodes.attributes, Attributes::None);
        assert_eq!(select("<select_attributes/>").attributes, Attributes::All);
        let named = select(
            "<select_fencing/><select_attributes><attribute id='1' name='x'/>
             <attribute id='2'/><attribute id='3' name='y'/></select_attributes>",
        );
        assert!(named.fencing);
        assert_eq!(named.attributes, Attributes::Named(vec!["x".into(), "y".into()]));
    }
}
