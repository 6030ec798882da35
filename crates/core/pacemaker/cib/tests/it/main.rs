//! Compares the operations with Debian's `cibadmin` working on files.

mod documents;
mod operations;
mod properties;
mod reference;
mod requests;
