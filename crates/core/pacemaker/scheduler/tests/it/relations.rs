//! Orderings, colocations, groups, tickets and patterns.

use scheduler::ScoreLogEntry;

use crate::cluster::{TestCluster, primitive};

fn without_probes(nodes: usize) -> TestCluster {
    TestCluster::of(nodes).option("enable-startup-probes", "false")
}

/// Whether an action of the graph waits for another.
fn waits(small: &TestCluster, then: &str, first: &str) -> bool {
    let plan = small.plan();
    let graph = plan.graph();
    let number = graph
        .synapses
        .iter()
        .flat_map(|synapse| &synapse.actions)
        .find(|action| &*action.header.key == first)
        .map(|action| action.header.id);
    graph.synapses.iter().any(|synapse| {
        synapse.actions.iter().any(|action| &*action.header.key == then)
            && synapse.inputs.iter().any(|input| match input {
                transition::SynapseInput::Action(id) => Some(*id) == number,
                transition::SynapseInput::Inline(header) => &*header.key == first,
            })
    })
}

#[test]
fn an_order_makes_one_wait_for_the_other() {
    let small = without_probes(1)
        .primitive("a", &[], "")
        .primitive("b", &[], "")
        .constraint(r#"<rsc_order id="o" first="b" then="a"/>"#);
    assert!(waits(&small, "a_start_0", "b_start_0"));
    assert!(!waits(&small, "b_start_0", "a_start_0"));
}

#[test]
fn an_unrunnable_start_blocks_the_resource_ordered_after_it() {
    let small = without_probes(1)
        .primitive("a", &[], "")
        .primitive("b", &[("target-role", "Stopped")], "")
        .constraint(r#"<rsc_order id="o" first="b" then="a"/>"#);
    assert_eq!(small.actions(), Vec::<String>::new());
}

#[test]
fn colocated_resources_are_on_one_node() {
    let small = without_probes(2)
        .primitive("a", &[], "")
        .primitive("b", &[], "")
        .constraint(r#"<rsc_location id="l" rsc="a" node="two" score="10"/>"#)
        .constraint(r#"<rsc_colocation id="c" rsc="b" with-rsc="a" score="INFINITY"/>"#);
    assert_eq!(small.actions(), ["a_start_0 two", "b_start_0 two"]);
}

#[test]
fn anti_colocated_resources_are_on_different_nodes() {
    let small = without_probes(2)
        .primitive("a", &[], "")
        .primitive("b", &[], "")
        .constraint(r#"<rsc_location id="l" rsc="b" node="one" score="10"/>"#)
        .constraint(r#"<rsc_location id="m" rsc="a" node="one" score="10"/>"#)
        .constraint(r#"<rsc_colocation id="c" rsc="b" with-rsc="a" score="-INFINITY"/>"#);
    assert_eq!(small.actions(), ["a_start_0 one", "b_start_0 two"]);
}

#[test]
fn in_a_set_a_member_of_a_clone_is_apart_from_all() {
    // If the set names the primitive, the clone avoids `a` too. It then waits for `a` to be
    // assigned, and does not lower the scores of `a`.
    for (name, score) in [("copies", -70), ("copy", 0)] {
        let copy = primitive("copy", &[], "");
        let small = without_probes(2)
            .resource(&format!(r#"<clone id="copies">{copy}</clone>"#))
            .primitive("a", &[], "")
            .constraint(r#"<rsc_location id="l" rsc="a" node="two" score="10"/>"#)
            .constraint(&format!(
                r#"<rsc_colocation id="c" score="-70"><resource_set id="s">
                <resource_ref id="{name}"/><resource_ref id="a"/></resource_set></rsc_colocation>"#
            ));
        let found = small.plan().score_log().iter().any(|logged| match logged {
            ScoreLogEntry::Score { rsc, node, score: found, .. } => {
                &**rsc == "a" && &**node == "one" && *found == score
            }
            _ => false,
        });
        assert!(found, "{name}");
    }
}

#[test]
fn a_group_starts_in_turn_on_one_node() {
    let members = [primitive("ip", &[], ""), primitive("web", &[], "")].concat();
    let small = without_probes(2)
        .resource(&format!(r#"<group id="site">{members}</group>"#))
        .constraint(r#"<rsc_location id="l" rsc="site" node="two" score="10"/>"#);
    assert_eq!(
        small.actions(),
        ["ip_start_0 two", "site_running_0", "site_start_0", "web_start_0 two"]
    );
    assert!(waits(&small, "web_start_0", "ip_start_0"));
    assert!(waits(&small, "site_running_0", "web_start_0"));
}

#[test]
fn a_lost_ticket_stops_its_dependent_resources() {
    let small = |granted: &str| {
        without_probes(1)
            .primitive("db", &[], "")
            .ran(0, "db", "start", 0)
            .constraint(r#"<rsc_ticket id="t" ticket="site" rsc="db" loss-policy="stop"/>"#)
            .status(&format!(
                r#"<tickets><ticket_state id="site" granted="{granted}" standby="false"/></tickets>"#
            ))
    };
    assert_eq!(small("true").actions(), Vec::<String>::new());
    assert_eq!(small("false").actions(), ["db_stop_0 one"]);
}

#[test]
fn a_pattern_bans_what_it_matches() {
    let small =
        without_probes(1).primitive("web-1", &[], "").primitive("db-1", &[], "").constraint(
            r#"<rsc_location id="l" rsc-pattern="^web-[0-9]+$" node="one" score="-INFINITY"/>"#,
        );
    assert_eq!(small.actions(), ["db-1_start_0 one"]);
}

#[test]
fn patterns_are_posix_extended_expressions() {
    let preferring_two = |id: &str, pattern: &str| {
        let location =
            format!(r#"<rsc_location id="l" rsc-pattern="{pattern}" node="two" score="100"/>"#);
        without_probes(2).primitive(id, &[], "").constraint(&location).actions()
    };
    assert_eq!(preferring_two("web1", r"^web\w+"), ["web1_start_0 two"]);
    let long = "customerportalproductiondatabaseprimaryfile";
    assert_eq!(preferring_two(long, "^([a-z]+-?)+_ip$"), [format!("{long}_start_0 one")]);
    let small = without_probes(2)
        .primitive("webdb1", &[], "")
        .attribute(0, "s-web", "100")
        .attribute(1, "s-webdb", "100")
        .constraint(
            r##"<rsc_location id="l" rsc-pattern="^(web|webdb)"><rule id="r" score-attribute="s-%1">
            <expression id="e" attribute="#uname" operation="defined"/></rule></rsc_location>"##,
        );
    assert_eq!(small.actions(), ["webdb1_start_0 two"]);
}
