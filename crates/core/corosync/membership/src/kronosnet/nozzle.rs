//! The nozzle device: creates and removes it with its scripts, and routes its frames.

use std::collections::VecDeque;
use std::net::SocketAddr;

use corosync_conf::nozzle::Nozzle;
use knet::Target;
use sansio::NoJob;
use sansio::edge::{Care, Child, ChildEvent, Level, Link, NetworkOrder, Output, Spawn, Tap};

use crate::Membership;
use crate::plugin::{PATH, failure};

/// The driver's link for the device, after the eight of knet.
pub(super) const LINK: Link = Link(8);
/// The plugin has the children 1 and 2.
const SCRIPT: Child = Child(3);
const SCRIPT_DIRECTORY: &str = "/etc/corosync/updown.d";
const SCRIPT_TIMEOUT_MS: u64 = 30_000;

type Outputs = VecDeque<Output<NoJob>>;

#[derive(Clone, Debug, Default)]
pub(super) struct NozzleDevice {
    configured: Option<Nozzle>,
    /// What remains to be done, in order.
    steps: VecDeque<Step>,
    /// The path of the script that is running.
    running: Option<String>,
}

#[derive(Clone, Debug)]
enum Step {
    Order(NetworkOrder),
    Script(String),
}

impl NozzleDevice {
    pub(super) fn configure(&mut self, wanted: Option<&Nozzle>, out: &mut Outputs) {
        if self.configured.as_ref() == wanted {
            return;
        }
        let script = |stage, name| Step::Script(format!("{SCRIPT_DIRECTORY}/{stage}.d/{name}"));
        if let Some(Nozzle { name, .. }) = &self.configured {
            let remove = Step::Order(NetworkOrder::RemoveTap);
            self.steps.extend([script("down", name), remove, script("post-down", name)]);
        }
        if let Some(Nozzle { name, mac, address, prefix_len }) = wanted {
            let tap =
                Tap { name: name.clone(), mac: *mac, address: *address, prefix_len: *prefix_len };
            self.steps.push_back(Step::Order(NetworkOrder::CreateTap(LINK, tap)));
            let raise = Step::Order(NetworkOrder::RaiseTap);
            self.steps.extend([script("pre-up", name), raise, script("up", name)]);
        }
        self.configured = wanted.cloned();
        self.proceed(out);
    }

    pub(super) fn deliver(&self, frame: &[u8], out: &mut Outputs) {
        if self.configured.is_some() {
            let to = SocketAddr::from(([0; 4], 0));
            out.push_back(Output::Send { link: LINK, to, bytes: frame.to_vec() });
        }
    }

    fn proceed(&mut self, out: &mut Outputs) {
        while self.running.is_none() {
            match self.steps.pop_front() {
                None => return,
                Some(Step::Order(order)) => out.push_back(Output::Network(order)),
                Some(Step::Script(program)) => {
                    self.running = Some(program.clone());
                    out.push_back(Output::Spawn(Spawn {
                        child: SCRIPT,
                        program,
                        args: Vec::new(),
                        env: vec![("PATH".to_owned(), PATH.to_owned())],
                        stdin: Vec::new(),
                        timeout_ms: SCRIPT_TIMEOUT_MS,
                        stdout_max: 1024,
                        care: Care::default(),
                    }));
                }
            }
        }
    }
}

impl Membership {
    /// Returns whether the child was a script of the nozzle device. A missing one is no failure.
    pub(crate) fn nozzle_script_ended(&mut self, child: Child, event: &ChildEvent) -> bool {
        let Some(state) = self.knet.as_mut().filter(|_| child == SCRIPT) else { return false };
        let script = state.nozzle.running.take().unwrap_or_default();
        state.nozzle.proceed(&mut self.out);
        let is_missing = matches!(event, ChildEvent::SpawnFailed { found: false, .. });
        if let Some(why) = failure(event).filter(|_| !is_missing) {
            self.log_knet(Level::Warning, format!("The nozzle script {script} failed: {why}"));
        }
        true
    }
}

/// The last two bytes of a unicast MAC address are the node ID.
pub(super) fn target_of(frame: &[u8]) -> Option<Target> {
    let [first, _, _, _, high, low] = *frame.first_chunk()?;
    Some(if first & 1 == 1 { Target::All } else { Target::Node(u16::from_be_bytes([high, low])) })
}
