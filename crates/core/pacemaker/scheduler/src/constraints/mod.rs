//! The constraint tables.
//!
//! [`unpack`] fills them from the configuration, and [`implicit`] adds the constraints that follow
//! from the structure of the resources.

mod colocation_lists;
mod colocations;
pub(crate) mod implicit;
mod locations;
mod orderings;
pub(crate) mod tickets;
pub(crate) mod unpack;

pub(crate) use self::colocation_lists::ColocationLists;
pub(crate) use self::colocations::{Colocation, ColocationIdx, Colocations};
pub(crate) use self::locations::{Location, LocationIdx, Locations};
pub(crate) use self::orderings::{ActionOrdering, AddOrderings, Endpoint, Orderings};
pub(crate) use self::tickets::{LossPolicy, TicketConstraint, TicketConstraints};

/// All constraints of a cluster. Each phase borrows only the tables that it needs.
#[derive(Debug)]
pub(crate) struct Constraints {
    pub(crate) locations: Locations,
    pub(crate) colocations: Colocations,
    pub(crate) orderings: Orderings,
    pub(crate) tickets: TicketConstraints,
}

impl Constraints {
    fn new(resource_count: usize) -> Self {
        Self {
            locations: Locations::new(resource_count),
            colocations: Colocations::new(resource_count),
            orderings: Orderings::default(),
            tickets: TicketConstraints::default(),
        }
    }
}
