//! Operations beside Debian's `cibadmin` on files.

mod documents;
mod operations;
mod properties;
mod reference;
mod requests;
