//! Where a message goes: here, to a client, to another node, or nowhere.

use ha_xml::{Document, Form, NodeRef};
use messages::{Destination, Kind, Received};
use sansio::Now;
use sansio::edge::Level;

use crate::Controller;
use crate::line::parse;
use crate::note::{data, set, system};
use crate::state::Signal;

/// An answer has one result, and perhaps the same again as a failure.
const RESULTS_MAX: usize = 16;

/// What becomes of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Way {
    /// It is for this controller.
    Here,
    /// It is for the transition that is carried out here.
    Transition,
    /// It is for this node's resources or one of its clients.
    Local,
    /// It goes to a node, or to all.
    Peers,
    /// It is nobody's any more.
    Nowhere,
}

/// The facts by which it is decided.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Facts<'a> {
    pub(crate) to: &'a str,
    pub(crate) from: &'a str,
    pub(crate) task: &'a str,
    /// The node it is for, if it is for one.
    pub(crate) host: Option<&'a str>,
    pub(crate) own: &'a str,
    /// It comes from this node.
    pub(crate) is_ours: bool,
    pub(crate) leading: bool,
    /// It is about the history in the CIB alone, which any node can delete.
    pub(crate) is_about_cib: bool,
}

/// See the module's header.
pub(crate) fn way(facts: &Facts<'_>) -> Way {
    let is = |name: &str| facts.to.eq_ignore_ascii_case(name);
    let for_dc = is(system::DC) || is(system::DCIB);
    let for_controller = is(system::CONTROLLER);
    if for_dc || is(system::TRANSITIONER) {
        let by_daemon = [system::SCHEDULER, system::TRANSITIONER].contains(&facts.from);
        return match (facts.leading, for_dc) {
            (true, true) => Way::Here,
            (true, false) => Way::Transition,
            (false, _) if facts.is_ours && !by_daemon => Way::Peers,
            (false, _) => Way::Nowhere,
        };
    }
    let is_here = match facts.host {
        Some(host) => {
            let deletes = for_controller && facts.task == "lrm_delete";
            host.eq_ignore_ascii_case(facts.own) || (deletes && facts.is_about_cib)
        }
        None if for_controller => {
            !facts.is_ours || ["node-info", "list-nodes"].contains(&facts.task)
        }
        None => true,
    };
    match is_here {
        true if for_controller || is(system::CIB) => Way::Here,
        true => Way::Local,
        false => Way::Peers,
    }
}

impl Controller {
    /// A message of another controller, or of our own that comes back.
    pub(crate) fn message(&mut self, now: Now, message: &Received) {
        let mut doc = match parse(&message.text) {
            Ok(doc) => doc,
            Err(why) => {
                let text = format!(
                    "Dropping message with invalid XML from node {}: {why}",
                    message.node.0
                );
                return self.log(Level::Error, text);
            }
        };
        // Who sent it is said by the membership daemon, never by the text.
        let name = self.name_of(message.node.0).or_else(|| message.name.clone());
        let Some(name) = name else { return };
        let root = doc.root().id();
        set(&mut doc, root, "src", &name);
        let is_own = name.eq_ignore_ascii_case(self.own_name());
        let attr = |name: &str| doc.root().attr(name).unwrap_or_default();
        if self.leading && attr("crm_sys_from") == system::DC && !is_own {
            let text = format!("Another DC detected: {name} (op={})", attr("crm_task"));
            self.log(Level::Warning, text);
            if self.state != crate::state::State::Election {
                self.raise(Signal::Elect(format!("{name} also claims to be DC")));
            }
            return;
        }
        if !self.leading && attr("crm_sys_to") == system::DC {
            return;
        }
        self.route(now, doc, false);
    }

    /// Brings a message where it belongs.
    pub(crate) fn route(&mut self, now: Now, doc: Document, is_ours: bool) {
        let root = doc.root();
        let attr = |name: &str| root.attr(name).unwrap_or_default();
        if attr("crm_task") == "hello" {
            return;
        }
        if attr("t") != "crmd" || attr("crm_sys_to").is_empty() {
            let text = format!("Ignoring invalid message {}", attr("reference"));
            return self.log(Level::Warning, text);
        }
        let facts = Facts {
            to: attr("crm_sys_to"),
            from: attr("crm_sys_from"),
            task: attr("crm_task"),
            host: root.attr("crm_host_to").filter(|host| !host.is_empty()),
            own: self.own_name(),
            is_ours,
            leading: self.leading,
            is_about_cib: data(root).is_some_and(|data| data.attr("mode") == Some("cib")),
        };
        if facts.to == system::DC && facts.task == "ping" && self.dc.is_none() && is_ours {
            // Nobody decides yet: an empty `src` says so.
            return self.answer_ping(now, root);
        }
        match way(&facts) {
            Way::Here => self.handle(now, doc, is_ours),
            // [CTRL-46] No client can have the executor's name.
            Way::Transition if facts.task != "lrm_invoke" || facts.from != system::EXECUTOR => {
                self.log(
                    Level::Warning,
                    format!(
                        "Ignoring action results from {}, which is not an executor",
                        facts.from
                    ),
                );
            }
            Way::Transition => {
                let entries = root.descendants().filter(|n| n.is_element() && n.is("lrm_rsc_op"));
                for entry in entries.take(RESULTS_MAX) {
                    let state = entry.ancestors().find(|node| node.is("node_state"));
                    self.result(now, entry, state.and_then(NodeRef::xml_id));
                }
            }
            Way::Local => self.deliver(now, &doc),
            Way::Peers => {
                let kind = Kind::named(facts.to);
                let kind = if kind == Kind::NONE { Kind::CRMD } else { kind };
                let to = match facts.host {
                    Some(host) => {
                        let node = self.number_of(host).unwrap_or(0);
                        Destination::Node { node, name: Some(host.to_owned()) }
                    }
                    None => Destination::All,
                };
                let text = doc.to_text(Form::UNFORMATTED);
                self.send(now, to, kind, &text);
            }
            Way::Nowhere => {}
        }
    }

    /// To this node's resources, or to a client.
    fn deliver(&mut self, now: Now, doc: &Document) {
        let root = doc.root();
        let to = root.attr("crm_sys_to").unwrap_or_default();
        if to != system::EXECUTOR {
            return self.tell_client(to, doc);
        }
        let task = root.attr("crm_task").unwrap_or_default();
        let from = root.attr("crm_sys_from").unwrap_or_default();
        let action =
            data(root).map_or_else(|| crate::note::element("none", &[]), Document::from_node);
        // The transition's owner hears by the CIB, or as whoever decides then.
        let host = root.attr("src").filter(|_| from != system::TRANSITIONER);
        self.invoke(now, task, from, host, root.attr("crm_user"), &action);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Who it is for and from, the node, whether it is ours and we decide.
    fn of(to: &str, from: &str, host: &str, is_ours: bool, leading: bool) -> Way {
        let host = Some(host).filter(|host| !host.is_empty());
        let (task, own, is_about_cib) = ("ping", "n1", false);
        way(&Facts { to, from, task, host, own, is_ours, leading, is_about_cib })
    }

    #[test]
    fn messages_find_their_way() {
        assert_eq!(of("dc", "client", "", true, true), Way::Here);
        assert_eq!(of("dc", "client", "", true, false), Way::Peers);
        assert_eq!(of("dc", "client", "", false, false), Way::Nowhere);
        assert_eq!(of("tengine", "lrmd", "", true, true), Way::Transition);
        assert_eq!(of("tengine", "lrmd", "", true, false), Way::Peers);
        assert_eq!(of("crmd", "client", "N1", true, false), Way::Here);
        assert_eq!(of("crmd", "client", "n2", true, false), Way::Peers);
        assert_eq!(of("crmd", "client", "", true, false), Way::Peers);
        assert_eq!(of("crmd", "crmd", "", false, false), Way::Here);
        assert_eq!(of("lrmd", "tengine", "n1", false, false), Way::Local);
        assert_eq!(of("5ad5-client", "crmd", "", false, false), Way::Local);
    }
}
