//! Typed access to the status section of the CIB.
//!
//! [`NodeState`], [`History`] and [`Entry`] are views of `<node_state>`, `<lrm_resource>` and
//! `<lrm_rsc_op>`. They accept any content, because peers and administrators write it too.
//! [`Record`] writes an entry.

mod edit;
mod entry;
mod history;
mod node;
mod record;
mod recovery;
mod ticket;
mod verdict;

pub use edit::{add, set};
pub use entry::{
    ClaimEntry, Entry, MAY_BE_PROMOTED, ON_FAIL, RECORDED_TIME, REMOVED_RESOURCES, UNCHECKED_PROBE,
    hides_role,
};
pub use history::{EXPECTED_ARRIVAL, History, MIGRATING_TO, OwedNotification};
pub use node::{
    NodeState, SPARE_IDS, UNFENCED, UNFENCING_FAILED, cluster_nodes, histories, is_spare_id, nodes,
    remote_address,
};
pub use record::{Record, Times};
pub use recovery::{FAILING_CALL, KNOWN_FAILURE, RECOVERED, Recovery, failure_mark};
pub use ticket::{LEASE_END, TicketState, lease_remedy};
pub use verdict::{Held, Hold, Selection, Subject, Verdict};
