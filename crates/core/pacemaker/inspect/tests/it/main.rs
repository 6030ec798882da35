//! Integration tests of `inspect`.

mod diagnosis;
