//! [CTRL-90] The revoked tickets that a node reports in its join request.

use std::collections::BTreeMap;
use std::fmt;

use cib::{CallOptions, Operation};
use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;

use crate::links::cib::CibRequest;

/// The path of the ticket states in the CIB.
pub(crate) const TICKETS: &str = "/cib/status/tickets";

/// A query of the ticket states.
pub(crate) fn query<'a>() -> CibRequest<'a> {
    let query = CibRequest::new(Operation::Query).with(CallOptions::XPATH);
    CibRequest { section: Some(TICKETS), ..query }
}

/// For each revoked ticket, the time of the latest grant that was revoked. The text form has a word
/// `TIME:ID` for each.
#[derive(Debug, Default)]
pub(crate) struct Revocations(BTreeMap<String, i64>);

impl Revocations {
    /// The revocations in a `<tickets>` element.
    pub(crate) fn read(tickets: NodeRef<'_>) -> Self {
        Self(states(tickets, false).map(|(id, time_s)| (id.to_owned(), time_s)).collect())
    }

    /// Adds the revocations in the text form, and ignores malformed words.
    pub(crate) fn merge(&mut self, text: &str) {
        for (time, id) in text.split(' ').filter_map(|word| word.split_once(':')) {
            let Ok(time_s) = time.parse() else { continue };
            let latest = self.0.entry(id.to_owned()).or_insert(time_s);
            *latest = time_s.max(*latest);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The granted tickets in a `<tickets>` element whose grant, or a later one, was revoked.
    pub(crate) fn among<'a>(&self, tickets: NodeRef<'a>) -> Vec<&'a str> {
        let revoked = states(tickets, true).filter(|(id, time_s)| self.0.get(*id) >= Some(time_s));
        revoked.map(|(id, _)| id).collect()
    }
}

impl fmt::Display for Revocations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = self.0.iter().map(|(id, time_s)| format!("{time_s}:{id}"));
        f.write_str(&Vec::from_iter(words).join(" "))
    }
}

/// The ID and `last-granted` of each ticket that is granted, or of each one that is not.
fn states(tickets: NodeRef<'_>, is_granted: bool) -> impl Iterator<Item = (&str, i64)> {
    let matching = tickets.elements().filter(move |it| is_true(it.attr("granted")) == is_granted);
    matching.filter_map(|it| Some((it.xml_id()?, it.attr("last-granted")?.parse().ok()?)))
}
