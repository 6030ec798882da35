//! The events that cause alerts, and the environment that alert agents receive for them.

use pcmk_types::FeatureSet;
use pcmk_types::ocf::agent_status_text_at;
use pcmk_types::{ExecStatus, Task};

use crate::alerts::timestamp::{Timestamp, format_timestamp};
use crate::alerts::unpack::{Alert, AttributeFilter};

/// The Pacemaker version that agents receive in `CRM_alert_version`.
const VERSION: &str = "2.1.9";

/// A cluster event that can cause alerts.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// A node has joined or left.
    Node {
        node: &'a str,
        /// The Corosync node ID.
        id: u32,
        /// `member` or `lost`.
        state: &'a str,
    },
    /// A fencing operation has succeeded or failed.
    Fencing {
        node: &'a str,
        /// The type of the fencer's notification, `st_notify_fence`, as in Pacemaker.
        action: &'a str,
        /// A one-line summary of the operation and its result.
        description: &'a str,
        /// The result as a legacy return code: 0 or negative.
        rc: i32,
    },
    /// A resource action has completed.
    Resource(ResourceResult<'a>),
    /// A node attribute has changed.
    Attribute {
        node: &'a str,
        /// The Corosync node ID.
        id: u32,
        name: &'a str,
        /// `None` if the attribute was deleted.
        value: Option<&'a str>,
    },
}

/// The result of a resource action, as alerts report it.
#[derive(Clone, Copy, Debug)]
pub struct ResourceResult<'a> {
    /// The node that executed the action.
    pub node: &'a str,
    pub rsc: &'a str,
    pub action: &'a Task,
    /// 0 if the action is not recurring.
    pub interval_ms: u32,
    /// The exit status that the scheduler expects.
    pub expected: i32,
    pub exit: i32,
    /// Whether the agent ran to completion.
    pub status: ExecStatus,
    /// 0 for the repetitions of a recurring action.
    pub exec_time_ms: u32,
    pub timeout_ms: u32,
    /// The cluster's feature set, which selects the wording.
    pub feature_set: FeatureSet,
}

/// One run of an alert agent, which the executor performs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlertInvocation {
    /// The ID of the `<alert>`.
    pub id: String,
    /// The agent's path.
    pub path: String,
    pub timeout_ms: u32,
    /// The variables that are added to the executor's environment. Configured variables come last,
    /// so they override the cluster's.
    pub variables: Vec<(String, String)>,
}

impl AlertInvocation {
    /// The line that Pacemaker logs when it sends this alert for `event`.
    pub fn log_line(&self, event: &Event<'_>) -> String {
        let recipient = self.variables.iter().find(|(name, _)| name == "CRM_alert_recipient");
        let recipient = recipient.map(|(_, value)| value.as_str()).filter(|v| !v.is_empty());
        let (kind, to) =
            (event.kind(), recipient.map_or("(null)", |it| pcmk_types::secret::redact(None, it)));
        format!("Sending {kind} alert via {} to {to}", self.id)
    }
}

/// The agent runs that an event causes: one for each alert that selects it.
///
/// A probe with the expected result causes none, because the cluster probes every resource on every
/// node.
pub fn alert_invocations(
    alerts: &[Alert],
    event: &Event<'_>,
    timestamp: &Timestamp<'_>,
) -> Vec<AlertInvocation> {
    if event.is_expected_probe() {
        return Vec::new();
    }
    let variables = event.variables();
    let selected = alerts.iter().filter(|alert| event.is_selected_by(alert));
    selected.map(|alert| build_invocation(alert, &variables, timestamp)).collect()
}

fn build_invocation(
    alert: &Alert,
    event_variables: &[(&'static str, String)],
    timestamp: &Timestamp<'_>,
) -> AlertInvocation {
    let mut all = event_variables.to_vec();
    all.push(("recipient", alert.recipient.clone().unwrap_or_default()));
    if let Some(text) = format_timestamp(&alert.timestamp_format, timestamp) {
        all.push(("timestamp", text));
    }
    all.push(("timestamp_epoch", timestamp.time.epoch_s().to_string()));
    all.push(("timestamp_usec", format!("{:06}", timestamp.microseconds)));
    // Each variable is also set with `CRM_notify_`, the prefix before Pacemaker 1.1.15.
    let mut variables: Vec<(String, String)> = all
        .into_iter()
        .flat_map(|(name, value)| {
            [format!("CRM_notify_{name}"), format!("CRM_alert_{name}")].map(|n| (n, value.clone()))
        })
        .collect();
    variables.extend(alert.variables.clone());
    let Alert { id, path, timeout_ms, .. } = alert.clone();
    AlertInvocation { id, path, timeout_ms, variables }
}

impl Event<'_> {
    /// The value of `CRM_alert_kind`.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Node { .. } => "node",
            Self::Fencing { .. } => "fencing",
            Self::Resource(_) => "resource",
            Self::Attribute { .. } => "attribute",
        }
    }

    /// Whether an alert's filter selects this event.
    pub fn is_selected_by(&self, alert: &Alert) -> bool {
        let filter = &alert.filter;
        match self {
            Self::Node { .. } => filter.nodes,
            Self::Fencing { .. } => filter.fencing,
            Self::Resource(_) => filter.resources,
            Self::Attribute { name, .. } => match &filter.attributes {
                AttributeFilter::None => false,
                AttributeFilter::All => true,
                AttributeFilter::Named(names) => names.iter().any(|listed| listed == name),
            },
        }
    }

    fn is_expected_probe(&self) -> bool {
        let Self::Resource(result) = self else { return false };
        result.interval_ms == 0
            && result.exit == result.expected
            && result.action.eq_ignore_case(&Task::Monitor)
    }

    /// The variables that describe the event, without their prefix.
    fn variables(&self) -> Vec<(&'static str, String)> {
        let mut variables = match *self {
            Self::Node { node, id, state } => vec![
                ("node", node.to_owned()),
                ("desc", state.to_owned()),
                ("nodeid", id.to_string()),
            ],
            Self::Fencing { node, action, description, rc } => vec![
                ("node", node.to_owned()),
                ("task", action.to_owned()),
                ("desc", description.to_owned()),
                ("rc", rc.to_string()),
            ],
            Self::Resource(result) => result.variables(),
            Self::Attribute { node, id, name, value } => vec![
                ("node", node.to_owned()),
                ("nodeid", id.to_string()),
                ("attribute_name", name.to_owned()),
                ("attribute_value", value.unwrap_or_default().to_owned()),
            ],
        };
        variables.push(("kind", self.kind().to_owned()));
        variables.push(("version", VERSION.to_owned()));
        variables
    }
}

impl ResourceResult<'_> {
    fn variables(&self) -> Vec<(&'static str, String)> {
        // An action that timed out ran for its whole timeout, even if no time was reported.
        let lacks_time = self.status == ExecStatus::Timeout && self.exec_time_ms == 0;
        let exec_time_ms = if lacks_time { self.timeout_ms } else { self.exec_time_ms };
        let description = match self.status {
            ExecStatus::Done => agent_status_text_at(self.feature_set, self.exit).to_owned(),
            status => status.text_at(self.feature_set).to_owned(),
        };
        vec![
            ("node", self.node.to_owned()),
            ("rsc", self.rsc.to_owned()),
            ("task", self.action.to_string()),
            ("interval", self.interval_ms.to_string()),
            ("target_rc", self.expected.to_string()),
            ("status", self.status.number().to_string()),
            ("rc", self.exit.to_string()),
            ("exec_time", exec_time_ms.to_string()),
            ("desc", description),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::alerts::unpack::unpack;
    use ha_xml::Document;
    use pcmk_types::time::Time;
    use rules::{Findings, RuleInput};

    const MOMENT_S: i64 = 1_700_000_000;

    fn invocation_lines(section: &str, event: &Event<'_>) -> Vec<String> {
        let text = format!("<alerts>{section}</alerts>");
        let doc = Document::parse(text.as_bytes()).expect("XML");
        let time = Time::from_epoch(MOMENT_S);
        let list = unpack(doc.root(), &RuleInput::at(time), &mut Findings::default());
        let timestamp = Timestamp { time, microseconds: 42, zone: "UTC" };
        let line = |order: AlertInvocation| {
            let shown = order.variables.iter().filter(|(name, _)| !name.starts_with("CRM_notify_"));
            let shown: Vec<String> = shown
                .map(|(name, value)| {
                    format!("{}={value}", name.strip_prefix("CRM_alert_").unwrap_or(name))
                })
                .collect();
            format!("{} {} {}: {}", order.id, order.path, order.timeout_ms, shown.join(" "))
        };
        alert_invocations(&list, event, &timestamp).into_iter().map(line).collect()
    }

    const START: ResourceResult<'_> = ResourceResult {
        feature_set: FeatureSet::DEFAULT,
        node: "n1",
        rsc: "web",
        action: &Task::Start,
        interval_ms: 0,
        expected: 0,
        exit: 1,
        status: ExecStatus::Done,
        exec_time_ms: 12,
        timeout_ms: 20_000,
    };

    #[test]
    fn each_event_kind_sets_its_variables() {
        let plain = "<alert id='a' path='/a'/>";
        let suffix = "version=2.1.9 recipient= timestamp=22:13:20.000042 \
                      timestamp_epoch=1700000000 timestamp_usec=000042";
        let node = Event::Node { node: "n1", id: 7, state: "member" };
        assert_eq!(
            invocation_lines(plain, &node),
            [format!("a /a 30000: node=n1 desc=member nodeid=7 kind=node {suffix}")]
        );
        let fencing = Event::Fencing { node: "n2", action: "reboot", description: "done", rc: -62 };
        assert_eq!(
            invocation_lines(plain, &fencing),
            [format!("a /a 30000: node=n2 task=reboot desc=done rc=-62 kind=fencing {suffix}")]
        );
        assert_eq!(
            invocation_lines(plain, &Event::Resource(START)),
            [format!(
                "a /a 30000: node=n1 rsc=web task=start interval=0 target_rc=0 status=0 rc=1 \
                 exec_time=12 desc=error kind=resource {suffix}"
            )]
        );
        let attribute = Event::Attribute { node: "n1", id: 7, name: "pingd", value: None };
        assert_eq!(invocation_lines(plain, &attribute), [""; 0]);
        let all = "<alert id='a' path='/a'><select><select_attributes/></select></alert>";
        assert_eq!(
            invocation_lines(all, &attribute),
            [format!(
                "a /a 30000: node=n1 nodeid=7 attribute_name=pingd attribute_value= \
                 kind=attribute {suffix}"
            )]
        );
        assert_eq!(invocation_lines(all, &node), [""; 0]);
    }

    #[test]
    fn attributes_are_selected_by_name() {
        let some = "<alert id='a' path='/a'><select><select_attributes>
            <attribute id='n' name='pingd'/></select_attributes></select></alert>";
        let event = |name| Event::Attribute { node: "n1", id: 1, name, value: Some("5") };
        assert_eq!(invocation_lines(some, &event("pingd")).len(), 1);
        assert_eq!(invocation_lines(some, &event("ping")).len(), 0);
    }

    #[test]
    fn expected_probe_results_cause_no_alert() {
        let probe = |exit, expected, interval_ms| {
            let result =
                ResourceResult { action: &Task::Monitor, exit, expected, interval_ms, ..START };
            invocation_lines("<alert id='a' path='/a'/>", &Event::Resource(result)).len()
        };
        assert_eq!(probe(7, 7, 0), 0);
        assert_eq!(probe(0, 7, 0), 1);
        assert_eq!(probe(0, 0, 10_000), 1);
    }

    #[test]
    fn results_that_are_no_exit_status_are_described_as_such() {
        let timeout = ResourceResult { status: ExecStatus::Timeout, exec_time_ms: 0, ..START };
        let text =
            invocation_lines("<alert id='a' path='/a'/>", &Event::Resource(timeout)).concat();
        assert!(text.contains("exec_time=20000 desc=Timed Out "), "{text}");
    }

    #[test]
    fn configured_variables_come_last() {
        let own = "<alert id='a' path='/a'><instance_attributes id='i'>
            <nvpair id='1' name='CRM_alert_desc' value='mine'/></instance_attributes>
            <recipient id='r' value='me@here'/></alert>";
        let text = invocation_lines(own, &Event::Resource(START)).concat();
        assert!(text.contains("recipient=me@here "), "{text}");
        assert!(text.ends_with(" desc=mine"), "{text}");
    }

    #[test]
    fn both_names_are_set() {
        let doc = Document::parse(b"<alerts><alert id='a' path='/a'/></alerts>").expect("XML");
        let time = Time::from_epoch(MOMENT_S);
        let list = unpack(doc.root(), &RuleInput::at(time), &mut Findings::default());
        let timestamp = Timestamp { time, microseconds: 0, zone: "UTC" };
        let orders = alert_invocations(&list, &Event::Resource(START), &timestamp);
        let has = |name: &str| orders[0].variables.iter().any(|(known, _)| known == name);
        assert!(has("CRM_alert_rsc") && has("CRM_notify_rsc"));
        assert_eq!(orders[0].variables.len(), 2 * 15);
    }
}
