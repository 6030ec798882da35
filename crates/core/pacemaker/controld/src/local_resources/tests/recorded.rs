//! What Debian's controller wrote on two nodes while it did all kinds of things,
//! and what ours writes for the same orders and results.
//!
//! `tests/recorded/history.xml` holds what agents say of their parameters, and for
//! each action its `<rsc_op>` with the entries that it left. Made of the scheduler's
//! inputs and the CIB: probes, starts, reloads, restarts, another interval, live
//! migration, promotion, failures of start, monitor and agent, cleanup, refresh,
//! standby, and all resources looked for anew.

use std::collections::BTreeMap;

use ha_xml::{Document, NodeRef};
use pcmk_proto::xml::Text;
use sansio::edge::{ChildEvent, Said};
use sansio::{Mono, Now, Wall};

use crate::local_resources::{Asker, CibCall, Invocation, LocalResources, Node, Output, Standing};

const RECORDED: &str = include_str!("../../../tests/local_resources/recorded/history.xml");

type Entry = BTreeMap<String, String>;

/// One node's controller, and the history in the CIB as it becomes.
struct Replay<'a> {
    ours: LocalResources,
    now: Now,
    /// What each says of itself, by provider and name.
    agents: Vec<(String, &'a str)>,
    entries: BTreeMap<String, Entry>,
}

impl<'a> Replay<'a> {
    fn new(name: &str, agents: &[(String, &'a str)]) -> Self {
        let node = Node { name: name.into(), id: name[1..].into(), is_remote: false };
        let mut ours = LocalResources::new(node);
        ours.set_standing(Standing {
            is_settled: true,
            dc_level: "3.16.1".into(),
            ..Standing::default()
        });
        let now = Now { mono: Mono(1), wall: Wall(1), utc_offset_s: 0 };
        ours.connected(now);
        Self { ours, now, agents: agents.to_vec(), entries: BTreeMap::new() }
    }

    /// Answers as executor and agents would; `call` is that of the next action.
    fn answer(&mut self, call: &str) {
        while let Some(output) = self.ours.poll_output() {
            match output {
                Output::Ask { id, text } => {
                    let doc = Document::parse(&text).expect("XML");
                    let rc = match doc.root().attr("lrmd_op") {
                        Some("lrmd_rsc_info") => "-19",
                        Some("lrmd_rsc_exec") => call,
                        _ => "0",
                    };
                    let reply = format!("<lrmd_reply lrmd_rc='{rc}'/>");
                    self.ours.response(self.now, id, reply.as_bytes());
                }
                Output::Describe(question) => {
                    let program = &question.programs[0].program;
                    let is_it = |(name, _): &&(String, &str)| program.ends_with(name);
                    let text = self.agents.iter().find(is_it).map_or("", |(_, text)| *text);
                    let said = Said { stdout: text.into(), ..Said::default() };
                    let event = ChildEvent::Exited { code: 0, said };
                    self.ours.described(self.now, question.id, &event);
                }
                Output::Cib(request) => {
                    if let CibCall::Modify(change) = request.call {
                        self.merge(&change.0);
                    }
                }
                _ => {}
            }
        }
    }

    /// As `cib_modify` does: attributes that are not named stay.
    fn merge(&mut self, change: &Document) {
        let all = change.root().descendants().filter(|node| node.is_element());
        for entry in all.filter(|node| node.is("lrm_rsc_op")) {
            let id = entry.attr("id").expect("an id").to_owned();
            self.entries.entry(id).or_default().extend(attributes(entry));
        }
    }

    fn order(&mut self, action: NodeRef<'_>, result: NodeRef<'_>) {
        let get = |name: &str| result.attr(name).expect("an entry has it");
        let mut order = Document::from_node(action);
        let root = order.root().id();
        order.set_attr(root, "transition-key", get("transition-key")).expect("a name of XML");
        let asker = Asker { system: "tengine".into(), ..Asker::default() };
        let request = Invocation { task: "lrm_invoke", asker: &asker, action: Some(order.root()) };
        self.ours.invoke(self.now, &request);
        self.answer(get("call-id"));
    }

    fn ends(&mut self, rsc: &str, result: NodeRef<'_>) {
        let get = |name: &str| result.attr(name).expect("an entry has it");
        let call = get("call-id").parse().expect("a number");
        let active = self.ours.active.get(&(rsc.to_owned(), call));
        let op = active.expect("it is under way").op.clone();
        let mut event = Text::new("lrmd_notify");
        event.set("lrmd_op", "lrmd_rsc_exec").set("lrmd_rsc_id", &op.rsc);
        event.set("lrmd_rsc_action", op.action.as_str()).set("lrmd_callid", get("call-id"));
        event.number("lrmd_rsc_interval", op.interval_ms).set("lrmd_exec_rc", get("rc-code"));
        event.set("lrmd_exec_op_status", get("op-status"));
        event.set("lrmd_run_time", get("last-rc-change"));
        event.set("lrmd_rcchange_time", get("last-rc-change"));
        event.set("lrmd_exec_time", get("exec-time")).set("lrmd_queue_time", get("queue-time"));
        event.set("lrmd_rsc_exit_reason", get("exit-reason"));
        event.set("lrmd_rsc_userdata_str", get("transition-key"));
        let root = event.root();
        let parameters: Vec<(String, String)> = op.parameters.into_iter().collect();
        event.parameters(root, &parameters);
        self.ours.event(self.now, &event.bytes());
        self.answer("0");
    }
}

fn attributes(entry: NodeRef<'_>) -> Entry {
    entry.attrs().map(|attr| (attr.name.to_owned(), attr.value.to_owned())).collect()
}

#[test]
fn the_history_is_the_references() {
    let doc = Document::parse(RECORDED.as_bytes()).expect("XML");
    let described = RECORDED.lines().filter(|line| line.starts_with("<resource-agent"));
    let names = doc.root().elements().filter(|node| node.is("resource-agent")).map(|agent| {
        let get = |name: &str| agent.attr(name).expect("it says");
        format!("{}/{}", get("provider"), get("name"))
    });
    let agents: Vec<(String, &str)> = names.zip(described).collect();
    let mut nodes: BTreeMap<&str, Replay<'_>> = BTreeMap::new();
    let (mut same, mut differences) = (0, Vec::new());
    for done in doc.root().elements().filter(|node| !node.is("resource-agent")) {
        let name = done.attr("on").expect("a node");
        let node = nodes.entry(name).or_insert_with(|| Replay::new(name, &agents));
        if done.is("cleanup") {
            let rsc = format!("{}_", done.attr("rsc").expect("a resource"));
            node.entries.retain(|id, _| !id.starts_with(&rsc));
            continue;
        }
        let order = done.child("rsc_op").expect("an order");
        let rsc = order.child("primitive").and_then(|rsc| rsc.attr("id")).expect("a resource");
        let mut last = None;
        for result in done.elements().filter(|child| child.is("lrm_rsc_op")) {
            if last.is_none() {
                node.order(order, result);
            }
            // A recurring action ends again and again.
            let magic = result.attr("transition-magic");
            if last != magic {
                node.ends(rsc, result);
                last = magic;
            }
            let id = result.attr("id").expect("an id");
            let (mut wanted, got) = (attributes(result), node.entries.get(id));
            // [LRM-13] Upstream gives this stop the outdated parameters of a probe that found
            // nothing. The digest below is upstream's for the configured parameters.
            if (name, id) == ("n1", "new_last_0") && wanted["transition-key"].starts_with("4:14:") {
                wanted.insert("op-digest".into(), "bedebd6442f5612658086df68f243c35".into());
            }
            match got {
                Some(got) if *got == wanted => same += 1,
                got => differences.push(difference(name, id, &wanted, got)),
            }
        }
    }
    assert!(differences.is_empty(), "{same} are the same, not:\n{}", differences.join("\n"));
    assert_eq!(same, 94);
}

fn difference(node: &str, id: &str, wanted: &Entry, got: Option<&Entry>) -> String {
    let empty = Entry::new();
    let got = got.unwrap_or(&empty);
    let names = wanted.keys().chain(got.keys().filter(|name| !wanted.contains_key(*name)));
    let other = names.filter(|name| wanted.get(*name) != got.get(*name));
    let lines = other.map(|name| format!("{name}: {:?} not {:?}", got.get(name), wanted.get(name)));
    let key = wanted.get("transition-magic").cloned().unwrap_or_default();
    format!("{node} {id} {key}: {}", lines.collect::<Vec<_>>().join(", "))
}
