//! Compares Systole's agents and XML handling with Debian's.

mod agents;
mod single_node;
mod xml;
