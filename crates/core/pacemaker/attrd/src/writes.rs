//! Values on their way to the CIB's status.
//!
//! All that has changed while a request was under way goes with the next one: values
//! in one modification, deletions in one expression. An attribute is written with the
//! values of all nodes, so that what others have done to the CIB is mended.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;

use cib::{CallOptions, Operation};
use ha_xml::{Document, Form};
use pcmk_proto::cib::session::Call;
use pcmk_types::codes::LegacyCode;
use sansio::Now;
use sansio::edge::Level;

use crate::Attrs;
use crate::table::{Attribute, SetType, Value};
use crate::update::Update;

/// Values of one request; those of one attribute always go together.
const VALUES: usize = 1000;
/// Expressions of one deletion: libxml2 goes down one level for each.
const DELETIONS: usize = 100;
/// Before a failed write is tried again.
const AGAIN: Duration = Duration::from_secs(2);

pub(crate) const EACCES: i32 = -13;
/// What comes when the CIB is being synchronized or the DC elected.
const PASSING: [i32; 5] = [-206, -62, -6, -107, -11];

/// What is to be written, and what is under way.
#[derive(Clone, Debug, Default)]
pub(crate) struct Writes {
    waiting: BTreeSet<String>,
    /// Refused together with others: each is tried alone.
    alone: BTreeSet<String>,
    /// The first name of the last batch. The next batch starts after it, so that an attribute that
    /// changes constantly cannot starve the others.
    turn: String,
    calls: BTreeMap<i32, BTreeSet<String>>,
    /// Attribute and node of what is being deleted.
    deleting: Vec<(String, String)>,
    /// Whether an attribute may be waiting for a node's ID. It saves a scan of all attributes.
    may_lack_ids: bool,
}

impl Writes {
    /// What may be in the next batch; the first one will.
    fn next_names(&mut self) -> Vec<String> {
        if let Some(name) = self.alone.pop_first() {
            return vec![name];
        }
        let mut names: Vec<String> = self.waiting.iter().cloned().collect();
        let served = names.partition_point(|name| *name <= self.turn);
        names.rotate_left(served);
        self.turn = names.first().cloned().unwrap_or_default();
        names
    }
}

/// Where a value stands in the CIB.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    /// The node's id.
    uuid: String,
    set_type: SetType,
    set_id: String,
}

/// One request to the CIB manager, or two.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Batch {
    names: BTreeSet<String>,
    /// Id, name and value in each set.
    sets: BTreeMap<Place, Vec<(String, String, String)>>,
    /// Expressions.
    deletions: Vec<String>,
    /// Attribute and node of each.
    deleted: Vec<(String, String)>,
    /// All values in it, for alerts.
    values: Vec<(String, Value)>,
}

/// The batches of one round, by the user in whose name they are written.
type Batches = BTreeMap<Option<String>, Batch>;

impl Batch {
    fn add(&mut self, name: &str, attribute: &Attribute, uuid: &str, value: &Value) {
        let set_id = attribute.set_id.as_deref().map_or_else(|| default_set_id(uuid), clean);
        let id = pair_id(attribute.set_id.as_deref(), uuid, name);
        let place = Place { uuid: uuid.to_owned(), set_type: attribute.set_type, set_id };
        if value.current.is_none() && value.absent {
            // The CIB is known not to have it.
            return;
        }
        self.names.insert(name.to_owned());
        self.values.push((name.to_owned(), value.clone()));
        match &value.current {
            Some(value) => {
                self.sets.entry(place).or_default().push((id, name.to_owned(), value.clone()));
            }
            None => {
                self.deletions.push(place.path_to(&id, name));
                self.deleted.push((name.to_owned(), value.host.to_ascii_lowercase()));
            }
        }
    }

    fn len(&self) -> usize {
        self.sets.values().map(Vec::len).sum::<usize>() + self.deletions.len()
    }

    fn modification(&self) -> String {
        let mut doc = Document::new("status").expect("a name of XML");
        let root = doc.root().id();
        for (place, values) in &self.sets {
            let mut at = root;
            let set = place.set_type.name();
            for (element, id) in [
                ("node_state", &place.uuid),
                ("transient_attributes", &place.uuid),
                (set, &place.set_id),
            ] {
                at = add(&mut doc, at, element, &[("id", id)]);
            }
            for (id, name, value) in values {
                add(&mut doc, at, "nvpair", &[("id", id), ("name", name), ("value", value)]);
            }
        }
        doc.to_text(Form::UNFORMATTED)
    }
}

/// Values have come in messages: they can stand in one.
fn add(
    doc: &mut Document,
    parent: ha_xml::NodeId,
    name: &str,
    attributes: &[(&str, &str)],
) -> ha_xml::NodeId {
    let new = doc.add_element(parent, name).unwrap_or(parent);
    for (name, value) in attributes {
        let _ = doc.set_attr(new, name, value);
    }
    new
}

impl Place {
    fn path_to(&self, id: &str, name: &str) -> String {
        let mut path = String::from("/cib/status/node_state");
        let uuid = test("id", &self.uuid);
        let set = self.set_type.name();
        let set_id = test("id", &self.set_id);
        let (id, name) = (test("id", id), test("name", name));
        // Writing to a string cannot fail.
        let _ = write!(path, "{uuid}/transient_attributes{uuid}/{set}{set_id}/nvpair{id}{name}");
        path
    }
}

/// A condition on an attribute. XPath has no word for a text with both kinds of
/// quotes: that is put together.
fn test(name: &str, value: &str) -> String {
    match (value.contains('\''), value.contains('"')) {
        (false, _) => format!("[@{name}='{value}']"),
        (true, false) => format!("[@{name}=\"{value}\"]"),
        (true, true) => format!("[@{name}=concat('{}')]", value.replace('\'', "',\"'\",'")),
    }
}

/// The ID of the set that holds a node's attributes unless they name another.
pub(crate) fn default_set_id(uuid: &str) -> String {
    clean(&format!("status-{uuid}"))
}

/// The ID of the `nvpair` that holds a node's value.
pub(crate) fn pair_id(set_id: Option<&str>, uuid: &str, name: &str) -> String {
    match set_id {
        Some(set) => clean(&format!("{set}-{name}")),
        None => clean(&format!("status-{uuid}-{name}")),
    }
}

/// An id without what no id may have, as the reference makes them.
fn clean(id: &str) -> String {
    id.replace([':', '#'], ".")
}

impl Attrs {
    /// An attribute has changed and has waited long enough.
    pub(crate) fn write_or_elect(&mut self, now: Now, name: &str) {
        if self.writer.is_us() {
            self.write(now, name);
        } else {
            self.elect_if_needed(now);
        }
    }

    fn write(&mut self, now: Now, name: &str) {
        if self.delays.is_waiting(name) {
            return;
        }
        self.writes.waiting.insert(name.to_owned());
        self.write_next(now);
    }

    /// Writes every attribute; those that wait for further changes go on waiting
    /// unless all are wanted `at_once`.
    pub(crate) fn write_all(&mut self, now: Now, at_once: bool) {
        for (name, attribute) in &mut self.table.attributes {
            attribute.values.values_mut().for_each(|value| value.absent = false);
            if at_once || attribute.forced {
                self.delays.stop(name);
            }
            if !self.delays.is_waiting(name) {
                self.writes.waiting.insert(name.clone());
            }
        }
        self.write_next(now);
    }

    /// More is known of the nodes: perhaps the ids that were missing.
    pub(crate) fn write_homeless(&mut self, now: Now) {
        if !self.writer.is_us() || !self.writes.may_lack_ids {
            return;
        }
        let homeless = self.table.attributes.iter().filter(|(_, attribute)| attribute.homeless);
        let names: Vec<_> = homeless.map(|(name, _)| name.clone()).collect();
        self.writes.may_lack_ids = !names.is_empty();
        for name in names {
            self.write(now, &name);
        }
    }

    /// The next request, unless one is under way.
    pub(crate) fn write_next(&mut self, now: Now) {
        // Without a CIB every attribute is private, and its change is only logged.
        if !self.writes.calls.is_empty() || !(self.cib.is_ready() || self.config.stand_alone) {
            return;
        }
        while let Some(batches) = self.next_batches() {
            for (user, batch) in batches.iter().filter(|(_, batch)| batch.len() > 0) {
                self.send_batch(now, batch, user.as_deref());
            }
            if batches.values().any(|batch| batch.len() > 0) {
                return;
            }
        }
    }

    /// As many waiting attributes as fit into one round of requests.
    fn next_batches(&mut self) -> Option<Batches> {
        let names = self.writes.next_names();
        if names.is_empty() {
            return None;
        }
        let (mut batches, mut count) = (Batches::new(), 0);
        for name in names {
            if count >= VALUES {
                break;
            }
            self.writes.waiting.remove(&name);
            count += self.collect(&name, &mut batches);
        }
        Some(batches)
    }

    /// Adds an attribute's values to the batches of their users, and returns how many it has.
    fn collect(&mut self, name: &str, batches: &mut Batches) -> usize {
        let Some(attribute) = self.table.attributes.get_mut(name) else { return 0 };
        attribute.forced = false;
        attribute.homeless = false;
        let count = attribute.values.len();
        if attribute.private || self.config.stand_alone {
            let set = attribute.set_id.as_deref().unwrap_or("unspecified");
            let plural = if count == 1 { "" } else { "s" };
            let text = format!("Processed {count} private change{plural} for {name} (set {set})");
            if count > 0 {
                self.log(Level::Info, text);
            }
            return 0;
        }
        let attribute = attribute.clone();
        for value in attribute.values.values() {
            match self.uuid_of(value) {
                Some(uuid) => {
                    let batch = batches.entry(value.user.clone()).or_default();
                    batch.add(name, &attribute, &uuid, value);
                }
                None => self.has_no_home(name, value),
            }
        }
        count
    }

    /// The modification of the status that would set all `targets` to `text`.
    pub(crate) fn trial_write(&self, targets: &[Update], text: &str) -> String {
        let mut batch = Batch::default();
        for target in targets {
            let known = self.table.get(&target.name).cloned();
            let mut attribute = known.or_else(|| Attribute::of(target).ok()).unwrap_or_default();
            let host = target.host.as_deref().unwrap_or(self.own_name());
            let mut value = attribute.value_of(host).clone();
            value.current = Some(text.to_owned());
            value.remote |= target.remote;
            // The update would store the ID that it claims for a node whose ID is not known yet.
            if value.node == 0 && target.host.is_some() {
                value.node = target.node;
            }
            let uuid = self.uuid_of(&value).unwrap_or_else(|| host.to_owned());
            batch.add(&target.name, &attribute, &uuid, &value);
        }
        batch.modification()
    }

    fn has_no_home(&mut self, name: &str, value: &Value) {
        if let Some(attribute) = self.table.attributes.get_mut(name) {
            attribute.homeless = true;
            self.writes.may_lack_ids = true;
        }
        let text = format!(
            "Cannot update {name}[{}]='{}' now because node's UUID is unknown (will retry if learned)",
            value.host,
            value.current.as_deref().unwrap_or("(unset)")
        );
        self.log(Level::Notice, text);
    }

    /// The id of a value's node in the CIB.
    fn uuid_of(&self, value: &Value) -> Option<String> {
        if value.remote {
            return Some(value.host.clone());
        }
        // Only the controller marks its updates as remote. Those of tools name just the node.
        let remote = || self.cluster.peers().remote_named(&value.host)?.name.clone();
        self.node_id_of(value).map(|node| node.to_string()).or_else(remote)
    }

    /// The cluster ID of a value's node. Updates that name the node do not carry it.
    pub(crate) fn node_id_of(&self, value: &Value) -> Option<u32> {
        if value.node > 0 {
            return Some(value.node);
        }
        let is = |name: &Option<String>| {
            name.as_deref().is_some_and(|name| name.eq_ignore_ascii_case(&value.host))
        };
        let peers = self.cluster.peers();
        let peer = peers.iter().find(|(_, peer)| is(&peer.name)).and_then(|(_, peer)| peer.node);
        let listed = || self.listed.iter().find(|(_, name)| is(name)).map(|(node, _)| *node);
        peer.or_else(listed).map(|node| node.0)
    }

    fn send_batch(&mut self, now: Now, batch: &Batch, user: Option<&str>) {
        let count = batch.len();
        if !batch.sets.is_empty() {
            let modification = batch.modification();
            let call = Call {
                section: Some("status"),
                options: CallOptions::CAN_CREATE,
                user,
                data: Some(&modification),
                ..Call::new(Operation::Modify)
            };
            self.ask_cib(now, call, &batch.names);
        }
        self.writes.deleting.extend(batch.deleted.iter().cloned());
        for deletions in batch.deletions.chunks(DELETIONS) {
            let expression = deletions.join("|");
            let call = Call {
                section: Some(&expression),
                options: CallOptions::XPATH.with(CallOptions::MULTIPLE),
                user,
                ..Call::new(Operation::Delete)
            };
            self.ask_cib(now, call, &batch.names);
        }
        for (name, value) in &batch.values {
            self.tell_of(now, name, value);
        }
        let names: Vec<&str> = batch.names.iter().take(10).map(String::as_str).collect();
        let more = if batch.names.len() > names.len() { ", ..." } else { "" };
        let text = format!("Writing {count} values of {}{more} to the CIB", names.join(", "));
        self.log(Level::Info, text);
    }

    fn ask_cib(&mut self, now: Now, call: Call<'_>, names: &BTreeSet<String>) {
        match self.cib.call(now, call) {
            Some(number) => {
                self.writes.calls.insert(number, names.clone());
            }
            None => self.writes.waiting.extend(names.iter().cloned()),
        }
    }

    /// A request has ended.
    pub(crate) fn written(&mut self, now: Now, call: i32, rc: i32) {
        let Some(names) = self.writes.calls.remove(&call) else { return };
        if rc != 0 {
            self.writes.deleting.clear();
            self.not_written(now, rc, names);
        }
        if self.writes.calls.is_empty() {
            self.note_absent();
            self.write_next(now);
        }
    }

    /// All that was to be deleted is: it need not be deleted again with each change
    /// of another node's value.
    fn note_absent(&mut self) {
        for (name, host) in std::mem::take(&mut self.writes.deleting) {
            let attribute = self.table.attributes.get_mut(&name);
            if let Some(value) = attribute.and_then(|attribute| attribute.values.get_mut(&host)) {
                value.absent = value.current.is_none();
            }
        }
    }

    fn not_written(&mut self, now: Now, rc: i32, names: BTreeSet<String>) {
        let passes = PASSING.contains(&rc);
        let level = if passes { Level::Warning } else { Level::Error };
        let all = names.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        let why = LegacyCode(rc).text();
        self.log(level, format!("Could not write {all} to the CIB: {why} | rc={rc}"));
        if !passes && names.len() > 1 {
            // One of them may be why all were refused.
            return self.writes.alone.extend(names);
        }
        for name in names {
            let Some(attribute) = self.table.get(&name) else { continue };
            // Who may not write it today may not in two seconds.
            if rc != EACCES && !self.delays.is_waiting(&name) {
                let dampening = Duration::from_millis(attribute.dampening_ms);
                self.delays.start(&name, now.mono + dampening.max(AGAIN));
            }
        }
    }

    /// After the CIB manager was away nobody knows what it has.
    pub(crate) fn cib_is_back(&mut self, now: Now) {
        self.log(Level::Notice, "Reconnected to the CIB manager".into());
        self.ask_level(now);
        self.ask_alerts(now);
        if self.writer.is_us() {
            self.write_all(now, false);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_always_waits_is_not_always_first() {
        let waiting = ["busy", "shutdown"].map(String::from).into();
        let mut writes = Writes { waiting, ..Writes::default() };
        assert_eq!([(); 3].map(|()| writes.next_names().remove(0)), ["busy", "shutdown", "busy"]);
    }
}
