//! Simulates a power loss at every write and sync. A long test also checks that each mutant of
//! `docs/spec/cib-storage.md` is detected.

mod cases;
#[cfg(debug_assertions)]
mod hand_edits;
mod mutants;
mod power;
