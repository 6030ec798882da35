use ha_xml::Document;
use pcmk_proto::fencer::HistoryState::{self, Done, Failed, Pending};
use sched_model::UnpackOptions;

use super::check::CHECK_STALE_MS;
use super::*;
use crate::audit::{Finding, Report, Severity};
use crate::diagnosis::Diagnosis;

/// Two online nodes, with one more cluster option set to true.
fn overview(option: &str) -> Overview {
    overview_with(option, "")
}

fn overview_with(option: &str, sections: &str) -> Overview {
    let online = "in_ccm='true' crmd='online' join='member' expected='member'";
    let text = format!(
        "<cib have-quorum='1' dc-uuid='1'><configuration><crm_config><cluster_property_set id='o'>\
         <nvpair id='v' name='dc-version' value='2'/><nvpair id='x' name='{option}' value='true'/>\
         </cluster_property_set></crm_config>\
         <nodes><node id='1' uname='n1'/><node id='2' uname='n2'/></nodes>{sections}</configuration>\
         <status><node_state id='1' uname='n1' {online}/><node_state id='2' uname='n2' {online}/>\
         </status></cib>"
    );
    let cib = Document::parse(text.as_bytes()).unwrap();
    let options = UnpackOptions { now: 1_800_000_000, ..UnpackOptions::default() };
    Overview::of(&Diagnosis::new(&cib, options).unwrap())
}

/// A sample that never becomes stale.
fn fresh<T>(value: T) -> Sampled<T> {
    Sampled { result: Ok(value), confirmed_ms: u64::MAX }
}

fn checked(findings: Vec<Finding>) -> Dashboard {
    let mut dashboard = Dashboard {
        cib: fresh(overview("stonith-enabled")),
        ring: fresh(RingSample { quorate: true, members: vec![1, 2], ..RingSample::default() }),
        fencing: fresh(Vec::new()),
        controller: fresh(()),
        ..Dashboard::default()
    };
    let state = dashboard.state_to_check(0).unwrap();
    let result = Ok(Report { findings, ..Report::default() });
    dashboard.check = Some(CheckSample { state, began_ms: 0, result });
    dashboard
}

fn finding(severity: Severity, acknowledged: bool) -> Finding {
    let (subject, message, next_step) = ("db".into(), "db is at risk.".into(), String::new());
    Finding { severity, code: "risk", subject, message, next_step, acknowledged }
}

fn history(attempts: &[(&str, &str, HistoryState)]) -> Sampled<Vec<HistoryEntry>> {
    let entries = attempts.iter().zip(0..).map(|(&(target, action, state), time)| HistoryEntry {
        target: target.into(),
        action: action.into(),
        origin: "n1".into(),
        client: "pacemaker-controld".into(),
        delegate: None,
        reason: None,
        state,
        completed: (time, 0),
    });
    fresh(entries.collect())
}

fn scrape(dashboard: &Dashboard) -> String {
    dashboard.metrics(0).to_text(MetricsFormat::Prometheus)
}

#[test]
fn the_verdict_follows_the_findings_that_are_not_acknowledged() {
    for (severity, acknowledged, health, verdict, number) in [
        (Severity::Error, true, Health::Ok, Verdict::Ok, 0),
        (Severity::Warning, false, Health::Ok, Verdict::Warning, 1),
        (Severity::Error, false, Health::Degraded, Verdict::Error, 2),
    ] {
        let dashboard = checked(vec![finding(severity, acknowledged)]);
        let (status, metrics) = (dashboard.status(0), scrape(&dashboard));
        assert_eq!((status.health, status.verdict), (health, verdict));
        assert_eq!(status.message.starts_with("db is at risk."), verdict == Verdict::Error);
        assert_eq!(status.message.contains("(risk)"), !acknowledged);
        assert_eq!(metrics.contains("code=\"risk\""), !acknowledged);
        assert!(metrics.contains(&format!("\nsystole_verdict {number}\n")), "{metrics}");
    }
}

#[test]
fn a_missing_failed_or_outdated_check_is_not_green() {
    let changes: [fn(&mut Dashboard); 5] = [
        |it| it.check = None,
        |it| {
            let error = SampleError::CollectorFailed(Arc::new(std::fmt::Error));
            it.check.as_mut().unwrap().result = Err(error);
        },
        |it| it.cib = fresh(overview("stop-all-resources")),
        |it| it.cib.result.as_mut().unwrap().nodes[1].state = "standby",
        |it| it.fencing = history(&[("n2", "reboot", Done)]),
    ];
    for change in changes {
        let mut dashboard = checked(Vec::new());
        change(&mut dashboard);
        assert_eq!(dashboard.status(0).verdict, Verdict::Unknown);
        assert!(scrape(&dashboard).contains("\nsystole_check_current 0\n"));
    }
    assert_eq!(checked(Vec::new()).status(CHECK_STALE_MS - 1).verdict, Verdict::Ok);
    assert_eq!(checked(Vec::new()).status(CHECK_STALE_MS).verdict, Verdict::Unknown);
}

#[test]
fn outdated_findings_stay_unless_an_acl_may_hide_them() {
    let mut dashboard = checked(vec![finding(Severity::Error, false)]);
    dashboard.cib = fresh(overview("stop-all-resources"));
    let status = dashboard.status(0);
    assert_eq!(status.verdict, Verdict::Error);
    assert!(!status.message.contains("db is at risk"), "{}", status.message);
    dashboard.cib = fresh(overview("enable-acl"));
    assert!(dashboard.status(0).check.is_none() && !scrape(&dashboard).contains("risk"));
}

#[test]
fn failed_fencing_comes_before_quorum_and_findings() {
    let mut dashboard = checked(vec![finding(Severity::Error, false)]);
    dashboard.cib.result.as_mut().unwrap().nodes[1].state = "unclean";
    assert!(dashboard.status(0).message.starts_with("n2 is unclean"));
    dashboard.fencing = history(&[("n1", "off", Failed), ("n2", "off", Failed)]);
    dashboard.ring.result.as_mut().unwrap().quorate = false;
    let status = dashboard.status(0);
    assert_eq!((status.health, status.verdict), (Health::NoQuorum, Verdict::Error));
    assert!(status.message.starts_with("Fencing of n2 has failed"), "{}", status.message);
    assert!(status.message.contains("also failed for n1."), "{}", status.message);
    // n1 is online, and n2 may belong to the quorate partition.
    assert!(status.failed_fencing.iter().all(|it| !it.next_step.contains("--confirm")));
}

#[test]
fn only_a_later_success_resolves_failed_fencing() {
    let failed = ("n2", "reboot", Failed);
    for (attempts, is_red) in [
        ([failed, ("n2", "off", Done)], false),
        ([("n2", "off", Done), failed], true),
        ([failed, ("n2", "reboot", Pending(1))], true),
        ([failed, ("n2", "on", Done)], true),
        ([failed, ("n1", "reboot", Done)], true),
        ([("n2", "off", Done), ("n2", "on", Failed)], true),
        ([("hidden", "off", Failed), ("n2", "off", Done)], false),
    ] {
        let dashboard = Dashboard { fencing: history(&attempts), ..checked(Vec::new()) };
        assert_eq!(dashboard.status(0).verdict == Verdict::Error, is_red, "{attempts:?}");
        assert_eq!(scrape(&dashboard).contains("fencing_failed{node=\"n2\"} 1"), is_red);
    }
}

#[test]
fn a_silent_fencer_does_not_count_as_successful_fencing() {
    let dashboard = Dashboard { fencing: Sampled::default(), ..checked(Vec::new()) };
    assert_eq!(dashboard.status(0).verdict, Verdict::Warning);
    assert!(!scrape(&dashboard).contains("fencing_failed"));
}

#[test]
fn failed_fencing_can_be_acknowledged_unless_recovery_waits_for_it() {
    let (code, subject) = ("fencing-failed", "n2".into());
    let mut dashboard = checked(vec![Finding { code, subject, ..finding(Severity::Error, true) }]);
    dashboard.fencing = history(&[("n2", "off", Failed)]);
    assert_eq!(dashboard.status(0).failed_fencing.len(), 0);
    dashboard.cib.result.as_mut().unwrap().nodes[1].state = "unclean";
    assert_eq!(dashboard.status(0).failed_fencing.len(), 1);
}

#[test]
fn a_finding_does_not_name_a_node_that_an_acl_hides() {
    for (option, shown) in [("enable-acl", "n2, n30, *****."), ("stonith-enabled", "n2, n30, n3.")]
    {
        let dashboard = Dashboard { cib: fresh(overview(option)), ..checked(Vec::new()) };
        let message = "n2, n30, n3.".into();
        let findings = vec![Finding { message, ..finding(Severity::Warning, false) }];
        let mut report = Report { findings, ..Report::default() };
        let nodes = [(2, "n2".into()), (3, "n3".into())].into();
        dashboard.state_to_check(0).unwrap().mask_hidden_nodes(&mut report, &nodes);
        assert_eq!(report.findings[0].message, shown);
    }
}

#[test]
fn the_resources_of_a_standby_site_need_no_attention() {
    let [db, app, ip, other] = ["db", "app", "ip", "other"]
        .map(|id| format!("<primitive id='{id}' class='lsb' type='x'/>"));
    let sections = format!(
        "<resources><group id='g'>{db}{app}</group>{ip}{other}</resources><constraints>\
         <rsc_ticket id='t' rsc='g' ticket='site'/>\
         <rsc_colocation id='c' rsc='ip' with-rsc='g' score='INFINITY'/></constraints>"
    );
    // Without a way to fence, all resources would be unmanaged.
    let rows = overview_with("have-watchdog", &sections).resources;
    let down: Vec<&str> = rows.iter().filter(|it| it.needs_attention).map(|it| &*it.id).collect();
    assert_eq!(down, ["other"]);
}
