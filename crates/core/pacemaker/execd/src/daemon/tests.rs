//! Tests of the executor core, with scripted clients and agents.

mod actions;
mod alerts;
mod claims;
mod fencing;
mod units;

use agents::standard::AgentSettings;
use ha_xml::Document;
use messaging::ipc::{Codec, Flags};
use sansio::edge::{
    Channel, Child, ChildEvent, ChildOutput, Conn, Credentials, Frame, Input, Output, Spawn, User,
};
use sansio::{Core, Mono, NoJob, Now, Wall};

use super::{Config, Executor};

const ROOT: Conn = Conn(1 << 32);
const UNPRIVILEGED: Conn = Conn((1 << 32) + 1);

/// An executor with two clients: root, and an unprivileged member of the cluster group.
struct Bench {
    executor: Executor,
    codec: Codec,
    now: Now,
    number: i32,
    /// The outputs that the test has not consumed yet.
    outputs: Vec<Output<NoJob>>,
}

impl Bench {
    fn new() -> Self {
        Self::with(|_| {}, |_| {})
    }

    /// `start` runs before the clients connect.
    fn with(configure: fn(&mut Config), start: impl FnOnce(&mut Self)) -> Self {
        let codec = Codec::default();
        let mut config = Config {
            places: AgentSettings {
                ocf_path: "/ocf:/more".into(),
                ocf_root: "/usr/lib/ocf".into(),
                secrets: "/secrets".into(),
                environment: vec![("PATH".into(), "/bin".into())],
            },
            cluster_user: Some(User { uid: 189, gid: 189 }),
            buffer: codec.buffer,
            ..Config::default()
        };
        let now = Now {
            mono: Mono(1_000_000_000),
            wall: Wall(1_700_000_000_000_000_000),
            utc_offset_s: 0,
        };
        configure(&mut config);
        let executor = Executor::new(now, config);
        let mut bench = Self { executor, codec, now, number: 0, outputs: Vec::new() };
        bench.drain();
        start(&mut bench);
        for (conn, uid) in [(ROOT, 0), (UNPRIVILEGED, 1000)] {
            let peer = Credentials { pid: 7, uid, gid: 189 };
            bench.input(Input::Accepted { conn, service: "lrmd".into(), peer });
        }
        bench.outputs.clear();
        bench
    }

    fn drain(&mut self) {
        while let Some(output) = self.executor.poll_output() {
            if !matches!(output, Output::Log { .. }) {
                self.outputs.push(output);
            }
        }
    }

    fn input(&mut self, input: Input<NoJob>) {
        self.executor.handle(self.now, input);
        self.drain();
    }

    /// Advances the clock, and fires the timers that become due.
    fn advance(&mut self, ms: u64) {
        let end = Mono(self.now.mono.0 + ms * 1_000_000);
        while let Some(due) = self.executor.poll_timeout().filter(|due| *due <= end) {
            self.now.mono = due.max(self.now.mono);
            self.executor.handle_timeout(self.now);
            self.drain();
        }
        self.now.mono = end;
    }

    /// Sends a request as root, and returns the reply's code.
    fn request(&mut self, text: &str) -> i32 {
        self.request_as(ROOT, text)
    }

    fn request_as(&mut self, conn: Conn, text: &str) -> i32 {
        self.number += 1;
        let frame = self.codec.request(self.number, Flags::CLIENT_RESPONSE, text.as_bytes());
        self.input(Input::Frame { conn, frame: frame.expect("short") });
        let at = self.outputs.iter().position(|output| {
            matches!(output, Output::Frame { conn: to, frame } if *to == conn && frame.channel == Channel::Response)
        });
        let Output::Frame { frame, .. } = self.outputs.remove(at.expect("a reply")) else {
            unreachable!("the search matches only frames");
        };
        self.root(&frame, |root| root.attr("lrmd_rc").expect("a code").parse().expect("a number"))
    }

    fn root<T>(&self, frame: &Frame, read: impl FnOnce(ha_xml::NodeRef<'_>) -> T) -> T {
        let text = self.codec.read(frame).expect("well formed").text;
        read(Document::parse(&text).expect("XML").root())
    }

    fn register(&mut self, id: &str, class: &str, agent: &str) -> i32 {
        let text = format!(
            "<lrmd_command lrmd_op='lrmd_rsc_register'><lrmd_calldata><lrmd_rsc lrmd_rsc_id='{id}' \
             lrmd_class='{class}' lrmd_provider='heartbeat' lrmd_type='{agent}'/></lrmd_calldata>\
             </lrmd_command>"
        );
        self.request(&text)
    }

    fn exec(&mut self, id: &str, action: &str, interval_ms: u32) -> i32 {
        let text = exec(id, action, interval_ms);
        self.request(&text)
    }

    fn cancel(&mut self, id: &str, action: &str, interval_ms: u32) -> i32 {
        self.request(&exec(id, action, interval_ms).replace("lrmd_rsc_exec", "lrmd_rsc_cancel"))
    }

    fn unregister(&mut self, id: &str) -> i32 {
        self.request(&exec(id, "", 0).replace("lrmd_rsc_exec", "lrmd_rsc_unregister"))
    }

    /// Takes the agents that were started since the last call.
    fn spawned(&mut self) -> Vec<Spawn> {
        let mut all = Vec::new();
        self.outputs.retain(|output| match output {
            Output::Spawn(spawn) => {
                all.push(spawn.clone());
                false
            }
            _ => true,
        });
        all
    }

    fn killed(&mut self) -> Vec<Child> {
        let mut all = Vec::new();
        self.outputs.retain(|output| match output {
            Output::Kill(child) => {
                all.push(*child);
                false
            }
            _ => true,
        });
        all
    }

    fn exit_agent(&mut self, child: Child, code: i32) {
        let event = ChildEvent::Exited { code, output: ChildOutput::default() };
        self.input(Input::Child { child, event });
    }

    /// Takes the results that root has received since the last call, each as `action call
    /// exit/status deleted`.
    fn results(&mut self) -> Vec<String> {
        let mut all = Vec::new();
        for output in std::mem::take(&mut self.outputs) {
            let Output::Frame { conn: ROOT, frame } = &output else {
                let is_for_unprivileged =
                    matches!(output, Output::Frame { conn: UNPRIVILEGED, .. });
                if !is_for_unprivileged {
                    self.outputs.push(output);
                }
                continue;
            };
            let line = self.root(frame, |root| {
                let get = |name: &str| root.attr(name).unwrap_or("-").to_owned();
                format!(
                    "{} {} {}/{} {}",
                    get("lrmd_rsc_action"),
                    get("lrmd_callid"),
                    get("lrmd_exec_rc"),
                    get("lrmd_exec_op_status"),
                    get("lrmd_rsc_deleted")
                )
            });
            if !line.starts_with('-') {
                all.push(line);
            }
        }
        all
    }
}

fn exec(id: &str, action: &str, interval_ms: u32) -> String {
    format!(
        "<lrmd_command lrmd_op='lrmd_rsc_exec'><lrmd_calldata><lrmd_rsc lrmd_rsc_id='{id}' \
         lrmd_rsc_action='{action}' lrmd_rsc_interval='{interval_ms}' lrmd_timeout='20000'>\
         <attributes a='b'/></lrmd_rsc></lrmd_calldata></lrmd_command>"
    )
}
