//! How the flight recorder stores the supervisor's inputs.

use sansio::edge::{self, Launch, Output, ProcessCommand};
use sansio::{Elided, Record, RecordError, Recorded, Secrets, setup};

use crate::Supervisor;

impl Recorded for Supervisor {
    fn redact(input: &Self::Input, _: &mut Secrets) -> Record {
        edge::record(input, |outcome| match *outcome {})
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Self::Input, RecordError> {
        edge::restore_without_jobs(kind, body, elided)
    }

    fn summarize(&self, output: &Self::Output) -> Option<String> {
        if let Output::Spawn(spawn) = output {
            // The recorded setup lacks the values of the environment.
            return Some(format!("{:?} {} {:?}", spawn.child, spawn.program, spawn.stdin));
        }
        let Output::Process(ProcessCommand::Start { process, launch }) = output else {
            return None;
        };
        let env = setup::without_inherited_values(&launch.env, &self.config().environment);
        Some(format!("{process:?} {:?}", Launch { env, ..launch.clone() }))
    }
}
