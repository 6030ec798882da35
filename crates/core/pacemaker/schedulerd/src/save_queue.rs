//! Inputs are written in the order of their calculations, because each one rewrites `SERIES.last`.

use std::collections::VecDeque;

use sansio::JobId;
use sansio::edge::FileStep;

use crate::{Blocks, Compression, Series};

/// No calculation starts while this many inputs are queued, because each can hold a large CIB.
const CAPACITY: usize = 3;
/// The base of the IDs of compression jobs. It is high, because calculations count their job IDs
/// from 1.
const FIRST_JOB_ID: u64 = 1 << 62;

/// The file that an input is saved in.
#[derive(Clone, Copy, Debug)]
pub(crate) struct InputFile {
    pub(crate) series: Series,
    pub(crate) number: u32,
    /// The number of the series' next file.
    pub(crate) next: u32,
    pub(crate) is_confidential: bool,
}

#[derive(Debug)]
pub(crate) enum Content {
    Uncompressed(Box<Compression>),
    Compressing(JobId),
    Compressed(Vec<u8>),
}

/// What the daemon must do next for the oldest input.
pub(crate) enum SaveStep {
    Compress(JobId, Box<Compression>),
    Write(Vec<FileStep>),
}

#[derive(Debug, Default)]
pub(crate) struct SaveQueue {
    inputs: VecDeque<(InputFile, Content)>,
    jobs_started: u64,
    blocks: Blocks,
}

impl SaveQueue {
    pub(crate) fn push(&mut self, file: InputFile, content: Content) {
        self.inputs.push_back((file, content));
        debug_assert!(self.inputs.len() <= CAPACITY, "a calculation started with a full queue");
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.inputs.is_empty()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.inputs.len() >= CAPACITY
    }

    pub(crate) fn next_step(&mut self) -> Option<SaveStep> {
        let (file, content) = self.inputs.pop_front()?;
        let (id, step) = match content {
            Content::Compressed(bytes) => {
                return Some(SaveStep::Write(file.series.write_steps(
                    file.number,
                    file.next,
                    file.is_confidential,
                    bytes,
                )));
            }
            Content::Compressing(id) => (id, None),
            Content::Uncompressed(mut job) => {
                job.blocks = std::mem::take(&mut self.blocks);
                self.jobs_started += 1;
                let id = JobId(FIRST_JOB_ID + self.jobs_started);
                (id, Some(SaveStep::Compress(id, job)))
            }
        };
        self.inputs.push_front((file, Content::Compressing(id)));
        step
    }

    pub(crate) fn on_compressed(&mut self, id: JobId, bytes: Vec<u8>, blocks: Blocks) {
        self.blocks = blocks;
        if let Some(file) = self.remove(id) {
            self.inputs.push_front((file, Content::Compressed(bytes)));
        }
    }

    /// Removes the input that the job `id` is compressing.
    pub(crate) fn remove(&mut self, id: JobId) -> Option<InputFile> {
        match self.inputs.front()? {
            (_, Content::Compressing(job)) if *job == id => Some(self.inputs.pop_front()?.0),
            _ => None,
        }
    }
}
