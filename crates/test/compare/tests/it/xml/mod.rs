//! Compares Systole's XML handling with Debian's `cibadmin`, `crm_diff` and libxml2 (through
//! python3-lxml), on random documents, changes and XPath expressions.
//!
//! `XML_COMPARE_SEEDS=N` sets the number of seeds per test, and `XML_COMPARE_FROM=N` the first
//! seed.

mod acl;
mod digests;
mod patches;
mod paths;
mod reference;
mod trees;
