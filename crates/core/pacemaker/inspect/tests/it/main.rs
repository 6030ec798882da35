//! Integration tests of `inspect`.

mod diagnosis;
mod incidents;
