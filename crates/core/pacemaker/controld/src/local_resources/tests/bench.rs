//! One node without a machine: our resources, an executor, and their agents.

use std::collections::VecDeque;

use agents::standard::Places;
use execd::{Config, Executor};
use ha_xml::Document;
use messaging::ipc::{Codec, Flags};
use sansio::edge::{
    Channel, ChildEvent, Conn, Credentials, Input, Level, Output as Edge, Said, Spawn,
};
use sansio::{Core, Mono, Now, Wall};

use crate::local_resources::{Asker, Invocation, LocalResources, Node, Output, Standing};

const US: Conn = Conn(1 << 32);

/// An agent of OCF 1.1 with parameters of all kinds.
pub(super) const AGENT: &str = "<resource-agent name='Web'><version>1.1</version><parameters>\
    <parameter name='port' reloadable='1'/><parameter name='root'/>\
    <parameter name='key' private='1' reloadable='1'/></parameters>\
    <actions><action name='reload-agent'/></actions></resource-agent>";

pub(super) struct Bench {
    pub(super) ours: LocalResources,
    theirs: Executor,
    codec: Codec,
    pub(super) now: Now,
    /// What we wanted of others than the executor, one line each.
    pub(super) wanted: Vec<String>,
    /// Agents that run.
    pub(super) agents: VecDeque<Spawn>,
    /// Numbers of open questions to agents.
    pub(super) questions: Vec<u64>,
    /// Numbers of requests to the CIB daemon.
    pub(super) written: Vec<u64>,
}

impl Bench {
    pub(super) fn new() -> Self {
        let now = Now { mono: Mono(1), wall: Wall(1_700_000_000_000_000_000), utc_offset_s: 0 };
        let codec = Codec::default();
        let places = Places {
            ocf_path: "/ocf".into(),
            ocf_root: "/ocf".into(),
            secrets: "/secrets".into(),
            environment: Vec::new(),
        };
        let config = Config { places, buffer: codec.buffer, ..Config::default() };
        let node = Node { name: "n1".into(), id: "1".into(), is_remote: false };
        let mut bench = Self {
            ours: LocalResources::new(node),
            theirs: Executor::new(now, config),
            codec,
            now,
            wanted: Vec::new(),
            agents: VecDeque::new(),
            questions: Vec::new(),
            written: Vec::new(),
        };
        bench.connect();
        bench
    }

    /// Replaces the controller, and keeps the executor.
    pub(super) fn restart_controller(&mut self) {
        self.theirs.handle(self.now, Input::Closed { conn: US, why: String::new() });
        self.ours = LocalResources::new(self.ours.node.clone());
        self.connect();
    }

    fn connect(&mut self) {
        self.stand(|_| {});
        let peer = Credentials { pid: 7, uid: 0, gid: 0 };
        let service = "lrmd".to_owned();
        self.theirs.handle(self.now, Input::Accepted { conn: US, service, peer });
        self.ours.connected(self.now);
        self.settle();
        assert!(self.ours.is_ready());
        self.wanted.clear();
    }

    /// The controller of a member, but for this.
    pub(super) fn stand(&mut self, but: impl Fn(&mut Standing)) {
        let mut standing =
            Standing { is_settled: true, dc_level: "3.19.6".into(), ..Standing::default() };
        but(&mut standing);
        self.ours.set_standing(standing);
    }

    /// Lets both sides say all that they have to say.
    pub(super) fn settle(&mut self) {
        loop {
            if let Some(output) = self.ours.poll_output() {
                self.take(output);
            } else if let Some(output) = self.theirs.poll_output() {
                match output {
                    Edge::Frame { frame, .. } => {
                        let read = self.codec.read(&frame).expect("well formed");
                        match frame.channel {
                            Channel::Response => self.ours.response(self.now, read.id, &read.text),
                            _ => self.ours.event(self.now, &read.text),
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

    fn take(&mut self, output: Output) {
        let line = match output {
            Output::Ask { id, text } => {
                let frame = self.codec.request(id, Flags::CLIENT_RESPONSE, &text).expect("short");
                return self.theirs.handle(self.now, Input::Frame { conn: US, frame });
            }
            Output::Describe(question) => {
                self.questions.push(question.id);
                format!("describe {}", question.programs[0].program)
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
            Output::Tell(answer) => {
                let host = answer.host.unwrap_or("dc".into());
                let data = answer.data.map(|data| entries(&data.0)).unwrap_or_default();
                format!("tell {}@{host} {data}", answer.system)
            }
            Output::Log { level, text } if level <= Level::Warning => format!("log {text}"),
            Output::Log { .. } => return,
            Output::Refresh => "refresh".to_owned(),
            other => format!("{other:?}"),
        };
        self.wanted.push(line);
    }

    /// What was wanted since the last look.
    pub(super) fn heard(&mut self) -> Vec<String> {
        self.settle();
        std::mem::take(&mut self.wanted)
    }

    /// An action of a transition on the resource `web`.
    pub(super) fn order(&mut self, task: &str, more: &str) {
        self.order_of("web", task, more);
    }

    pub(super) fn order_of(&mut self, rsc: &str, task: &str, more: &str) {
        let expected = if more.contains("probe") { 7 } else { 0 };
        self.say("lrm_invoke", "tengine", None, &action(rsc, task, expected, more));
    }

    /// A message about resources.
    pub(super) fn say(&mut self, task: &str, system: &str, user: Option<&str>, action: &str) {
        let asker = Asker {
            system: system.to_owned(),
            host: Some("n2".to_owned()),
            user: user.map(str::to_owned),
        };
        let doc = Document::parse(action.as_bytes()).expect("XML");
        let request = Invocation { task, asker: &asker, action: Some(doc.root()) };
        self.ours.invoke(self.now, &request);
        self.settle();
    }

    /// The agent that runs first ends with this status; says which and what it did.
    pub(super) fn ends(&mut self, code: i32) -> String {
        self.settle();
        let spawn = self.agents.pop_front().expect("an agent runs");
        let said = Said { stderr: b"ocf-exit-reason:so it is\n".to_vec(), ..Said::default() };
        let event = ChildEvent::Exited { code, said };
        self.theirs.handle(self.now, Input::Child { child: spawn.child, event });
        self.settle();
        let value = |wanted: &str| {
            let found = spawn.env.iter().find(|(name, _)| name == wanted);
            found.map(|(_, value)| value.clone()).unwrap_or_default()
        };
        format!("{} {}", value("OCF_RESOURCE_INSTANCE"), spawn.args.join(" "))
    }

    /// An agent says what it is, as far as it has been asked.
    pub(super) fn describes(&mut self, text: &str) {
        self.settle();
        for id in std::mem::take(&mut self.questions) {
            let said = Said { stdout: text.as_bytes().to_vec(), ..Said::default() };
            self.ours.described(self.now, id, &ChildEvent::Exited { code: 0, said });
        }
        self.settle();
    }

    /// A resource that runs and is known, with nothing left to hear.
    pub(super) fn running(mut self) -> Self {
        self.order("start", "port='80' root='/a' key='secret'");
        self.describes(AGENT);
        self.ends(0);
        self.heard();
        self
    }

    /// Lets time pass, and agents that are due begin.
    pub(super) fn pass(&mut self, ms: u64) {
        let end = Mono(self.now.mono.0 + ms * 1_000_000);
        while let Some(due) = self.theirs.poll_timeout().filter(|due| *due <= end) {
            self.now.mono = due.max(self.now.mono);
            self.theirs.handle_timeout(self.now);
            self.settle();
        }
        self.now.mono = end;
    }
}

/// `<rsc_op>` as a transition has it.
pub(super) fn action(rsc: &str, task: &str, expected: i32, more: &str) -> String {
    let more = more.replace("probe", "");
    format!(
        "<rsc_op id='4' operation='{task}' on_node='n1' transition-key='4:2:{expected}:dc'>\
         <primitive id='{rsc}' class='ocf' provider='heartbeat' type='Web'/>\
         <attributes CRM_meta_timeout='20000' crm_feature_set='3.19.6' {more}/></rsc_op>"
    )
}

/// The history entries of a document: `id task status:exit reason`, and which
/// lists of parameters there are.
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
