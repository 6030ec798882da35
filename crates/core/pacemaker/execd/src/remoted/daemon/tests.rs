//! Drives the core as controllers and local tools do.

mod peers;
mod proxy;
mod sbd;
mod schemas;
mod shutdown;

use agents::standard::AgentSettings;
use ha_xml::Document;
use messaging::ipc::{Codec, Flags};
use sansio::edge::{Conn, Credentials, Frame, Input, Output};
use sansio::{Core, Mono, NoJob, Now, Wall};

use crate::remoted::{Config, LISTENER, Remoted, message};

const OLD: Conn = Conn(1 << 32);
const NEW: Conn = Conn((1 << 32) + 1);
const TOOL: Conn = Conn(1 << 33);

/// What the daemon did in one step.
struct Outputs(Vec<Output<NoJob>>);

impl Outputs {
    fn frames(&self, to: Conn) -> impl Iterator<Item = &Frame> {
        self.0.iter().filter_map(move |output| match output {
            Output::Frame { conn, frame } if *conn == to => Some(frame),
            _ => None,
        })
    }

    /// An attribute of each message to a peer, or "" where it is missing.
    fn attrs(&self, to: Conn, name: &str) -> Vec<String> {
        let docs = self.frames(to).map(|frame| Document::parse(&frame.body).unwrap());
        docs.map(|doc| doc.root().attr(name).unwrap_or_default().to_owned()).collect()
    }

    fn closes(&self, wanted: Conn) -> bool {
        self.0.iter().any(|output| matches!(output, Output::Close { conn, .. } if *conn == wanted))
    }

    fn exit(&self) -> Option<u8> {
        self.0.iter().find_map(|output| match output {
            Output::Exit { code } => Some(*code),
            _ => None,
        })
    }

    fn logs(&self, part: &str) -> bool {
        self.0
            .iter()
            .any(|output| matches!(output, Output::Log { text, .. } if text.contains(part)))
    }
}

struct Bench {
    remoted: Remoted,
    now: Now,
}

fn config() -> Config {
    let places = AgentSettings { ocf_path: "/ocf".into(), ..AgentSettings::default() };
    let executor = crate::Config {
        places,
        buffer: Codec::default().buffer,
        start_state: Some("standby".into()),
        ..crate::Config::default()
    };
    let newest_schema = Some("pacemaker-3.9".into());
    Config { newest_schema, sbd_configured_ms: Some(5000), ..Config::new(executor) }
}

impl Bench {
    fn starting() -> Self {
        let now = Now { mono: Mono(1), wall: Wall(1_700_000_000_000_000_000), utc_offset_s: 0 };
        Self { remoted: Remoted::new(now, config()), now }
    }

    fn listening() -> Self {
        let mut bench = Self::starting();
        while bench.remoted.poll_output().is_some() {}
        bench.input(Input::Listening(LISTENER));
        bench
    }

    /// With [`OLD`] as its controller.
    fn connected() -> Self {
        let mut bench = Self::listening();
        bench.join(OLD, "1.1");
        bench
    }

    fn input(&mut self, input: Input<NoJob>) -> Outputs {
        Outputs(sansio::step(&mut self.remoted, self.now, input))
    }

    fn pass(&mut self, seconds: u32) -> Outputs {
        self.now.mono.0 += u64::from(seconds) * 1_000_000_000;
        self.now.wall.0 += i64::from(seconds) * 1_000_000_000;
        Outputs(sansio::run_due(&mut self.remoted, self.now))
    }

    fn incoming(&mut self, conn: Conn) -> Outputs {
        self.input(Input::Incoming { conn, listener: LISTENER, address: "192.0.2.1".into() })
    }

    fn register(&mut self, conn: Conn, version: &str) -> Outputs {
        let attrs = format!("lrmd_protocol_version='{version}' lrmd_is_ipc_provider='true'");
        self.request(conn, "register", &attrs, "")
    }

    fn join(&mut self, conn: Conn, version: &str) -> Outputs {
        self.incoming(conn);
        self.register(conn, version)
    }

    fn leave(&mut self, conn: Conn) -> Outputs {
        self.input(Input::Closed { conn, why: "end of file".into() })
    }

    /// A peer's request with the ID 7.
    fn request(&mut self, conn: Conn, op: &str, attrs: &str, body: &str) -> Outputs {
        let text = format!(
            "<lrmd_command lrmd_op='{op}' lrmd_remote_msg_id='7' lrmd_remote_msg_type='request' \
             {attrs}>{body}</lrmd_command>"
        );
        self.input(Input::Frame { conn, frame: Frame::stream(1, text) })
    }

    fn forward(&mut self, conn: Conn, op: &str, session: &str, body: &str) -> Outputs {
        let attrs = format!("lrmd_ipc_op='{op}' lrmd_ipc_session='{session}' lrmd_ipc_msg_id='3'");
        self.request(conn, "ipc_fwd", &attrs, &format!("<lrmd_ipc_msg>{body}</lrmd_ipc_msg>"))
    }

    fn accept(&mut self, conn: Conn, service: &str) -> Outputs {
        let peer = Credentials { pid: 42, uid: 0, gid: 0 };
        self.input(Input::Accepted { conn, service: service.into(), peer })
    }

    /// Opens a session for [`TOOL`] with [`OLD`], and returns its ID.
    fn session(&mut self) -> String {
        self.accept(TOOL, "cib_rw").attrs(OLD, "lrmd_ipc_session").remove(0)
    }

    /// A request of [`TOOL`] with the ID 3.
    fn tool_request(&mut self, text: &str) -> Outputs {
        let codec = Codec { buffer: 2 * message::MESSAGE_MAX };
        let frame = codec.request(3, Flags::CLIENT_RESPONSE, text.as_bytes()).unwrap();
        self.input(Input::Frame { conn: TOOL, frame })
    }
}

/// Checks that a safety rule holds, and that each of its mutants breaks it.
fn assert_safety(id: &str, holds: fn() -> bool) {
    assert!(holds(), "{id}");
    #[cfg(debug_assertions)]
    for mutant in
        crate::remoted::MUTANTS.iter().filter(|mutant| mutant.starts_with(&format!("{id}/")))
    {
        sansio::mutant::set(Some(mutant));
        let survived = holds();
        sansio::mutant::set(None);
        assert!(!survived, "{mutant} survived");
    }
}

#[test]
fn the_setup_of_a_recording_restores_the_config() {
    let config = Config { address: Some("::1".into()), port: 4000, ..config() };
    assert_eq!(Config::decode(&config.encode()), Ok(config));
    assert!(Config::decode(&[]).is_err());
}
