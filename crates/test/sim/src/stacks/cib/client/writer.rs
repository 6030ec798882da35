//! A writer: it changes the CIB in all ways that there are, one request after the
//! other, now and then many at once.

use std::collections::BTreeMap;

use ha_xml::patchset::{self, AttrOrder};
use ha_xml::{Document, Form};
use pcmk_types::FeatureSet;
use sansio::Rng;
use sansio::observe::Node;

use super::connections::{Lines, Role};
use super::messages::{Answer, Call, options};
use crate::stacks::cib::shape::Work;

/// A value of so many characters does not fit one message of the group.
const BULK: usize = 1_500_000;
/// Changes of a burst.
const BURST: u32 = 40;

/// What an answer means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Told {
    Nothing,
    /// Done, with the number that it wrote.
    Done {
        what: &'static str,
        number: Option<u64>,
    },
    Refused(&'static str),
    /// The change that shows that the cluster is well.
    Probed {
        number: u64,
    },
}

struct Asked {
    what: &'static str,
    number: Option<u64>,
    is_probe: bool,
}

/// See the module's header.
pub(super) struct Writer {
    node: Node,
    key: String,
    ready: bool,
    quiet: bool,
    probed: bool,
    /// The last number that was asked for.
    number: u64,
    last: u32,
    asked: BTreeMap<u32, Asked>,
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
            last: 0,
            asked: BTreeMap::new(),
        }
    }

    pub(super) fn key(&self) -> &str {
        &self.key
    }

    pub(super) fn ready(&mut self) {
        self.ready = true;
    }

    /// What was asked may be done or not.
    pub(super) fn lost(&mut self) {
        self.ready = false;
        self.asked.clear();
    }

    pub(super) fn be_quiet(&mut self) {
        self.quiet = true;
    }

    pub(super) fn answer(&mut self, text: &str) -> Told {
        let Some(answer) = Answer::read(text) else { return Told::Nothing };
        let Some(asked) = self.asked.remove(&answer.number) else {
            panic!("answers: nobody asked {} of {}", answer.number, self.key);
        };
        match asked.number.filter(|_| asked.is_probe) {
            _ if answer.code != 0 => Told::Refused(refused(answer.code)),
            Some(number) => {
                self.probed = true;
                Told::Probed { number }
            }
            None => Told::Done { what: asked.what, number: asked.number },
        }
    }

    /// Its turn: nothing while an answer is awaited.
    pub(super) fn turn(
        &mut self,
        rng: &mut Rng,
        own: usize,
        lines: &mut Lines,
        work: &Work,
        cib: Option<&Document>,
    ) {
        let free = self.ready && self.asked.is_empty() && lines.is_free(Role::Writer(own));
        if !free || self.quiet || rng.chance(300) {
            return;
        }
        let bulk = own == 1 && rng.chance(work.bulk);
        let (what, number, call) = match rng.below(20) {
            _ if bulk => self.numbered("write: bulk", |key, n| modify(key, n, &noise(rng))),
            0..=5 => self.numbered("write: modify", |key, n| modify(key, n, "")),
            6..=8 => self.numbered("write: replace", replace),
            9 | 10 => self.numbered("write: transaction", transaction),
            11 | 12 => match cib.and_then(|cib| self.patch(cib, u64::from(rng.chance(200)))) {
                Some(asked) => asked,
                None => return,
            },
            choice => self.unnumbered(choice, rng),
        };
        self.send(lines, own, what, number, &call);
    }

    fn numbered(
        &mut self,
        what: &'static str,
        make: impl FnOnce(&str, u64) -> Call,
    ) -> (&'static str, Option<u64>, Call) {
        self.number += 1;
        (what, Some(self.number), make(&self.key, self.number))
    }

    fn send(
        &mut self,
        lines: &mut Lines,
        own: usize,
        what: &'static str,
        number: Option<u64>,
        call: &Call,
    ) {
        self.last += 1;
        self.asked.insert(self.last, Asked { what, number, is_probe: false });
        let (role, text) = (Role::Writer(own), call.text(self.last));
        match call.options & options::SYNC {
            0 => lines.send_on(role, &text),
            _ => lines.send(role, &text),
        }
    }

    /// A patch of what the reader has; or of a CIB that is so many epochs ahead.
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

    /// What leaves the key as it is.
    fn unnumbered(&self, choice: u64, rng: &mut Rng) -> (&'static str, Option<u64>, Call) {
        let (id, node) = (format!("p-{}-{}", self.key, rng.below(3)), self.node.0);
        let dummy =
            format!("<primitive id=\"{id}\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/>");
        let sync = options::SYNC;
        let (what, call) = match choice {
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
        (what, None, call)
    }

    /// A change that must be acknowledged.
    pub(super) fn probe(&mut self, lines: &mut Lines, own: usize) {
        if self.probed || !self.ready || !self.asked.is_empty() {
            return;
        }
        let (what, number, call) = self.numbered("write: modify", |key, n| modify(key, n, ""));
        self.send(lines, own, what, number, &call);
        if let Some(asked) = self.asked.get_mut(&self.last) {
            asked.is_probe = true;
        }
    }

    /// Many changes, none of which waits for the one before.
    pub(super) fn burst(&mut self, lines: &mut Lines, own: usize) {
        for _ in 0..BURST {
            if !self.ready || !lines.is_free(Role::Writer(own)) {
                return;
            }
            let (what, number, mut call) =
                self.numbered("write: burst", |key, n| modify(key, n, ""));
            call.options = options::CAN_CREATE;
            self.send(lines, own, what, number, &call);
        }
    }

    /// An administrator lets this partition win.
    pub(super) fn raise(&mut self, lines: &mut Lines, own: usize, cib: Option<&Document>) {
        let epoch = cib.and_then(|cib| cib.root().attr("admin_epoch")?.parse::<u64>().ok());
        let data = format!("<cib admin_epoch=\"{}\"/>", epoch.unwrap_or(0) + 1);
        self.order("write: admin_epoch", lines, own, data);
    }

    /// An administrator raises the level.
    pub(super) fn level(&mut self, lines: &mut Lines, own: usize, level: FeatureSet) {
        let data = format!("<cib crm_feature_set=\"{level}\"/>");
        self.order("write: feature set", lines, own, data);
    }

    fn order(&mut self, what: &'static str, lines: &mut Lines, own: usize, data: String) {
        if self.ready && self.asked.is_empty() && lines.is_free(Role::Writer(own)) {
            let call = Call::new("cib_modify", "", options::SYNC, data);
            self.send(lines, own, what, None, &call);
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

/// A long value that hardly compresses.
fn noise(rng: &mut Rng) -> String {
    let mut text = String::with_capacity(BULK + 16);
    while text.len() < BULK {
        let bits = rng.next_u64();
        text.extend(
            (0..10)
                .map(|n| char::from(ALPHABET[usize::try_from(bits >> (6 * n) & 63).unwrap_or(0)])),
        );
    }
    text
}

const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

fn refused(code: i32) -> &'static str {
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
