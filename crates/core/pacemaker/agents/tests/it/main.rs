//! Integration tests of `agents`.

mod alerts;
