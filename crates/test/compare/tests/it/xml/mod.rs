//! Our XML beside Debian's Pacemaker (`cibadmin`, `crm_diff`) and libxml2 (by
//! python3-lxml), on documents, changes and expressions from seeds.
//!
//! `XML_COMPARE_SEEDS=N` compares so many of each instead of a few, `XML_COMPARE_FROM=N` others.

mod acl;
mod digests;
mod patches;
mod paths;
mod reference;
mod trees;
