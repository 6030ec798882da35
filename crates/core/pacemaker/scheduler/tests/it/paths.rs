//! Constraints that form exponentially many paths are planned in bounded time [COLOCATION-2].

use crate::cluster::{TestCluster, graph_actions};

const COUNT: usize = 60;

/// A cluster of two nodes with the primitives `r0`, `r1` and so on.
fn resources(count: usize) -> TestCluster {
    let small = TestCluster::of(2).option("enable-startup-probes", "false");
    (0..count).fold(small, |small, number| small.primitive(&format!("r{number}"), &[], ""))
}

fn keep_apart(count: usize) -> String {
    let members: String = (0..count).map(|at| format!(r#"<resource_ref id="r{at}"/>"#)).collect();
    format!(
        r#"<rsc_colocation id="c" score="-100"><resource_set id="s">{members}</resource_set>
        </rsc_colocation>"#
    )
}

fn location(rsc: usize, node: &str, score: &str) -> String {
    format!(r#"<rsc_location id="l{rsc}" rsc="r{rsc}" node="{node}" score="{score}"/>"#)
}

fn is_approximated(plan: &scheduler::Plan) -> bool {
    plan.reports.list().iter().any(|report| report.text.contains("too many paths"))
}

#[test]
fn a_negative_set_without_preferences_is_exact() {
    let plan = resources(30).constraint(&keep_apart(30)).plan();
    assert_eq!((graph_actions(&plan).len(), is_approximated(&plan)), (30, false));
}

#[test]
fn a_negative_set_with_preferences_is_exact_while_it_is_small() {
    for (count, approximated) in [(12, false), (30, true)] {
        let small = (0..count).fold(resources(count), |small, rsc| {
            small.constraint(&location(rsc, "one", "10000")).constraint(&format!(
                r#"<rsc_location id="m{rsc}" rsc="r{rsc}" node="two" score="10000"/>"#
            ))
        });
        let plan = small.constraint(&keep_apart(count)).plan();
        let actions = graph_actions(&plan);
        assert_eq!((actions.len(), is_approximated(&plan)), (count, approximated));
        for node in [" one", " two"] {
            assert!(actions.iter().any(|action| action.ends_with(node)), "{actions:?}");
        }
    }
}

#[test]
fn a_ban_reaches_the_far_end_of_a_chain_of_diamonds() {
    let layer = |at: usize| {
        format!(
            r#"<resource_set id="s{at}" sequential="false"><resource_ref id="r{at}"/>
            <resource_ref id="r{}"/></resource_set>"#,
            at + 1
        )
    };
    let layers: String = (0..COUNT).step_by(2).map(layer).collect();
    let actions = resources(COUNT)
        .constraint(&format!(
            r#"<rsc_colocation id="c" score="INFINITY">{layers}</rsc_colocation>"#
        ))
        .constraint(&location(0, "one", "-INFINITY"))
        .actions();
    assert_eq!(actions.len(), COUNT);
    assert!(actions.iter().all(|action| action.ends_with(" two")), "{actions:?}");
}
