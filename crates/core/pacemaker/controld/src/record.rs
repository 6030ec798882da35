//! How the flight recorder stores the controller's inputs.

use sansio::edge::{self, Input, Output, Spawn};
use sansio::{Elided, NoJob, Record, RecordError, Recorded, Secrets, setup};

use crate::Controller;

impl Recorded for Controller {
    fn redact(input: &Input<NoJob>, _: &mut Secrets) -> Record {
        edge::record(input, |nothing| match *nothing {})
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Input<NoJob>, RecordError> {
        edge::restore_without_jobs(kind, body, elided)
    }

    /// The controller starts agents only for their metadata, in an environment that it inherited.
    fn summarize(&self, output: &Self::Output) -> Option<String> {
        let Output::Spawn(spawn) = output else { return None };
        let env = setup::without_inherited_values(&spawn.env, &spawn.env);
        Some(format!("{:?}", Spawn { env, ..spawn.clone() }))
    }
}
