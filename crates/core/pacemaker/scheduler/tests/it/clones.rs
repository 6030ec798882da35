//! Clones, promotable ones, and their notifications.

use crate::cluster::{TestCluster, entry, primitive};
use crate::planned::{PLANNED, changes, location};

fn clone(meta: &[(&str, &str)]) -> String {
    let pairs: String = meta
        .iter()
        .map(|(name, value)| format!(r#"<nvpair id="c-{name}" name="{name}" value="{value}"/>"#))
        .collect();
    format!(
        r#"<clone id="all"><meta_attributes id="c">{pairs}</meta_attributes>{}</clone>"#,
        primitive("each", &[], "")
    )
}

fn without_probes(nodes: usize) -> TestCluster {
    TestCluster::of(nodes).option("enable-startup-probes", "false")
}

#[test]
fn a_clone_runs_on_every_node() {
    assert_eq!(
        without_probes(2).resource(&clone(&[])).actions(),
        ["all_running_0", "all_start_0", "each:0_start_0 one", "each:1_start_0 two"]
    );
}

#[test]
fn clone_max_limits_the_instances() {
    let starts = |max| {
        let small = without_probes(3).resource(&clone(&[("clone-max", max)]));
        small.actions().iter().filter(|action| action.starts_with("each")).count()
    };
    assert_eq!((starts("1"), starts("2")), (1, 2));
}

#[test]
fn the_best_instance_is_promoted() {
    let small = without_probes(2)
        .resource(&clone(&[("promotable", "true")]))
        .ran(0, "each", "start", 0)
        .ran(1, "each", "start", 0)
        .attribute(0, "master-each", "5")
        .attribute(1, "master-each", "10");
    let actions = small.actions();
    let promoted: Vec<_> = actions.iter().filter(|action| action.contains("promote_0 ")).collect();
    assert_eq!(promoted, ["each_promote_0 two"], "{actions:?}");
}

#[test]
fn instances_are_notified() {
    let small =
        without_probes(2).resource(&clone(&[("notify", "true")])).ran(0, "each", "start", 0);
    let actions = small.actions();
    let has_action = |part: &str| actions.iter().any(|action| action.contains(part));
    assert!(has_action("each_pre_notify_start_0 one"), "{actions:?}");
    assert!(has_action("post_notify_start_0 two"), "{actions:?}");
}

#[test]
fn promotion_follows_a_colocation_by_node_attribute() {
    let app = format!(
        r#"<clone id="apps"><meta_attributes id="a"><nvpair id="a1" name="promotable" value="true"/>
        <nvpair id="a2" name="promoted-max" value="4"/></meta_attributes>{}</clone>"#,
        primitive("app", &[], "")
    );
    let mut small =
        without_probes(4).resource(&clone(&[("promotable", "true")])).resource(&app).constraint(
            r#"<rsc_colocation id="site" rsc="apps" rsc-role="Promoted" with-rsc="all"
        with-rsc-role="Promoted" node-attribute="site" score="INFINITY"/>"#,
        );
    for (node, site) in ["a", "A", "b", "b"].into_iter().enumerate() {
        small = small.attribute(node, "site", site).attribute(node, "master-app", "10");
    }
    let actions = small.attribute(0, "master-each", "100").actions();
    let promotions = actions.iter().filter(|action| action.starts_with("app"));
    let mut nodes: Vec<&str> =
        promotions.filter_map(|action| Some(action.split_once("promote_0 ")?.1)).collect();
    nodes.sort_unstable();
    assert_eq!(nodes, ["one", "two"], "{actions:?}");
}

/// [SCHED-105]
#[test]
fn two_instances_do_not_swap_their_nodes() {
    let meta = [("globally-unique", "true"), ("clone-node-max", "2"), ("clone-max", "4")];
    let small = [(0, 0), (1, 1), (2, 0), (3, 1)].into_iter().fold(
        without_probes(4)
            .resource(&clone(&meta))
            .constraint(&location("all", "one", "300"))
            .constraint(&location("all", "two", "INFINITY")),
        |small, (number, node)| {
            let id = format!("each:{number}");
            small.history(node, entry(&id, "start", 0).replacen("each", &id, 1))
        },
    );
    assert!(changes(&small).contains(&"each:2_start_0 two".to_owned()), "upstream swaps them");
    assert_eq!(changes(&small.status(PLANNED)), [""; 0]);
}
