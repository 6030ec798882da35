//! The history: every operation that is known, shared between nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use ha_xml::NodeRef;
use pcmk_proto::fencer::{Message, SERVICE, Verdict, options};
use pcmk_types::boolean::is_true;
use pcmk_types::codes::ExitCode;
use sansio::Now;
use sansio::edge::Level;

use super::answers::Notice;
use super::operation::{Operation, State};
use super::{Deed, Engine, seconds};

/// More than these are cut to half of them, the newest staying.
const MOST: usize = 500;
/// Operations of each peer that are known and have not ended.
const OPEN_MAX: usize = 500;

impl Engine {
    /// A request about the history; what it is answered with, if that is more than success.
    pub(super) fn history(
        &mut self,
        now: Now,
        from_peer: Option<&str>,
        message: &Message,
        flags: i32,
    ) -> Option<Message> {
        let target = message.with("st_target").and_then(|node| node.attr("st_target"));
        let target = target.map(|target| self.name_of(target, flags & options::NUMBER != 0));
        let of_client = message.attr("st_callid").is_some();
        if flags & options::CLEANUP != 0 {
            if of_client {
                // It is carried out when it comes back, here as everywhere.
                self.send_history(options::CLEANUP, target.as_deref(), None);
            } else {
                self.forget(target.as_deref());
            }
            return None;
        }
        if flags & options::BROADCAST == 0 {
            return Some(self.whole_history(target.as_deref(), false));
        }
        self.notify(Notice::HistorySynced, &Verdict::ok(), None);
        if of_client {
            let all = self.whole_history(None, true);
            self.send_history(options::BROADCAST, None, Some(&all));
        } else if from_peer.is_some_and(|peer| !self.is_own(peer)) {
            self.merge_history(now, from_peer, message);
        }
        None
    }

    /// Sends what is known, or that it is to be forgotten, to all.
    fn send_history(&mut self, what: i32, target: Option<&str>, history: Option<&Message>) {
        let mut message = Message::new("stonith_command");
        message.set("t", SERVICE).set("subt", "broadcast").set("st_op", "st_fence_history");
        message.set_number("st_callopt", what | options::NO_REPLY);
        let wrapper = message.add(message.root(), "st_calldata");
        let data = message.add(wrapper, "history");
        if let Some(target) = target {
            message.set_of(data, "st_target", target);
        }
        if let Some(history) = history {
            message.copy(data, history.node(history.root()));
        }
        self.out.push(Deed::Send { to: None, text: message.text() });
    }

    /// Whether one more operation of a peer is kept before it has ended. Of one that is not, all
    /// hear when it has succeeded.
    pub(super) fn may_add_to_history(&mut self, peer: Option<&str>) -> bool {
        let is_open = |operation: &&Operation| {
            !operation.state.is_over() && operation.asker.peer.as_deref() == peer
        };
        let may = self.operations.values().filter(is_open).count() < OPEN_MAX;
        if !may {
            let peer = peer.unwrap_or_default();
            let text = format!(
                "Not recording a fencing operation from {peer}: it has reached the limit of \
                 {OPEN_MAX} pending operations"
            );
            self.log(Level::Info, text);
        }
        may
    }

    /// Operations that this node sees to.
    pub(super) fn own_operations(&self) -> usize {
        self.operations.values().filter(|operation| operation.is_under_way_here()).count()
    }

    fn forget(&mut self, target: Option<&str>) {
        let is_meant = |operation: &Operation| {
            target.is_none_or(|target| {
                operation.target.as_deref().is_some_and(|own| own.eq_ignore_ascii_case(target))
            })
        };
        self.operations.retain(|_, operation| !operation.state.is_over() || !is_meant(operation));
        self.notify_history();
    }

    /// What is known of a target, or of all; peers need the operations' ids.
    fn whole_history(&self, target: Option<&str>, with_id: bool) -> Message {
        let fits = |operation: &&Operation| {
            target.is_none_or(|target| {
                operation.target.as_deref().is_some_and(|own| own.eq_ignore_ascii_case(target))
            })
        };
        history_of(self.operations.values().filter(fits), with_id)
    }

    /// Takes over what a peer knows better, and tells all what is known better here.
    fn merge_history(&mut self, now: Now, from: Option<&str>, message: &Message) {
        let history = message.element("st_history");
        let is_answer = history.is_some_and(|history| is_true(history.attr("st_differential")));
        let theirs = history.into_iter().flat_map(NodeRef::elements);
        let theirs: BTreeMap<Arc<str>, Operation> = theirs
            .take(4 * MOST)
            .filter_map(Operation::of_history)
            .map(|o| (Arc::clone(&o.id), o))
            .collect();
        let better = |operation: &&Operation| {
            let other = theirs.get(&operation.id);
            other.is_none_or(|other| operation.state.is_over() && !other.state.is_over())
        };
        let more = if is_answer {
            None
        } else {
            let better: Vec<&Operation> = self.operations.values().filter(better).collect();
            (!better.is_empty()).then(|| history_of(better.into_iter(), true))
        };
        let mut changed = false;
        for (id, mut operation) in theirs {
            let known = self.operations.get(&id);
            let is_open = !operation.state.is_over();
            // A peer takes an operation for failed when it loses the owner, which goes on with it.
            let is_outdated =
                |known: &Operation| !known.state.is_over() && !known.is_under_way_here();
            if known.is_none_or(|known| is_outdated(known) && !is_open) {
                if is_open && !self.is_there(&operation.origin) {
                    // Nobody sees to it any more.
                    continue;
                }
                if is_open && !self.may_add_to_history(from) {
                    break;
                }
                changed = true;
                operation.asker.peer = from.map(str::to_owned);
                self.take_over(now, operation);
            }
        }
        if changed {
            self.trim_history();
            self.notify_history();
        }
        if let Some(mut more) = more {
            more.set("st_differential", "true");
            self.send_history(options::BROADCAST, None, Some(&more));
        }
    }

    /// An operation that a peer knows of. One of this node that is only known elsewhere is of
    /// an earlier life, and nobody sees to it.
    fn take_over(&mut self, now: Now, mut operation: Operation) {
        let id = Arc::clone(&operation.id);
        let orphaned = !operation.state.is_over()
            && self.is_own(&operation.origin)
            && !self.operations.contains_key(&id);
        if orphaned {
            let text = format!(
                "Failing pending operation {id} originated by us but known only from peer history"
            );
            self.log(Level::Warning, text);
            operation.state = State::Failed;
            operation.completed = (seconds(now), now.wall.0.rem_euclid(1_000_000_000));
            let reason = "Initiated by earlier fencer process and presumed failed";
            operation.verdict = Verdict::invalid(ExitCode::EXPIRED, reason);
        }
        self.operations.insert(Arc::clone(&id), operation);
        if orphaned {
            self.broadcast(&id);
        }
    }

    /// Keeps the history within its bounds. What has not ended stays, and does not drive out what
    /// has: of that there are bounds of their own.
    pub(super) fn trim_history(&mut self) {
        let over = self.operations.values().filter(|operation| operation.is_past());
        let mut over: Vec<((i64, i64), Arc<str>)> =
            over.map(|operation| (operation.completed, Arc::clone(&operation.id))).collect();
        if over.len() <= MOST {
            return;
        }
        over.sort();
        let excess = over.len() - MOST / 2;
        for (_, id) in over.into_iter().take(excess) {
            self.operations.remove(&id);
        }
    }
}

fn history_of<'a>(operations: impl Iterator<Item = &'a Operation>, with_id: bool) -> Message {
    let mut history = Message::new("st_history");
    for operation in operations {
        let node = history.add(history.root(), "st_execute");
        let (date, nsec) = operation.completed;
        let numbers = [date.to_string(), nsec.to_string(), (operation.state as i32).to_string()];
        for (name, value) in [
            ("st_remote_op", Some(&*operation.id).filter(|_| with_id)),
            ("st_target", operation.target.as_deref()),
            ("st_device_action", Some(&*operation.action)),
            ("st_origin", Some(&*operation.origin)),
            ("st_delegate", operation.delegate.as_deref()),
            ("st_clientname", operation.asker.client_name.as_deref()),
            ("st_date", Some(&*numbers[0])),
            ("st_date_nsec", Some(&*numbers[1])),
            ("st_state", Some(&*numbers[2])),
        ] {
            if let Some(value) = value {
                history.set_of(node, name, value);
            }
        }
        operation.verdict.write(&mut history, node);
    }
    history
}
