//! Saves the scheduler's inputs for debugging.
//!
//! With `WHOLE_INPUTS=DIR`, each input is written to that directory in the format that
//! `crm_simulate` reads. The file name consists of the node, the daemon's incarnation as numbered
//! in the trace, the node's uptime and the input's own name.

use std::path::PathBuf;

use sansio::edge::{FileStep, Input, Output};
use sansio::{Mono, NoJob, Now};
use schedulerd::Schedulerd;

use crate::stacks::whole::driven;
use crate::{BootContext, Machine, MachineWrapper};

pub(crate) struct InputSaver {
    inner: Box<dyn Machine>,
    directory: PathBuf,
    prefix: String,
    now: Mono,
}

impl InputSaver {
    /// Wraps a scheduler if `WHOLE_INPUTS` is set. Otherwise it saves a placeholder, because
    /// bzip2 costs several times as much as the calculation.
    pub(crate) fn wrap(core: Schedulerd, boot: &BootContext<'_>) -> Box<dyn Machine> {
        let prefix = format!("{}-life{:04}", boot.node, boot.epoch);
        match std::env::var_os("WHOLE_INPUTS") {
            Some(directory) => Box::new(Self {
                inner: driven(core),
                directory: directory.into(),
                prefix,
                now: Mono(0),
            }),
            None => driven(core.with_input_encoder(|_, date, _| date.to_le_bytes().into())),
        }
    }

    fn save(&self, steps: &[FileStep]) {
        for step in steps {
            if let FileStep::Create { name, bytes, .. } = step
                && name.ends_with(".bz2")
            {
                let seconds = self.now.0 as f64 / 1e9;
                let file = self.directory.join(format!("{}-{seconds:08.3}-{name}", self.prefix));
                std::fs::write(file, bytes).expect("the folder is there");
            }
        }
    }
}

impl MachineWrapper for InputSaver {
    type Inner = dyn Machine;

    fn inner(&self) -> &Self::Inner {
        &*self.inner
    }

    fn inner_mut(&mut self) -> &mut Self::Inner {
        &mut *self.inner
    }

    fn before_input(&mut self, now: Now, _: Option<&Input<NoJob>>) {
        self.now = now.mono;
    }

    fn next_output(&mut self) -> Option<Output<&'static str>> {
        let output = self.inner.poll_output();
        if let Some(Output::Files { steps, .. }) = &output {
            self.save(steps);
        }
        output
    }
}
