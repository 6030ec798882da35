//! Wraps a CIB manager to report each of its steps to the ledger.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use based::Based;
use ha_xml::Document;
use sansio::edge::{Channel, Conn, Frame, Input, Output};
use sansio::observe::Node;
use sansio::{NoJob, Now};

use super::ledger::{Ledger, Step};
use crate::engine::machine::{DaemonMachine, Machine, MachineWrapper};

/// The IPC event IDs for the delivery of a CPG message, and of a fragment of one.
const DELIVER: i32 = 5;
const PARTIAL_DELIVER: i32 = 17;

pub(super) struct MonitoredBased {
    inner: DaemonMachine<Based>,
    ledger: Rc<RefCell<Ledger>>,
    node: Node,
    incarnation: u64,
    is_ready: bool,
    cpg_conns: BTreeSet<Conn>,
    step: Step,
    last_cib: Option<Document>,
}

impl MonitoredBased {
    pub(super) fn new(
        inner: DaemonMachine<Based>,
        ledger: Rc<RefCell<Ledger>>,
        node: Node,
        incarnation: u64,
    ) -> Self {
        let cpg_conns = BTreeSet::new();
        Self {
            inner,
            ledger,
            node,
            incarnation,
            is_ready: false,
            cpg_conns,
            step: Step::default(),
            last_cib: None,
        }
    }

    /// If the input delivers a CPG message, returns a hash that identifies the message on all
    /// nodes.
    fn message_hash(&self, input: &Input<NoJob>) -> Option<u64> {
        let Input::Frame { conn, frame } = input else { return None };
        let Frame { channel, id, body, .. } = frame;
        let delivers = *channel == Channel::Event && [DELIVER, PARTIAL_DELIVER].contains(id);
        (delivers && self.cpg_conns.contains(conn)).then(|| fnv1a(body))
    }

    fn inspect_output(&mut self, output: &Output<&'static str>) {
        match output {
            Output::Connect { conn, service } if service == "cpg" => {
                self.cpg_conns.insert(*conn);
            }
            Output::Ready => {
                let cib = self.inner.core().cib().document();
                self.ledger.borrow_mut().started(self.node, self.incarnation, cib);
                self.last_cib = Some(cib.snapshot());
                self.is_ready = true;
            }
            Output::Log { text, .. } => self.inspect_log(text),
            _ => {}
        }
    }

    /// Extracts the events that only the log reveals.
    fn inspect_log(&mut self, text: &str) {
        let replaced = "Completed cib_replace operation for section 'all': OK";
        let step = &mut self.step;
        step.took_full_cib |= text.starts_with(replaced);
        step.resync |=
            text.starts_with("Not applying a CIB diff") || text.starts_with("Requesting re-sync");
        if text.contains("Disk writes are disabled") {
            self.ledger.borrow_mut().disk_failed(self.node);
        }
        let count = |what| self.ledger.borrow_mut().count(what);
        match () {
            () if text.starts_with(replaced) => count("step: whole CIB taken"),
            () if text.starts_with("Completed cib_replace operation for section 'all'") => {
                count("step: whole CIB refused");
            }
            () if text.starts_with("Requesting re-sync") => count("step: whole CIB asked for"),
            () if text.starts_with("Not applying a CIB diff") => count("step: patch ignored"),
            () if text.starts_with("Local CIB ") => count("step: digests differ"),
            () if text.starts_with("Evicting client ") => count("step: slow client given up"),
            () if text.starts_with("Forcing exit") => count("step: nobody answers a farewell"),
            () => {}
        }
    }

    /// Reports the step to the ledger, once all outputs of an input have been drained.
    fn finish_step(&mut self) {
        let step = std::mem::take(&mut self.step);
        if !self.is_ready {
            return;
        }
        let cib = self.inner.core().cib().document();
        let changed = !self.last_cib.as_ref().is_some_and(|last_cib| last_cib.same_as(cib));
        let mut ledger = self.ledger.borrow_mut();
        ledger.step(self.node, step, changed.then_some(cib));
        ledger.set_primary(self.node, self.inner.core().is_primary());
        if changed {
            self.last_cib = Some(cib.snapshot());
        }
    }
}

impl Drop for MonitoredBased {
    fn drop(&mut self) {
        // The ledger is still borrowed while the panic of a violated rule unwinds.
        if let Ok(mut ledger) = self.ledger.try_borrow_mut() {
            ledger.ended(self.node, self.incarnation);
        }
    }
}

impl MachineWrapper for MonitoredBased {
    type Inner = DaemonMachine<Based>;

    fn inner(&self) -> &Self::Inner {
        &self.inner
    }

    fn inner_mut(&mut self) -> &mut Self::Inner {
        &mut self.inner
    }

    fn before_input(&mut self, _: Now, input: Option<&Input<NoJob>>) {
        if let Some(input) = input {
            self.step.message = self.message_hash(input);
        }
    }

    fn next_output(&mut self) -> Option<Output<&'static str>> {
        let output = self.inner.poll_output();
        match &output {
            Some(output) => self.inspect_output(output),
            None => self.finish_step(),
        }
        output
    }
}

/// FNV-1a, which is sufficient because no message is crafted to collide.
fn fnv1a(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
