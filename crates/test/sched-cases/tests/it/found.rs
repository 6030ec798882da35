//! Regression tests for differences from the reference that campaigns found.

use ha_xml::Document;
use sched_cases::config::NOW;
use sched_model::{Cluster, RscFlags};
use scheduler::{Plan, ScoreLogOptions};

/// A bundle is unique if `replicas-per-host` exceeds 1, even if its network settings allow only one
/// replica on a node.
#[test]
fn a_bundle_for_several_on_a_node_is_unique_without_addresses() {
    for (per_host, unique) in [("1", false), ("2", true)] {
        let text = format!(
            r#"<cib><configuration><crm_config/><nodes/><resources>
              <bundle id="b"><podman image="i" replicas-per-host="{per_host}"/>
                <network control-port="3121"/>
                <primitive id="r" class="ocf" provider="pacemaker" type="Dummy"/>
              </bundle></resources><constraints/></configuration><status/></cib>"#
        );
        let document = Document::parse(text.as_bytes()).expect("a document");
        let cluster = Cluster::unpack_with_options(&document, crate::view(NOW)).expect("a cluster");
        let bundle = cluster.find("b").expect("the bundle");
        assert_eq!(cluster[bundle].is(RscFlags::UNIQUE), unique, "{per_host} on a node");
    }
}

/// The graph's `cluster-delay` is the default if the option is not a valid duration.
#[test]
fn a_delay_that_is_no_duration_is_the_default() {
    for (value, delay) in [("-1", "60s"), ("soon", "60s"), ("20s", "20s"), ("PT1M", "PT1M")] {
        let text = format!(
            r#"<cib><configuration><crm_config><cluster_property_set id="o">
                <nvpair id="d" name="cluster-delay" value="{value}"/>
              </cluster_property_set></crm_config><nodes/><resources/><constraints/>
              </configuration><status/></cib>"#
        );
        let document = Document::parse(text.as_bytes()).expect("a document");
        let cluster = Cluster::unpack_with_options(&document, crate::view(NOW)).expect("a cluster");
        let plan = Plan::make(cluster, ScoreLogOptions::default());
        assert_eq!(&*plan.graph().settings.cluster_delay, delay, "{value}");
    }
}
