//! Generates a random status section, and makes random changes to an existing CIB.

mod rare;

use compare::xml::random::Rng;
use ha_xml::{Document, Escaping, digest};

use crate::config::{NOW, node_name, nvset};
use crate::tree::Element;

const TRANSITION_UUID: &str = "11111111-2222-3333-4444-555555555555";

/// One `lrm_rsc_op` entry of a resource's history.
struct HistoryEntry<'a> {
    name: &'a str,
    interval_ms: u32,
    call: i32,
    rc: i32,
    expected: i32,
    status: i32,
    when: i64,
    digest: String,
}

impl HistoryEntry<'_> {
    fn element(&self, rsc: &str) -> Element {
        let key = format!("{rsc}_{}_{}", self.name, self.interval_ms);
        let failed = self.rc != self.expected && !self.name.starts_with('m');
        let id = if failed { format!("{rsc}_last_failure_0") } else { last_id(rsc, self, &key) };
        let transition = format!("{}:1:{}:{TRANSITION_UUID}", self.call, self.expected);
        Element::id("lrm_rsc_op", &id)
            .with("operation_key", &key)
            .with("operation", self.name)
            .with("crm-debug-origin", "invented")
            .with("crm_feature_set", "3.16.1")
            .with("transition-key", &transition)
            .with("transition-magic", &format!("{}:{};{transition}", self.status, self.rc))
            .with("exit-reason", "")
            .with("call-id", &self.call.to_string())
            .with("rc-code", &self.rc.to_string())
            .with("op-status", &self.status.to_string())
            .with("interval", &self.interval_ms.to_string())
            .with("last-rc-change", &self.when.to_string())
            .with("exec-time", "10")
            .with("queue-time", "0")
            .with("op-digest", &self.digest)
    }
}

fn last_id(rsc: &str, op: &HistoryEntry<'_>, key: &str) -> String {
    let apart = op.interval_ms > 0 || op.name.starts_with("migrate");
    if apart { key.to_owned() } else { format!("{rsc}_last_0") }
}

/// The operation digest of these parameters, as the cluster computes it.
fn digest_of(params: &[(String, String)]) -> String {
    let Ok(mut document) = Document::new("parameters") else { return String::new() };
    let root = document.root().id();
    let mut params = params.to_vec();
    params.sort();
    for (name, value) in &params {
        let _ = document.set_attr(root, name, value);
    }
    digest::v1(document.root(), Escaping::default())
}

/// A primitive, with the data that its history entries need.
#[derive(Clone)]
struct Primitive {
    id: String,
    class: String,
    provider: Option<String>,
    kind: String,
    params: Vec<(String, String)>,
    promotable: bool,
    cloned: bool,
}

fn collect_primitives(element: &Element, cloned: bool, promotable: bool, all: &mut Vec<Primitive>) {
    for child in &element.children {
        match child.name.as_str() {
            "primitive" => {
                let of = |name: &str| child.get(name).map(str::to_owned);
                let params = child
                    .children
                    .iter()
                    .filter(|set| set.name == "instance_attributes")
                    .flat_map(|set| &set.children)
                    .filter_map(|pair| {
                        Some((pair.get("name")?.to_owned(), pair.get("value")?.to_owned()))
                    })
                    .collect();
                all.push(Primitive {
                    id: of("id").unwrap_or_default(),
                    class: of("class").unwrap_or_else(|| "ocf".to_owned()),
                    provider: if of("class").is_some() {
                        of("provider")
                    } else {
                        Some("pacemaker".to_owned())
                    },
                    kind: of("type").unwrap_or_else(|| "Dummy".to_owned()),
                    params,
                    promotable,
                    cloned,
                });
            }
            "group" => collect_primitives(child, cloned, promotable, all),
            "clone" => {
                let promotable = child
                    .children
                    .iter()
                    .flat_map(|set| &set.children)
                    .any(|pair| pair.get("name") == Some("promotable"));
                collect_primitives(child, true, promotable, all);
            }
            _ => {}
        }
    }
}

/// Replaces the status section with a random one.
pub fn generate(rng: &mut Rng, cib: &mut Element) {
    let mut all = Vec::new();
    let mut members = 0;
    for child in &cib.child("configuration").children {
        match child.name.as_str() {
            "resources" => collect_primitives(child, false, false, &mut all),
            "nodes" => members = child.children.len(),
            _ => {}
        }
    }
    if rng.once_in(6) {
        all.push(Primitive {
            id: "orphan1".to_owned(),
            class: "ocf".to_owned(),
            provider: Some("pacemaker".to_owned()),
            kind: "Dummy".to_owned(),
            params: Vec::new(),
            promotable: false,
            cloned: false,
        });
    }
    let homes: Vec<usize> = all.iter().map(|_| rng.below(members + 1)).collect();
    let mut status = Element::new("status");
    for at in 0..members {
        if rng.once_in(12) {
            continue;
        }
        let mut state = node_state(rng, at);
        let mut resources = Element::new("lrm_resources");
        for (rsc, home) in all.iter().zip(&homes) {
            let here = *home == at || (rsc.cloned && *home < members) || rng.once_in(25);
            if let Some(element) = resource(rng, rsc, here) {
                resources.children.push(element);
            }
        }
        state.children.push(Element::id("lrm", &(at + 1).to_string()).with_child(resources));
        status.children.push(state);
    }
    *cib.child("status") = status;
    transient_attributes(rng, cib);
    tickets(rng, cib);
    if rng.once_in(2) {
        rare::add_rare_cases(rng, cib);
    }
}

fn node_state(rng: &mut Rng, at: usize) -> Element {
    let state = Element::id("node_state", &(at + 1).to_string()).with("uname", &node_name(at));
    let (member, online, join, expected) = match rng.below(12) {
        0 => ("false", "offline", "down", "down"),
        1 => ("false", "offline", "down", "member"),
        2 => ("true", "offline", "down", "member"),
        3 => ("true", "online", "pending", "member"),
        4 => ("1699990000", "1699990001", "member", "member"),
        5 => ("0", "0", "down", "down"),
        _ => ("true", "online", "member", "member"),
    };
    state
        .with("in_ccm", member)
        .with("crmd", online)
        .with("join", join)
        .with("expected", expected)
        .with("crm-debug-origin", "invented")
}

fn resource(rng: &mut Rng, rsc: &Primitive, here: bool) -> Option<Element> {
    if !here && rng.once_in(3) {
        return None;
    }
    let digest = digest_of(&rsc.params);
    let (mut call, mut ops) = (rng.below(40).try_into().unwrap_or(0), Vec::new());
    let mut add = |rng: &mut Rng, name: &'static str, interval_ms: u32, expected: i32| {
        call += 1;
        let (rc, status) = match rng.below(20) {
            0 => (1, 4),
            1 => (193, -1),
            2 => (rng.one(&[2, 5, 6, 7, 8, 9, 190, 191]), rng.one(&[0, 4])),
            3 if rng.once_in(2) => (198, rng.one(&[2, 3])),
            _ => (expected, 0),
        };
        let digest = if rng.once_in(25) { "0".repeat(32) } else { digest.clone() };
        let when = NOW - 100_000 + i64::from(call) * 100;
        ops.push(HistoryEntry { name, interval_ms, call, rc, expected, status, when, digest });
    };
    if !here {
        add(rng, "monitor", 0, 7);
    } else {
        if rng.once_in(2) {
            add(rng, "monitor", 0, 7);
        }
        add(rng, "start", 0, 0);
        if rsc.promotable && rng.once_in(2) {
            add(rng, "promote", 0, 0);
            add(rng, "monitor", 10_000, 8);
        } else if rng.below(3) > 0 {
            add(rng, "monitor", 10_000, 0);
        }
        match rng.below(14) {
            0 => add(rng, "stop", 0, 0),
            1 => add(rng, "migrate_to", 0, 0),
            2 => add(rng, "migrate_from", 0, 0),
            3 if rsc.promotable => add(rng, "demote", 0, 0),
            _ => {}
        }
    }
    let id = if rsc.cloned && rng.once_in(8) { format!("{}:0", rsc.id) } else { rsc.id.clone() };
    let mut element =
        Element::id("lrm_resource", &id).with("type", &rsc.kind).with("class", &rsc.class);
    if let Some(provider) = &rsc.provider {
        element.set("provider", provider);
    }
    element.children = Vec::new();
    for op in &ops {
        let entry = op.element(&id);
        // Like the controller, keep only the newest entry for each ID.
        element.children.retain(|have| have.get("id") != entry.get("id"));
        element.children.push(entry);
    }
    Some(element)
}

/// Replaces each node's transient attributes with random ones.
fn transient_attributes(rng: &mut Rng, cib: &mut Element) {
    let (mut promotables, mut all) = (Vec::new(), Vec::new());
    for child in &cib.child("configuration").children {
        if child.name == "resources" {
            collect_primitives(child, false, false, &mut all);
        }
    }
    promotables.extend(all.iter().filter(|rsc| rsc.promotable).map(|rsc| rsc.id.clone()));
    for state in &mut cib.child("status").children {
        let Some(id) = state.get("id").map(str::to_owned) else { continue };
        if state.name != "node_state" {
            continue;
        }
        let mut values = Vec::new();
        for rsc in &promotables {
            if rng.below(4) > 0 {
                let score = rng.one(&["10", "5", "100", "-1", "INFINITY", "-INFINITY"]);
                values.push((format!("master-{rsc}"), score.to_owned()));
            }
        }
        for rsc in &all {
            if rng.once_in(9) {
                let (op, ms) = rng.one(&[("start", 0), ("monitor", 10_000), ("stop", 0)]);
                let count = rng.one(&["1", "3", "INFINITY"]);
                values.push((format!("fail-count-{}#{op}_{ms}", rsc.id), count.to_owned()));
                let when = NOW - rng.one(&[10, 1_000, 90_000]);
                values.push((format!("last-failure-{}#{op}_{ms}", rsc.id), when.to_string()));
            }
        }
        let others = [
            ("shutdown", "1699999999"),
            ("shutdown", "0"),
            ("standby", "on"),
            ("#health-cpu", "red"),
            ("#health-cpu", "yellow"),
            ("pingd", "100"),
            ("probe_complete", "true"),
            ("#node-unfenced", "1699999000"),
        ];
        if rng.once_in(3) {
            let (name, value) = rng.one(&others);
            values.push((name.to_owned(), value.to_owned()));
        }
        state.children.retain(|child| child.name != "transient_attributes");
        if !values.is_empty() {
            let set = nvset("instance_attributes", &format!("status-{id}"), &values);
            let element = Element::id("transient_attributes", &id).with_child(set);
            state.children.insert(0, element);
        }
    }
}

fn tickets(rng: &mut Rng, cib: &mut Element) {
    if !rng.once_in(3) {
        return;
    }
    let mut tickets = Element::new("tickets");
    for id in ["ticketA", "ticketB"] {
        let mut ticket = Element::id("ticket_state", id)
            .with("granted", rng.one(&["true", "true", "false"]))
            .with("last-granted", "1699999000");
        if rng.once_in(4) {
            ticket.set("standby", "true");
        }
        tickets.children.push(ticket);
    }
    let status = cib.child("status");
    status.children.retain(|child| child.name != "tickets");
    status.children.push(tickets);
}

/// Makes a few random changes to the status and the configuration.
pub fn mutate(rng: &mut Rng, cib: &mut Element) {
    if rng.once_in(2) {
        transient_attributes(rng, cib);
    }
    if rng.once_in(4) {
        tickets(rng, cib);
    }
    for _ in 0..rng.below(4) {
        mutate_node_state(rng, cib);
    }
    for _ in 0..rng.below(4) {
        mutate_op(rng, cib);
    }
    for _ in 0..rng.below(3) {
        mutate_configuration(rng, cib);
    }
    if rng.once_in(4) {
        rare::add_rare_cases(rng, cib);
    }
}

fn mutate_node_state(rng: &mut Rng, cib: &mut Element) {
    let states = &mut cib.child("status").children;
    if states.is_empty() {
        return;
    }
    let at = rng.below(states.len());
    let state = &mut states[at];
    if state.name != "node_state" {
        return;
    }
    match rng.below(9) {
        0 => ["in_ccm", "crmd"].iter().for_each(|name| {
            state.set(name, if *name == "crmd" { "offline" } else { "false" });
        }),
        1 => state.set("crmd", "offline"),
        2 => state.set("join", rng.one(&["pending", "down", "member", "banned"])),
        3 => state.set("expected", "down"),
        4 => state.children.retain(|child| child.name != "lrm"),
        5 => state.set("node_fenced", "1"),
        6 => state.set("maintenance", "true"),
        7 => {
            states.remove(at);
        }
        _ => {}
    }
}

fn mutate_op(rng: &mut Rng, cib: &mut Element) {
    let mut ops = Vec::new();
    cib.collect_named("lrm_rsc_op", &mut ops);
    if ops.is_empty() {
        return;
    }
    let at = rng.below(ops.len());
    let op = &mut *ops[at];
    match rng.below(8) {
        0 | 1 => {
            set_result(op, rng.one(&["1", "7", "8", "9", "5", "0", "6"]), rng.one(&["0", "4"]));
        }
        2 => set_result(op, "193", "-1"),
        3 => set_result(op, "198", rng.one(&["2", "3", "1"])),
        4 => op.set("op-digest", "00000000000000000000000000000000"),
        5 => op.set("call-id", rng.one(&["1", "99", "-1"])),
        6 => op.set("last-rc-change", &(NOW - rng.one(&[1, 100, 100_000])).to_string()),
        _ => op.set("operation", rng.one(&["monitor", "start", "stop", "migrate_to", "notify"])),
    }
}

fn set_result(op: &mut Element, rc: &str, status: &str) {
    let key = op.get("transition-key").unwrap_or_default().to_owned();
    op.set("rc-code", rc);
    op.set("op-status", status);
    op.set("transition-magic", &format!("{status}:{rc};{key}"));
}

fn mutate_configuration(rng: &mut Rng, cib: &mut Element) {
    let configuration = cib.child("configuration");
    let mut pairs = Vec::new();
    match rng.below(4) {
        0 | 1 => {
            configuration.child("resources").collect_named("nvpair", &mut pairs);
            if !pairs.is_empty() {
                let at = rng.below(pairs.len());
                let pair = &mut *pairs[at];
                let value = match pair.get("name") {
                    Some("target-role") => rng.one(&["Stopped", "Started", "Unpromoted"]),
                    Some("is-managed" | "maintenance") => rng.one(&["true", "false"]),
                    Some("state" | "ip" | "fake") => "changed",
                    _ => return,
                };
                pair.set("value", value);
            }
        }
        2 => {
            let constraints = configuration.child("constraints");
            if constraints.children.is_empty() {
                let mut ops = Vec::new();
                configuration.child("resources").collect_named("op", &mut ops);
                if !ops.is_empty() {
                    let at = rng.below(ops.len());
                    ops[at].set("interval", "13s");
                }
            } else {
                let at = rng.below(constraints.children.len());
                constraints.children.remove(at);
            }
        }
        _ => {
            let names = ["maintenance-mode", "stop-all-resources", "no-quorum-policy"];
            let name = rng.one(&names);
            configuration.child("crm_config").collect_named("nvpair", &mut pairs);
            pairs.retain(|pair| pair.get("name") == Some(name));
            if let Some(pair) = pairs.first_mut() {
                let value = if name == "no-quorum-policy" { "freeze" } else { "false" };
                pair.set("value", value);
            }
        }
    }
}
