//! A controller among daemons and nodes that do as they are told.

mod fenced;
mod hostile;
mod kit;
mod level;
mod partition;
mod patience;
mod returns;
mod rules;
mod throttle;
mod users;
