//! Actions of transitions, from the order to the history.

use super::bench::{AGENT, Bench, action};
use crate::local_resources::Output;
use crate::local_resources::op::{Agent, Op};

/// Of entries of actions that do not recur.
const LISTS: &str = "op-force-restart=root op-secure-params=key";

#[test]
fn an_agent_is_asked_what_it_is_while_it_starts() {
    let mut bench = Bench::new();
    bench.order("start", "port='80'");
    assert_eq!(
        bench.heard(),
        ["describe /usr/lib/ocf/resource.d/heartbeat/Web", "cib web_last_0 start -1:193"]
    );
    assert_eq!(bench.ends(0), "web start");
    // The entry needs to know which parameters are private.
    assert_eq!(bench.heard(), [""; 0]);
    assert!(!bench.ours.wind_down(bench.now).is_over());
    bench.describes(AGENT);
    assert_eq!(bench.heard(), [format!("cib web_last_0 start 0:0 {LISTS}")]);
    assert!(bench.ours.wind_down(bench.now).is_over());
}

#[test]
fn an_agent_that_says_nothing_costs_only_the_lists() {
    let mut bench = Bench::new();
    bench.order("start", "");
    bench.ends(0);
    bench.describes("what?");
    let heard = bench.heard();
    assert!(heard.iter().any(|line| line.starts_with("log Unable to update metadata")));
    assert_eq!(heard.last().map(String::as_str), Some("cib web_last_0 start 0:0"));
}

#[test]
pub(super) fn what_is_asked_of_a_resource_is_done_in_that_order() {
    let mut bench = Bench::new().running();
    bench.order("start", "");
    bench.order("stop", "");
    assert_eq!((bench.ends(0), bench.ends(0)), ("web start".into(), "web stop".into()));
    let mut bench = Bench::new();
    // Nobody knows yet by which name the agent reloads.
    for task in ["reload", "stop", "start"] {
        bench.order(task, "");
    }
    bench.describes(AGENT);
    assert_eq!([(); 3].map(|()| bench.ends(0)), ["web reload-agent", "web stop", "web start"]);
}

#[test]
fn a_failure_is_there_twice_and_stays() {
    let mut bench = Bench::new().running();
    bench.order("monitor", "CRM_meta_interval='10000'");
    bench.ends(0);
    bench.heard();
    bench.pass(10_000);
    bench.ends(7);
    let reason = "exit-reason=so it is op-secure-params=key";
    assert_eq!(bench.heard(), [format!("cib web_last_failure_0 monitor 0:7 {reason}")]);
    bench.order("stop", "");
    bench.ends(1);
    let reason = "1 0:1 exit-reason=so it is";
    let heard = bench.heard();
    let last = heard.last().expect("an entry");
    assert!(last.starts_with("cib web_last_failure_0 stop"), "{last}");
    assert!(
        last.contains("; web_last_0 stop") && last.ends_with("exit-reason=so it is"),
        "{reason} {last}"
    );
}

#[test]
fn a_stop_gets_what_the_start_got() {
    let mut bench = Bench::new().running();
    bench.order("stop", "port='8080' root='/b'");
    bench.settle();
    let env = &bench.agents[0].env;
    let value = |wanted: &str| env.iter().find(|(name, _)| name == wanted).map(|(_, v)| v.as_str());
    assert_eq!((value("OCF_RESKEY_port"), value("OCF_RESKEY_root")), (Some("80"), Some("/a")));
    assert_eq!(value("OCF_RESKEY_CRM_meta_timeout"), Some("20000"));
}

#[test]
fn a_reload_has_the_name_that_the_agent_knows_and_is_recorded_as_a_start() {
    let mut bench = Bench::new().running();
    bench.order("reload", "port='81'");
    // It may have been replaced since.
    bench.describes(AGENT);
    assert_eq!(bench.ends(0), "web reload-agent");
    let heard = bench.heard();
    assert_eq!(heard.last(), Some(&format!("cib web_last_0 start 0:0 {LISTS}")));
    let old = AGENT.replace("1.1", "1.0").replace("reload-agent", "reload");
    let mut bench = Bench::new();
    bench.order("reload-agent", "");
    assert_eq!(bench.agents.len(), 0);
    bench.describes(&old);
    assert_eq!(bench.ends(0), "web reload");
}

#[test]
fn recurring_actions_end_before_the_resource_changes() {
    let mut bench = Bench::new().running();
    bench.order("monitor", "CRM_meta_interval='10000'");
    bench.ends(0);
    bench.heard();
    bench.order("stop", "");
    assert_eq!(bench.ends(0), "web stop");
    assert_eq!(
        bench.heard(),
        ["cib web_last_0 stop -1:193", "cib web_last_0 stop 0:0"],
        "the entry of the monitor is the scheduler's to delete"
    );
}

#[test]
fn a_cancelled_actions_entry_goes_with_it() {
    let cancel = "CRM_meta_operation='monitor' CRM_meta_interval='10000'";
    let mut bench = Bench::new().running();
    bench.order("monitor", "CRM_meta_interval='10000'");
    bench.ends(0);
    bench.heard();
    bench.order("cancel", cancel);
    let entry = "<lrm_rsc_op call-id=\"5\" transition-key=\"4:2:0:dc\" id=\"web_monitor_10000\"/>";
    assert_eq!(bench.heard(), [format!("cib-delete {entry}")]);
    // Nobody knows of it any more: the transition is told so.
    bench.order("cancel", cancel);
    let heard = bench.heard();
    assert!(heard[0].starts_with("cib-delete /cib/status/node_state[@uname='n1']"), "{heard:?}");
    assert!(heard[1].starts_with("tell tengine@dc web_monitor_10000 monitor"), "{heard:?}");
}

/// [LRM-17]
#[test]
fn a_delayed_monitor_is_confirmed_at_once_and_leaves_no_pending_entry() {
    let mut bench = Bench::new().running();
    let delayed = "CRM_meta_interval='10000' CRM_meta_start_delay='30000'";
    bench.order("monitor", delayed);
    let is_confirmation = |it: &String| it.starts_with("tell tengine@dc web_monitor_10000");
    assert!(bench.heard().iter().any(is_confirmation));
    // A second request leaves the monitor and its entry alone.
    bench.order("monitor", delayed);
    assert!(matches!(&bench.heard()[..], [only] if is_confirmation(only)));
    bench.order("stop", "");
    let is_deletion = |it: &String| it.starts_with("cib-delete <lrm_rsc_op call-id=\"-1\"");
    assert!(bench.heard().iter().any(is_deletion));
}

#[test]
fn a_transition_hears_of_the_end_of_what_had_failed() {
    let mut bench = Bench::new().running();
    bench.order("monitor", "CRM_meta_interval='10000'");
    bench.ends(1);
    bench.heard();
    bench.order("cancel", "CRM_meta_operation='monitor' CRM_meta_interval='10000'");
    let heard = bench.heard();
    assert_eq!(heard.len(), 2, "{heard:?}");
    assert!(heard[1].starts_with("tell tengine@dc "), "{heard:?}");
}

/// [LRM-16]
#[test]
pub(super) fn a_degraded_result_is_deleted_with_its_monitor() {
    for (code, is_deleted) in [(190, true), (191, true), (1, false)] {
        let mut bench = Bench::new().running();
        bench.order("monitor", "CRM_meta_interval='10000'");
        bench.ends(code);
        bench.heard();
        bench.order("cancel", "CRM_meta_operation='monitor' CRM_meta_interval='10000'");
        let heard = bench.heard();
        let deletes = |it: &String| it.starts_with("cib-delete") && it.contains("last_failure_0");
        assert_eq!(heard.iter().any(deletes), is_deleted, "{heard:?}");
        assert!(heard.iter().any(|it| it.starts_with("tell tengine@dc ")), "{heard:?}");
    }
}

#[test]
fn notifications_are_answered_and_never_recorded() {
    let mut bench = Bench::new().running();
    let what = "CRM_meta_notify_type='pre' CRM_meta_notify_operation='stop'";
    bench.order("notify", what);
    bench.ends(1);
    assert_eq!(bench.heard(), ["tell tengine@dc web_pre_notify_stop_0 notify 0:0"]);
}

#[test]
pub(super) fn nothing_begins_in_a_node_that_leaves_or_has_no_cluster() {
    let mut bench = Bench::new().running();
    bench.stand(|standing| standing.is_leaving = true);
    bench.order("start", "");
    let heard = bench.heard();
    assert!(heard[0].contains("9:1 exit-reason=Not attempting start"), "{heard:?}");
    bench.stand(|standing| standing.is_settled = false);
    bench.order("promote", "");
    let heard = bench.heard();
    assert!(heard[0].contains("exit-reason=Controller cannot attempt"), "{heard:?}");
    bench.order("stop", "");
    assert_eq!(bench.ends(0), "web stop");
}

#[test]
fn a_resource_that_says_too_little_is_refused() {
    let mut bench = Bench::new();
    let text = "<rsc_op operation='start' transition-key='1:1:0:dc'><primitive id='x' class='ocf' \
                type='Web'/><attributes/></rsc_op>";
    bench.say("lrm_invoke", "tengine", None, text);
    let heard = bench.heard().join("\n");
    assert!(heard.contains("4:6 exit-reason=Invalid resource definition"), "{heard}");
}

#[test]
fn a_remote_node_hosts_no_connection() {
    let mut bench = Bench::new();
    bench.ours.node.is_remote = true;
    for (task, more, ends) in [
        ("monitor", "probe", "r_last_0 monitor 0:7"),
        ("start", "", "r_last_failure_0 start 7:5 exit-reason=A remote node cannot host"),
        ("stop", "", "r_last_0 stop 0:0"),
    ] {
        let expected = if more.is_empty() { 0 } else { 7 };
        let text = action("r", task, expected, more).replace("heartbeat", "pacemaker");
        bench.say("lrm_invoke", "tengine", None, &text.replace("'Web'", "'remote'"));
        let heard = bench.heard();
        assert!(heard.iter().any(|line| line.contains(ends)), "{task}: {heard:?}");
    }
    assert!(bench.agents.is_empty());
}

#[test]
fn a_stop_does_not_overtake_the_start_that_waits_for_metadata() {
    let mut bench = Bench::new();
    for task in ["start", "stop"] {
        bench.order(task, "");
        bench.ends(0);
    }
    bench.describes(AGENT);
    let ends: Vec<_> = bench.heard().into_iter().filter(|line| line.contains(" 0:0")).collect();
    assert_eq!(ends, ["cib web_last_0 start 0:0", "cib web_last_0 stop 0:0"]);
}

#[test]
fn a_stop_gets_the_parameters_that_a_probe_found_active() {
    for (found, port) in [(0, "80"), (8, "80"), (1, "8080")] {
        let mut bench = Bench::new();
        bench.order("monitor", "probe port='80'");
        bench.describes(AGENT);
        bench.ends(found);
        bench.order("stop", "port='8080'");
        bench.settle();
        let wanted = ("OCF_RESKEY_port".to_owned(), port.to_owned());
        assert!(bench.agents[0].env.contains(&wanted), "probe result {found}");
    }
}

#[test]
fn metadata_is_read_in_the_inherited_environment() {
    let mut ours = Bench::new().ours;
    let variables = [("PATH", "/opt/bin"), ("OCF_RA_PATH", "/opt/ocf")]
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
    ours.inherit_environment(&variables);
    ours.ask_agent(&Agent { class: "ocf".into(), provider: Some("p".into()), name: "Web".into() });
    let Some(Output::Describe(question)) = ours.poll_output() else { panic!("no agent is run") };
    let spawn = &question.programs[0];
    let paths: Vec<_> = spawn.env.iter().filter(|(name, _)| name == "PATH").collect();
    assert_eq!((spawn.program.as_str(), paths), ("/opt/ocf/p/Web", vec![&variables[0]]));
}

#[test]
fn only_the_last_lines_of_a_long_output_are_logged() {
    let bench = Bench::new();
    let (mut ours, now) = (bench.ours, bench.now);
    let output = Some("y\n".repeat(5000) + "the cause\n");
    let op = Op { rsc: "web".into(), action: "stop".into(), exit: 1, output, ..Op::default() };
    ours.ended(now, op, None, None);
    let lines: Vec<String> = std::iter::from_fn(|| ours.poll_output())
        .filter_map(|output| match output {
            Output::Log { text, .. } if text.starts_with("web_stop_0@n1") => Some(text),
            _ => None,
        })
        .collect();
    assert_eq!(lines.len(), 1001);
    assert!(lines[0].ends_with("4001 more lines; only the last 1000 are logged"));
    assert!(lines[1000].ends_with("output [ the cause ]"));
}

/// [LRM-6], [LRM-13]
#[test]
pub(super) fn an_action_on_an_instance_gets_its_parameters() {
    let firsts = [("start", 0), ("start", 1), ("migrate_from", 0)];
    for ((first, code), is_queued) in firsts.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        for then in ["stop", "demote", "notify"] {
            let mut bench = Bench::new();
            bench.order(first, "port='80'");
            bench.describes(AGENT);
            if !is_queued {
                bench.ends(code);
            }
            bench.order(then, "port='8080'");
            if is_queued {
                bench.ends(code);
            }
            bench.settle();
            let wanted = ("OCF_RESKEY_port".to_owned(), "80".to_owned());
            assert!(bench.agents[0].env.contains(&wanted), "{then} after {first} with {code}");
        }
    }
}

/// [LRM-14]
#[test]
pub(super) fn notifications_run_during_a_join() {
    let mut bench = Bench::new().running();
    bench.stand(|standing| (standing.is_settled, standing.is_leaving) = (false, true));
    bench.order("notify", "");
    assert_eq!(bench.ends(0), "web notify");
}

/// [LRM-15]
#[test]
pub(super) fn a_reload_keeps_the_role_in_the_history() {
    let mut bench = Bench::new().running();
    for (change, recorded) in [("promote", "promote"), ("demote", "start")] {
        bench.order(change, "");
        bench.ends(0);
        for _ in 0..2 {
            bench.order("reload", "port='81'");
            bench.describes(AGENT);
            bench.ends(0);
            assert_eq!(bench.heard().pop(), Some(format!("cib web_last_0 {recorded} 0:0 {LISTS}")));
        }
    }
}

/// [LRM-13]
#[test]
fn a_stop_does_not_get_the_parameters_that_a_start_rejected() {
    for (code, port) in [(1, "bad"), (2, "80"), (5, "80"), (6, "80")] {
        let mut bench = Bench::new();
        bench.order("start", "port='80'");
        bench.describes(AGENT);
        bench.ends(0);
        bench.order("stop", "port='bad'");
        bench.ends(0);
        bench.order("start", "port='bad'");
        bench.describes(AGENT);
        bench.ends(code);
        bench.order("stop", "port='bad'");
        bench.settle();
        let wanted = ("OCF_RESKEY_port".to_owned(), port.to_owned());
        assert!(bench.agents[0].env.contains(&wanted), "the start returned {code}");
    }
}
