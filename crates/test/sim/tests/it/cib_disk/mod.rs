//! Power cuts at every write and sync. In a long test, the mistakes of
//! docs/spec/cib-storage.md are planted too, and each must be found.

mod cases;
#[cfg(debug_assertions)]
mod hand_edits;
mod mutants;
mod power;
