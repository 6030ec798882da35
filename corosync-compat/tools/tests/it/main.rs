//! Compares Systole's tools with Debian's on the same running daemon, which is Debian's Corosync
//! 3.1.7 on one node or three. The tests need root and the package corosync.

mod alone;
mod clients;
mod node;
mod offline;
mod ring;
mod same;
