//! The client behind the step `write`.
//!
//! On a chosen node it keeps raising a cluster property that belongs to that node. On every node it
//! reports the values in the local CIB, which the checker `lost-write` compares with the replies.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use cib::{CallOptions, Operation};
use ha_xml::NodeRef;
use pcmk_proto::cib::session::{Call, Event as SessionEvent, Routed, Session};
use sansio::edge::{Input, Output};
use sansio::observe::{Event, Node, Step};
use sansio::{JobId, Mono, NoJob, Now};
use scenario::NodeSet;

use crate::{BootContext, Machine};

const INTERVAL: Duration = Duration::from_millis(400);
const PROPERTY_PREFIX: &str = "writes-of-";

pub(super) struct CibWriter {
    node: Node,
    writers: Rc<RefCell<NodeSet>>,
    session: Session,
    /// The last value written. It starts above all values of the node's earlier clients.
    number: u64,
    /// The call ID of the write in flight.
    pending: Option<i32>,
    next_turn: Mono,
    out: VecDeque<Output<&'static str>>,
}

impl CibWriter {
    pub(super) fn new(boot: &BootContext<'_>, writers: Rc<RefCell<NodeSet>>) -> Self {
        let mut session = Session::new(crate::stacks::whole::codec(), "writer", &[], 1);
        session.start();
        Self {
            node: boot.node,
            writers,
            session,
            number: boot.epoch << 32,
            pending: None,
            next_turn: boot.now.mono + INTERVAL,
            out: [Output::Ready].into(),
        }
    }

    fn take_turn(&mut self, now: Now) {
        self.next_turn = now.mono + INTERVAL;
        let (section, options) = (Some("crm_config"), CallOptions::SCOPE_LOCAL);
        self.session.call(now, Call { section, options, ..Call::new(Operation::Query) });
        let is_chosen = self.writers.borrow().contains(&self.node);
        if !is_chosen || self.pending.is_some() || !self.session.is_ready() {
            return;
        }
        self.number += 1;
        let (name, number) = (format!("{PROPERTY_PREFIX}{}", self.node), self.number);
        let xml = format!(
            "<cluster_property_set id=\"writes\">\
             <nvpair id=\"{name}\" name=\"{name}\" value=\"{number}\"/></cluster_property_set>"
        );
        let (options, data) = (CallOptions::CAN_CREATE, Some(xml.as_str()));
        let call = Call { section, options, data, ..Call::new(Operation::Modify) };
        self.pending = self.session.call(now, call);
        self.report_write(Step::Begin);
    }

    fn on_event(&mut self, event: SessionEvent) {
        let SessionEvent::Reply { call, rc, message } = event else { return };
        if self.pending.take_if(|pending| *pending == call).is_some() {
            self.report_write(if rc == 0 { Step::Ok } else { Step::Failed });
        } else if let Some(reply) = message {
            self.out.extend(reply.root().descendants().filter_map(held_value).map(Output::Observe));
        }
    }

    fn report_write(&mut self, step: Step) {
        let (key, number) = (self.node.to_string(), self.number);
        self.out.push_back(Output::Observe(Event::Write { key, number, step }));
    }
}

fn held_value(nvpair: NodeRef<'_>) -> Option<Event> {
    let key = nvpair.attr("name")?.strip_prefix(PROPERTY_PREFIX)?.into();
    Some(Event::Holds { key, number: nvpair.attr("value")?.parse().ok()? })
}

impl Machine for CibWriter {
    fn handle(&mut self, now: Now, input: Input<NoJob>) {
        if let Some(Input::Stop) = self.session.try_handle(now, input) {
            self.out.push_back(Output::Exit { code: 0 });
        }
    }

    fn end_job(&mut self, _: Now, _: JobId, _: Option<&str>) {}

    fn handle_timeout(&mut self, now: Now) {
        if self.next_turn <= now.mono {
            self.take_turn(now);
        } else {
            self.session.handle_timeout(now);
        }
    }

    fn poll_output(&mut self) -> Option<Output<&'static str>> {
        while let Some(output) = self.session.poll_output() {
            match output.route() {
                Routed::Output(output) => self.out.push_back(output),
                Routed::Event(event) => self.on_event(event),
            }
        }
        self.out.pop_front()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.session.poll_timeout().into_iter().chain([self.next_turn]).min()
    }

    fn pause_limit(&self) -> Option<Duration> {
        None
    }

    fn state(&self) -> &'static str {
        "running"
    }

    fn last_timer(&self) -> Option<&'static str> {
        None
    }
}
