//! A builder for small CIBs, and helpers that inspect their plans.

use ha_xml::Document;
use sched_model::{Cluster, UnpackOptions};
use scheduler::{Plan, ScoreLogOptions};

/// Builds a CIB. Its nodes are called one, two and so on, and are online by default.
#[derive(Default)]
pub(crate) struct TestCluster {
    nodes: usize,
    lacks_quorum: bool,
    options: String,
    resources: String,
    constraints: String,
    history: Vec<(usize, String)>,
    states: Vec<(usize, &'static str)>,
    attributes: Vec<(usize, String)>,
    node_sets: Vec<(usize, String)>,
    other: String,
}

const NAMES: [&str; 10] =
    ["one", "two", "three", "four", "five", "six", "seven", "eight", "nine", "ten"];
const ONLINE: &str = r#"in_ccm="true" crmd="online" join="member" expected="member""#;
pub(crate) const LOST: &str = r#"in_ccm="false" crmd="offline" join="down" expected="member""#;

impl TestCluster {
    pub(crate) fn of(nodes: usize) -> Self {
        Self { nodes, ..Self::default() }.option("stonith-enabled", "false")
    }

    /// Enables fencing.
    pub(crate) fn fencing(self) -> Self {
        Self { options: String::new(), ..self }
    }

    pub(crate) fn without_quorum(self) -> Self {
        Self { lacks_quorum: true, ..self }
    }

    pub(crate) fn option(mut self, name: &str, value: &str) -> Self {
        let at = self.options.len();
        self.options.push_str(&format!(r#"<nvpair id="o{at}" name="{name}" value="{value}"/>"#));
        self
    }

    /// Adds a primitive with these meta-attributes. `more` is XML for its other children.
    pub(crate) fn primitive(mut self, id: &str, meta: &[(&str, &str)], more: &str) -> Self {
        self.resources.push_str(&primitive(id, meta, more));
        self
    }

    pub(crate) fn resource(mut self, xml: &str) -> Self {
        self.resources.push_str(xml);
        self
    }

    pub(crate) fn constraint(mut self, xml: &str) -> Self {
        self.constraints.push_str(xml);
        self
    }

    pub(crate) fn status(mut self, xml: &str) -> Self {
        self.other.push_str(xml);
        self
    }

    /// Adds an operation with this exit status to a node's history.
    pub(crate) fn ran(mut self, node: usize, rsc: &str, task: &str, rc: i32) -> Self {
        self.history.push((node, entry(rsc, task, rc)));
        self
    }

    /// Adds raw XML to a node's history.
    pub(crate) fn history(mut self, node: usize, xml: String) -> Self {
        self.history.push((node, xml));
        self
    }

    pub(crate) fn state(mut self, node: usize, state: &'static str) -> Self {
        self.states.push((node, state));
        self
    }

    pub(crate) fn attribute(mut self, node: usize, name: &str, value: &str) -> Self {
        let pair = format!(r#"<nvpair id="t{node}-{name}" name="{name}" value="{value}"/>"#);
        self.attributes.push((node, pair));
        self
    }

    pub(crate) fn node_set(mut self, node: usize, xml: &str) -> Self {
        self.node_sets.push((node, xml.to_owned()));
        self
    }

    fn document(&self) -> String {
        let (mut nodes, mut states) = (String::new(), String::new());
        for (at, name) in NAMES.iter().enumerate().take(self.nodes) {
            let of = |list: &[(usize, String)]| -> String {
                list.iter().filter(|(n, _)| *n == at).map(|(_, text)| text.as_str()).collect()
            };
            let sets = of(&self.node_sets);
            nodes.push_str(&format!(r#"<node id="{at}" uname="{name}">{sets}</node>"#));
            let state = self.states.iter().find(|(n, _)| *n == at).map_or(ONLINE, |(_, s)| s);
            let (attributes, history) = (of(&self.attributes), of(&self.history));
            states.push_str(&format!(
                r#"<node_state id="{at}" uname="{name}" {state}>
                <transient_attributes id="{at}"><instance_attributes id="status-{at}">{attributes}
                </instance_attributes></transient_attributes>
                <lrm id="{at}"><lrm_resources>{history}</lrm_resources></lrm></node_state>"#
            ));
        }
        let quorum = u8::from(!self.lacks_quorum);
        let Self { options, resources, constraints, other, .. } = self;
        format!(
            r#"<cib crm_feature_set="3.19.6" have-quorum="{quorum}" dc-uuid="0" validate-with="pacemaker-3.9" epoch="1" num_updates="0"
            admin_epoch="0"><configuration><crm_config><cluster_property_set
            id="cib-bootstrap-options">{options}</cluster_property_set></crm_config>
            <nodes>{nodes}</nodes><resources>{resources}</resources>
            <constraints>{constraints}</constraints></configuration>
            <status>{states}{other}</status></cib>"#
        )
    }

    pub(crate) fn parsed(&self) -> Document {
        Document::parse(self.document().as_bytes()).unwrap()
    }

    pub(crate) fn plan(&self) -> Plan {
        let document = self.parsed();
        let cluster = Cluster::unpack_with_options(&document, view(1_700_000_000, false)).unwrap();
        Plan::make(cluster, ScoreLogOptions { scores: true, utilization: true })
    }

    /// The sorted actions of the graph, each as its key and node. Pseudo-actions have no node.
    pub(crate) fn actions(&self) -> Vec<String> {
        graph_actions(&self.plan())
    }
}

/// The settings for unpacking a CIB at this time, with the real regular expression matcher.
pub(crate) fn view(now: i64, sanitized: bool) -> UnpackOptions {
    UnpackOptions {
        now,
        sanitized,
        patterns: Some(&sched_cases::PosixMatcher),
        ..UnpackOptions::default()
    }
}

/// The actions of a plan's graph, as [`TestCluster::actions`] lists them.
pub(crate) fn graph_actions(plan: &Plan) -> Vec<String> {
    let actions = plan.graph().synapses.iter().flat_map(|synapse| &synapse.actions);
    let text = |action: &transition::Action| match &action.header.node {
        Some(node) => format!("{} {}", action.header.key, node.name),
        None => action.header.key.to_string(),
    };
    let mut done: Vec<String> = actions.map(text).collect();
    done.sort();
    done
}

/// The XML of a primitive whose agent does nothing.
pub(crate) fn primitive(id: &str, meta: &[(&str, &str)], more: &str) -> String {
    let pairs: String = meta
        .iter()
        .map(|(name, value)| {
            format!(r#"<nvpair id="{id}-m-{name}" name="{name}" value="{value}"/>"#)
        })
        .collect();
    format!(
        r#"<primitive id="{id}" class="ocf" provider="systole" type="Nothing">
        <meta_attributes id="{id}-m">{pairs}</meta_attributes>{more}</primitive>"#
    )
}

pub(crate) fn entry(rsc: &str, task: &str, rc: i32) -> String {
    let base = rsc.split(':').next().unwrap();
    let expected = if task == "monitor" { 7 } else { 0 };
    let call = match task {
        "monitor" => 1,
        "start" => 2,
        _ => 3,
    };
    let key = format!("1:1:{expected}:0f0f0f0f-0000-0000-0000-000000000000");
    format!(
        r#"<lrm_resource id="{base}" class="ocf" provider="systole" type="Nothing"><lrm_rsc_op
        id="{rsc}_last_0" operation_key="{rsc}_{task}_0" operation="{task}" interval="0"
        call-id="{call}" rc-code="{rc}" op-status="0" crm_feature_set="3.19.6"
        op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" last-rc-change="1699999000"
        transition-key="{key}" transition-magic="0:{rc};{key}"/></lrm_resource>"#
    )
}
