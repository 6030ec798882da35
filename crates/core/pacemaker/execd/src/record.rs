//! How the flight recorder stores the executor's inputs. They include the parameters of resources,
//! but not the values that `cibsecret` has stashed: the driver hands those to agents itself.

use sansio::edge::{self, Input, Output, Spawn};
use sansio::{Core, Elided, NoJob, Record, RecordError, Recorded, Secrets, setup};

use super::Executor;

impl Recorded for Executor {
    fn redact(input: &<Self as Core>::Input, _: &mut Secrets) -> Record {
        edge::record(input, |never: &NoJob| match *never {})
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Input<NoJob>, RecordError> {
        edge::restore_without_jobs(kind, body, elided)
    }

    fn summarize(&self, output: &Self::Output) -> Option<String> {
        let Output::Spawn(spawn) = output else { return None };
        let env = setup::without_inherited_values(&spawn.env, &self.config.places.environment);
        Some(format!("{:?}", Spawn { env, ..spawn.clone() }))
    }
}
