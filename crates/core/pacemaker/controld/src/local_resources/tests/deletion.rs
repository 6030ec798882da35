//! Cleanups, deletions, simulated failures and reprobes.

use pcmk_types::ExecStatus;

use super::bench::{Bench, action};
use crate::local_resources::ConnectionResult;

const HISTORY: &str =
    "/cib/status/node_state[@uname='n1']/lrm/lrm_resources/lrm_resource[@id='web']";

/// The entry that represents a claim.
const CLAIM: &str = "cib web_last_0 monitor -1:193";

/// A resource that has a history and no claim.
fn stopped() -> Bench {
    let mut bench = Bench::new().running();
    bench.execute("stop", "");
    bench.exit_agent(0);
    bench.outputs();
    bench
}

#[test]
fn a_cleanup_of_an_active_resource_leaves_its_claim() {
    let mut bench = Bench::new().running();
    bench.send("lrm_delete", "crm_resource", None, &delete());
    let outputs = bench.outputs();
    assert_eq!(outputs[0], CLAIM);
    assert!(outputs[1].starts_with(&format!("cib-delete {HISTORY}[not(")), "{outputs:?}");
    assert!(super::claims::shown_claim(&mut bench).is_some_and(|claim| claim.is_refreshed));
}

fn delete() -> String {
    action("web", "delete", 0, "")
}

#[test]
fn a_cleanup_deletes_the_history_and_triggers_the_scheduler() {
    let mut bench = stopped();
    bench.send("lrm_delete", "crm_resource", None, &delete());
    let done = "tell crm_resource@n2 web_last_0 delete 0:0";
    assert_eq!(
        bench.outputs(),
        [format!("cib-delete {HISTORY}"), done.to_owned(), "refresh".into()]
    );
    assert!(!bench.resources.history(bench.now).to_string().contains("web"));
    // A transition's deletion does not trigger the scheduler.
    bench.execute("delete", "");
    assert_eq!(bench.outputs()[1], "tell tengine@dc web_last_0 delete 0:0");
}

#[test]
fn a_cleanup_ends_the_first_run_of_a_monitor() {
    let mut bench = Bench::new().running();
    bench.execute("monitor", "CRM_meta_interval='10000'");
    bench.send("lrm_delete", "crm_resource", None, &delete());
    bench.exit_agent(0);
    let outputs = bench.outputs();
    let deletion = format!("cib-delete {HISTORY}");
    assert!(outputs.iter().any(|line| line.starts_with(&deletion)), "{outputs:?}");
}

#[test]
fn a_busy_resource_is_deleted_when_its_action_completes() {
    let mut bench = Bench::new().running();
    bench.execute("stop", "");
    bench.outputs();
    bench.send("lrm_delete", "crm_resource", None, &delete());
    assert_eq!(bench.outputs(), [""; 0]);
    bench.exit_agent(0);
    let outputs = bench.outputs();
    assert!(outputs[0].starts_with("tell tengine@dc web_last_0 stop"), "{outputs:?}");
    assert_eq!(outputs[1], format!("cib-delete {HISTORY}"));
    assert_eq!(outputs.last().map(String::as_str), Some("refresh"));
}

#[test]
fn history_deletion_is_subject_to_the_users_acls() {
    let mut bench = stopped();
    bench.send("lrm_delete", "crm_resource", Some("joe"), &delete());
    assert_eq!(bench.outputs(), [format!("cib-delete as joe perhaps {HISTORY}")]);
    let id = *bench.written.last().expect("a request");
    bench.resources.on_cib_reply(bench.now, id, -13);
    assert_eq!(
        bench.outputs(),
        ["tell crm_resource@n2 web_last_failure_0 delete 4:4; web_last_0 delete 4:4"]
    );
    bench.send("lrm_delete", "crm_resource", Some("joe"), &delete());
    let id = *bench.written.last().expect("a request");
    bench.resources.on_cib_reply(bench.now, id, 0);
    assert_eq!(bench.outputs()[1], format!("cib-delete as joe {HISTORY}"));
}

#[test]
fn a_simulated_failure_is_recorded_like_a_real_one() {
    let mut bench = Bench::new().running();
    bench.send("lrm_fail", "crm_resource", None, &action("web", "x", 0, ""));
    let outputs = bench.outputs();
    assert!(
        outputs[0].starts_with("cib web_last_failure_0 asyncmon 0:1 exit-reason=Simulated"),
        "{outputs:?}"
    );
    assert!(outputs[1].starts_with("tell crm_resource@n2 web_last_0 asyncmon 0:0"), "{outputs:?}");
    bench.send("lrm_fail", "crm_resource", Some("joe"), &action("web", "x", 0, ""));
    let outputs = bench.outputs();
    assert_eq!(outputs.len(), 2, "{outputs:?}");
    assert!(outputs[1].contains("4:4 exit-reason=Unprivileged user"), "{outputs:?}");
}

#[test]
fn a_reprobe_clears_the_history_of_all_resources() {
    let mut bench = stopped();
    bench.send("reprobe", "crm_resource", None, "<rsc_op/>");
    assert_eq!(
        bench.outputs(),
        ["cib-delete /cib/status/node_state[@uname='n1']/lrm", "tell crm_resource@n2 "]
    );
    bench.execute("monitor", "probe");
    assert_eq!(bench.exit_agent(7), "web monitor");
    assert!(bench.outputs().last().is_some_and(|line| line.contains("web_last_0 monitor")));
}

#[test]
fn after_a_reprobe_the_id_of_a_stopped_connection_can_have_another_agent() {
    let mut bench = Bench::new();
    let probe = action("web", "monitor", 7, "probe").replace("heartbeat", "pacemaker");
    bench.send("lrm_invoke", "tengine", None, &probe.replace("'Web'", "'remote'"));
    bench.complete_metadata("");
    let result = ConnectionResult { exit: 7, status: ExecStatus::Done, reason: None };
    bench.resources.connection_result(bench.now, "web", 1, result);
    assert!(bench.outputs().iter().any(|line| line.contains("web_last_0 monitor 0:7")));
    bench.send("reprobe", "crm_resource", None, "<rsc_op/>");
    bench.execute("monitor", "probe");
    bench.complete_metadata("");
    assert_eq!(bench.exit_agent(7), "web monitor");
}

/// [LRM-8]
#[test]
fn a_reprobe_is_subject_to_the_users_acls() {
    for (rc, erases) in [(-13, false), (0, true)] {
        let mut bench = stopped();
        bench.send("reprobe", "crm_resource", Some("joe"), "<rsc_op/>");
        let outputs = bench.outputs();
        assert!(matches!(&outputs[..], [it] if it.starts_with("cib-delete as joe perhaps")));
        let id = *bench.written.last().expect("a request");
        bench.resources.on_cib_reply(bench.now, id, rc);
        let outputs = bench.outputs();
        assert_eq!(outputs.iter().any(|it| it.starts_with("cib-delete")), erases, "{outputs:?}");
        let reply = outputs.last().filter(|it| it.starts_with("tell crm_resource@n2 "));
        assert_eq!(reply.map(|it| it.ends_with(" 4:4")), Some(!erases), "{outputs:?}");
    }
}

#[test]
fn names_with_quotes_are_no_expressions() {
    let mut bench = Bench::new();
    let evil = "a&apos;&quot;]|//x[@id=&apos;";
    bench.send("lrm_delete", "crm_resource", Some("joe"), &action(evil, "delete", 0, ""));
    assert!(bench.outputs().iter().all(|line| !line.starts_with("cib")));
}

#[test]
fn failures_are_cleared_in_all_three_places() {
    let mut bench = Bench::new().running();
    bench.execute("monitor", "CRM_meta_interval='10000'");
    bench.exit_agent(7);
    assert!(bench.resources.history(bench.now).to_string().contains("last_failure"));
    bench.outputs();
    let more = "CRM_meta_clear_failure_op='monitor' CRM_meta_clear_failure_interval='10000'";
    let text = action("web", "clear_failcount", 0, more);
    let doc = ha_xml::Document::parse(text.as_bytes()).expect("XML");
    bench.resources.clear_failures(bench.now, doc.root());
    let outputs = bench.outputs();
    assert!(outputs[0].starts_with("ClearFailures"), "{outputs:?}");
    assert!(
        outputs[1].ends_with("[@id='web_last_failure_0' and @operation_key='web_monitor_10000']")
    );
    let left = bench.resources.history(bench.now).to_string();
    assert!(!left.contains("operation_key=\"web_monitor_10000\" operation=\"monitor\" crm-debug-origin=\"build_active_RAs\" id=\"web_last_failure_0\""));
}

/// [LRM-10]
#[test]
fn the_clearing_of_an_earlier_failure_spares_a_new_one() {
    for is_known in [true, false] {
        let mut bench = Bench::new().running();
        bench.execute("monitor", "CRM_meta_interval='10000'");
        bench.exit_agent(7);
        let history = bench.resources.history(bench.now);
        let failure = cib_status::Entry::all_in(history.0.root()).find(|it| it.is_last_failure());
        let (call, changed_s) = failure.map(|it| (it.call_id(), it.changed_s())).unwrap();
        let mark = format!("{}:{}", call.unwrap(), changed_s.unwrap_or(0) - i64::from(!is_known));
        let text = action("web", "clear_failcount", 0, &format!("CRM_meta_known_failure='{mark}'"));
        bench.outputs();
        bench
            .resources
            .clear_failures(bench.now, ha_xml::Document::parse(text.as_bytes()).unwrap().root());
        assert_eq!(bench.outputs().iter().any(|it| it.starts_with("cib-delete")), is_known);
    }
}

#[test]
fn an_action_that_outlasts_a_refresh_leaves_no_entry() {
    let mut bench = Bench::new().running();
    bench.execute("stop", "");
    bench.send("reprobe", "crm_resource", None, "<rsc_op/>");
    bench.outputs();
    bench.exit_agent(0);
    assert_eq!(bench.outputs().last(), Some(&format!("cib-delete {HISTORY}")));
}

/// [CLAIM-18] The scheduler drops a deleted resource whose claim is shown as refreshed.
#[test]
fn only_a_refresh_after_the_deletion_gives_up_a_running_service() {
    let refresh = |bench: &mut Bench, task: &str, removed: &str| {
        let request =
            delete().replacen("<rsc_op", &format!("<rsc_op removed_resources='{removed}'"), 1);
        bench.send(task, "crm_resource", None, &request);
        super::claims::shown_claim(bench).expect("a claim").is_refreshed
    };
    for task in ["lrm_delete", "reprobe"] {
        let mut bench = Bench::new().running();
        assert!(!refresh(&mut bench, task, ""), "{task}");
        assert!(!refresh(&mut bench, task, "web2"), "{task}");
        assert!(refresh(&mut bench, task, "db web"), "{task}");

        let mut bench = Bench::new().running();
        bench.execute("stop", "");
        bench.exit_agent(1);
        assert!(refresh(&mut bench, task, ""), "{task} after a failed stop");
    }
}
