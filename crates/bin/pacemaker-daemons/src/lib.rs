//! pacemakerd and its six subdaemons.

pub mod based;
pub mod fenced;
