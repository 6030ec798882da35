//! A simulated administrator on each node, which executes a plan's commands.
//!
//! | command | effect |
//! |---|---|
//! | `standby on`, `standby off` | sets the node's `standby` attribute |
//! | `standby-until-reboot` | sets the node's transient `standby` attribute |
//! | `attribute N` | sets a transient attribute of the node that no rule refers to |
//! | `maintenance on`, `maintenance off` | sets the cluster's `maintenance-mode` |
//! | `ticket true`, `ticket false` | grants or revokes the ticket |
//! | `move ID` | bans the resource from this node |
//! | `ban ID NODE` | bans the resource from that node |
//! | `edit N` | changes a parameter of the main resource |
//! | `refresh ID` | clears the resource's history on this node, like `crm_resource --refresh` |
//! | `level` | sets the CIB's feature set to the highest that all nodes support |
//! | `well` | ends standby and maintenance mode, grants the ticket and removes all bans |

use std::time::Duration;

use cib::{CallOptions, Operation};
use messaging::ipc::Codec;
use pcmk_proto::cib::session::{Call, Event, Routed, Session};
use pcmk_types::FeatureSet;
use sansio::edge::{self, Input, Output};
use sansio::observe::Node;
use sansio::{
    Core, Elided, Inspect, Mono, NoJob, Now, Outbox, Record, RecordError, Recorded, Secrets,
};

use crate::stacks::whole::remotes;
use crate::stacks::whole::shape::TICKET;
use crate::stacks::whole::tools::Tools;

/// The minimum interval between two runs of `well`. It must be repeated, because merging partitions
/// keep only one of their CIBs.
const UNDO_INTERVAL: Duration = Duration::from_secs(10);
const MAX_OUTPUTS: usize = 1 << 12;

pub(crate) struct Administrator {
    node: Node,
    rsc: String,
    /// The highest feature set that all nodes support.
    level: FeatureSet,
    session: Session,
    tools: Tools,
    undone_at: Option<Mono>,
    out: Outbox<Output<NoJob>>,
}

impl Administrator {
    pub(crate) fn new(node: Node, rsc: String, level: FeatureSet, codec: Codec) -> Self {
        let tools = Tools::new(codec, node);
        let mut session = Session::new(codec, "administrator", &[], 1);
        session.start();
        let mut out = Outbox::with_bound(MAX_OUTPUTS);
        out.push(Output::Ready);
        let mut administrator = Self { node, rsc, level, session, tools, undone_at: None, out };
        administrator.drain();
        administrator
    }

    fn drain(&mut self) {
        while let Some(output) = self.session.poll_output() {
            match output.route() {
                Routed::Output(output) => self.out.push(output),
                Routed::Event(Event::Reply { rc, .. }) if rc != 0 => {
                    // The failed call may have been part of an undo, so allow another at once.
                    self.undone_at = None;
                }
                Routed::Event(_) => {}
            }
        }
    }

    fn modify(&mut self, now: Now, section: &str, data: &str) {
        let call = Call {
            section: Some(section),
            options: CallOptions::CAN_CREATE,
            data: Some(data),
            ..Call::new(Operation::Modify)
        };
        self.session.call(now, call);
    }

    fn standby(&mut self, now: Now, value: &str) {
        let node = self.node.0;
        let identity = if remotes::is_remote(self.node) {
            format!("id=\"n{node}\" type=\"remote\"")
        } else {
            format!("id=\"{node}\"")
        };
        let data = format!(
            "<nodes><node {identity} uname=\"n{node}\"><instance_attributes id=\"nodes-{node}\">\
             <nvpair id=\"nodes-{node}-standby\" name=\"standby\" value=\"{value}\"/>\
             </instance_attributes></node></nodes>"
        );
        self.modify(now, "nodes", &data);
    }

    fn maintenance(&mut self, now: Now, value: bool) {
        let data = format!(
            "<crm_config><cluster_property_set id=\"cib-bootstrap-options\"><nvpair \
             id=\"o-maintenance-mode\" name=\"maintenance-mode\" value=\"{value}\"/>\
             </cluster_property_set></crm_config>"
        );
        self.modify(now, "crm_config", &data);
    }

    fn ticket(&mut self, now: Now, granted: &str) {
        let data = format!(
            "<status><tickets><ticket_state id=\"{TICKET}\" granted=\"{granted}\"/></tickets></status>"
        );
        self.modify(now, "status", &data);
    }

    fn ban(&mut self, now: Now, rsc: &str, node: &str) {
        let data = format!(
            "<constraints><rsc_location id=\"cli-ban-{rsc}\" rsc=\"{rsc}\" node=\"{node}\" \
             score=\"-INFINITY\"/></constraints>"
        );
        self.modify(now, "constraints", &data);
    }

    fn edit(&mut self, now: Now, value: &str) {
        let rsc = &self.rsc;
        let data = format!(
            "<resources><primitive id=\"{rsc}\"><instance_attributes id=\"{rsc}-is\"><nvpair \
             id=\"{rsc}-state\" name=\"state\" value=\"{value}\"/></instance_attributes></primitive>\
             </resources>"
        );
        self.modify(now, "resources", &data);
    }

    fn undo(&mut self, now: Now) {
        if !self.session.is_ready()
            || self.undone_at.is_some_and(|at| now.mono < at + UNDO_INTERVAL)
        {
            return;
        }
        self.undone_at = Some(now.mono);
        self.standby(now, "off");
        self.maintenance(now, false);
        self.ticket(now, "true");
        let call = Call {
            section: Some("//rsc_location[starts-with(@id,'cli-ban-')]"),
            options: CallOptions::XPATH.union(CallOptions::MULTIPLE),
            ..Call::new(Operation::Delete)
        };
        self.session.call(now, call);
    }

    fn execute(&mut self, now: Now, command: &str) {
        match command.split_once(' ').unwrap_or((command, "")) {
            ("standby", value) => self.standby(now, value),
            ("maintenance", value) => self.maintenance(now, value == "on"),
            ("ticket", value) => self.ticket(now, value),
            ("move", rsc) => self.ban(now, rsc, &self.node.to_string()),
            ("ban", both) => {
                let (rsc, node) = both.split_once(' ').expect("a ban names a resource and a node");
                self.ban(now, rsc, node);
            }
            ("edit", value) => self.edit(now, value),
            ("refresh", rsc) => {
                let connect = self.tools.refresh(rsc);
                self.out.push(connect);
            }
            ("standby-until-reboot", _) => {
                let connect = self.tools.set_attribute("standby", "on");
                self.out.push(connect);
            }
            ("attribute", value) => {
                let connect = self.tools.set_attribute("load", value);
                self.out.push(connect);
            }
            ("level", _) => {
                let data = format!("<cib crm_feature_set=\"{}\"/>", self.level);
                let call = Call { data: Some(&data), ..Call::new(Operation::Modify) };
                self.session.call(now, call);
            }
            ("well", _) => self.undo(now),
            _ => unreachable!("plans give orders that are known: {command}"),
        }
    }
}

impl Core for Administrator {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        if let Some(outputs) = self.tools.try_handle(&input) {
            return outputs.into_iter().for_each(|output| self.out.push(output));
        }
        match self.session.try_handle(now, input) {
            Some(Input::ConfigRead(Ok(command))) => {
                let command = String::from_utf8(command).expect("orders are texts");
                self.execute(now, &command);
            }
            Some(Input::Stop) => self.out.push(Output::Exit { code: 0 }),
            _ => {}
        }
        self.drain();
    }

    fn handle_timeout(&mut self, now: Now) {
        self.session.handle_timeout(now);
        self.drain();
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.session.poll_timeout()
    }
}

impl Recorded for Administrator {
    fn redact(input: &Self::Input, _: &mut Secrets) -> Record {
        edge::record(input, |outcome| match *outcome {})
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Self::Input, RecordError> {
        edge::restore_without_jobs(kind, body, elided)
    }
}

impl edge::Daemon for Administrator {
    type Jobs = NoJob;
}

impl Inspect for Administrator {
    fn states() -> &'static [&'static str] {
        &["there"]
    }

    fn timers() -> Vec<&'static str> {
        Vec::new()
    }

    fn state(&self) -> &'static str {
        "there"
    }

    fn last_timer(&self) -> Option<&'static str> {
        None
    }
}
