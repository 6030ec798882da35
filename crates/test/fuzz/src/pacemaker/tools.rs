//! Targets for the command-line tools and the `systole` command. Each returns the names of the
//! readers that accepted the input.

use std::collections::BTreeMap;

use cli_help::{Opt, Reader};
use ha_xml::Document;
use inspect::audit::{Evidence, NodeFacts};
use inspect::failover::ClusterEvent;
use inspect::incidents;
use pcmk_types::time::{LocalClock, Time};
use sched_model::UnpackOptions;

use super::{CLOCK, formats, keys, reply_text, syntax, tool_arguments};

const OPTIONS: &[Opt] = &[
    Opt::new("node", 'N', "").takes("NAME"),
    Opt::new("wait", 'W', "").takes("[UNTIL]"),
    Opt::new("verbose", 'V', ""),
];

/// The cluster that the nodes' facts describe.
const CIB: &str = "<cib crm_feature_set='3.19.6' validate-with='pacemaker-3.9' admin_epoch='0' \
    epoch='1' num_updates='0' have-quorum='1' dc-uuid='1'><configuration><crm_config/><nodes>\
    <node id='1' uname='n1'/><node id='2' uname='n2'/></nodes><resources>\
    <primitive id='f' class='stonith' type='fence_sbd'/></resources><constraints/></configuration>\
    <status><node_state id='1' uname='n1' in_ccm='true' crmd='online' join='member'/>\
    <node_state id='2' uname='n2' in_ccm='true' crmd='online' join='member'/></status></cib>";

/// Reads what a user types or edits. A command line has one argument on each line.
pub(super) fn user_input(bytes: &[u8]) -> Vec<&'static str> {
    let text = String::from_utf8_lossy(bytes);
    let zone = |epoch_s: i64| LocalClock { epoch_s, ..CLOCK };
    let time = syntax::time(&text, CLOCK.epoch_s, zone);
    _ = time.map(|epoch_s| syntax::format_time(Time::at(zone(epoch_s))));
    let (pressed, _) = keys::decode(bytes);
    assert!(pressed.len() <= bytes.len());
    accepted(&[
        ("options", command_line(&text)),
        ("time", time.is_some()),
        ("keys", pressed.iter().any(|key| !matches!(key, keys::Key::Char(_)))),
        ("environment", !syntax::environment(&text).is_empty()),
        ("hosts", syntax::host_address(&text, "n1").is_some()),
    ])
}

/// Reads a daemon's reply in XML, or a node's answer to `systole` in JSON.
pub(super) fn replies(bytes: &[u8]) -> Vec<&'static str> {
    let mut readers = accepted(&[
        ("facts", node_facts(bytes)),
        ("events", logged_events(bytes)),
        ("claim", formats::claim(bytes).is_some()),
    ]);
    let output = reply_text::split(bytes)
        .and_then(|(_, range)| reply_text::parse_range(bytes.to_vec(), range).ok());
    if let Ok(message) = reply_text::parse(bytes) {
        let root = message.root();
        let fencer = pcmk_proto::fencer::Incoming(root);
        _ = (fencer.kind(), fencer.call_id(), fencer.timeout_s(), fencer.agent_output());
        _ = (fencer.result().to_string(), fencer.result().legacy_code(), fencer.outcome());
        readers.extend(accepted(&[
            ("history", fencer.history().count() > 0),
            ("devices", fencer.devices().count() > 0),
            ("fencing", fencer.fence_event().is_some()),
            ("attributes", !pcmk_proto::attrd::values(root).is_empty()),
            ("refusal", pcmk_proto::attrd::check_acknowledgement(root).is_err()),
        ]));
        let reply = pcmk_proto::cib::Reply::from_message(message);
        let copied = reply.and_then(pcmk_proto::cib::Reply::into_output);
        readers.extend((copied.is_some() && output.is_some()).then_some("cib"));
    }
    readers
}

fn accepted(results: &[(&'static str, bool)]) -> Vec<&'static str> {
    results.iter().filter(|(_, is_accepted)| *is_accepted).map(|(name, _)| *name).collect()
}

/// A command line must keep its meaning when it is rewritten with long options.
fn command_line(text: &str) -> bool {
    let mut reader = Reader::new(&[OPTIONS], std::iter::once("tool").chain(text.lines()));
    while let Ok(Some(_)) = reader.next_argument() {}

    let arguments: Vec<String> = text.lines().map(str::to_owned).collect();
    let Ok(parsed) = tool_arguments::parse(&arguments, &[OPTIONS]) else { return false };
    assert_eq!(parsed.value("node").is_none(), parsed.spelling("node").is_empty());
    assert_eq!(parsed.has("verbose"), parsed.verbosity() > 0);
    let mut long: Vec<String> =
        parsed.options.iter().map(|(name, value)| format!("--{name}={value}")).collect();
    long.push("--".to_owned());
    long.extend_from_slice(&parsed.operands);
    let again = tool_arguments::parse(&long, &[OPTIONS]).expect("the options are known");
    assert_eq!((&again.options, &again.operands), (&parsed.options, &parsed.operands));
    !parsed.options.is_empty()
}

/// Runs the checks of `systole check` on the answers of two nodes.
fn node_facts(bytes: &[u8]) -> bool {
    let Ok(answers) = serde_json::from_slice::<[NodeFacts; 2]>(bytes) else { return false };
    // The querying node replaces this field with its own measurement.
    let answers = answers.map(|facts| NodeFacts { clock_ahead_ms: 0, ..facts });
    let evidence = Evidence {
        cib: Some(Document::parse(CIB.as_bytes()).expect("the CIB is well-formed")),
        unpack_options: UnpackOptions { now: CLOCK.epoch_s, ..UnpackOptions::default() },
        matches: |_, _| None,
        nodes: ["n1", "n2"].map(str::to_owned).into_iter().zip(answers).collect(),
        is_live: true,
        is_joining: false,
        unanswered: BTreeMap::new(),
        metadata: BTreeMap::new(),
    };
    evidence.check().is_ok()
}

/// Describes the events from a node's logs as `systole timeline` does, which limits their times.
fn logged_events(bytes: &[u8]) -> bool {
    let Ok(events) = serde_json::from_slice::<Vec<(i64, ClusterEvent)>>(bytes) else {
        return false;
    };
    let entries: Vec<incidents::Entry> = events
        .into_iter()
        .flat_map(|(time_ms, event)| incidents::from_log(time_ms.clamp(0, 1 << 52), "n1", event))
        .collect();
    _ = incidents::all_steps(entries.clone(), 0);
    for incident in incidents::incidents(entries, CLOCK.epoch_s * 1000, false) {
        assert!(!incident.summary().is_empty());
    }
    true
}
