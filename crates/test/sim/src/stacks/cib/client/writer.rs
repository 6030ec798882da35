//! A client that changes the CIB with every kind of operation. It normally waits for each reply,
//! but can also send a burst.
//!
//! Each writer owns one key in `crm_config` and writes increasing numbers to it, which the ledger
//! tracks.

use std::collections::BTreeMap;

use ha_xml::patchset::{self, AttrOrder};
use ha_xml::{Document, Form};
use pcmk_types::FeatureSet;
use sansio::Rng;
use sansio::observe::Node;

use super::connections::{Connections, Role};
use super::messages::{Call, Reply, options};
use crate::stacks::cib::shape::Work;

/// The length of a value that does not fit into one CPG message.
const BULK_VALUE_LEN: usize = 1_500_000;
/// The number of changes in a burst.
const BURST_LEN: u32 = 40;

/// The meaning of a reply. The strings are counter names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WriteOutcome {
    Ignored,
    /// The change succeeded. `number` is the value that it wrote to the writer's key, if any.
    Done {
        counter: &'static str,
        number: Option<u64>,
    },
    Refused(&'static str),
    /// The probe succeeded, which shows that the healed cluster accepts changes.
    Probed {
        number: u64,
    },
}

struct PendingRequest {
    counter: &'static str,
    number: Option<u64>,
    is_probe: bool,
}

pub(super) struct Writer {
    node: Node,
    key: String,
    ready: bool,
    quiet: bool,
    probed: bool,
    /// The last number that the writer tried to write to its key.
    number: u64,
    last_call_id: u32,
    pending: BTreeMap<u32, PendingRequest>,
}

impl Writer {
    pub(super) fn new(node: Node, key: String) -> Self {
        Self {
            node,
            key,
            ready: false,
            quiet: false,
            probed: false,
            number: 0,
            last_call_id: 0,
            pending: BTreeMap::new(),
        }
    }

    pub(super) fn key(&self) -> &str {
        &self.key
    }

    pub(super) fn ready(&mut self) {
        self.ready = true;
    }

    /// Handles the loss of the connection. Pending changes may or may not have been applied.
    pub(super) fn lost(&mut self) {
        self.ready = false;
        self.pending.clear();
    }

    pub(super) fn stop_writing(&mut self) {
        self.quiet = true;
    }

    pub(super) fn on_reply(&mut self, text: &str) -> WriteOutcome {
        let Some(reply) = Reply::read(text) else { return WriteOutcome::Ignored };
        let Some(request) = self.pending.remove(&reply.number) else {
            panic!("answers: nobody asked {} of {}", reply.number, self.key);
        };
        match request.number.filter(|_| request.is_probe) {
            _ if reply.code != 0 => WriteOutcome::Refused(refusal_counter(reply.code)),
            Some(number) => {
                self.probed = true;
                WriteOutcome::Probed { number }
            }
            None => WriteOutcome::Done { counter: request.counter, number: request.number },
        }
    }

    /// Usually sends a random change, unless a reply is pending.
    pub(super) fn write_random(
        &mut self,
        rng: &mut Rng,
        index: usize,
        connections: &mut Connections,
        work: &Work,
        cib: Option<&Document>,
    ) {
        let free =
            self.ready && self.pending.is_empty() && connections.is_writable(Role::Writer(index));
        if !free || self.quiet || rng.chance(300) {
            return;
        }
        let bulk = index == 1 && rng.chance(work.bulk);
        let (counter, number, call) = match rng.below(20) {
            _ if bulk => self.numbered("write: bulk", |key, n| modify(key, n, &noise(rng))),
            0..=5 => self.numbered("write: modify", |key, n| modify(key, n, "")),
            6..=8 => self.numbered("write: replace", replace),
            9 | 10 => self.numbered("write: transaction", transaction),
            11 | 12 => match cib.and_then(|cib| self.patch(cib, u64::from(rng.chance(200)))) {
                Some(change) => change,
                None => return,
            },
            choice => self.unnumbered(choice, rng),
        };
        self.send(connections, index, counter, number, &call);
    }

    fn numbered(
        &mut self,
        counter: &'static str,
        make: impl FnOnce(&str, u64) -> Call,
    ) -> (&'static str, Option<u64>, Call) {
        self.number += 1;
        (counter, Some(self.number), make(&self.key, self.number))
    }

    fn send(
        &mut self,
        connections: &mut Connections,
        index: usize,
        counter: &'static str,
        number: Option<u64>,
        call: &Call,
    ) {
        self.last_call_id += 1;
        self.pending.insert(self.last_call_id, PendingRequest { counter, number, is_probe: false });
        let (role, text) = (Role::Writer(index), call.text(self.last_call_id));
        match call.options & options::SYNC {
            0 => connections.send_async(role, &text),
            _ => connections.send(role, &text),
        }
    }

    /// Builds a patchset against the reader's copy of the CIB. If `ahead` is not 0, its source
    /// version is that many epochs too high.
    fn patch(&mut self, cib: &Document, ahead: u64) -> Option<(&'static str, Option<u64>, Call)> {
        let mut old = cib.snapshot();
        let root = old.root().id();
        let epoch = old.root().attr("epoch")?.parse::<u64>().ok()? + ahead;
        old.set_attr(root, "epoch", &epoch.to_string()).ok()?;
        let mut new = old.snapshot();
        let pair = format!("{}-v", self.key);
        let found =
            new.root().descendants().find(|node| node.attr("id") == Some(pair.as_str()))?.id();
        let number = self.number + 1;
        new.set_attr(found, "value", &number.to_string()).ok()?;
        new.set_attr(root, "epoch", &(epoch + 1).to_string()).ok()?;
        new.set_attr(root, "num_updates", "0").ok()?;
        let patch = patchset::diff(&old, &new, AttrOrder::Ignored)?;
        self.number = number;
        let data = patch.to_text(Form::UNFORMATTED);
        Some(("write: patch", Some(number), Call::new("cib_apply_diff", "", options::SYNC, data)))
    }

    /// Builds a change that does not touch the writer's key.
    fn unnumbered(&self, choice: u64, rng: &mut Rng) -> (&'static str, Option<u64>, Call) {
        let (id, node) = (format!("p-{}-{}", self.key, rng.below(3)), self.node.0);
        let dummy =
            format!("<primitive id=\"{id}\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/>");
        let sync = options::SYNC;
        let (counter, call) = match choice {
            13 => ("write: create", Call::new("cib_create", "resources", sync, dummy)),
            14 => (
                "write: delete",
                Call::new("cib_delete", "resources", sync, format!("<primitive id=\"{id}\"/>")),
            ),
            15 => {
                let path = format!("//primitive[@id='{id}']");
                (
                    "write: delete by an expression",
                    Call::new("cib_delete", &path, sync | options::XPATH, String::new()),
                )
            }
            16 => {
                let bad = format!("<primitive id=\"{id}\" class=\"nonsense\"><bogus/></primitive>");
                ("write: what the schema refuses", Call::new("cib_create", "resources", sync, bad))
            }
            17 if rng.chance(200) => {
                ("write: upgrade", Call::new("cib_upgrade", "", sync, String::new()))
            }
            17 => ("write: bump", Call::new("cib_bump", "", sync, String::new())),
            _ => {
                let number = rng.below(1000);
                let state = format!(
                    "<node_state id=\"{node}\"><transient_attributes id=\"{node}\"><instance_attributes \
                     id=\"status-{node}\"><nvpair id=\"status-{node}-a\" name=\"a\" value=\"{number}\"/>\
                     </instance_attributes></transient_attributes></node_state>"
                );
                (
                    "write: status",
                    Call::new("cib_modify", "status", sync | options::CAN_CREATE, state),
                )
            }
        };
        (counter, None, call)
    }

    /// Sends the change that must be acknowledged before the cluster counts as recovered.
    pub(super) fn probe(&mut self, connections: &mut Connections, index: usize) {
        if self.probed || !self.ready || !self.pending.is_empty() {
            return;
        }
        let (counter, number, call) = self.numbered("write: modify", |key, n| modify(key, n, ""));
        self.send(connections, index, counter, number, &call);
        if let Some(request) = self.pending.get_mut(&self.last_call_id) {
            request.is_probe = true;
        }
    }

    /// Sends many changes without waiting for their replies.
    pub(super) fn burst(&mut self, connections: &mut Connections, index: usize) {
        for _ in 0..BURST_LEN {
            if !self.ready || !connections.is_writable(Role::Writer(index)) {
                return;
            }
            let (counter, number, mut call) =
                self.numbered("write: burst", |key, n| modify(key, n, ""));
            call.options = options::CAN_CREATE;
            self.send(connections, index, counter, number, &call);
        }
    }

    /// Increments `admin_epoch`, as an administrator does to make this partition's CIB win.
    pub(super) fn raise_admin_epoch(
        &mut self,
        connections: &mut Connections,
        index: usize,
        cib: Option<&Document>,
    ) {
        let epoch = cib.and_then(|cib| cib.root().attr("admin_epoch")?.parse::<u64>().ok());
        let data = format!("<cib admin_epoch=\"{}\"/>", epoch.unwrap_or(0) + 1);
        self.modify_root("write: admin_epoch", connections, index, data);
    }

    /// Sets `crm_feature_set`, as an administrator does to raise the feature level.
    pub(super) fn set_feature_set(
        &mut self,
        connections: &mut Connections,
        index: usize,
        level: FeatureSet,
    ) {
        let data = format!("<cib crm_feature_set=\"{level}\"/>");
        self.modify_root("write: feature set", connections, index, data);
    }

    fn modify_root(
        &mut self,
        counter: &'static str,
        connections: &mut Connections,
        index: usize,
        data: String,
    ) {
        if self.ready && self.pending.is_empty() && connections.is_writable(Role::Writer(index)) {
            let call = Call::new("cib_modify", "", options::SYNC, data);
            self.send(connections, index, counter, None, &call);
        }
    }
}

fn pair(key: &str, number: u64) -> String {
    format!("<nvpair id=\"{key}-v\" name=\"{key}\" value=\"{number}\"/>")
}

fn set(key: &str, inner: &str) -> String {
    format!("<cluster_property_set id=\"{key}\">{inner}</cluster_property_set>")
}

fn modify(key: &str, number: u64, more: &str) -> Call {
    let more = match more {
        "" => String::new(),
        more => format!("<nvpair id=\"{key}-b\" name=\"{key}-b\" value=\"{more}\"/>"),
    };
    let data = format!("<crm_config>{}</crm_config>", set(key, &(pair(key, number) + &more)));
    Call::new("cib_modify", "crm_config", options::SYNC | options::CAN_CREATE, data)
}

fn replace(key: &str, number: u64) -> Call {
    let path = format!("//cluster_property_set[@id='{key}']");
    let data = set(key, &pair(key, number));
    Call::new("cib_replace", &path, options::SYNC | options::XPATH, data)
}

fn transaction(key: &str, number: u64) -> Call {
    let one = set(key, &pair(key, number));
    let command = |data: &str| {
        format!(
            "<cib_command cib_op=\"cib_modify\" cib_section=\"crm_config\" cib_callopt=\"{}\">\
             <cib_calldata>{data}</cib_calldata></cib_command>",
            (1 << 10) | options::CAN_CREATE
        )
    };
    let other = set(&format!("t-{key}"), &pair(&format!("t-{key}"), number));
    let data = format!("<cib_transaction>{}{}</cib_transaction>", command(&one), command(&other));
    Call::new("cib_commit_transact", "", options::SYNC, data)
}

/// A long random value that compresses poorly.
fn noise(rng: &mut Rng) -> String {
    let mut text = String::with_capacity(BULK_VALUE_LEN + 16);
    while text.len() < BULK_VALUE_LEN {
        let bits = rng.next_u64();
        text.extend(
            (0..10)
                .map(|n| char::from(ALPHABET[usize::try_from(bits >> (6 * n) & 63).unwrap_or(0)])),
        );
    }
    text
}

const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

fn refusal_counter(code: i32) -> &'static str {
    match code {
        -203 => "refused: the schema",
        -205 => "refused: old data",
        -206 | -207 => "refused: a patch that does not fit",
        -6 => "refused: not there",
        -17 => "refused: there already",
        -11 | -107 => "refused: no cluster",
        -5 | -28 | -110 => "refused: the disk is not well",
        -211 => "refused: nothing to upgrade",
        _ => "refused: another reason",
    }
}
