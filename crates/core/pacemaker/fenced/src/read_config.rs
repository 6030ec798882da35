//! Reads the fencing configuration from the CIB.
//!
//! The scheduler's own rules determine which devices the local node may use (FENCE-10). That can be
//! slow for a large CIB, so it runs as a job outside the event loop.

use agents::fence::DeviceDefinition;
use ha_xml::{Document, NodeRef};

use pcmk_types::options::cluster::STONITH_WATCHDOG_TIMEOUT;
use pcmk_types::score::readable_score;
use sansio::{Cancel, Job};
use sched_model::digest::is_parameter_name;
use sched_model::{Cluster, FeatureSetTooNew, RscFlags, RscIdx, UnpackOptions};
use scheduler::Plan;

use crate::engine::{CibNodes, FencingConfig, TopologyLevel, WATCHDOG};

/// The job that extracts one node's [`FencingConfig`] from a snapshot of the CIB.
#[derive(Clone, Debug)]
pub struct ReadConfigJob {
    pub cib: Document,
    /// The matcher for `rsc-pattern` in location constraints.
    pub patterns: Option<&'static dyn sched_model::RegexMatcher>,
    /// The node for which location constraints and device parameters are evaluated.
    pub node_name: String,
    /// Seconds since the epoch.
    pub now: i64,
    /// How far local time is east of UTC, in seconds.
    pub utc_offset_s: i32,
    /// `SBD_WATCHDOG_TIMEOUT` in milliseconds, if it is set.
    pub sbd_timeout_ms: Option<u64>,
}

impl PartialEq for ReadConfigJob {
    fn eq(&self, other: &Self) -> bool {
        let comparable = |this: &Self| {
            (this.node_name.clone(), this.now, this.utc_offset_s, this.sbd_timeout_ms)
        };
        comparable(self) == comparable(other) && self.cib.same_as(&other.cib)
    }
}

/// Why the fencer has no configuration from a CIB.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadConfigError {
    #[error(transparent)]
    TooNew(#[from] FeatureSetTooNew),
    /// A failure that is known only as text: the driver could not complete the job, or the result
    /// comes from a flight recording.
    #[error("{message}")]
    Reported { message: String },
}

impl Job for ReadConfigJob {
    type Outcome = Result<FencingConfig, ReadConfigError>;

    fn kind(&self) -> &'static str {
        "configuration"
    }

    fn run(&self, _: &Cancel<'_>) -> Self::Outcome {
        let Self { now, utc_offset_s, patterns, .. } = *self;
        let options = UnpackOptions {
            now,
            utc_offset_s,
            patterns,
            without_status: true,
            ..UnpackOptions::default()
        };
        let cluster = Cluster::unpack_with_options(&self.cib_with_local_node(), options)?;
        let mut cluster = Plan::with_location_scores(cluster).into_cluster();
        let mut config = FencingConfig {
            levels: levels(self.cib.root()),
            watchdog_ms: self.watchdog_ms(&cluster),
            nodes: nodes(self.cib.root()),
            feature_set: cluster.feature_set,
            ..FencingConfig::default()
        };
        for rsc in cluster.top_level.clone() {
            self.collect_devices(&mut cluster, rsc, &mut config);
        }
        config.expires_at = cluster.next_rule_change.get().filter(|at| *at > now);
        Ok(config)
    }
}

impl ReadConfigJob {
    /// Returns a copy of the CIB that has a `<node>` entry for this node. Only a DC adds that
    /// entry, and a new node must be able to fence before a DC is elected.
    fn cib_with_local_node(&self) -> Document {
        let mut cib = self.cib.snapshot();
        let is_local = |node: NodeRef<'_>| {
            node.attr("uname").is_some_and(|name| name.eq_ignore_ascii_case(&self.node_name))
        };
        let nodes = cib.root().child("configuration").and_then(|node| node.child("nodes"));
        let nodes = nodes.filter(|nodes| !nodes.elements().any(is_local)).map(NodeRef::id);
        if let Some(node) = nodes.and_then(|nodes| cib.add_element(nodes, "node").ok()) {
            for name in ["id", "uname"] {
                // If the name is not a valid attribute value, the node stays unknown and uses no
                // device.
                let _ = cib.set_attr(node, name, &self.node_name);
            }
        }
        cib
    }

    /// How long to wait for the watchdog of a lost node.
    fn watchdog_ms(&self, cluster: &Cluster) -> u64 {
        let sbd_ms = u32::try_from(self.sbd_timeout_ms.unwrap_or(0)).unwrap_or(u32::MAX);
        let value = cluster.options.raw(&STONITH_WATCHDOG_TIMEOUT);
        let wait_ms = pcmk_types::interval::stonith_watchdog_ms(value, sbd_ms);
        // Double a wait that equals sbd's timeout. Pacemaker accepts equal timeouts, but only a
        // longer wait proves the reset (FENCE-5).
        u64::from(wait_ms) * if wait_ms == sbd_ms { 2 } else { 1 }
    }

    /// Adds the fence devices in `rsc` and its descendants to `config`. All instances of a clone
    /// have the same definition, so only the first is read.
    fn collect_devices(&self, cluster: &mut Cluster, rsc: RscIdx, config: &mut FencingConfig) {
        let children = cluster[rsc].children.clone();
        if !children.is_empty() {
            let is_clone = cluster[rsc].kind() == sched_model::ResourceKind::Clone;
            let count = if is_clone { 1 } else { children.len() };
            return children
                .into_iter()
                .take(count)
                .for_each(|child| self.collect_devices(cluster, child, config));
        }
        if !cluster[rsc].is(RscFlags::FENCE_DEVICE) {
            return;
        }
        let id = cluster[rsc].history_name.clone().unwrap_or_else(|| cluster[rsc].id.clone());
        match self.reason_to_ignore(cluster, rsc, config.watchdog_ms) {
            Some(reason) => {
                config
                    .ignored_devices
                    .push(format!("Ignoring fencing device {id} because {reason}"));
            }
            None => {
                let node = cluster.node_named(&self.node_name);
                let params = cluster.params(rsc, node);
                let to_strings = |(name, value): (&std::sync::Arc<str>, &std::sync::Arc<str>)| {
                    (name.to_string(), value.to_string())
                };
                config.devices.push(DeviceDefinition {
                    id: id.to_string(),
                    agent: cluster[rsc].def.attr("type").unwrap_or_default().to_owned(),
                    namespace: None,
                    // The scheduler omits the same invalid names from the device's start action.
                    params: params
                        .iter()
                        .map(to_strings)
                        .filter(|p| is_parameter_name(&p.0))
                        .collect(),
                    provides_unfencing: cluster[rsc]
                        .meta("provides")
                        .is_some_and(|value| value.eq_ignore_ascii_case("unfencing")),
                });
            }
        }
    }

    /// The reason why this node must not use a device, or `None` if it may.
    fn reason_to_ignore(&self, cluster: &Cluster, rsc: RscIdx, watchdog_ms: u64) -> Option<String> {
        if cluster.is_disabled(rsc) {
            return Some("it is disabled".into());
        }
        if &*cluster[rsc].id == WATCHDOG {
            // Location constraints do not apply to the watchdog device. Every node needs its host
            // list, and would otherwise assume that all nodes have a watchdog.
            return (watchdog_ms == 0).then(|| "watchdog fencing is disabled".into());
        }
        let score = |rsc: RscIdx| {
            let node = cluster.node_named(&self.node_name)?;
            cluster[rsc].allowed.get(node).map(|entry| entry.score)
        };
        let Some(local_score) = score(rsc) else {
            return Some("local node is not allowed to run it".into());
        };
        if local_score < 0 {
            let local_score = readable_score(local_score);
            return Some(format!("local node has preference {local_score} for it"));
        }
        let group = cluster[rsc]
            .parent
            .filter(|parent| cluster[*parent].kind() == sched_model::ResourceKind::Group);
        let group_score = group.and_then(score).filter(|score| *score < 0)?;
        let group_score = readable_score(group_score);
        Some(format!("local node has preference {group_score} for its group"))
    }
}

fn levels(cib: NodeRef<'_>) -> Vec<TopologyLevel> {
    let topology = cib.child("configuration").and_then(|node| node.child("fencing-topology"));
    let levels = topology.into_iter().flat_map(NodeRef::elements);
    levels.filter(|node| node.is("fencing-level")).map(TopologyLevel::read).collect()
}

fn nodes(cib: NodeRef<'_>) -> CibNodes {
    let mut nodes = CibNodes::default();
    let all = cib.child("configuration").and_then(|node| node.child("nodes"));
    for node in all.into_iter().flat_map(NodeRef::elements).filter(|node| node.is("node")) {
        let Some(name) = node.attr("uname") else { continue };
        if let Some(number) = node.attr("id").and_then(|id| id.parse().ok()) {
            nodes.names.insert(number, name.to_owned());
        }
        let sets = node.elements().filter(|set| set.is("instance_attributes"));
        let pairs = sets.flat_map(NodeRef::elements).filter(|pair| pair.is("nvpair"));
        let pairs =
            pairs.filter_map(|pair| Some((pair.attr("name")?.into(), pair.attr("value")?.into())));
        nodes.attributes.insert(name.to_owned(), pairs.collect());
    }
    nodes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What `n1` reads from a CIB that does not list it yet, if sbd's timeout is 5 s.
    fn read(watchdog_timeout: &str, resources: &str, constraints: &str) -> FencingConfig {
        let text = format!(
            "<cib crm_feature_set='3.16.1' validate-with='pacemaker-3.9' epoch='1' num_updates='0' \
             admin_epoch='0'><configuration><crm_config><cluster_property_set id='s'>\
             <nvpair id='t' name='stonith-watchdog-timeout' value='{watchdog_timeout}'/>\
             </cluster_property_set></crm_config><nodes><node id='2' uname='n2'/></nodes>\
             <resources>{resources}</resources><constraints>{constraints}</constraints>\
             </configuration><status/></cib>"
        );
        let reading = ReadConfigJob {
            cib: Document::parse(text.as_bytes()).expect("XML"),
            patterns: None,
            node_name: "n1".into(),
            now: 0,
            utc_offset_s: 0,
            sbd_timeout_ms: Some(5000),
        };
        reading.run(&Cancel::new(&|| false)).expect("a configuration")
    }

    #[test]
    fn the_watchdog_timeout_is_read_as_the_controller_reads_it() {
        let waits = ["0", "-1", "8", "PT8S"].map(|value| read(value, "", "").watchdog_ms);
        assert_eq!(waits, [0, 10_000, 8000, 8000]);
    }

    #[test]
    fn a_watchdog_timeout_equal_to_that_of_sbd_is_doubled() {
        assert_eq!(read("5s", "", "").watchdog_ms, 10_000);
    }

    /// [FENCE-10]
    #[test]
    fn the_configuration_expires_with_a_ban_of_a_device() {
        let device = "<primitive id='f' class='stonith' type='fence_x'/>";
        let ban = "<rsc_location id='l' rsc='f'><rule id='r' score='-INFINITY'><date_expression \
                   id='d' operation='lt' end='1970-01-01 00:01:00Z'/></rule></rsc_location>";
        let config = read("0", device, ban);
        assert_eq!((config.devices.len(), config.expires_at), (0, Some(60)));
        assert_eq!(read("0", device, "").expires_at, None);
    }

    #[test]
    fn the_watchdog_device_is_read_on_a_node_that_may_not_run_it() {
        let resources = "<primitive id='watchdog' class='stonith' type='fence_watchdog'/>\
                         <primitive id='f' class='stonith' type='fence_x'/>";
        let ban =
            |id| format!("<rsc_location id='no-{id}' rsc='{id}' node='n1' score='-INFINITY'/>");
        let devices = read("10", resources, &(ban("watchdog") + &ban("f"))).devices;
        assert_eq!(devices.iter().map(|device| &*device.id).collect::<Vec<_>>(), ["watchdog"]);
    }

    #[test]
    fn a_node_that_is_not_in_the_cib_yet_has_devices() {
        let resources = "<primitive id='f' class='stonith' type='fence_x'/>";
        assert_eq!(read("0", resources, "").devices.len(), 1);
    }

    #[test]
    fn a_device_has_the_parameters_that_its_start_has() {
        let resources = "<primitive id='f' class='stonith' type='fence_x'>\
            <instance_attributes id='p'><nvpair id='a' name='ip ' value='1'/>\
            <nvpair id='b' name='2nd' value='1'/><nvpair id='c' name='action=on' value='1'/>\
            <nvpair id='d' name='a b' value='1'/></instance_attributes></primitive>";
        let devices = read("0", resources, "").devices;
        assert_eq!(devices[0].params.keys().map(String::as_str).collect::<Vec<_>>(), ["2nd", "ip"]);
    }
}
