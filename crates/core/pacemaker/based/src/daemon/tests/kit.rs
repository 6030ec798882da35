//! A test harness: a daemon, its clients and a simulated disk.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use cib::Cib;
use cib_store::{BaseJob, BaseText, text};
use messaging::cluster::{DaemonType, ReceivedMessage};
use messaging::ipc::{Codec, Flags, Users};
use pcmk_types::FeatureSet;
use sansio::cluster::Node;
use sansio::edge::{Channel, Conn, Credentials, FileStep, FilesFailed, Frame, Input, Output};
use sansio::{Cancel, Core, Job, Mono, Now, Wall, step};
use schema::Version;
use testkit::disk::SimDirectory;

use crate::{Based, Config, StorageConfig};

pub(super) const ROOT: u32 = 0;
pub(super) const CLUSTER: u32 = 189;
pub(super) const MEMBER: u32 = 1000;

pub(super) struct Names;

impl Users for Names {
    fn name(&self, uid: u32) -> Option<String> {
        let name = match uid {
            ROOT => "root",
            CLUSTER => "hacluster",
            MEMBER => "alice",
            _ => return None,
        };
        Some(name.into())
    }

    fn groups(&self, user: &str) -> Vec<String> {
        if user == "alice" { vec!["staff".into()] } else { Vec::new() }
    }
}

/// What a client receives.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ClientMessage {
    /// The response to a request.
    Response(i32, String),
    Event(String),
    /// The daemon closed the connection.
    Closed,
}

pub(super) struct Kit {
    pub(super) based: Based,
    pub(super) now: Now,
    next: u64,
    number: i32,
    pub(super) last: Vec<Output<BaseJob>>,
    pub(super) folder: SimDirectory,
    /// The disk does not respond.
    pub(super) hangs: bool,
    /// Test writes succeed at once, as if each fault began just after them.
    pub(super) passes_checks: bool,
    /// The file operations and jobs that have not completed yet.
    outstanding: VecDeque<Output<BaseJob>>,
}

fn config() -> Config {
    Config {
        cluster: None,
        codec: Codec::default(),
        cluster_uid: Some(CLUSTER),
        seed: 7,
        feature_limit: FeatureSet::HIGHEST,
        newest_schema: Version::new(3, 9),
        files: StorageConfig {
            directory: "/cib".into(),
            writes: false,
            keep_status: false,
            random: [3; 16],
        },
    }
}

impl Kit {
    pub(super) fn new() -> Self {
        Self::with(|_| {})
    }

    pub(super) fn with(change: impl FnOnce(&mut Config)) -> Self {
        Self::on(Cib::empty(FeatureSet::PACEMAKER_2_1_5, Version::new(3, 9), 1).document(), change)
    }

    /// A daemon with disk writes enabled.
    pub(super) fn on_disk() -> Self {
        Self::with(|config| config.files.writes = true)
    }

    /// A daemon that finds this CIB on its disk.
    pub(super) fn on(cib: &ha_xml::Document, change: impl FnOnce(&mut Config)) -> Self {
        let mut folder = SimDirectory::new();
        let file = text::base_text(cib);
        folder.put("cib.xml", &file.text);
        folder.put("cib.xml.sig", file.digest.as_bytes());
        Self::in_folder(folder, change)
    }

    pub(super) fn in_folder(folder: SimDirectory, change: impl FnOnce(&mut Config)) -> Self {
        Self::start(folder, false, change)
    }

    /// A daemon whose disk does not respond at startup.
    pub(super) fn hanging(folder: SimDirectory) -> Self {
        Self::start(folder, true, |_| {})
    }

    fn start(folder: SimDirectory, hangs: bool, change: impl FnOnce(&mut Config)) -> Self {
        let mut config = config();
        change(&mut config);
        let now = Now { mono: Mono(1), wall: Wall(0), utc_offset_s: 0 };
        let based = Based::new(now, config, Arc::new(Names));
        let mut kit = Self {
            based,
            now,
            next: 1 << 32,
            number: 0,
            last: Vec::new(),
            folder,
            hangs,
            passes_checks: false,
            outstanding: VecDeque::new(),
        };
        kit.outputs();
        kit
    }

    pub(super) fn input(&mut self, input: Input<BaseText>) {
        self.last = Vec::new();
        self.feed(input);
        self.outputs();
    }

    fn feed(&mut self, input: Input<BaseText>) {
        let outputs = step(&mut self.based, self.now, input);
        self.sort(outputs);
    }

    fn sort(&mut self, outputs: Vec<Output<BaseJob>>) {
        for output in outputs {
            match output {
                Output::Files { id, steps, .. } if self.passes_checks && is_check(&steps) => {
                    self.feed(Input::FilesDone { id, outcome: Ok(Vec::new()) });
                }
                Output::Files { .. } | Output::Job { .. } => self.outstanding.push_back(output),
                other => self.last.push(other),
            }
        }
    }

    /// Collects the daemon's outputs, and completes the outstanding work unless the disk hangs.
    fn outputs(&mut self) {
        let outputs = std::iter::from_fn(|| self.based.poll_output()).collect();
        self.sort(outputs);
        while !self.hangs && self.complete_next() {}
    }

    /// Completes the oldest file operation or job. Returns whether there was one.
    pub(super) fn complete_next(&mut self) -> bool {
        match self.outstanding.pop_front() {
            Some(Output::Files { id, steps, .. }) => {
                let mut found = Vec::new();
                let mut outcome = Ok(());
                for (step, number) in steps.iter().zip(0..) {
                    match self.folder.perform(step, &mut |_| {}) {
                        Ok(what) => found.extend(what),
                        Err(error) => {
                            outcome = Err(FilesFailed { step: number, error });
                            break;
                        }
                    }
                }
                let outcome = outcome.map(|()| found);
                self.feed(Input::FilesDone { id, outcome });
            }
            Some(Output::Job { id, job }) => {
                let outcome = job.run(&Cancel::new(&|| false));
                self.feed(Input::JobDone { id, outcome });
            }
            _ => return false,
        }
        true
    }

    pub(super) fn pass(&mut self, time: Duration) {
        self.last = Vec::new();
        let end = self.now.mono + time;
        while let Some(due) = self.based.poll_timeout().filter(|due| *due <= end) {
            self.now.mono = self.now.mono.max(due);
            self.based.handle_timeout(self.now);
            self.outputs();
        }
        self.now.mono = end;
    }

    pub(super) fn connect(&mut self, service: &str, uid: u32) -> Conn {
        self.next += 1;
        let (conn, peer) = (Conn(self.next), Credentials { pid: 4711, uid, gid: 0 });
        self.input(Input::Accepted { conn, service: service.into(), peer });
        conn
    }

    /// Sends a request, and returns what that client receives.
    pub(super) fn call(&mut self, conn: Conn, text: &str) -> Vec<ClientMessage> {
        let expects_response = text.contains("cib_callopt=\"4096\"") || text.contains("cib_notify");
        let flags = if expects_response { Flags::CLIENT_RESPONSE } else { Flags::NONE };
        self.send(conn, flags, text.as_bytes());
        self.got(conn)
    }

    pub(super) fn send(&mut self, conn: Conn, flags: Flags, text: &[u8]) {
        self.number += 1;
        let frame = Codec::default().request(self.number, flags, text).expect("short");
        self.input(Input::Frame { conn, frame });
    }

    /// What a client received as a result of the last input.
    pub(super) fn got(&self, conn: Conn) -> Vec<ClientMessage> {
        let of = |output: &Output<BaseJob>| match output {
            Output::Frame { conn: to, frame } if *to == conn => Some(read(frame)),
            Output::Close { conn: to, .. } if *to == conn => Some(ClientMessage::Closed),
            _ => None,
        };
        self.last.iter().filter_map(of).collect()
    }

    /// Delivers a message from a peer.
    pub(super) fn message(&mut self, name: &str, text: &str) {
        let message = ReceivedMessage {
            node: Node(2),
            pid: 9,
            number: 1,
            from_kind: DaemonType::CIB,
            name: Some(name.into()),
            kind: DaemonType::CIB,
            addressed: false,
            text: text.as_bytes().to_vec(),
        };
        self.last = Vec::new();
        self.based.on_peer_message(self.now, &message);
        self.outputs();
    }

    pub(super) fn cib(&self) -> String {
        self.based.cib().document().to_text(ha_xml::Form::UNFORMATTED)
    }

    pub(super) fn version(&self) -> String {
        self.based.cib().version().to_string()
    }

    pub(super) fn logged(&self, part: &str) -> bool {
        self.last.iter().any(|o| matches!(o, Output::Log { text, .. } if text.contains(part)))
    }
}

fn is_check(steps: &[FileStep]) -> bool {
    matches!(steps, [FileStep::Create { .. }, FileStep::Remove { .. }])
}

fn read(frame: &Frame) -> ClientMessage {
    let text = Codec::default().read(frame).expect("ours").text;
    let text = String::from_utf8(text).expect("UTF-8");
    match frame.channel {
        Channel::Response => ClientMessage::Response(frame.id, text),
        Channel::Event | Channel::Request => ClientMessage::Event(text),
    }
}

/// Builds a request. `more` has further attributes, and `data` is the content of `cib_calldata`.
pub(super) fn request(name: &str, options: u32, more: &str, data: &str) -> String {
    let head = format!(
        "<cib_command t=\"cib\" cib_op=\"{name}\" cib_callid=\"5\" {more} cib_callopt=\"{options}\""
    );
    match data {
        "" => format!("{head}/>"),
        data => format!("{head}><cib_calldata>{data}</cib_calldata></cib_command>"),
    }
}

pub(super) const SYNC: u32 = 4096;
pub(super) const PROPERTY: &str = "<crm_config><cluster_property_set id=\"s\"><nvpair id=\"s-a\" name=\"a\" value=\"1\"/></cluster_property_set></crm_config>";

/// The `cib_rc` of the first reply.
pub(super) fn code(got: &[ClientMessage]) -> Option<i32> {
    got.iter().find_map(|got| {
        let (ClientMessage::Response(_, text) | ClientMessage::Event(text)) = got else {
            return None;
        };
        if !text.starts_with("<cib-reply") {
            return None;
        }
        text.split("cib_rc=\"").nth(1)?.split('"').next()?.parse().ok()
    })
}
