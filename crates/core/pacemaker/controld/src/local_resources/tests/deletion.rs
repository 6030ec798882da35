//! Cleanup, removal, failures that are made up, and looking anew.

use super::bench::{Bench, action};

const HISTORY: &str = "//node_state[@uname='n1']/lrm/lrm_resources/lrm_resource[@id='web']";

/// The entry that stands for a claim.
const CLAIM: &str = "cib web_last_0 monitor -1:193";

/// A resource that has a history and no claim.
fn stopped() -> Bench {
    let mut bench = Bench::new().running();
    bench.order("stop", "");
    bench.ends(0);
    bench.heard();
    bench
}

#[test]
fn a_cleanup_of_an_active_resource_leaves_its_claim() {
    let mut bench = Bench::new().running();
    bench.say("lrm_delete", "crm_resource", None, &delete());
    let heard = bench.heard();
    assert_eq!(heard[0], CLAIM);
    assert!(heard[1].starts_with(&format!("cib-delete {HISTORY}[not(")), "{heard:?}");
    assert!(super::claims::shown_claim(&mut bench).is_some_and(|claim| claim.is_refreshed));
}

fn delete() -> String {
    action("web", "delete", 0, "")
}

#[test]
fn a_cleanup_forgets_the_resource_and_has_the_scheduler_look() {
    let mut bench = stopped();
    bench.say("lrm_delete", "crm_resource", None, &delete());
    let done = "tell crm_resource@n2 web_last_0 delete 0:0";
    assert_eq!(bench.heard(), [format!("cib-delete {HISTORY}"), done.to_owned(), "refresh".into()]);
    assert!(!bench.ours.history(bench.now).to_string().contains("web"));
    // A transition knows that it goes on.
    bench.order("delete", "");
    assert_eq!(bench.heard()[1], "tell tengine@dc web_last_0 delete 0:0");
}

#[test]
fn a_cleanup_ends_the_first_run_of_a_monitor() {
    let mut bench = Bench::new().running();
    bench.order("monitor", "CRM_meta_interval='10000'");
    bench.say("lrm_delete", "crm_resource", None, &delete());
    bench.ends(0);
    let heard = bench.heard();
    let deletion = format!("cib-delete {HISTORY}");
    assert!(heard.iter().any(|line| line.starts_with(&deletion)), "{heard:?}");
}

#[test]
fn a_resource_that_is_busy_goes_when_it_is_not() {
    let mut bench = Bench::new().running();
    bench.order("stop", "");
    bench.heard();
    bench.say("lrm_delete", "crm_resource", None, &delete());
    assert_eq!(bench.heard(), [""; 0]);
    bench.ends(0);
    let heard = bench.heard();
    assert!(heard[0].starts_with("tell tengine@dc web_last_0 stop"), "{heard:?}");
    assert_eq!(heard[1], format!("cib-delete {HISTORY}"));
    assert_eq!(heard.last().map(String::as_str), Some("refresh"));
}

#[test]
fn users_delete_what_they_may() {
    let mut bench = stopped();
    bench.say("lrm_delete", "crm_resource", Some("joe"), &delete());
    assert_eq!(bench.heard(), [format!("cib-delete as joe perhaps {HISTORY}")]);
    let id = *bench.written.last().expect("a request");
    bench.ours.cib_answered(bench.now, id, -13);
    assert_eq!(
        bench.heard(),
        ["tell crm_resource@n2 web_last_failure_0 delete 4:4; web_last_0 delete 4:4"]
    );
    bench.say("lrm_delete", "crm_resource", Some("joe"), &delete());
    let id = *bench.written.last().expect("a request");
    bench.ours.cib_answered(bench.now, id, 0);
    assert_eq!(bench.heard()[1], format!("cib-delete as joe {HISTORY}"));
}

#[test]
fn a_made_up_failure_looks_like_a_true_one() {
    let mut bench = Bench::new().running();
    bench.say("lrm_fail", "crm_resource", None, &action("web", "x", 0, ""));
    let heard = bench.heard();
    assert!(
        heard[0].starts_with("cib web_last_failure_0 asyncmon 0:1 exit-reason=Simulated"),
        "{heard:?}"
    );
    assert!(heard[1].starts_with("tell crm_resource@n2 web_last_0 asyncmon 0:0"), "{heard:?}");
    bench.say("lrm_fail", "crm_resource", Some("joe"), &action("web", "x", 0, ""));
    let heard = bench.heard();
    assert_eq!(heard.len(), 2, "{heard:?}");
    assert!(heard[1].contains("4:4 exit-reason=Unprivileged user"), "{heard:?}");
}

#[test]
fn all_are_looked_for_anew() {
    let mut bench = stopped();
    bench.say("reprobe", "crm_resource", None, "<rsc_op/>");
    assert_eq!(
        bench.heard(),
        ["cib-delete //node_state[@uname='n1']/lrm", "tell crm_resource@n2 "]
    );
    bench.order("monitor", "probe");
    assert_eq!(bench.ends(7), "web monitor");
    assert!(bench.heard().last().is_some_and(|line| line.contains("web_last_0 monitor")));
}

#[test]
fn names_with_quotes_are_no_expressions() {
    let mut bench = Bench::new();
    let evil = "a&apos;&quot;]|//x[@id=&apos;";
    bench.say("lrm_delete", "crm_resource", Some("joe"), &action(evil, "delete", 0, ""));
    assert!(bench.heard().iter().all(|line| !line.starts_with("cib")));
}

#[test]
fn failures_are_forgotten_in_all_three_places() {
    let mut bench = Bench::new().running();
    bench.order("monitor", "CRM_meta_interval='10000'");
    bench.ends(7);
    assert!(bench.ours.history(bench.now).to_string().contains("last_failure"));
    bench.heard();
    let more = "CRM_meta_clear_failure_op='monitor' CRM_meta_clear_failure_interval='10000'";
    let text = action("web", "clear_failcount", 0, more);
    let doc = ha_xml::Document::parse(text.as_bytes()).expect("XML");
    bench.ours.clear_failures(bench.now, doc.root());
    let heard = bench.heard();
    assert!(heard[0].starts_with("ClearFailures"), "{heard:?}");
    assert!(
        heard[1].ends_with("[@id='web_last_failure_0' and @operation_key='web_monitor_10000']")
    );
    let left = bench.ours.history(bench.now).to_string();
    assert!(!left.contains("operation_key=\"web_monitor_10000\" operation=\"monitor\" crm-debug-origin=\"build_active_RAs\" id=\"web_last_failure_0\""));
}

#[test]
fn an_action_that_outlasts_a_refresh_leaves_no_entry() {
    let mut bench = Bench::new().running();
    bench.order("stop", "");
    bench.say("reprobe", "crm_resource", None, "<rsc_op/>");
    bench.heard();
    bench.ends(0);
    assert_eq!(bench.heard().last(), Some(&format!("cib-delete {HISTORY}")));
}
