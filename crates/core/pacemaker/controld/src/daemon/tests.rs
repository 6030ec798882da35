//! A controller among daemons and nodes that do as they are told.

#[path = "tests/fenced.rs"]
mod fenced;
#[path = "tests/hostile.rs"]
mod hostile;
#[path = "tests/kit.rs"]
mod kit;
#[path = "tests/level.rs"]
mod level;
#[path = "tests/partition.rs"]
mod partition;
#[path = "tests/patience.rs"]
mod patience;
#[path = "tests/returns.rs"]
mod returns;
#[path = "tests/rules.rs"]
mod rules;
#[path = "tests/throttle.rs"]
mod throttle;
#[path = "tests/users.rs"]
mod users;
