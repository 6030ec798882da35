//! Answers the queries of `systole` commands, once the subdaemons have started [QUERY-1].

use messaging::peer_query::Responder;
use sansio::edge::{Conn, Input, Output};
use sansio::{Core, Mono, NoJob, Now};

use crate::config::Config;

/// The start of the responder's connection numbers, which lie between those of the Corosync link
/// and those of the probes.
const FIRST_CONN: Conn = Conn(3 << 29);

/// The responder for queries from other nodes. It is `None` until it is started, and if no query
/// program is configured.
#[derive(Debug, Default)]
pub(crate) struct Queries(Option<Responder>);

impl Queries {
    pub(crate) fn start(&mut self, now: Now, config: &Config) {
        self.0 = config.query_program.clone().map(|program| {
            Responder::new(now, config.pid, FIRST_CONN, program, config.environment.clone())
        });
    }

    /// Handles an input for the responder, or returns any other input.
    pub(crate) fn handle_input(&mut self, now: Now, input: Input<NoJob>) -> Option<Input<NoJob>> {
        match &mut self.0 {
            Some(responder) if responder.owns(&input) => {
                responder.handle(now, input);
                None
            }
            _ => Some(input),
        }
    }

    pub(crate) fn poll_output(&mut self) -> Option<Output<NoJob>> {
        self.0.as_mut()?.poll_output()
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.0.as_ref()?.poll_timeout()
    }

    pub(crate) fn handle_timeout(&mut self, now: Now) {
        if let Some(responder) = &mut self.0 {
            responder.handle_timeout(now);
        }
    }
}
