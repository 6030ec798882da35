//! One engine as a cluster of one node, with scripted agents. The log messages that these tests
//! expect are the ones that Pacemaker's `cts-fencing` matches.

mod pending;
mod watchdogs;

use std::time::Duration;

use pcmk_proto::fencer::{ActionResult, SERVICE, options};
use pcmk_types::ExecStatus;
use sansio::Wall;
use sansio::edge::{ChildEvent, ChildOutput};

use super::*;

const METADATA: &str = "<!DOCTYPE resource-agent SYSTEM 'ra-api-1.dtd'>\
    <resource-agent><longdesc>this & that</longdesc><parameters><parameter name='nodeid'/>\
    </parameters><actions><action name='on' on_target='1'/><action name='off'/>\
    <action name='reboot'/></actions></resource-agent>";

struct Bench {
    engine: Engine,
    now: Now,
    metadata: &'static str,
    /// What agents print for all other actions.
    stdout: &'static str,
    log: Vec<String>,
    /// Each agent's path and input, on one line.
    runs: Vec<String>,
    /// The timeout of the agent that ran last.
    timeout_ms: u64,
    reply: Option<ActionResult>,
    /// A message from n2 that arrives while the agent with this number runs.
    interruption: Option<(usize, String)>,
}

impl Bench {
    fn new() -> Self {
        let engine = Engine::new(Settings {
            node_name: "n1".into(),
            pid: 1,
            stand_alone: false,
            environment: Vec::new(),
            seed: 1,
            pattern_matcher: |_, _| None,
            sbd_timeout_ms: None,
        });
        let now = Now { mono: Mono(0), wall: Wall(0), utc_offset_s: 0 };
        Self {
            engine,
            now,
            metadata: METADATA,
            stdout: "",
            log: Vec::new(),
            runs: Vec::new(),
            timeout_ms: 0,
            reply: None,
            interruption: None,
        }
    }

    /// Sends a request and advances the clock until the reply arrives.
    fn request(&mut self, op: &str, attributes: &str, data: &str) -> ActionResult {
        let text = format!(
            "<stonith_command st_op='{op}' st_callid='1' st_callopt='{}' {attributes}>\
             <st_calldata>{data}</st_calldata></stonith_command>",
            options::SELF_FENCING
        );
        let client = Client { id: "id".into(), name: "admin".into(), privileged: true };
        self.engine.handle_client_message(
            self.now,
            &client,
            &Message::parse(text.as_bytes()).expect("XML"),
        );
        loop {
            while let Some(output) = self.engine.poll_output() {
                self.perform(output);
            }
            if let Some(reply) = self.reply.take() {
                return reply;
            }
            self.now.mono = self.engine.poll_timeout().expect("a reply or a timer");
            self.engine.handle_timeout(self.now);
        }
    }

    fn perform(&mut self, output: EngineOutput) {
        match output {
            EngineOutput::Send { text, .. } => {
                self.engine.handle_peer_message(
                    self.now,
                    "n1",
                    Message::parse(text.as_bytes()).expect("XML"),
                );
            }
            EngineOutput::Reply { text, .. } => {
                let reply = Message::parse(text.as_bytes()).expect("XML");
                if reply.attr("t") == Some(SERVICE) && reply.attr("st_clientid") == Some("id") {
                    self.reply = Some(ActionResult::read(reply.node(reply.root())));
                }
            }
            EngineOutput::Spawn(spawn) => {
                let input = String::from_utf8_lossy(&spawn.stdin).replace('\n', " ");
                let is_metadata = input.contains("action=metadata");
                let stdout = if is_metadata { self.metadata } else { self.stdout };
                let printed = ChildOutput { pid: 7, stdout: stdout.into(), stderr: Vec::new() };
                let code = i32::from(input.contains("mode=fail"));
                self.runs.push(format!("{} {}", spawn.program, input.trim_end()));
                if let Some((_, text)) = self.interruption.take_if(|it| it.0 == self.runs.len()) {
                    self.engine.handle_peer_message(
                        self.now,
                        "n2",
                        Message::parse(text.as_bytes()).expect("XML"),
                    );
                }
                self.timeout_ms = spawn.timeout_ms;
                self.now.mono = self.now.mono + Duration::from_millis(100);
                self.engine.handle_child_event(
                    self.now,
                    spawn.child,
                    &ChildEvent::Exited { code, output: printed },
                );
            }
            EngineOutput::Log { text, .. } => self.log.push(text),
            EngineOutput::Kill(_) => self.runs.push("killed".into()),
            EngineOutput::Notify { .. } | EngineOutput::Journal(_) | EngineOutput::Panic => {}
        }
    }

    fn register(&mut self, id: &str, agent: &str, parameters: &str) {
        let device = format!(
            "<st_device_id id='{id}' agent='{agent}'>\
             <attributes pcmk_host_list='n1 n3' {parameters}/></st_device_id>"
        );
        assert!(self.request("st_device_register", "", &device).is_ok());
    }

    fn fence(&mut self, target: &str, action: &str, attributes: &str) -> ActionResult {
        let data = format!("<fence st_target='{target}' st_device_action='{action}'/>");
        self.request("st_fence", attributes, &data)
    }

    fn assert_logged(&self, patterns: &[&str]) {
        for pattern in patterns {
            assert!(
                self.log.iter().any(|line| line.contains(pattern)),
                "{pattern}: {:#?}",
                self.log
            );
        }
    }

    fn last_run(&self) -> &str {
        self.runs.last().expect("an agent ran")
    }
}

#[test]
fn metadata_that_is_not_strict_xml_keeps_a_reboot() {
    let mut bench = Bench::new();
    bench.register("f", "fence_x", "");
    assert!(bench.fence("n3", "reboot", "").is_ok());
    assert_eq!(bench.last_run(), "/usr/sbin/fence_x action=reboot nodename=n3 port=n3");
    bench.assert_logged(&["Metadata of fencing agent fence_x was repaired"]);
}

#[test]
fn without_metadata_a_device_that_provides_unfencing_unfences_only_the_local_node() {
    let mut bench = Bench::new();
    bench.metadata = "usage: fence_x <options>";
    let device = "<st_device_id id='f' agent='fence_x' rsc_provides='unfencing'>\
                  <attributes pcmk_host_list='n1 n3'/></st_device_id>";
    assert!(bench.request("st_device_register", "", device).is_ok());
    assert!(bench.fence("n1", "on", "").is_ok());
    assert!(bench.last_run().contains("action=on nodename=n1"));
    assert!(!bench.fence("n3", "on", "").is_ok());
}

#[test]
fn a_reboot_without_metadata_becomes_an_off_and_the_log_names_the_cause() {
    let mut bench = Bench::new();
    bench.metadata = "usage: fence_x <options>";
    bench.register("f", "fence_x", "");
    assert!(bench.fence("n3", "reboot", "").is_ok());
    assert!(bench.last_run().contains("action=off"));
    bench.assert_logged(&[
        "to 'off' because the metadata of agent 'fence_x' could not be retrieved",
    ]);
}

#[test]
fn linux_ha_plugins_run_through_the_wrapper() {
    for plugin in ["external/say", "ssh"] {
        let mut bench = Bench::new();
        bench.register("f", plugin, "hostlist='n3'");
        assert!(bench.fence("n3", "reboot", "").is_ok());
        let reboot = format!("action=reboot nodename=n3 hostlist=n3 plugin={plugin}");
        let expected =
            ["action=metadata", &reboot].map(|input| format!("/usr/sbin/fence_legacy {input}"));
        assert_eq!(bench.runs, expected);
    }
}

#[test]
fn failures_that_outlast_the_timeout_are_a_timeout() {
    let mut bench = Bench::new();
    for id in ["a", "b", "c"] {
        bench.register(id, "fence_x", "mode='fail'");
    }
    assert_eq!(bench.fence("n3", "off", "st_timeout='2'").status, Some(ExecStatus::Timeout));
    assert_eq!(bench.timeout_ms, 1900, "a retry has the time that the first attempt left");
    let quick = bench.fence("n3", "off", "st_timeout='60'");
    assert_eq!((quick.status, quick.exit), (Some(ExecStatus::Done), 1));
    bench.assert_logged(&[
        "Total timeout set to 7s",
        "Attempt 2 to execute fence_x (off)",
        "Attempted to execute agent fence_x (off) the maximum number of times",
        "Action 'off' targeting n3 on behalf of admin@n1: Error",
    ]);
    assert!(!bench.log.iter().any(|line| line.contains("complete")), "{:#?}", bench.log);
}

#[test]
fn a_node_that_fails_to_fence_itself_tries_the_next_level() {
    for action in ["off", "reboot"] {
        let mut bench = Bench::new();
        for (index, id) in [(1, "a"), (2, "b")] {
            bench.register(id, &format!("fence_{id}"), "mode='fail'");
            let level =
                format!("<fencing-level id='{index}' index='{index}' target='n1' devices='{id}'/>");
            assert!(bench.request("st_level_add", "", &level).is_ok());
        }
        assert!(!bench.fence("n1", action, "st_timeout='60'").is_ok());
        assert!(bench.last_run().starts_with(&format!("/usr/sbin/fence_b action={action}")));
    }
}

#[test]
fn each_step_of_a_remapped_and_delayed_reboot_is_logged() {
    let mut bench = Bench::new();
    bench.register("a", "fence_x", "pcmk_delay_base='1'");
    bench.register("b", "fence_x", "");
    let level = "<fencing-level id='1' index='1' target='n3' devices='a,b'/>";
    assert!(bench.request("st_level_add", "", level).is_ok());
    assert!(bench.fence("n3", "reboot", "st_timeout='120' st_delay='1'").is_ok());
    bench.assert_logged(&[
        "Fencing device 'b' requires actions (on) to be executed on target",
        "Remapping multiple-device reboot targeting n3",
        "using a for 2s | timeout=120s requested_delay=1s base=1s max=1s",
        "Remapped 'off' targeting n3 complete, remapping to 'on'",
        "Ignoring a 'on' failure (no capable peers) targeting n3",
        "Ignoring b 'on' failure (no capable peers) targeting n3",
        "Undoing remap of reboot targeting n3",
    ]);
}

#[test]
fn the_node_id_is_passed_without_a_cib() {
    let mut bench = Bench::new();
    bench.engine.set_peer_names(BTreeMap::from([(5, "n1".to_owned())]));
    bench.register("f", "fence_x", "");
    assert!(bench.fence("n1", "off", "").is_ok());
    assert_eq!(bench.last_run(), "/usr/sbin/fence_x action=off nodename=n1 nodeid=5 port=n1");
    bench.assert_logged(&["Passing '5' as nodeid with fence action 'off' targeting n1"]);
}

#[test]
fn a_device_timeout_of_zero_does_not_kill_the_agent() {
    for (value, expected_ms) in [("0", 60_000), ("500ms", 60_000), ("PT2M", 120_000)] {
        let mut bench = Bench::new();
        bench.register("f", "fence_x", &format!("pcmk_off_timeout='{value}'"));
        assert!(bench.fence("n3", "off", "st_timeout='60'").is_ok());
        assert_eq!(bench.timeout_ms, expected_ms, "{value}");
    }
}

#[test]
fn the_stdout_of_an_agent_is_logged_if_it_fails() {
    let mut bench = Bench::new();
    bench.stdout = "login refused\n";
    bench.register("f", "fence_x", "");
    assert!(bench.fence("n3", "off", "").is_ok());
    assert!(!bench.log.iter().any(|line| line.contains("login refused")));
    bench.register("f", "fence_x", "mode='fail'");
    assert!(!bench.fence("n3", "off", "").is_ok());
    bench.assert_logged(&[
        "fence_x[7] stdout: [ login refused ]",
        "Operation 'off' [7] targeting n3 using f returned 1",
    ]);
}

#[test]
fn an_agent_that_was_installed_after_its_device_reboots() {
    let mut bench = Bench::new();
    bench.metadata = "";
    bench.register("f", "fence_x", "");
    bench.metadata = METADATA;
    assert!(bench.fence("n3", "reboot", "").is_ok());
    assert!(bench.last_run().contains("action=reboot"), "{:?}", bench.runs);
}

#[test]
fn tolerance_and_history_cleanup_ignore_the_case_of_a_name() {
    let mut bench = Bench::new();
    bench.register("f", "fence_x", "");
    assert!(bench.fence("n3", "off", "").is_ok());
    let runs = bench.runs.len();
    let again = "<fence st_target='N3' st_device_action='off' st_tolerance='60'/>";
    assert!(bench.request("st_fence", "", again).is_ok());
    assert_eq!(bench.runs.len(), runs);
    let cleanup = Message::parse(b"<history st_target='N3'/>").expect("XML");
    bench.engine.on_history_request(bench.now, Some("n1"), &cleanup, options::CLEANUP);
    assert!(bench.engine.operations.is_empty());
}

#[test]
fn tolerance_does_not_skip_an_action_that_has_been_undone() {
    for (actions, skipped) in [
        (["off", "on"], "on"),
        (["on", "off"], "off"),
        (["off", "reboot"], "reboot"),
        (["on", "reboot"], "reboot"),
        (["reboot", "off"], "off reboot"),
    ] {
        let mut bench = Bench::new();
        // Without `on_target`, this node can unfence another one.
        bench.metadata = "<resource-agent><actions><action name='on'/><action name='off'/>\
                          <action name='reboot'/></actions></resource-agent>";
        bench.register("f", "fence_x", "");
        for action in actions {
            assert!(bench.fence("n3", action, "").is_ok(), "{action}");
            bench.now.wall.0 += 1_000_000_000;
        }
        let found = ["on", "off", "reboot"]
            .into_iter()
            .filter(|action| bench.engine.was_fenced_recently(bench.now, "n3", action, 300));
        assert_eq!(Vec::from_iter(found).join(" "), skipped, "{actions:?}");
    }
}

#[test]
fn a_client_cannot_add_a_level_that_could_never_fence() {
    // The bench takes every pattern for invalid.
    for (attributes, reason) in [
        ("target='n3' devices=''", "no devices"),
        ("target-pattern='n[' devices='f'", "not a valid regular expression"),
    ] {
        let level = format!("<fencing-level id='1' index='1' {attributes}/>");
        let result = Bench::new().request("st_level_add", "", &level);
        assert!(result.reason.is_some_and(|it| it.contains(reason)), "{attributes}");
    }
}

#[test]
fn a_client_cannot_remove_a_level_of_the_cib() {
    let level =
        |index| format!("<fencing-level id='1' index='{index}' target='n3' devices='f,g'/>");
    let element = Message::parse(level(1).as_bytes()).expect("XML");
    let levels = vec![topology::TopologyLevel::read(element.node(element.root()))];
    let mut bench = Bench::new();
    bench
        .engine
        .apply_config(bench.now, Some(FencingConfig { levels, ..FencingConfig::default() }));
    let is_removed =
        [0, 1, 2].map(|index| bench.request("st_level_remove", "", &level(index)).is_ok());
    assert_eq!(is_removed, [false, false, true]);
}

#[test]
fn a_registered_level_survives_an_unrelated_configuration_change() {
    let mut bench = Bench::new();
    bench.register("a", "fence_x", "");
    bench.register("b", "fence_x", "");
    let level = "<fencing-level id='1' index='1' target='n3' devices='a,b'/>";
    assert!(bench.request("st_level_add", "", level).is_ok());
    bench.engine.apply_config(bench.now, Some(FencingConfig::default()));
    assert!(bench.fence("n3", "off", "").is_ok());
    assert_eq!(bench.runs.iter().filter(|run| run.contains("action=off")).count(), 2);
}

#[test]
fn the_requested_delay_applies_to_the_first_level_that_is_executed() {
    let mut bench = Bench::new();
    bench.register("a", "fence_x", "mode='fail'");
    bench.register("b", "fence_x", "");
    for (index, device) in [(2, "missing"), (3, "a"), (4, "b")] {
        let level =
            format!("<fencing-level id='l' index='{index}' target='n3' devices='{device}'/>");
        assert!(bench.request("st_level_add", "", &level).is_ok());
    }
    assert!(bench.fence("n3", "off", "st_delay='15'").is_ok());
    bench.assert_logged(&["Delaying 'off' action targeting n3 using a for 15s"]);
    assert_eq!(bench.log.iter().filter(|line| line.starts_with("Delaying")).count(), 1);
}

#[test]
fn a_peers_operation_does_not_end_with_another() {
    let mut bench = Bench::new();
    bench.register("power", "fence_dummy", "");
    bench.engine.set_peers(bench.now, ["n1", "n2"].map(String::from).into());
    // Each operation is pending on its owner, which did not know of the other one.
    for (id, client) in [("first", "admin"), ("second", "controller")] {
        let query = format!(
            "<stonith_command t='{SERVICE}' st_op='st_query' st_remote_op='{id}' st_target='n3' \
             st_device_action='off' st_origin='n2' st_clientid='{id}' st_clientname='{client}' \
             st_timeout='60'/>"
        );
        bench.engine.handle_peer_message(
            bench.now,
            "n2",
            Message::parse(query.as_bytes()).expect("XML"),
        );
    }
    let merges = |engine: &mut Engine| {
        let is_merge = |output: &EngineOutput| matches!(output, EngineOutput::Log { text, .. } if text.starts_with("Merging"));
        std::iter::from_fn(|| engine.poll_output()).filter(is_merge).count()
    };
    assert_eq!(merges(&mut bench.engine), 0);
    let request = "<stonith_command st_op='st_fence' st_callid='2'><st_calldata><fence \
                   st_target='n3' st_device_action='off'/></st_calldata></stonith_command>";
    let client = Client { id: "third".into(), name: "local".into(), privileged: true };
    bench.engine.handle_client_message(
        bench.now,
        &client,
        &Message::parse(request.as_bytes()).expect("XML"),
    );
    assert_eq!(merges(&mut bench.engine), 1);
}

/// How often device `a` switches n3 off while a peer's unfencing is pending until `ends_after`
/// agents have run.
fn offs_during_unfencing(ends_after: usize) -> usize {
    let mut bench = Bench::new();
    ["a", "b"].iter().for_each(|id| bench.register(id, "fence_x", &format!("feed='{id}'")));
    let level = "<fencing-level id='1' index='1' target='n3' devices='a,b'/>";
    assert!(bench.request("st_level_add", "", level).is_ok());
    bench.engine.set_peers(bench.now, ["n1", "n2"].map(String::from).into());
    let operation = "st_remote_op='other' st_target='n3' st_device_action='on' st_origin='n2'";
    let query = format!("<stonith_command t='{SERVICE}' st_op='st_query' {operation}/>");
    bench.engine.handle_peer_message(
        bench.now,
        "n2",
        Message::parse(query.as_bytes()).expect("XML"),
    );
    let result = format!(
        "<st-reply t='st_notify' subt='broadcast' st_op='st_notify'><st_calldata><st_notify_fence \
         {operation} rc-code='0' op-status='0'/></st_calldata></st-reply>"
    );
    bench.interruption = Some((bench.runs.len() + ends_after, result));
    assert!(bench.fence("n3", "off", "").is_ok());
    bench.runs.iter().filter(|run| run.contains("action=off") && run.contains("feed=a")).count()
}

/// [FENCE-35]
#[test]
fn a_level_is_repeated_after_an_overlapping_unfencing() {
    assert_eq!([1, 3].map(offs_during_unfencing), [2, 3]);
}

#[cfg(debug_assertions)]
#[test]
fn the_mutants_of_an_overlap_are_found() {
    for name in ["FENCE-35/remove", "FENCE-35/weaken"] {
        sansio::mutant::set(Some(name));
        let offs = offs_during_unfencing(1);
        sansio::mutant::set(None);
        assert_eq!(offs, 1, "{name}");
    }
}

#[test]
fn registered_devices_are_limited() {
    let mut bench = Bench::new();
    let mut register = |number| {
        let device =
            format!("<st_device_id id='d{number}' agent='fence_a'><attributes/></st_device_id>");
        bench.request("st_device_register", "", &device).is_ok()
    };
    assert_eq!((0..=10_000).position(|number| !register(number)), Some(10_000));
}

#[test]
fn pending_operations_are_limited() {
    let mut bench = Bench::new();
    let client = Client { id: "other".into(), name: "admin".into(), privileged: true };
    for number in 0..1000 {
        let text = format!(
            "<stonith_command st_op='st_fence' st_callid='{number}' st_callopt='0'><st_calldata>\
             <fence st_target='x{number}' st_device_action='off'/></st_calldata></stonith_command>"
        );
        bench.engine.handle_client_message(
            bench.now,
            &client,
            &Message::parse(text.as_bytes()).expect("XML"),
        );
        // No query is answered.
        while bench.engine.poll_output().is_some() {}
    }
    let result = bench.fence("n3", "off", "");
    assert!(format!("{result:?}").contains("Too many operations"), "{result:?}");
}

#[test]
fn the_history_is_limited() {
    let mut bench = Bench::new();
    bench.register("d", "fence_a", "");
    let mut fence = |_| {
        assert!(bench.fence("n3", "off", "").is_ok());
        bench.engine.operations.len()
    };
    assert!((500..=501).contains(&(0..600).map(&mut fence).max().expect("operations")));
}

#[test]
fn the_watchdog_device_passes_a_host_check_only_for_the_local_node() {
    for check in ["status", "dynamic-list"] {
        let mut bench = Bench::new();
        bench.engine.watchdog.configure(10_000);
        bench.register(WATCHDOG, "fence_watchdog", &format!("pcmk_host_check='{check}'"));
        for target in ["n1", "n3"] {
            let query = format!("<query st_target='{target}' st_device_action='off'/>");
            assert!(bench.request("st_query", "", &query).is_ok());
        }
        bench.assert_logged(&[
            "watchdog is eligible to fence (off) n1",
            "watchdog is not eligible to fence (off) n3",
        ]);
    }
}
