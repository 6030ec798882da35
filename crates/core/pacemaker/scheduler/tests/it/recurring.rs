//! Recurring monitors, and the recovery from their failures.

use ha_xml::{Document, Form};
use sched_model::Cluster;
use scheduler::{Plan, ScoreLogOptions};

use crate::cluster::{entry, graph_actions, primitive, view};
use crate::roles::{clone, cluster, does};

const MONITOR: &str = "<operations><op id='m' name='monitor' interval='10'/></operations>";

/// The history of `app`, whose monitor has succeeded and then found it stopped.
fn failed_monitor() -> String {
    let monitor = |id: &str, rc: i32, at: u32| {
        format!(
            "<lrm_rsc_op id='app_{id}' operation_key='app_monitor_10000' operation='monitor'
            interval='10000' call-id='4' rc-code='{rc}' op-status='0' last-rc-change='{at}'
            op-digest='4811cef7f7f94e3a35a70be7916cb2fd'
            transition-key='2:1:0:0f0f0f0f-0000-0000-0000-000000000000'/>"
        )
    };
    let monitors =
        monitor("monitor_10000", 0, 1_699_999_001) + &monitor("last_failure_0", 7, 1_699_999_100);
    entry("app", "start", 0).replace("</lrm_resource>", &(monitors + "</lrm_resource>"))
}

#[test]
fn a_monitor_is_repeated_if_its_failure_expires_before_the_recovery() {
    let small = cluster(1)
        .primitive("app", &[("failure-timeout", "20s")], MONITOR)
        .history(0, failed_monitor());
    assert_eq!(small.actions(), ["app_monitor_10000 one"]);
}

#[test]
fn a_surplus_instance_gets_no_monitor() {
    let app = primitive("app", &[], &MONITOR.replace("/>", " role='Stopped'/>"));
    let unique = |max| clone("apps", &[("globally-unique", "true"), ("clone-max", max)], &app);
    assert!(does(&cluster(2).resource(&unique("1")), "monitor_10000"));
    assert!(!does(&cluster(2).resource(&unique("0")), "monitor_10000"));
}

#[test]
fn a_node_that_shuts_down_gets_no_monitor() {
    let small = cluster(2).primitive("app", &[], &MONITOR.replace("/>", " role='Stopped'/>"));
    let small = small.ran(0, "app", "start", 0).attribute(0, "shutdown", "1");
    assert_eq!(small.actions(), ["app_start_0 two", "app_stop_0 one", "do_shutdown-one one"]);
}

#[test]
fn a_failure_on_a_remote_node_is_recovered_if_its_host_is_listed_after_it() {
    let connected = entry("far", "start", 0).replace("Nothing", "remote");
    let cib = cluster(2)
        .fencing()
        .option("shutdown-lock", "true")
        .resource("<primitive id='fence' class='stonith' type='fence_dummy'/>")
        .resource("<primitive id='far' class='ocf' provider='pacemaker' type='remote'/>")
        .primitive("app", &[], MONITOR)
        .history(1, connected.replace("systole", "pacemaker"))
        .parsed()
        .to_text(Form::UNFORMATTED);
    let host = "<node_state id=\"1\"";
    let remote = format!(
        "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm id='far'>
        <lrm_resources>{}</lrm_resources></lrm></node_state>{host}",
        failed_monitor()
    );
    let cib = Document::parse(cib.replace(host, &remote).as_bytes()).unwrap();
    let cluster = Cluster::unpack_with_options(&cib, view(1_700_000_000, false)).unwrap();
    let actions = graph_actions(&Plan::make(cluster, ScoreLogOptions::default()));
    assert!(actions.contains(&"app_stop_0 far".into()), "{actions:?}");
}

/// The tests that the mutants are run against.
#[cfg(debug_assertions)]
pub(crate) const RULES: [fn(); 3] = [
    a_monitor_is_repeated_if_its_failure_expires_before_the_recovery,
    a_surplus_instance_gets_no_monitor,
    a_failure_on_a_remote_node_is_recovered_if_its_host_is_listed_after_it,
];

/// [SCHED-149]
#[test]
fn a_resource_whose_start_has_its_own_parameters_is_not_reloaded_after_a_probe() {
    let reloads = |start: &str, status| {
        let inside = format!(
            "<instance_attributes id='i'><nvpair id='p' name='fake' value='new'/></instance_attributes>\
             <operations><op id='s' name='start' interval='0'>{start}</op></operations>"
        );
        let digests =
            "op-force-restart=' state ' op-restart-digest='f2317cad3d54cec5d7d7aa7d0bf35cf8'";
        let probe = crate::cluster::entry("web", "monitor", 0);
        let small = crate::planned::without_probes(1)
            .primitive("web", &[], &inside)
            .history(0, probe.replace("interval=", &format!("{digests} interval=")))
            .status(status);
        let does = |task: &str| small.actions().iter().any(|it| it.starts_with(task));
        assert_ne!(does("web_reload"), does("web_stop"), "{:?}", small.actions());
        does("web_reload")
    };
    let trace = "<instance_attributes id='t'><nvpair id='r' name='trace_ra' value='1'/></instance_attributes>";
    let planned = crate::planned::PLANNED;
    assert_eq!(
        [reloads("", planned), reloads(trace, ""), reloads(trace, planned)],
        [true, true, false]
    );
}
