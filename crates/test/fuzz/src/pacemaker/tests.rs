//! Checks that the seeds get past the parsers, so that fuzzing starts from valid inputs.

use super::driver::Transcript;
use super::{daemons, documents, formats, tools};

fn seed(path: &str) -> Vec<u8> {
    std::fs::read(testkit::checkout().join("tests/fuzz/corpus").join(path)).expect(path)
}

#[track_caller]
fn assert_sends(target: fn(&[u8]) -> Transcript, path: &str, expected: &[(&str, &str)]) {
    let sent = target(&seed(path));
    for &(name, part) in expected {
        let is_sent = sent.iter().any(|(to, text)| to == name && text.contains(part));
        assert!(is_sent, "{path} did not send {part} to {name}: {sent:#?}");
    }
}

#[track_caller]
fn assert_accepts(target: fn(&[u8]) -> bool, directory: &str, names: &[&str]) {
    for name in names {
        assert!(target(&seed(&format!("{directory}/{name}"))), "{directory}/{name}");
    }
}

#[test]
fn attrd_stores_values_from_clients_and_peers() {
    assert_sends(daemons::attribute_manager, "attrd/clients", &[("root", "attr_value=\"7\"")]);
    assert_sends(daemons::attribute_manager, "attrd/peer", &[("root", "attr_value=\"9\"")]);
}

#[test]
fn cpg_fragments_are_reassembled_or_dropped() {
    assert_sends(daemons::attribute_manager, "attrd/fragments", &[("root", "attr_value=\"5\"")]);
    let errors = [("log", "message is incomplete"), ("log", "exceeds its announced size")];
    assert_sends(daemons::attribute_manager, "attrd/bad-fragments", &errors);
}

#[test]
fn each_reader_of_the_tools_accepts_its_seed() {
    for name in ["options", "time", "keys", "environment", "hosts"] {
        assert!(tools::user_input(&seed(&format!("tool_input/{name}"))).contains(&name), "{name}");
    }
    let xml = ["attributes", "cib", "claim", "devices", "fencing", "history", "refusal"];
    for name in xml.into_iter().chain(["events", "facts"]) {
        assert!(tools::replies(&seed(&format!("replies/{name}"))).contains(&name), "{name}");
    }
}

#[test]
fn the_cib_manager_serves_a_remote_client_and_its_peer() {
    assert_sends(daemons::cib_manager, "remote_cib/login", &[("stream", "<configuration")]);
    assert_sends(daemons::cib_manager, "remote_cib/refused", &[("log", "Refused the remote")]);
    assert_sends(daemons::cib_manager, "remote_cib/peer", &[("cpg", "ping_response")]);
}

#[test]
fn the_controller_joins_a_dc_and_runs_its_actions() {
    let expected = [("cpg", "join_confirm"), ("lrmd", "lrmd_rsc_exec")];
    assert_sends(daemons::controller, "controld/member", &expected);
    assert_sends(daemons::controller, "controld/clients", &[("root", "ping_response")]);
}

#[test]
fn the_controller_becomes_dc_and_executes_a_graph() {
    let expected = [("pengine", "pe_calc"), ("cpg", "lrm_invoke")];
    assert_sends(daemons::controller, "controld/dc", &expected);
}

#[test]
fn the_controller_proxies_for_a_remote_node() {
    assert_sends(daemons::controller, "controld/remote", &[("cib_rw", "cib_query")]);
}

#[test]
fn the_executors_run_agents_and_proxy_requests() {
    assert_sends(daemons::executor, "execd/ocf", &[("root", "lrmd_exec_rc")]);
    assert_sends(daemons::remote_executor, "remoted/actions", &[("stream", "lrmd_exec_rc")]);
    assert_sends(daemons::remote_executor, "remoted/proxy", &[("root", "<proxied")]);
    assert_sends(daemons::remote_executor, "remoted/schemas", &[("stream", "cib_schemas")]);
}

#[test]
fn the_fencer_serves_clients_and_peers() {
    assert_sends(daemons::fencer, "fenced/clients", &[("spawn", "fence_x"), ("cpg", "st_query")]);
    assert_sends(daemons::fencer, "fenced/peer", &[("cpg", "st-available-devices")]);
}

#[test]
fn schedulerd_and_pacemakerd_reply() {
    assert_sends(daemons::scheduler_daemon, "schedulerd/delta", &[("root", "<transition_graph")]);
    assert_sends(daemons::pacemakerd, "pacemakerd/requests", &[("root", "ping_response")]);
}

#[test]
fn each_end_of_a_peer_query_accepts_its_message() {
    assert_eq!(daemons::peer_query(&seed("peer_query/request")), (true, None));
    assert_eq!(daemons::peer_query(&seed("peer_query/reply")), (false, Some(b"answer".to_vec())));
}

#[test]
fn scheduler_inputs_and_graphs_yield_actions() {
    let has_actions =
        |bytes: &[u8]| documents::scheduler_input(bytes).is_some_and(|it| !it.synapses.is_empty());
    assert_accepts(has_actions, "scheduler_input", &["group", "clone", "remote", "old-schema"]);
    assert_eq!(documents::transition_graph(&seed("transition_graph/chain")), Some(3));
}

#[test]
fn rules_and_metadata_are_read() {
    assert_accepts(documents::rules_and_alerts, "rules", &["attributes", "dates", "alerts"]);
    let is_described = |bytes: &[u8]| documents::agent_metadata(bytes).shortdesc == "Example";
    assert_accepts(is_described, "agent_metadata", &["ocf", "fence", "lsb"]);
}

#[test]
fn messages_records_and_values_are_decoded() {
    assert_accepts(formats::dbus, "dbus", &["properties", "error"]);
    assert_accepts(formats::ipc_parts, "ipc_parts", &["classic", "multipart"]);
    assert_accepts(formats::journal_and_logs, "event_journal", &["framed", "failover", "log"]);
    let records = ["claim", "installed", "environment", "setup"];
    assert_accepts(formats::stored_records, "stored_records", &records);
    assert_accepts(formats::values, "values", &["date", "period", "key", "score", "options"]);
}

#[test]
fn a_dbus_array_of_empty_structures_is_rejected() {
    assert!(!formats::dbus(&seed("dbus/empty-structures")));
}
