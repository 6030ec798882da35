//! Compares Systole's history entries with those that Debian's controller wrote on two nodes for
//! the same requests and results.
//!
//! `tests/local_resources/recorded/history.xml` holds the agents' metadata, and each action's
//! `<rsc_op>` with the entries that it left. It was built from the scheduler's inputs and the CIB.
//! It covers probes, starts, reloads, restarts, a changed interval, live migration, promotion,
//! failures of a start, a monitor and an agent, cleanup, refresh, standby and a reprobe.

use std::collections::BTreeMap;

use ha_xml::{Document, NodeRef};
use pcmk_proto::xml::XmlBuilder;
use sansio::edge::{ChildEvent, ChildOutput};
use sansio::{Mono, Now, Wall};

use crate::local_resources::{
    CibCall, ControllerState, Invocation, LocalResources, Node, Output, Requester,
};

const RECORDED: &str = include_str!("../../../tests/local_resources/recorded/history.xml");

type Entry = BTreeMap<String, String>;

/// One node's controller, and the history entries that it has written.
struct Replay<'a> {
    resources: LocalResources,
    now: Now,
    /// Each agent's metadata, by provider and name.
    agents: Vec<(String, &'a str)>,
    entries: BTreeMap<String, Entry>,
}

impl<'a> Replay<'a> {
    fn new(name: &str, agents: &[(String, &'a str)]) -> Self {
        let node = Node { name: name.into(), id: name[1..].into(), is_remote: false };
        let mut resources = LocalResources::new(node);
        resources.set_controller_state(ControllerState {
            is_settled: true,
            dc_feature_set: "3.16.1".into(),
            ..ControllerState::default()
        });
        let now = Now { mono: Mono(1), wall: Wall(1), utc_offset_s: 0 };
        resources.on_connected(now);
        Self { resources, now, agents: agents.to_vec(), entries: BTreeMap::new() }
    }

    /// Replies as the executor and the agents would. `call` is the next action's call ID.
    fn serve_outputs(&mut self, call: &str) {
        while let Some(output) = self.resources.poll_output() {
            match output {
                Output::ExecutorRequest { id, text } => {
                    let doc = Document::parse(&text).expect("XML");
                    let rc = match doc.root().attr("lrmd_op") {
                        Some("lrmd_rsc_info") => "-19",
                        Some("lrmd_rsc_exec") => call,
                        _ => "0",
                    };
                    let reply = format!("<lrmd_reply lrmd_rc='{rc}'/>");
                    self.resources.on_response(self.now, id, reply.as_bytes());
                }
                Output::QueryMetadata(query) => {
                    let program = &query.programs[0].program;
                    let is_it = |(name, _): &&(String, &str)| program.ends_with(name);
                    let text = self.agents.iter().find(is_it).map_or("", |(_, text)| *text);
                    let printed = ChildOutput { stdout: text.into(), ..ChildOutput::default() };
                    let event = ChildEvent::Exited { code: 0, output: printed };
                    self.resources.on_metadata(self.now, query.id, &event);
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

    /// Merges a change as `cib_modify` does, keeping the attributes that it omits.
    fn merge(&mut self, change: &Document) {
        let all = change.root().descendants().filter(|node| node.is_element());
        for entry in all.filter(|node| node.is("lrm_rsc_op")) {
            let id = entry.attr("id").expect("an id").to_owned();
            self.entries.entry(id).or_default().extend(attributes(entry));
        }
    }

    fn execute(&mut self, action: NodeRef<'_>, result: NodeRef<'_>) {
        let get = |name: &str| result.attr(name).expect("an entry has it");
        let mut execute = Document::from_node(action);
        let root = execute.root().id();
        execute.set_attr(root, "transition-key", get("transition-key")).expect("a name of XML");
        let requester = Requester { system: "tengine".into(), ..Requester::default() };
        let request =
            Invocation { task: "lrm_invoke", requester: &requester, action: Some(execute.root()) };
        self.resources.invoke(self.now, &request);
        self.serve_outputs(get("call-id"));
    }

    fn exit_agent(&mut self, rsc: &str, result: NodeRef<'_>) {
        let get = |name: &str| result.attr(name).expect("an entry has it");
        let call = get("call-id").parse().expect("a number");
        let active = self.resources.active.get(&(rsc.to_owned(), call));
        let op = active.expect("a pending operation").op.clone();
        let mut event = XmlBuilder::new("lrmd_notify");
        event.set("lrmd_op", "lrmd_rsc_exec").set("lrmd_rsc_id", &op.rsc);
        event.set("lrmd_rsc_action", op.action.as_str()).set("lrmd_callid", get("call-id"));
        event.set_number("lrmd_rsc_interval", op.interval_ms).set("lrmd_exec_rc", get("rc-code"));
        event.set("lrmd_exec_op_status", get("op-status"));
        event.set("lrmd_run_time", get("last-rc-change"));
        event.set("lrmd_rcchange_time", get("last-rc-change"));
        event.set("lrmd_exec_time", get("exec-time")).set("lrmd_queue_time", get("queue-time"));
        event.set("lrmd_rsc_exit_reason", get("exit-reason"));
        event.set("lrmd_rsc_userdata_str", get("transition-key"));
        let root = event.root();
        let parameters: Vec<(String, String)> = op.parameters.into_iter().collect();
        event.add_parameters(root, &parameters);
        self.resources.on_notification(self.now, &event.to_bytes());
        self.serve_outputs("0");
    }
}

fn attributes(entry: NodeRef<'_>) -> Entry {
    entry.attrs().map(|attr| (attr.name.to_owned(), attr.value.to_owned())).collect()
}

#[test]
fn the_history_matches_upstreams() {
    let doc = Document::parse(RECORDED.as_bytes()).expect("XML");
    let metadata = RECORDED.lines().filter(|line| line.starts_with("<resource-agent"));
    let names = doc.root().elements().filter(|node| node.is("resource-agent")).map(|agent| {
        let get = |name: &str| agent.attr(name).expect("the attribute is set");
        format!("{}/{}", get("provider"), get("name"))
    });
    let agents: Vec<(String, &str)> = names.zip(metadata).collect();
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
        let execute = done.child("rsc_op").expect("an order");
        let rsc = execute.child("primitive").and_then(|rsc| rsc.attr("id")).expect("a resource");
        let mut last = None;
        for result in done.elements().filter(|child| child.is("lrm_rsc_op")) {
            if last.is_none() {
                node.execute(execute, result);
            }
            // A recurring action can have several results.
            let magic = result.attr("transition-magic");
            if last != magic {
                node.exit_agent(rsc, result);
                last = magic;
            }
            let id = result.attr("id").expect("an id");
            let (mut expected, got) = (attributes(result), node.entries.get(id));
            // [LRM-13] Upstream gives this stop the outdated parameters of a probe that found
            // nothing. The digest below is upstream's for the configured parameters.
            if (name, id) == ("n1", "new_last_0") && expected["transition-key"].starts_with("4:14:")
            {
                expected.insert("op-digest".into(), "bedebd6442f5612658086df68f243c35".into());
            }
            match got {
                Some(got) if *got == expected => same += 1,
                got => differences.push(difference(name, id, &expected, got)),
            }
        }
    }
    assert!(differences.is_empty(), "{same} are the same, not:\n{}", differences.join("\n"));
    assert_eq!(same, 94);
}

fn difference(node: &str, id: &str, expected: &Entry, got: Option<&Entry>) -> String {
    let empty = Entry::new();
    let got = got.unwrap_or(&empty);
    let names = expected.keys().chain(got.keys().filter(|name| !expected.contains_key(*name)));
    let other = names.filter(|name| expected.get(*name) != got.get(*name));
    let lines =
        other.map(|name| format!("{name}: {:?} not {:?}", got.get(name), expected.get(name)));
    let key = expected.get("transition-magic").cloned().unwrap_or_default();
    format!("{node} {id} {key}: {}", lines.collect::<Vec<_>>().join(", "))
}
