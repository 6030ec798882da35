//! Reads the `alerts` section of the CIB.

use std::collections::BTreeMap;
use std::time::Duration;

use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;
use pcmk_types::interval::milliseconds;
use rules::{AttributeSets, ConfigIssue, Findings, RuleInput, Severity};

/// The default of the `timeout` meta-attribute.
pub const DEFAULT_TIMEOUT_MS: u32 = 30_000;
/// The default of the `timestamp-format` meta-attribute.
pub const DEFAULT_FORMAT: &str = "%H:%M:%S.%06N";

/// An alert agent with its settings for one recipient, or for none if the alert has no recipients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alert {
    /// The ID of the `<alert>`, not of the `<recipient>`.
    pub id: String,
    /// The agent's path.
    pub path: String,
    /// The recipient's `value`, which only the agent interprets.
    pub recipient: Option<String>,
    pub filter: EventFilter,
    /// The agent's timeout, which is always greater than 0.
    pub timeout_ms: u32,
    /// See [`crate::alerts::format_timestamp`].
    pub timestamp_format: String,
    /// The instance attributes, which become environment variables.
    pub variables: BTreeMap<String, String>,
}

/// The kinds of event that an alert selects. The default is all except attribute events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventFilter {
    pub nodes: bool,
    pub fencing: bool,
    pub resources: bool,
    pub attributes: AttributeFilter,
}

/// The node attributes whose changes an alert selects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AttributeFilter {
    None,
    All,
    Named(Vec<String>),
}

impl Default for EventFilter {
    fn default() -> Self {
        Self { nodes: true, fencing: true, resources: true, attributes: AttributeFilter::None }
    }
}

impl Alert {
    fn new(id: &str, path: &str) -> Self {
        Self {
            id: id.to_owned(),
            path: path.to_owned(),
            recipient: None,
            filter: EventFilter::default(),
            timeout_ms: DEFAULT_TIMEOUT_MS,
            timestamp_format: DEFAULT_FORMAT.to_owned(),
            variables: BTreeMap::new(),
        }
    }

    /// Applies the settings of an `<alert>` or `<recipient>`. Returns false if it is disabled.
    fn apply_settings(
        &mut self,
        element: NodeRef<'_>,
        rule_input: &RuleInput<'_>,
        findings: &mut Findings,
    ) -> bool {
        // As in Pacemaker, only the first set is used, and its rules are ignored.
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
        AttributeSets::new("meta_attributes").unpack(element, rule_input, findings, &mut meta);
        if meta.get("enabled").is_some_and(|value| !is_true(*value)) {
            return false;
        }
        if let Some(value) = meta.get("timeout") {
            self.timeout_ms = self.parse_timeout(value, findings);
        }
        if let Some(value) = meta.get("timestamp-format") {
            self.timestamp_format = (*value).to_owned();
        }
        if let Some(filter) = element.child("select").and_then(parse_filter) {
            self.filter = filter;
        }
        true
    }

    fn parse_timeout(&self, value: &str, findings: &mut Findings) -> u32 {
        match milliseconds(value) {
            Some(0) => DEFAULT_TIMEOUT_MS,
            Some(ms) if ms > 0 => {
                let max = i32::MAX.unsigned_abs();
                u32::try_from(ms).unwrap_or(max).min(max)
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

/// Returns the enabled alerts in the `<alerts>` element, with one entry for each recipient. As in
/// Pacemaker, they are in the reverse order of the configuration.
///
/// The rules of meta-attributes are evaluated against `rule_input`. Invalid entries are skipped,
/// with a warning in `findings`.
pub fn unpack(
    section: NodeRef<'_>,
    rule_input: &RuleInput<'_>,
    findings: &mut Findings,
) -> Vec<Alert> {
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
        if !alert.apply_settings(element, rule_input, findings) {
            continue;
        }
        let mut recipients = element.elements().filter(|child| child.is("recipient")).peekable();
        if recipients.peek().is_none() {
            list.push(alert);
            continue;
        }
        for recipient in recipients {
            let mut for_recipient = alert.clone();
            for_recipient.recipient = recipient.attr("value").map(str::to_owned);
            if for_recipient.apply_settings(recipient, rule_input, findings) {
                list.push(for_recipient);
            }
        }
    }
    list.reverse();
    list
}

/// How long the result of [`unpack()`] at `now_s` is valid, or `None` if it depends on no rule.
///
/// It is at most until the next full minute, which also covers a `date_spec` and a step of the clock.
pub fn validity(section: NodeRef<'_>, findings: &Findings, now_s: i64) -> Option<Duration> {
    section.descendants().find(|element| element.is("rule"))?;
    let next_minute_s = 60 - now_s.rem_euclid(60);
    let change_s = findings.next_change.map(|time| time.epoch_s().saturating_sub(now_s));
    let seconds = change_s.unwrap_or(next_minute_s).clamp(1, next_minute_s);
    Some(Duration::from_secs(seconds.unsigned_abs()))
}

fn warn(findings: &mut Findings, text: String) {
    let issue = ConfigIssue { severity: Severity::Warning, text };
    if !findings.issues.contains(&issue) {
        findings.issues.push(issue);
    }
}

/// Parses a `<select>` element. Returns `None` if it selects no known kind of event.
fn parse_filter(select: NodeRef<'_>) -> Option<EventFilter> {
    let mut filter = EventFilter {
        nodes: false,
        fencing: false,
        resources: false,
        attributes: AttributeFilter::None,
    };
    let mut any = false;
    for kind in select.elements() {
        match kind.name() {
            "select_nodes" => filter.nodes = true,
            "select_fencing" => filter.fencing = true,
            "select_resources" => filter.resources = true,
            "select_attributes" => {
                let attributes = kind.elements().filter(|child| child.is("attribute"));
                let names: Vec<String> =
                    attributes.filter_map(|child| child.attr("name")).map(str::to_owned).collect();
                filter.attributes = if names.is_empty() {
                    AttributeFilter::All
                } else {
                    AttributeFilter::Named(names)
                };
            }
            _ => continue,
        }
        any = true;
    }
    any.then_some(filter)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ha_xml::Document;
    use pcmk_types::time::Time;

    fn read(text: &str) -> (Vec<Alert>, Findings) {
        let doc = Document::parse(text.as_bytes()).expect("XML");
        let mut findings = Findings::default();
        let rule_input = RuleInput::at(Time::from_epoch(1_700_000_000));
        let list = unpack(doc.root(), &rule_input, &mut findings);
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
        assert!(findings.issues.is_empty(), "{findings:?}");
    }

    #[test]
    fn disabled_and_incomplete_alerts_are_skipped() {
        let (list, findings) = read(
            "<alerts><alert id='a' path='/a'><meta_attributes id='m'>
               <nvpair id='n' name='enabled' value='false'/></meta_attributes>
               <recipient id='r' value='x'><meta_attributes id='m2'>
               <nvpair id='n2' name='enabled' value='true'/></meta_attributes></recipient></alert>
             <alert path='/b'/><alert id='c'/></alerts>",
        );
        assert_eq!(list, []);
        let texts: Vec<_> = findings.issues.iter().map(|c| &*c.text).collect();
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
        let texts: Vec<_> = findings.issues.iter().map(|c| &*c.text).collect();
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
            assert_eq!((list[0].timeout_ms, findings.issues.len()), (ms, complaints), "{value}");
        }
    }

    #[test]
    fn selections() {
        let select = |text: &str| {
            let (list, _) = read(&format!(
                "<alerts><alert id='a' path='/a'><select>{text}</select></alert></alerts>"
            ));
            list[0].filter.clone()
        };
        assert_eq!(select(""), EventFilter::default());
        assert_eq!(select("<select_unknown/>"), EventFilter::default());
        let nodes = select("<select_nodes/>");
        assert!(nodes.nodes && !nodes.fencing && !nodes.resources);
        assert_eq!(nodes.attributes, AttributeFilter::None);
        assert_eq!(select("<select_attributes/>").attributes, AttributeFilter::All);
        let named = select(
            "<select_fencing/><select_attributes><attribute id='1' name='x'/>
             <attribute id='2'/><attribute id='3' name='y'/></select_attributes>",
        );
        assert!(named.fencing);
        assert_eq!(named.attributes, AttributeFilter::Named(vec!["x".into(), "y".into()]));
    }
}
