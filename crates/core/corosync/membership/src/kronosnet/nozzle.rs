//! The nozzle device: creates and removes it with its scripts, and routes its frames.

use std::collections::VecDeque;
use std::net::SocketAddr;

use corosync_conf::nozzle::Nozzle;
use knet::Target;
use sansio::edge::{ChildEvent, Level, Link, NetworkCommand, Output, Spawn, SpawnOptions, Tap};

use crate::child::{NOZZLE_SCRIPT, PATH, describe_failure};
use crate::outbox::Outbox;

/// The driver's socket number for the device, which follows those of knet's eight links.
pub(crate) const NOZZLE_LINK: Link = Link(8);
const SCRIPT_DIRECTORY: &str = "/etc/corosync/updown.d";
const SCRIPT_TIMEOUT_MS: u64 = 30_000;

#[derive(Clone, Debug, Default)]
pub(super) struct NozzleDevice {
    configured: Option<Nozzle>,
    /// The remaining steps. Each waits for the script before it to exit.
    steps: VecDeque<Step>,
    /// The path of the script that is running.
    running: Option<String>,
}

#[derive(Clone, Debug)]
enum Step {
    Network(NetworkCommand),
    Script(String),
}

impl NozzleDevice {
    /// If the section has changed, removes the old device and creates the new one.
    pub(super) fn configure(&mut self, nozzle: Option<&Nozzle>, out: &mut Outbox) {
        if self.configured.as_ref() == nozzle {
            return;
        }
        let script = |stage, name| Step::Script(format!("{SCRIPT_DIRECTORY}/{stage}.d/{name}"));
        if let Some(Nozzle { name, .. }) = &self.configured {
            let remove = Step::Network(NetworkCommand::RemoveTap);
            self.steps.extend([script("down", name), remove, script("post-down", name)]);
        }
        if let Some(Nozzle { name, mac, address, prefix_len }) = nozzle {
            let tap =
                Tap { name: name.clone(), mac: *mac, address: *address, prefix_len: *prefix_len };
            self.steps.push_back(Step::Network(NetworkCommand::CreateTap(NOZZLE_LINK, tap)));
            let raise = Step::Network(NetworkCommand::RaiseTap);
            self.steps.extend([script("pre-up", name), raise, script("up", name)]);
        }
        self.configured = nozzle.cloned();
        self.run_steps(out);
    }

    /// Writes a frame from another node to the device.
    pub(super) fn deliver(&self, frame: &[u8], out: &mut Outbox) {
        if self.configured.is_some() {
            let to = SocketAddr::from(([0; 4], 0));
            out.push(Output::Send { link: NOZZLE_LINK, to, bytes: frame.to_vec() });
        }
    }

    /// Runs the next steps, and logs a failure of the script. The scripts are optional, so a
    /// missing one is not logged.
    pub(super) fn on_script_exit(&mut self, event: &ChildEvent, out: &mut Outbox) {
        let script = self.running.take().unwrap_or_default();
        self.run_steps(out);
        let is_missing = matches!(event, ChildEvent::SpawnFailed { found: false, .. });
        if let Some(failure) = describe_failure(event).filter(|_| !is_missing) {
            let text = format!("The nozzle script {script} failed: {failure}");
            out.log("KNET", Level::Warning, text);
        }
    }

    fn run_steps(&mut self, out: &mut Outbox) {
        while self.running.is_none() {
            match self.steps.pop_front() {
                None => return,
                Some(Step::Network(command)) => out.push(Output::Network(command)),
                Some(Step::Script(program)) => {
                    self.running = Some(program.clone());
                    out.push(Output::Spawn(Spawn {
                        child: NOZZLE_SCRIPT,
                        program,
                        args: Vec::new(),
                        env: vec![("PATH".to_owned(), PATH.to_owned())],
                        stdin: Vec::new(),
                        timeout_ms: SCRIPT_TIMEOUT_MS,
                        stdout_max: 1024,
                        options: SpawnOptions::default(),
                    }));
                }
            }
        }
    }
}

/// The receivers of an Ethernet frame: all nodes for a multicast address, and otherwise the node
/// whose ID is in the last two bytes of the destination MAC address. `None` if the frame is too
/// short.
pub(super) fn target_of(frame: &[u8]) -> Option<Target> {
    let [first, _, _, _, high, low] = *frame.first_chunk()?;
    Some(if first & 1 == 1 { Target::All } else { Target::Node(u16::from_be_bytes([high, low])) })
}
