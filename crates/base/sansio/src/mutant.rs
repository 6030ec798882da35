//! Mutants: deliberate bugs that prove that the tests detect a broken safety rule.
//!
//! Each safety rule in `docs/spec` names the function that enforces it. That function checks
//! [`active`] for the rule's two mutants, one that removes the rule and one that weakens it:
//!
//! ```
//! # let (votes, expected) = (1, 3);
//! let majority = expected / 2 + 1;
//! let quorate = votes >= majority || sansio::mutant::active("MIN-2/remove");
//! # assert!(!quorate);
//! ```
//!
//! Mutants exist only in builds with debug assertions, where a test can switch one on. In a
//! release build `active` is the constant false; `cargo xtask dist` checks that none remains.

/// Whether the mutant `name` is switched on for this thread.
#[cfg(not(debug_assertions))]
#[inline(always)]
pub const fn active(_name: &str) -> bool {
    false
}

#[cfg(debug_assertions)]
mod switch {
    use std::cell::Cell;

    thread_local! {
        static ACTIVE: Cell<Option<&'static str>> = const { Cell::new(None) };
    }

    /// Whether the mutant `name` is switched on for this thread.
    pub fn active(name: &str) -> bool {
        ACTIVE.with(|cell| cell.get() == Some(name))
    }

    /// Switches one mutant on for this thread. `None` switches it off.
    pub fn set(name: Option<&'static str>) {
        ACTIVE.with(|cell| cell.set(name));
    }
}

#[cfg(debug_assertions)]
pub use switch::{active, set};
