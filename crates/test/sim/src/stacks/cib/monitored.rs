//! A CIB manager with the ledger looking on.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use based::Based;
use ha_xml::Document;
use sansio::edge::{Channel, Conn, Frame, Input, Output};
use sansio::observe::Node;
use sansio::{NoJob, Now};

use super::ledger::{Ledger, Step};
use crate::engine::machine::{Around, Driven, Machine};

/// Events of the membership daemon's groups: a message, and a part of one.
const DELIVER: i32 = 5;
const PARTIAL_DELIVER: i32 = 17;

/// See the module's header.
pub(super) struct Watched {
    inner: Driven<Based>,
    ledger: Rc<RefCell<Ledger>>,
    node: Node,
    life: u64,
    born: bool,
    groups: BTreeSet<Conn>,
    step: Step,
    known: Option<Document>,
}

impl Watched {
    pub(super) fn new(
        inner: Driven<Based>,
        ledger: Rc<RefCell<Ledger>>,
        node: Node,
        life: u64,
    ) -> Self {
        let groups = BTreeSet::new();
        Self { inner, ledger, node, life, born: false, groups, step: Step::default(), known: None }
    }

    /// The number of a message that is the same on all nodes that it is delivered on.
    fn message(&self, input: &Input<NoJob>) -> Option<u64> {
        let Input::Frame { conn, frame } = input else { return None };
        let Frame { channel, id, body, .. } = frame;
        let delivers = *channel == Channel::Event && [DELIVER, PARTIAL_DELIVER].contains(id);
        (delivers && self.groups.contains(conn)).then(|| number(body))
    }

    fn look(&mut self, output: &Output<&'static str>) {
        match output {
            Output::Connect { conn, service } if service == "cpg" => {
                self.groups.insert(*conn);
            }
            Output::Ready => {
                let cib = self.inner.core().cib().document();
                self.ledger.borrow_mut().born(self.node, self.life, cib);
                self.known = Some(cib.snapshot());
                self.born = true;
            }
            Output::Log { text, .. } => self.listen(text),
            _ => {}
        }
    }

    /// What only its log tells.
    fn listen(&mut self, text: &str) {
        let whole = "Completed cib_replace operation for section 'all': OK";
        let step = &mut self.step;
        step.whole |= text.starts_with(whole);
        step.resync |=
            text.starts_with("Not applying a CIB diff") || text.starts_with("Requesting re-sync");
        if text.contains("Disk writes are disabled") {
            self.ledger.borrow_mut().disk_failed(self.node);
        }
        let count = |what| self.ledger.borrow_mut().count(what);
        match () {
            () if text.starts_with(whole) => count("step: whole CIB taken"),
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

    /// All that came of an input has been said.
    fn settle(&mut self) {
        let step = std::mem::take(&mut self.step);
        if !self.born {
            return;
        }
        let cib = self.inner.core().cib().document();
        let changed = !self.known.as_ref().is_some_and(|known| known.same_as(cib));
        let mut ledger = self.ledger.borrow_mut();
        ledger.step(self.node, step, changed.then_some(cib));
        ledger.is_primary(self.node, self.inner.core().is_primary());
        if changed {
            self.known = Some(cib.snapshot());
        }
    }
}

impl Drop for Watched {
    fn drop(&mut self) {
        // While a rule's failure unwinds the ledger is in use.
        if let Ok(mut ledger) = self.ledger.try_borrow_mut() {
            ledger.ended(self.node, self.life);
        }
    }
}

impl Around for Watched {
    type Inner = Driven<Based>;

    fn inner(&self) -> &Self::Inner {
        &self.inner
    }

    fn inner_mut(&mut self) -> &mut Self::Inner {
        &mut self.inner
    }

    fn hears(&mut self, _: Now, input: Option<&Input<NoJob>>) {
        if let Some(input) = input {
            self.step.message = self.message(input);
        }
    }

    fn says(&mut self) -> Option<Output<&'static str>> {
        let output = self.inner.poll_output();
        match &output {
            Some(output) => self.look(output),
            None => self.settle(),
        }
        output
    }
}

/// FNV-1a: it tells messages apart that nobody made to look alike.
fn number(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
