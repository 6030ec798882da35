//! A claim as XML, in the executor's files and in its replies.

use std::collections::BTreeSet;

use ha_xml::{NodeId, NodeRef};
use pcmk_proto::executor::DataElement;
use pcmk_proto::xml::XmlBuilder;
use pcmk_types::Task;

use crate::{Agent, Claim, Ledger, Migration, Role, State};

/// The name of a claim's element.
pub const ELEMENT: &str = "claim";
/// The name of an expected arrival's element, which has the content of a claim.
pub const ARRIVAL_ELEMENT: &str = "arrival";
/// A page ends after the claim with which it reaches about this many bytes.
const PAGE_BYTES: usize = 64 << 10;
/// In a reply: the resource after which the next page begins.
const NEXT_PAGE: &str = "lrmd_claims_after";

/// Writes a claim into an element named [`ELEMENT`] or [`ARRIVAL_ELEMENT`].
pub fn write(text: &mut XmlBuilder, element: NodeId, rsc: &str, claim: &Claim) {
    let Claim { agent, parameters, role, state, busy_ms, migration, awaited_notifications, peers } =
        claim;
    let mut set = |name: &str, value: &str| text.set_on(element, name, value);
    set("id", rsc);
    set("class", &agent.class);
    agent.provider.iter().for_each(|provider| set("provider", provider));
    set("type", &agent.name);
    set("role", if *role == Role::Promoted { "Promoted" } else { "Started" });
    match state {
        State::Settled => set("state", "settled"),
        State::Rejected => set("state", "rejected"),
        State::Refreshed => set("state", "refreshed"),
        State::Unfinished { action, timeout_ms, is_ignored } => {
            set("state", "unfinished");
            set("operation", action.as_str());
            set("timeout", &timeout_ms.to_string());
            if *is_ignored {
                set("on-fail", "ignore");
            }
        }
    }
    if *busy_ms > 0 {
        set("busy", &busy_ms.to_string());
    }
    if let Some(Migration { source, target, began_s }) = migration {
        set("migrate_source", source);
        set("migrate_target", target);
        set("migrate_time", &began_s.to_string());
    }
    if !peers.is_empty() {
        set("peers", &Vec::from_iter(peers.iter().map(String::as_str)).join(" "));
    }
    text.add_parameters(element, &Vec::from_iter(parameters.clone()));
    for (task, nodes) in awaited_notifications {
        let notification = text.add_element(element, "notification");
        text.set_on(notification, "operation", task.as_str());
        text.set_on(notification, "nodes", nodes);
    }
}

/// Reads what [`write()`] wrote. A state that this release does not know counts as unfinished.
pub fn read(element: NodeRef<'_>) -> Option<(String, Claim)> {
    let data = DataElement::new(element);
    let (class, name) = data.owned_attr("class").zip(data.owned_attr("type"))?;
    let state = match data.attr("state") {
        Some("settled") => State::Settled,
        Some("rejected") => State::Rejected,
        Some("refreshed") => State::Refreshed,
        _ => State::Unfinished {
            action: data.attr("operation").unwrap_or("action").into(),
            timeout_ms: data.milliseconds("timeout"),
            is_ignored: data.attr("on-fail") == Some("ignore"),
        },
    };
    let ends = data.owned_attr("migrate_source").zip(data.owned_attr("migrate_target"));
    let began_s = data.attr("migrate_time").and_then(|time| time.parse().ok()).unwrap_or(0);
    let notifications =
        element.elements().filter(|child| child.is("notification")).map(DataElement::new);
    let peers = data.attr("peers").unwrap_or_default().split_whitespace();
    let claim = Claim {
        agent: Agent { class, provider: data.owned_attr("provider"), name },
        parameters: data.parameters().into_iter().collect(),
        role: if data.attr("role") == Some("Started") { Role::Started } else { Role::Promoted },
        state,
        busy_ms: data.milliseconds("busy"),
        migration: ends.map(|(source, target)| Migration { source, target, began_s }),
        awaited_notifications: notifications
            .filter_map(|it| it.attr("operation").map(Task::from).zip(it.owned_attr("nodes")))
            .collect(),
        peers: peers.map(str::to_owned).collect(),
    };
    Some((data.owned_attr("id")?, claim))
}

/// Adds the claims and expected arrivals that follow the resource `after` to a reply, as far as one
/// message holds them.
pub fn write_page(reply: &mut XmlBuilder, ledger: &Ledger, after: &str) {
    let mut bytes = 0;
    for rsc in resources(ledger).into_iter().skip_while(|rsc| *rsc <= after) {
        for (name, claim) in [(ELEMENT, ledger.get(rsc)), (ARRIVAL_ELEMENT, ledger.arrival(rsc))] {
            let Some(claim) = claim else { continue };
            let element = reply.add_element(reply.root(), name);
            write(reply, element, rsc, claim);
            let parameters =
                claim.parameters.iter().map(|(key, value)| key.len() + value.len() + 4);
            let peers = claim.peers.iter().map(|it| it.len() + 1);
            bytes += 256 + parameters.chain(peers).sum::<usize>();
        }
        if bytes >= PAGE_BYTES {
            reply.set(NEXT_PAGE, rsc);
            return;
        }
    }
}

fn resources(ledger: &Ledger) -> BTreeSet<&str> {
    ledger.iter().chain(ledger.arrivals()).map(|(rsc, _)| rsc).collect()
}

/// Adds the contents of a reply to a ledger. Returns the argument for the next request, if any.
pub fn read_page<'a>(reply: NodeRef<'a>, ledger: &mut Ledger) -> Option<&'a str> {
    let known = resources(ledger).len();
    let all = |name| reply.elements().filter(move |it| it.is(name)).filter_map(read);
    all(ELEMENT).for_each(|(rsc, claim)| ledger.restore(rsc, claim));
    all(ARRIVAL_ELEMENT).for_each(|(rsc, arrival)| ledger.expect_arrival(rsc, arrival));
    let is_new = resources(ledger).len() > known;
    // A peer that repeats a page must not keep the controller asking.
    reply.attr(NEXT_PAGE).filter(|_| is_new)
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;

    use super::*;

    fn claim(size: usize) -> Claim {
        Claim {
            agent: Agent { class: "ocf".into(), provider: Some("p".into()), name: "db".into() },
            parameters: [("1st".into(), "<".repeat(size)), ("port".into(), "1".into())].into(),
            role: Role::Promoted,
            state: State::Unfinished { action: "stop".into(), timeout_ms: 9, is_ignored: false },
            busy_ms: 8,
            migration: Some(Migration { source: "a".into(), target: "b".into(), began_s: 7 }),
            awaited_notifications: [("promote".into(), "n1 n2".into())].into(),
            peers: ["n1".into(), "n2".into()].into(),
        }
    }

    #[test]
    fn a_large_ledger_arrives_whole_in_several_pages() {
        let mut sent = Ledger::default();
        (0..100).for_each(|number| sent.restore(format!("r{number}"), claim(2000)));
        let state = State::Unfinished { action: "start".into(), timeout_ms: 0, is_ignored: true };
        sent.restore("rejected".into(), Claim { state: State::Rejected, ..claim(1) });
        sent.restore("ignored".into(), Claim { state, ..claim(1) });
        ["r7", "s"].into_iter().for_each(|rsc| sent.expect_arrival(rsc.to_owned(), claim(1)));
        let (mut received, mut after, mut pages) = (Ledger::default(), Some(String::new()), 0);
        while let Some(cursor) = after {
            let mut reply = XmlBuilder::new("lrmd_reply");
            write_page(&mut reply, &sent, &cursor);
            let reply = Document::parse(&reply.to_bytes()).unwrap();
            after = read_page(reply.root(), &mut received).map(str::to_owned);
            pages += 1;
        }
        assert_eq!((received, pages), (sent, 4));
    }

    /// An executor that is upgraded without a reboot reads the files of its predecessor.
    #[test]
    fn version_1_of_a_claim_is_read_whole() {
        let text = "<claim id='db' class='ocf' provider='p' type='db' role='Promoted' \
            state='unfinished' operation='stop' timeout='9' migrate_source='a' migrate_target='b' \
            migrate_time='7'><attributes port='1'><param name='1st' value='&lt;'/></attributes>\
            <notification operation='promote' nodes='n1 n2'/></claim>";
        let document = Document::parse(text.as_bytes()).unwrap();
        let expected = Claim { peers: [].into(), busy_ms: 0, ..claim(1) };
        assert_eq!(read(document.root()), Some(("db".into(), expected)));
    }

    #[test]
    fn an_unknown_role_or_state_is_read_as_the_worst_case() {
        let text = b"<claim id='db' class='lsb' type='db' role='Other' state='other'/>";
        let (_, claim) = read(Document::parse(text).unwrap().root()).unwrap();
        assert_eq!(claim.role, Role::Promoted);
        assert!(matches!(claim.state, State::Unfinished { .. }));
    }
}
