//! Compares the validator and the upgrades with libxml2 and Pacemaker, and incremental validation
//! with full validation.

mod incremental;
mod mutate;
mod upgrade;
mod xmllint;
