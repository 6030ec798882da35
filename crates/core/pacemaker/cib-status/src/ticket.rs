//! `<ticket_state>`: a ticket at this site, and booth's lease on it.

use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;

/// [PLAN-19] The attribute in which `crm_ticket` repeats an `expires` that lay in the future when
/// it was written. booth also writes `expires` in its manual mode, which has no lease.
pub const LEASE_END: &str = "lease-end";

/// A `<ticket_state>`.
#[derive(Clone, Copy, Debug)]
pub struct TicketState<'a>(pub NodeRef<'a>);

impl TicketState<'_> {
    /// The last second of the lease, if the ticket is granted and has one. Upstream's `crm_ticket`
    /// renews a lease without updating [`LEASE_END`].
    pub fn lease_end_s(self) -> Option<i64> {
        let time = |name| self.0.attr(name)?.parse::<i64>().ok();
        let end = time(LEASE_END).filter(|end| *end != 0 && is_true(self.0.attr("granted")))?;
        Some(time("expires").map_or(end, |expires| expires.max(end)))
    }
}

/// What the administrator can do if the lease on a ticket has expired.
pub fn lease_remedy(ticket: &str) -> String {
    format!(
        "Make sure that booth runs at this site and that the nodes' clocks agree. If no other site \
         can hold the ticket, run `crm_ticket -t {ticket} -D {LEASE_END}` instead."
    )
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;

    use super::*;

    #[test]
    fn only_a_granted_ticket_has_a_lease() {
        for (attributes, end) in [
            ("granted='true' last-granted='100' expires='120' lease-end='120'", Some(120)),
            ("granted='true' last-granted='100' expires='150' lease-end='120'", Some(150)),
            ("granted='true' last-granted='100' expires='500'", None),
            ("granted='true' last-granted='100' expires='120' lease-end='0'", None),
            ("granted='true' last-granted='999' expires='120' lease-end='120'", Some(120)),
            ("granted='false' last-granted='100' expires='120' lease-end='120'", None),
        ] {
            let state = Document::parse(format!("<s {attributes}/>").as_bytes()).unwrap();
            assert_eq!(TicketState(state.root()).lease_end_s(), end, "{attributes}");
        }
    }
}
