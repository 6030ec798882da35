//! Tests of the log parser and of the failovers that it finds.

use super::*;

const N1_LOG: &str = "\
Dec 18 16:20:01.000 n1 pacemaker-controld  [64] (controld) \tnotice: State transition S_TRANSITION_ENGINE -> S_IDLE | input=I_TE_SUCCESS
Dec 18 16:21:04.300 [73] n1 corosync notice  [TOTEM ] A processor failed, forming new configuration: token timed out (1000ms), waiting 1200ms for consensus.
Dec 18 16:21:05.510 [73] n1 corosync notice  [TOTEM ] A new membership (1.11) was formed. Members left: 2
Dec 18 16:21:05.520 n1 pacemaker-controld  [64] (controld) \tnotice: Node n2 state is now lost | nodeid=2 previous=member
Dec 18 16:21:05.544 n1 pacemaker-schedulerd[60] (schedulerd) \twarning: Cluster node n2 will be fenced: peer is no longer part of the cluster
Dec 18 16:21:05.544 n1 pacemaker-schedulerd[60] (schedulerd) \tnotice: Actions: Move       vip     ( n2 -> n3 )
Dec 18 16:21:05.545 n1 pacemaker-controld  [64] (controld) \tnotice: Requesting fencing (reboot) targeting node n2 | action=1 timeout=60
Dec 18 16:21:05.556 n1 pacemaker-fenced    [45] (fenced) \tnotice: Operation 'reboot' targeting n2 by n1 for pacemaker-controld.64@n1: OK (complete) | id=7c420862
Dec 18 16:21:05.557 n1 pacemaker-controld  [64] (controld) \tnotice: Initiating start operation vip_start_0 on n3 | action 5
";

const N3_LOG: &str = "\
Dec 18 16:21:05.517 n3 pacemaker-controld  [61] (controld) \tnotice: Node n2 state is now lost | nodeid=2 previous=member
Dec 18 16:21:05.555 n3 pacemaker-fenced    [39] (fenced) \tnotice: Operation 'reboot' targeting n2 by n1 for pacemaker-controld.64@n1: OK (complete) | id=7c420862
Dec 18 16:21:05.846 n3 pacemaker-controld  [61] (controld) \tnotice: Result of start operation for vip on n3: ok | graph action confirmed; call=13
this is no line of a log
";

#[test]
fn a_node_failover_spans_from_token_loss_to_the_last_start() {
    let timeline =
        last_failover([parse_log(N3_LOG), parse_log(N1_LOG)].concat()).expect("a node was lost");
    assert_eq!(
        timeline.to_string(),
        "\
The last failover began at Dec 18 16:21:04.300.
   Elapsed  Log of    Event
   0.000 s  n1        Corosync suspects a node failure: token timed out (1000ms), waiting 1200ms for consensus.
   1.210 s  n1        New membership without node ID 2
   1.217 s  n3        Node n2 is lost
   1.244 s  n1        Cluster node n2 will be fenced: peer is no longer part of the cluster
   1.244 s  n1        Scheduled: Move vip ( n2 -> n3 )
   1.245 s  n1        Requested fencing of n2
   1.255 s  n3        Result of fencing n2: OK (complete), took 0.010 s
   1.257 s  n1        Initiated start of vip on n3
   1.546 s  n3        Result of start of vip on n3: ok, took 0.289 s
Time until the last node was fenced: 1.255 s
Time until the last resource started: 1.546 s
"
    );
}

#[test]
fn a_resource_failure_begins_a_new_failover() {
    let log = |time: &str, text: &str| {
        format!("Dec  8 09:0{time} n1 pacemaker-controld  [6] (controld) \tnotice: {text}\n")
    };
    let text = [
        log("0:01", "Node n2 state is now lost"),
        log("0:09", "State transition S_TRANSITION_ENGINE -> S_IDLE"),
        log("3:00", "Result of probe operation for web on n1: not running"),
        log("3:01", "Result of monitor operation for web on n1: not running"),
        log("3:02", "Result of stop operation for web on n1: ok"),
    ];
    let timeline = last_failover(parse_log(&text.concat())).expect("a resource failed");
    let events: Vec<String> = timeline.steps.iter().map(|step| step.event.to_string()).collect();
    assert_eq!(
        events,
        ["Monitor of web on n1 failed: not running", "Result of stop of web on n1: ok"]
    );
    assert_eq!(timeline.began.to_string(), "Dec 08 09:03:01.000");
}

#[test]
fn logs_without_a_cause_have_no_failover() {
    assert_eq!(last_failover(parse_log("")), None);
    assert_eq!(
        last_failover(parse_log("Feb 30 99:00:00 x\nDec 18\nDec 18 1:2 a b\nFoo 1 00:00:00 a b\n")),
        None
    );
}

/// A log can contain any text, including text that users control. No truncated or altered line may
/// make the parser panic.
#[test]
fn damaged_lines_are_read_or_left_out() {
    let all = format!("{N1_LOG}{N3_LOG}");
    for at in (0..all.len()).filter(|at| all.is_char_boundary(*at)) {
        let _ = last_failover(parse_log(&all[at..]));
        let _ = last_failover(parse_log(&all[..at]));
        let _ = last_failover(parse_log(&format!("{}\t{}", &all[..at], &all[at..])));
    }
}

fn controller_line(second: u32, text: &str) -> String {
    format!("Dec  8 09:00:{second:02} n1 pacemaker-controld  [6] (controld) \tinfo: {text}\n")
}

#[test]
fn a_cancelled_monitor_is_not_a_failure() {
    let log = [
        controller_line(1, "Result of monitor operation for web on n1: Cancelled | call=7"),
        controller_line(2, "Result of stop operation for web on n1: ok"),
    ]
    .concat();
    assert_eq!(parse_log(&log).len(), 1);
    assert_eq!(last_failover(parse_log(&log)), None);
}

#[test]
fn a_clean_shutdown_is_a_cause() {
    let log = controller_line(1, "Initiating controller shutdown sequence | limit=1200000ms");
    let timeline = last_failover(parse_log(&log)).expect("a node left");
    assert_eq!(timeline.steps[0].event, ClusterEvent::ShuttingDown { node: "n1".to_owned() });
}

#[test]
fn a_fencing_request_is_read_in_both_wordings() {
    for word in ["of", "targeting"] {
        let text = format!("Requesting fencing (reboot) {word} node n2 | action=1 timeout=60");
        assert_eq!(
            parse_log(&controller_line(1, &text))[0].event,
            ClusterEvent::FencingRequested { target: "n2".to_owned() }
        );
    }
}

#[test]
fn a_failover_ends_when_its_dc_is_idle() {
    let idle = "State transition S_TRANSITION_ENGINE -> S_IDLE";
    let log = [
        controller_line(1, "Node n2 state is now lost"),
        controller_line(2, "Initiating start operation web_start_0 locally on n1"),
        controller_line(3, idle).replace(" n1 ", " n2 "),
        controller_line(20, "Result of start operation for web on n1: ok"),
        controller_line(21, idle),
        controller_line(
            40,
            "Transition 3 aborted by db-p doing modify passwd=x: Configuration change",
        ),
        controller_line(41, "Result of start operation for db on n1: ok"),
    ];
    let events = parse_log(&log.concat());
    assert_eq!(last_failover(events.clone()).unwrap().steps.last().unwrap().elapsed_ms, 19_000);
    assert_eq!(
        full_timeline(events).unwrap().steps[3].event.to_string(),
        "Configuration change: db-p"
    );
}

#[test]
fn a_failed_stop_is_the_cause_and_failed_fencing_leaves_the_failover_open() {
    let idle = "State transition S_TRANSITION_ENGINE -> S_IDLE";
    let fenced = |second, result| {
        let text = format!("Operation 'off' targeting n2 by n1 for x@n1: {result}");
        controller_line(second, &text).replace("pacemaker-controld", "pacemaker-fenced")
    };
    let log = [
        controller_line(
            1,
            "Transition 4 action 7 (web_stop_0 on n2): expected 'ok' but got 'error'",
        ),
        controller_line(2, "Requesting fencing (off) of node n2"),
        fenced(3, "Error (No fence device)"),
        controller_line(4, idle),
        fenced(30, "OK (complete)"),
        controller_line(31, idle),
        controller_line(40, "Node n2 state is now lost"),
    ];
    for (lines, is_unfinished) in [(4, true), (7, false)] {
        let timeline = last_failover(parse_log(&log[..lines].concat())).unwrap();
        assert_eq!(timeline.steps[0].event.to_string(), "Result of stop of web on n2: error");
        assert_eq!(timeline.is_unfinished, is_unfinished);
    }
}
