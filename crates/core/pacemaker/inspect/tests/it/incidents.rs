//! Incidents from staged journals and logs. The simulator's stack `incidents` covers random faults.

mod attributes;
mod cleanups;
mod guests;
mod reboots;

use event_journal::{
    Action, ActionResult, Decision, Event, Fencing, NodeServices, RingChange, RingMember,
};
use inspect::failover::parse_log;
use inspect::incidents::{self, Entry, Fact, Incident, Outcome, ServiceState};
use pcmk_types::{ExecStatus, ocf};

#[derive(Default)]
struct Journals(Vec<Entry>);

impl Journals {
    /// A cluster in which `web` has been running on n2 since second 1.
    fn with_web_on_n2() -> Self {
        let mut this = Self::default();
        this.action(0, "n2", "start", ocf::OK);
        this
    }

    fn add(&mut self, time_s: i64, node: &str, event: Event) {
        self.0.push(Entry { time_ms: time_s * 1000, node: node.into(), fact: Fact::Event(event) });
    }

    /// An action on `web` that takes one second.
    fn action(&mut self, time_s: i64, node: &str, task: &str, exit: i32) {
        self.action_on("web", time_s, node, task, exit);
    }

    fn action_on(&mut self, resource: &str, time_s: i64, node: &str, task: &str, exit: i32) {
        let action = Action {
            resource: resource.into(),
            task: task.into(),
            node: node.into(),
            key: time_s.try_into().unwrap(),
            ..Action::default()
        };
        let result = ActionResult {
            duration_ms: 1000,
            ..ActionResult::new(ExecStatus::Done, exit, ocf::OK)
        };
        self.add(time_s, node, Event::ActionStarted(action.clone()));
        self.add(time_s + 1, node, Event::ActionFinished(action, result));
    }

    /// `node` loses `other`, which it has last heard at second 100.
    fn loses(&mut self, time_s: i64, node: &str, other: &str, quorate: bool) {
        let change = RingChange {
            joined: Vec::new(),
            left: Vec::new(),
            failed: vec![RingMember { id: 9, name: Some(other.into()) }],
            last_rotation_ms: u64::try_from(time_s - 100).unwrap() * 1000,
            suspected_ms: 1000,
        };
        self.add(time_s, node, Event::Membership(change));
        self.add(time_s, node, Event::Quorum { quorate, members: 1 });
        self.add(
            time_s,
            node,
            Event::NodeState { node: other.into(), id: Some(9), is_member: false },
        );
    }

    fn fences(&mut self, time_s: i64, target: &str, is_ok: bool) {
        let (target, client) = (target.to_owned(), "pacemaker-controld.1".to_owned());
        let request =
            Event::FencingRequested { target: target.clone(), action: "off".into(), client };
        self.add(time_s, "n1", request);
        let result = if is_ok { "OK" } else { "No such device" }.into();
        let fencing = Fencing { target, is_ok, result, ..Fencing::default() };
        self.add(time_s + 1, "n1", Event::FencingFinished(fencing));
    }

    fn incidents(self) -> Vec<Incident> {
        incidents::incidents(self.0, 200_000, false)
    }

    fn only_incident(self) -> Incident {
        let mut all = self.incidents();
        assert_eq!(all.len(), 1, "{all:#?}");
        all.remove(0)
    }
}

#[test]
fn the_side_without_quorum_is_lost_even_if_it_reports_first() {
    let mut journals = Journals::with_web_on_n2();
    journals.loses(105, "n2", "n1", false);
    journals.loses(110, "n1", "n2", true);
    journals.fences(110, "n2", true);
    journals.action(113, "n1", "start", ocf::OK);
    assert_eq!(
        journals.only_incident().headline("It"),
        "It took 14.000 s at most. Cause: Node n2 is lost (n2 kept running, but lost contact with the \
         others). n2 was fenced. web was down for 2.000 s to 14.000 s, and was recovered on n1."
    );
}

#[test]
fn a_split_explains_a_stop_although_another_side_is_idle() {
    let mut journals = Journals::with_web_on_n2();
    journals.loses(105, "n1", "n2", false);
    journals.loses(105, "n2", "n1", false);
    journals.add(106, "n1", Event::DcIdle);
    journals.action(108, "n2", "stop", ocf::OK);
    let summary = journals.only_incident().summary();
    assert!(summary.starts_with("Cause: The cluster split"), "{summary}");
}

#[test]
fn a_paused_node_is_lost_although_both_sides_have_quorum() {
    let mut journals = Journals::with_web_on_n2();
    journals.loses(105, "n1", "n2", true);
    journals.add(120, "n2", Event::Paused { ms: 19_500 });
    journals.loses(121, "n2", "n1", true);
    let summary = journals.only_incident().summary();
    assert!(summary.starts_with("Cause: Node n2 is lost (Corosync on n2 was paused"), "{summary}");
}

/// [JOURNAL-4] The healthy n1 has no record, and n2 has the better standing of the paused nodes.
#[test]
fn a_paused_node_blames_no_other_even_if_it_prevails() {
    let mut journals = Journals::with_web_on_n2();
    journals.add(118, "n3", Event::Paused { ms: 17_500 });
    journals.loses(119, "n3", "n2", false);
    journals.add(120, "n2", Event::Paused { ms: 19_500 });
    journals.loses(121, "n2", "n3", true);
    journals.loses(121, "n2", "n1", true);
    let incident = journals.only_incident();
    assert_eq!(incident.cause.to_string(), "Nodes n2, n3 are lost");
}

#[test]
fn an_isolated_node_blames_no_other_and_does_not_know_the_outcome() {
    let mut journals = Journals::with_web_on_n2();
    journals.loses(105, "n2", "n1", false);
    journals.action(106, "n2", "stop", ocf::OK);
    let incident = journals.only_incident();
    assert_eq!(incident.cause.to_string(), "n2 lost contact with n1 and had no quorum");
    assert_eq!((incident.outcome, incident.services[0].min_ms), (Outcome::Unknown, 0));
}

/// [JOURNAL-7] `web` fails and is stopped. Its node cannot write its journal from then on.
#[test]
fn a_start_that_a_full_disk_may_have_hidden_leaves_the_state_unknown() {
    let state = |until_ms, later: &dyn Fn(&mut Journals)| {
        let mut journals = Journals::with_web_on_n2();
        journals.action(100, "n2", "monitor", ocf::UNKNOWN_ERROR);
        journals.action(102, "n2", "stop", ocf::OK);
        let fact = Fact::Unrecorded { until_ms };
        journals.0.push(Entry { time_ms: 103_000, node: "n2".into(), fact });
        later(&mut journals);
        journals.incidents()[0].services[0].state
    };
    assert_eq!(state(103_000, &|_| {}), ServiceState::Down);
    assert_eq!(state(i64::MAX, &|_| {}), ServiceState::Unknown);
    let has_witness = |journals: &mut Journals| journals.add(110, "n1", Event::DcIdle);
    assert_eq!(state(i64::MAX, &has_witness), ServiceState::Down);
    for (started, expected) in [(&["web"][..], ServiceState::Recovered), (&[], ServiceState::Down)]
    {
        let lists = |journals: &mut Journals| {
            let started = started.iter().map(ToString::to_string).collect();
            let node =
                NodeServices { node: "n2".into(), is_online: true, started, promoted: vec![] };
            journals.add(
                160,
                "n2",
                Event::Services {
                    nodes: vec![node],
                    fence_devices: vec![],
                    bundles: None,
                    containers: [].into(),
                },
            );
        };
        assert_eq!(state(150_000, &lists), expected);
    }
}

#[test]
fn failed_fencing_is_named_first_and_keeps_the_incident_pending() {
    let mut journals = Journals::with_web_on_n2();
    journals.loses(105, "n1", "n2", true);
    journals.fences(106, "n2", false);
    let headline = journals.only_incident().headline("It");
    let expected = "It has not finished. Cause: Node n2 is lost. Fencing of n2 has failed: No such";
    assert!(headline.starts_with(expected), "{headline}");
}

#[test]
fn a_node_that_returns_and_is_fenced_anyway_is_one_incident() {
    let mut journals = Journals::with_web_on_n2();
    journals.loses(101, "n1", "n2", true);
    journals.add(101, "n1", Event::DcBusy { is_recheck: false });
    let (target, client) = ("n2".to_owned(), "pacemaker-controld.1".to_owned());
    let request = Event::FencingRequested { target: target.clone(), action: "off".into(), client };
    journals.add(101, "n1", request);
    let n2 = vec![RingMember { id: 9, name: Some("n2".into()) }];
    let change = |joined, failed| {
        let left = Vec::new();
        Event::Membership(RingChange {
            joined,
            left,
            failed,
            last_rotation_ms: 1000,
            suspected_ms: 0,
        })
    };
    journals.add(103, "n1", change(n2.clone(), Vec::new()));
    journals.add(107, "n1", change(Vec::new(), n2));
    journals.add(
        107,
        "n1",
        Event::FencingFinished(Fencing { target, is_ok: true, ..Fencing::default() }),
    );
    journals.action(108, "n1", "start", ocf::OK);
    assert_eq!(journals.only_incident().fenced, ["n2"]);
}

#[test]
fn the_loss_of_a_node_after_a_failed_stop_is_not_a_second_incident() {
    let mut journals = Journals::with_web_on_n2();
    journals.add(95, "n1", Event::DcBusy { is_recheck: false });
    let changes = vec!["created rsc_location cli-ban-web-on-n2".into()];
    let (user, client, origin) = (Some("ann".into()), "crm_resource".into(), "n1".into());
    journals.add(95, "n1", Event::ConfigChanged { user, client, origin, changes });
    journals.action(96, "n2", "stop", ocf::UNKNOWN_ERROR);
    journals.fences(99, "n2", true);
    journals.loses(105, "n1", "n2", true);
    journals.action(106, "n1", "start", ocf::UNKNOWN_ERROR);
    journals.action(108, "n1", "stop", ocf::OK);
    journals.add(110, "n1", Event::DcIdle);
    assert_eq!(
        journals.only_incident().headline("It"),
        "It has left a service down. Cause: Configuration change by ann (crm_resource on n1): \
         created rsc_location cli-ban-web-on-n2. Stop of web on n2 failed: error. Start of web on \
         n1 failed: error. n2 was fenced. web is still down, so far for 97.000 s to 104.000 s."
    );
}

#[test]
fn logs_alone_give_an_incident_with_its_detection_time() {
    let controller =
        |time, text| format!("Jan  1 {time} n1 pacemaker-controld [1] (f) \tnotice: {text}\n");
    let log = [
        "Jan  1 00:00:10.000 [2] n1 corosync notice  [TOTEM ] A processor failed, forming new \
         configuration: token timed out (4000ms), waiting 4800ms for consensus.\n"
            .to_owned(),
        controller("00:00:15.000", "Node n2 state is now lost | nodeid=2 previous=member"),
        "Jan  1 00:00:15.100 n1 pacemaker-schedulerd[3] (f) \tnotice: Actions: Move web ( n2 -> n1 )\n"
            .to_owned(),
        controller("00:00:16.000", "Initiating start operation web_start_0 locally on n1"),
        controller("00:00:17.000", "Result of start operation for web on n1: ok"),
        controller("00:00:17.100", "State transition S_TRANSITION_ENGINE -> S_IDLE"),
    ];
    let entries = parse_log(&log.concat())
        .into_iter()
        .flat_map(|it| incidents::from_log(it.time.0.cast_signed(), &it.logged_by, it.event));
    assert_eq!(
        Journals(entries.collect()).only_incident().summary(),
        "Cause: Node n2 is lost. web was down for up to 12.000 s, and was recovered on n1."
    );
}

#[test]
fn a_planned_stop_is_not_charged_to_a_later_failed_start() {
    let mut journals = Journals::with_web_on_n2();
    journals.action(10, "n2", "stop", ocf::OK);
    journals.add(12, "n1", Event::DcIdle);
    journals.action(100, "n2", "start", ocf::UNKNOWN_ERROR);
    journals.action(102, "n1", "start", ocf::OK);
    let lengths: Vec<_> = journals.incidents().iter().map(|it| it.services[0].max_ms).collect();
    assert_eq!(lengths, [Some(93_000), Some(3000)]);
}

#[test]
fn a_monitor_failure_begins_at_the_previous_run_even_in_the_same_millisecond() {
    let mut journals = Journals::with_web_on_n2();
    let (resource, task, node) = ("web".into(), "monitor".into(), "n2".into());
    let monitor = Action { resource, task, node, interval_ms: 10_000, ..Action::default() };
    let result = ActionResult::new(ExecStatus::Done, ocf::NOT_RUNNING, ocf::OK);
    journals.add(50, "n2", Event::ActionFinished(monitor, result));
    let changed = Event::MonitorChanged { resource: "web".into(), previous_run_ms: 12_000 };
    journals.add(50, "n2", changed);
    journals.action(51, "n2", "start", ocf::OK);
    let service = journals.only_incident().services.remove(0);
    assert_eq!((service.min_ms, service.max_ms), (1000, Some(14_000)));
}

#[test]
fn one_log_does_not_show_whether_a_stopped_service_runs_elsewhere() {
    let line = "Jan  1 00:00:17.000 n1 pacemaker-controld [1] (f) \tnotice: Result of stop \
                operation for web on n1: ok";
    let logged = parse_log(line).remove(0);
    let entries = incidents::from_log(17_000, "n1", logged.event);
    let outcome = |is_partial| incidents::incidents(entries.clone(), 60_000, is_partial)[0].outcome;
    assert_eq!((outcome(false), outcome(true)), (Outcome::Stopped, Outcome::Unknown));
}

#[test]
fn a_live_migration_is_no_outage_even_if_its_result_is_recorded_late() {
    let mut journals = Journals::with_web_on_n2();
    journals.action(10, "n2", "migrate_to", ocf::OK);
    journals.action(12, "n2", "stop", ocf::OK);
    journals.action(12, "n1", "migrate_from", ocf::OK);
    assert_eq!(journals.incidents(), []);
}

#[test]
fn an_outage_does_not_wait_for_the_stop_on_a_migrations_source() {
    for has_arrived in [true, false] {
        let mut journals = Journals::with_web_on_n2();
        journals.action(10, "n2", "migrate_to", ocf::OK);
        if has_arrived {
            journals.action(12, "n1", "migrate_from", ocf::OK);
            journals.action(14, "n1", "stop", ocf::OK);
        }
        journals.action(30, "n2", "stop", ocf::OK);
        journals.action(32, "n2", "start", ocf::OK);
        let incidents = journals.incidents();
        let longest = incidents.iter().flat_map(|it| &it.services).map(|it| it.max_ms).max();
        assert!(longest.flatten() > Some(17_000), "{has_arrived}: {longest:?}");
    }
}

#[test]
fn a_service_that_is_found_on_its_source_has_not_departed() {
    let mut journals = Journals::with_web_on_n2();
    for (time_s, task) in [(10, "migrate_to"), (20, "monitor"), (100, "stop"), (102, "start")] {
        journals.action(time_s, "n2", task, ocf::OK);
    }
    let incidents = journals.incidents();
    let longest = incidents.iter().flat_map(|it| &it.services).map(|it| it.max_ms).max();
    assert!(longest.flatten().is_some_and(|ms| ms < 10_000), "{longest:?}");
}

#[test]
fn a_node_that_leaves_and_joins_while_the_first_rings_merge_is_not_lost() {
    let lost_nodes = |second_change_s| {
        let (mut journals, n2) =
            (Journals::default(), RingMember { id: 2, name: Some("n2".into()) });
        for (time_s, failed) in [(10, Vec::new()), (second_change_s, vec![n2.clone()])] {
            let (joined, left) = (vec![n2.clone()], Vec::new());
            let change = RingChange { joined, left, failed, last_rotation_ms: 5, suspected_ms: 4 };
            journals.add(time_s, "n1", Event::Membership(change));
        }
        journals.incidents().len()
    };
    assert_eq!([lost_nodes(10), lost_nodes(60)], [0, 1]);
}

#[test]
fn a_dc_that_is_fenced_for_a_failed_stop_is_not_a_second_incident() {
    let mut journals = Journals::with_web_on_n2();
    journals.action(98, "n2", "stop", ocf::UNKNOWN_ERROR);
    journals.loses(105, "n1", "n2", true);
    journals.fences(106, "n2", true);
    let summary = journals.only_incident().summary();
    assert!(summary.contains("Stop of web on n2 failed: error. n2 was fenced"), "{summary}");
}

/// The files have the journals of all daemons of three real nodes, in version 1 of the format.
#[test]
fn stored_journals_keep_their_meaning() {
    let mut entries = Vec::new();
    for (node, bytes) in [
        ("n1", &include_bytes!("../journals/n1.events")[..]),
        ("n2", include_bytes!("../journals/n2.events")),
        ("n3", include_bytes!("../journals/n3.events")),
    ] {
        let contents = event_journal::read(bytes);
        assert_eq!((contents.damaged, contents.unknown), (Vec::new(), 0), "{node}");
        entries.extend(contents.records.into_iter().map(|it| Entry {
            time_ms: it.time_ms,
            node: node.into(),
            fact: Fact::Event(it.event),
        }));
    }
    let now_ms = entries.iter().map(|it| it.time_ms).max().unwrap();
    let all = incidents::incidents(entries, now_ms, false);
    let causes = Vec::from_iter(all.iter().map(|it| it.cause.to_string()));
    let returns =
        ["n1", "n3", "n2"].map(|it| [format!("Node {it} is lost"), format!("Node {it} joined")]);
    assert_eq!(causes[..6], returns.concat());
    assert_eq!(all[6].failures[0].to_string(), "Stop of w2 on n2 failed: error");
}

#[test]
fn a_transition_continues_after_notifications_that_leave_no_record() {
    let count = |is_idle_between: bool| {
        let mut journals = Journals::with_web_on_n2();
        journals.action(50, "n2", "stop", ocf::OK);
        if is_idle_between {
            journals.add(52, "n1", Event::DcIdle);
        }
        let (resource, task, node) = ("ip".into(), "stop".into(), "n2".into());
        journals.add(
            60,
            "n2",
            Event::ActionStarted(Action { resource, task, node, ..Action::default() }),
        );
        journals.incidents().len()
    };
    assert_eq!([count(false), count(true)], [1, 2]);
}

#[test]
fn a_change_explains_a_stop_that_follows_notifications() {
    let is_blamed = |is_idle_between: bool| {
        let mut journals = Journals::with_web_on_n2();
        let (client, origin) = ("crm_resource".into(), "n2".into());
        let changes = vec!["created rsc_location ban".into()];
        journals.add(50, "n2", Event::ConfigChanged { user: None, client, origin, changes });
        if is_idle_between {
            journals.add(52, "n1", Event::DcIdle);
        }
        journals.action(57, "n2", "stop", ocf::OK);
        journals.only_incident().cause.to_string().contains("rsc_location ban")
    };
    assert_eq!([is_blamed(false), is_blamed(true)], [true, false]);
}

#[test]
fn a_completed_change_does_not_explain_the_stop_for_the_next_one() {
    let mut journals = Journals::with_web_on_n2();
    let change = |text: &str| {
        let (client, origin) = ("cibadmin".into(), "n2".into());
        Event::ConfigChanged { user: None, client, origin, changes: vec![text.into()] }
    };
    journals.add(50, "n2", change("modified primitive web"));
    journals.add(50, "n1", Event::DcIdle);
    journals.add(51, "n2", change("created rsc_location ban"));
    journals.add(51, "n1", Event::DcBusy { is_recheck: false });
    journals.action(52, "n2", "stop", ocf::OK);
    assert!(journals.only_incident().cause.to_string().contains("rsc_location ban"));
}

/// The guest has the name of its connection, which is `web` here.
#[test]
fn the_fencing_of_a_guest_belongs_to_the_loss_of_its_host() {
    let mut journals = Journals::with_web_on_n2();
    journals.loses(105, "n1", "n2", true);
    let fencing = vec![("web".into(), "guest is unclean".into())];
    journals.add(105, "n1", Event::Decision(Decision { fencing, ..Decision::default() }));
    journals.fences(105, "n2", true);
    journals.action(107, "n1", "start", ocf::OK);
    let summary = journals.only_incident().summary();
    assert!(summary.starts_with("Cause: Node n2 is lost"), "{summary}");
}

#[test]
fn a_manual_fencing_of_a_fenced_node_is_an_incident_of_its_own() {
    let mut journals = Journals::with_web_on_n2();
    journals.loses(105, "n1", "n2", true);
    journals.fences(105, "n2", true);
    journals.action(107, "n1", "start", ocf::OK);
    let (target, client) = ("n2".to_owned(), "stonith_admin.1".to_owned());
    let request = Event::FencingRequested { target: target.clone(), action: "off".into(), client };
    journals.add(160, "n1", request);
    let fencing = Fencing { target, is_ok: true, ..Fencing::default() };
    journals.add(161, "n1", Event::FencingFinished(fencing));
    let headlines = Vec::from_iter(journals.incidents().iter().map(|it| it.headline("It")));
    assert!(headlines.len() == 2 && headlines[0].starts_with("It took 8.000 s"), "{headlines:?}");
}

#[test]
fn a_bundle_is_down_only_without_any_replica() {
    for (other_host, down) in [("n1", 0), ("n2", 3)] {
        let mut journals = Journals::default();
        journals.action_on("db-podman-0", 0, "n2", "start", ocf::OK);
        journals.action_on("db-0", 2, "n2", "start", ocf::OK);
        journals.action_on("db-podman-1", 0, other_host, "start", ocf::OK);
        journals.loses(105, "n1", "n2", true);
        journals.fences(105, "n2", true);
        assert_eq!(journals.only_incident().services.len(), down, "{other_host}");
    }
}

#[test]
fn a_resource_is_a_replica_only_if_its_bundle_exists() {
    for (bundles, down) in [(vec!["db".to_owned()], 0), (vec![], 1)] {
        let mut journals = Journals::default();
        let bundles = Some(bundles);
        journals.add(
            0,
            "n1",
            Event::Services {
                nodes: vec![],
                fence_devices: vec![],
                bundles,
                containers: [].into(),
            },
        );
        journals.action_on("db-podman-0", 1, "n2", "start", ocf::OK);
        journals.action_on("db-podman-1", 1, "n1", "start", ocf::OK);
        journals.loses(105, "n1", "n2", true);
        journals.fences(105, "n2", true);
        assert_eq!(journals.only_incident().services.len(), down);
    }
}

/// A monitor that times out shows no earlier sign of health, for a connection or for its node.
#[test]
fn a_service_on_a_frozen_guest_has_no_upper_bound() {
    let mut journals = Journals::default();
    journals.action_on("guest", 0, "n1", "start", ocf::OK);
    journals.action(2, "guest", "start", ocf::OK);
    let (resource, task, node) = ("guest".into(), "monitor".into(), "n1".into());
    let monitor = Action { resource, task, node, interval_ms: 30_000, ..Action::default() };
    let result = ActionResult::new(ExecStatus::Timeout, ocf::UNKNOWN_ERROR, ocf::OK);
    journals.add(100, "n1", Event::ActionFinished(monitor, result));
    journals.add(101, "n1", Event::NodeState { node: "guest".into(), id: None, is_member: false });
    let bounds = Vec::from_iter(journals.only_incident().services.iter().map(|it| it.max_ms));
    assert_eq!(bounds, [None, None]);
}

#[test]
fn the_outage_of_a_deleted_resource_ends() {
    let mut journals = Journals::with_web_on_n2();
    journals.loses(105, "n1", "n2", true);
    journals.fences(105, "n2", true);
    journals.add(110, "n1", Event::DcIdle);
    journals.add(
        120,
        "n1",
        Event::ServicesRemoved { deleted: vec!["web".into()], uncloned: vec![] },
    );
    let incident = journals.only_incident();
    assert!(incident.headline("It").starts_with("It has ended with the removal of a service."));
    assert_eq!(
        incident.services[0].sentence(),
        "web was down for 14.000 s to 20.000 s, until it was removed from the configuration"
    );
}

#[test]
fn a_failed_fencing_ends_when_the_remote_node_is_connected_again() {
    let mut journals = Journals::default();
    journals.action_on("far", 0, "n1", "start", ocf::OK);
    journals.action_on("far", 100, "n1", "monitor", ocf::UNKNOWN_ERROR);
    journals.fences(102, "far", false);
    journals.action_on("far", 120, "n1", "start", ocf::OK);
    assert_ne!(journals.only_incident().outcome, Outcome::Pending);
}

#[test]
fn a_confirmation_by_hand_is_not_called_a_fencing() {
    let mut journals = Journals::with_web_on_n2();
    journals.loses(105, "n1", "n2", true);
    journals.fences(105, "n2", false);
    let fencing =
        Fencing { target: "n2".into(), is_ok: true, is_manual: true, ..Fencing::default() };
    journals.add(110, "n1", Event::FencingFinished(fencing));
    let summary = journals.only_incident().summary();
    assert!(summary.contains(". An administrator confirmed that n2 was down. web"), "{summary}");
}

#[test]
fn a_daemon_that_fails_during_a_failover_does_not_hide_it() {
    for (time_s, is_node_loss) in [(108, true), (150, false)] {
        let mut journals = Journals::with_web_on_n2();
        journals.loses(105, "n1", "n2", true);
        let (daemon, reason) = ("pacemaker-fenced".into(), "was terminated".into());
        journals.add(time_s, "n3", Event::DaemonFailed { node: None, daemon, reason });
        journals.fences(110, "n2", true);
        journals.action(113, "n1", "start", ocf::OK);
        let all = journals.incidents();
        let cause = all[incidents::last_failover(&all).unwrap()].cause.to_string();
        assert_eq!(cause == "Node n2 is lost", is_node_loss, "{cause}");
    }
}

#[test]
fn a_failed_fencing_by_an_administrator_explains_no_later_outage() {
    let mut journals = Journals::with_web_on_n2();
    let (target, client) = ("n2".to_owned(), "stonith_admin.1".to_owned());
    let request = Event::FencingRequested {
        target: target.clone(),
        action: "off".into(),
        client: client.clone(),
    };
    journals.add(20, "n1", request);
    let failed = Fencing { target, client, result: "No such device".into(), ..Fencing::default() };
    for node in ["n1", "n2"] {
        journals.add(21, node, Event::FencingFinished(failed.clone()));
    }
    journals.action(100, "n2", "stop", ocf::OK);
    journals.action(102, "n1", "start", ocf::OK);
    let all = journals.incidents();
    let outcomes = Vec::from_iter(all.iter().map(|it| (it.outcome, it.unfenced.len())));
    assert_eq!(outcomes, [(Outcome::NoOutage, 1), (Outcome::Recovered, 0)], "{all:#?}");
}
