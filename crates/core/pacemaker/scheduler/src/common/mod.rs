//! Operations on the cluster model that several phases share.

mod nodes;
