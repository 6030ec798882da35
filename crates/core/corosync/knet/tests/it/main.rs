//! Two or three transports joined by a wire that the tests can tamper with.

mod hostile;
mod links;
mod wire;
