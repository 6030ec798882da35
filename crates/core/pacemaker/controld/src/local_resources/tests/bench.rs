//! A simulated node: the controller's `LocalResources`, an executor core, and their agents.

use std::collections::VecDeque;

use agents::standard::AgentSettings;
use execd::{Config, Executor};
use ha_xml::Document;
use messaging::ipc::{Codec, Flags};
use sansio::edge::{
    Channel, ChildEvent, ChildOutput, Conn, Credentials, Input, Level, Output as Edge, Spawn,
};
use sansio::{Core, Mono, Now, Wall};

use crate::local_resources::{
    ControllerState, Invocation, LocalResources, Node, Output, Requester,
};

const CONTROLLER: Conn = Conn(1 << 32);

/// The metadata of an OCF 1.1 agent with a reloadable, a plain and a private parameter.
pub(super) const AGENT: &str = "<resource-agent name='Web'><version>1.1</version><parameters>\
    <parameter name='port' reloadable='1'/><parameter name='root'/>\
    <parameter name='key' private='1' reloadable='1'/></parameters>\
    <actions><action name='reload-agent'/></actions></resource-agent>";

pub(super) struct Bench {
    pub(super) resources: LocalResources,
    executor: Executor,
    codec: Codec,
    pub(super) now: Now,
    /// The outputs that were not for the executor, as one line each.
    pub(super) lines: Vec<String>,
    /// The running agents.
    pub(super) agents: VecDeque<Spawn>,
    /// The IDs of the running metadata queries.
    pub(super) metadata_queries: Vec<u64>,
    /// The IDs of the requests to the CIB manager.
    pub(super) written: Vec<u64>,
}

impl Bench {
    pub(super) fn new() -> Self {
        let now = Now { mono: Mono(1), wall: Wall(1_700_000_000_000_000_000), utc_offset_s: 0 };
        let codec = Codec::default();
        let agent_settings = AgentSettings {
            ocf_path: "/ocf".into(),
            ocf_root: "/ocf".into(),
            secrets: "/secrets".into(),
            environment: Vec::new(),
        };
        let config = Config { places: agent_settings, buffer: codec.buffer, ..Config::default() };
        let node = Node { name: "n1".into(), id: "1".into(), is_remote: false };
        let mut bench = Self {
            resources: LocalResources::new(node),
            executor: Executor::new(now, config),
            codec,
            now,
            lines: Vec::new(),
            agents: VecDeque::new(),
            metadata_queries: Vec::new(),
            written: Vec::new(),
        };
        bench.connect();
        bench
    }

    /// Replaces the controller, and keeps the executor.
    pub(super) fn restart_controller(&mut self) {
        self.executor.handle(self.now, Input::Closed { conn: CONTROLLER, why: String::new() });
        self.resources = LocalResources::new(self.resources.node.clone());
        self.connect();
    }

    fn connect(&mut self) {
        self.set_state(|_| {});
        let peer = Credentials { pid: 7, uid: 0, gid: 0 };
        let service = "lrmd".to_owned();
        self.executor.handle(self.now, Input::Accepted { conn: CONTROLLER, service, peer });
        self.resources.on_connected(self.now);
        self.settle();
        assert!(self.resources.is_ready());
        self.lines.clear();
    }

    /// Sets the state of a controller that has joined, modified by `change`.
    pub(super) fn set_state(&mut self, change: impl Fn(&mut ControllerState)) {
        let mut controller_state = ControllerState {
            is_settled: true,
            dc_feature_set: "3.19.6".into(),
            ..ControllerState::default()
        };
        change(&mut controller_state);
        self.resources.set_controller_state(controller_state);
    }

    /// Exchanges messages until neither side has an output left.
    pub(super) fn settle(&mut self) {
        loop {
            if let Some(output) = self.resources.poll_output() {
                self.handle_output(output);
            } else if let Some(output) = self.executor.poll_output() {
                match output {
                    Edge::Frame { frame, .. } => {
                        let read = self.codec.read(&frame).expect("well formed");
                        match frame.channel {
                            Channel::Response => {
                                self.resources.on_response(self.now, read.id, &read.text);
                            }
                            _ => self.resources.on_notification(self.now, &read.text),
                        }
                    }
                    Edge::Spawn(spawn) => self.agents.push_back(spawn),
                    _ => {}
                }
            } else {
                return;
            }
        }
    }

    fn handle_output(&mut self, output: Output) {
        let line = match output {
            Output::ExecutorRequest { id, text } => {
                let frame = self.codec.request(id, Flags::CLIENT_RESPONSE, &text).expect("short");
                return self.executor.handle(self.now, Input::Frame { conn: CONTROLLER, frame });
            }
            Output::QueryMetadata(query) => {
                self.metadata_queries.push(query.id);
                format!("describe {}", query.programs[0].program)
            }
            Output::Cib(request) => {
                self.written.push(request.id);
                let user = request.user.map(|user| format!(" as {user}")).unwrap_or_default();
                let dry = if request.is_dry_run { " perhaps" } else { "" };
                match request.call {
                    crate::local_resources::CibCall::Modify(xml) => {
                        format!("cib{user}{dry} {}", entries(&xml.0))
                    }
                    crate::local_resources::CibCall::Delete(xml) => {
                        format!("cib-delete{user}{dry} {xml}")
                    }
                    crate::local_resources::CibCall::DeletePath { xpath, .. } => {
                        format!("cib-delete{user}{dry} {xpath}")
                    }
                }
            }
            Output::Reply(answer) => {
                let host = answer.host.unwrap_or("dc".into());
                let data = answer.data.map(|data| entries(&data.0)).unwrap_or_default();
                format!("tell {}@{host} {data}", answer.system)
            }
            Output::Log { level, text } if level <= Level::Warning => format!("log {text}"),
            Output::Log { .. } | Output::Journal(_) => return,
            Output::TriggerScheduler => "refresh".to_owned(),
            other => format!("{other:?}"),
        };
        self.lines.push(line);
    }

    /// Takes the output lines since the last call.
    pub(super) fn outputs(&mut self) -> Vec<String> {
        self.settle();
        std::mem::take(&mut self.lines)
    }

    /// Requests an action on the resource `web`, as a transition does.
    pub(super) fn execute(&mut self, task: &str, more: &str) {
        self.execute_on("web", task, more);
    }

    pub(super) fn execute_on(&mut self, rsc: &str, task: &str, more: &str) {
        let expected = if more.contains("probe") { 7 } else { 0 };
        self.send("lrm_invoke", "tengine", None, &action(rsc, task, expected, more));
    }

    /// Delivers a message about resources.
    pub(super) fn send(&mut self, task: &str, system: &str, user: Option<&str>, action: &str) {
        let doc = Document::parse(action.as_bytes()).expect("XML");
        let requester = Requester {
            system: system.to_owned(),
            host: Some("n2".to_owned()),
            user: user.map(str::to_owned),
            removed_resources: doc.root().attr(cib_status::REMOVED_RESOURCES).map(str::to_owned),
        };
        let request = Invocation { task, requester: &requester, action: Some(doc.root()) };
        self.resources.invoke(self.now, &request);
        self.settle();
    }

    /// Makes the oldest running agent exit with this status. Returns its resource and action.
    pub(super) fn exit_agent(&mut self, code: i32) -> String {
        self.settle();
        let spawn = self.agents.pop_front().expect("an agent runs");
        let printed = ChildOutput {
            stderr: b"ocf-exit-reason:so it is\n".to_vec(),
            ..ChildOutput::default()
        };
        let event = ChildEvent::Exited { code, output: printed };
        self.executor.handle(self.now, Input::Child { child: spawn.child, event });
        self.settle();
        let value = |wanted: &str| {
            let found = spawn.env.iter().find(|(name, _)| name == wanted);
            found.map(|(_, value)| value.clone()).unwrap_or_default()
        };
        format!("{} {}", value("OCF_RESOURCE_INSTANCE"), spawn.args.join(" "))
    }

    /// Completes all running metadata queries with this output.
    pub(super) fn complete_metadata(&mut self, text: &str) {
        self.settle();
        for id in std::mem::take(&mut self.metadata_queries) {
            let printed =
                ChildOutput { stdout: text.as_bytes().to_vec(), ..ChildOutput::default() };
            self.resources.on_metadata(
                self.now,
                id,
                &ChildEvent::Exited { code: 0, output: printed },
            );
        }
        self.settle();
    }

    /// Starts the resource `web`, and discards the outputs.
    pub(super) fn running(mut self) -> Self {
        self.execute("start", "port='80' root='/a' key='secret'");
        self.complete_metadata(AGENT);
        self.exit_agent(0);
        self.outputs();
        self
    }

    /// Advances the clock, which starts the recurring actions that become due.
    pub(super) fn advance(&mut self, ms: u64) {
        let end = Mono(self.now.mono.0 + ms * 1_000_000);
        while let Some(due) = self.executor.poll_timeout().filter(|due| *due <= end) {
            self.now.mono = due.max(self.now.mono);
            self.executor.handle_timeout(self.now);
            self.settle();
        }
        self.now.mono = end;
    }
}

/// An `<rsc_op>` of a transition graph.
pub(super) fn action(rsc: &str, task: &str, expected: i32, more: &str) -> String {
    let more = more.replace("probe", "");
    format!(
        "<rsc_op id='4' operation='{task}' on_node='n1' transition-key='4:2:{expected}:dc'>\
         <primitive id='{rsc}' class='ocf' provider='heartbeat' type='Web'/>\
         <attributes CRM_meta_timeout='20000' crm_feature_set='3.19.6' {more}/></rsc_op>"
    )
}

/// The history entries of a document, each as `id task status:exit`, followed by its exit reason
/// and its lists of parameters.
fn entries(doc: &Document) -> String {
    let all = doc.root().descendants().filter(|node| node.is_element() && node.is("lrm_rsc_op"));
    let all = all.map(|entry| {
        let get = |name: &str| entry.attr(name).unwrap_or("-");
        let magic = get("transition-magic");
        let result = magic.split(';').next().unwrap_or_default();
        let mut line = format!("{} {} {result}", get("id"), get("operation"));
        for name in ["exit-reason", "op-force-restart", "op-secure-params"] {
            if let Some(value) = entry.attr(name).filter(|value| !value.is_empty()) {
                line.push_str(&format!(" {}={}", name, value.trim()));
            }
        }
        line
    });
    all.collect::<Vec<_>>().join("; ")
}
