//! A scheduler whose inputs are kept for whoever looks for a cause: with
//! `WHOLE_INPUTS=FOLDER` each goes there as `crm_simulate` reads them, under its node, the
//! life of the daemon as the trace numbers them, the node's uptime, and its name.

use std::path::PathBuf;

use sansio::edge::{FileStep, Input, Output};
use sansio::{Mono, NoJob, Now};
use schedulerd::Schedulerd;

use crate::stacks::whole::driven;
use crate::{Around, Boot, Machine};

/// See the module's header.
pub(crate) struct Inputs {
    inner: Box<dyn Machine>,
    folder: PathBuf,
    whose: String,
    now: Mono,
}

impl Inputs {
    /// Wraps a scheduler if `WHOLE_INPUTS` is set. Otherwise it saves a placeholder, because
    /// bzip2 costs several times as much as the calculation.
    pub(crate) fn wanted(core: Schedulerd, boot: &Boot<'_>) -> Box<dyn Machine> {
        let whose = format!("{}-life{:04}", boot.node, boot.epoch);
        match std::env::var_os("WHOLE_INPUTS") {
            Some(folder) => {
                Box::new(Self { inner: driven(core), folder: folder.into(), whose, now: Mono(0) })
            }
            None => driven(core.with_input_encoder(|_, date| date.to_le_bytes().into())),
        }
    }

    fn keep(&self, steps: &[FileStep]) {
        for step in steps {
            if let FileStep::Create { name, bytes, .. } = step
                && name.ends_with(".bz2")
            {
                let seconds = self.now.0 as f64 / 1e9;
                let file = self.folder.join(format!("{}-{seconds:08.3}-{name}", self.whose));
                std::fs::write(file, bytes).expect("the folder is there");
            }
        }
    }
}

impl Around for Inputs {
    type Inner = dyn Machine;

    fn inner(&self) -> &Self::Inner {
        &*self.inner
    }

    fn inner_mut(&mut self) -> &mut Self::Inner {
        &mut *self.inner
    }

    fn hears(&mut self, now: Now, _: Option<&Input<NoJob>>) {
        self.now = now.mono;
    }

    fn says(&mut self) -> Option<Output<&'static str>> {
        let output = self.inner.poll_output();
        if let Some(Output::Files { steps, .. }) = &output {
            self.keep(steps);
        }
        output
    }
}
