//! Compares unmodified clients on Systole's services and on upstream's daemon.

mod kit;
mod map;
mod tools;
mod transcripts;
