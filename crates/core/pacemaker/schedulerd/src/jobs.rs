//! The daemon's two kinds of job, which can run at the same time.

use sansio::{Cancel, Job};

use crate::{Blocks, Calculation, CalculationResult, Compression};

/// Work that runs outside the event loop.
#[derive(Clone, Debug, PartialEq)]
pub enum SchedulerJob {
    /// Calculates a transition.
    Calculate(Calculation),
    /// Prepares a large input for saving.
    Compress(Compression),
}

/// The result of a [`SchedulerJob`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JobResult {
    /// The result of a calculation.
    Calculated(CalculationResult),
    /// The content of the input's file, and its blocks, which are not recorded.
    Compressed(Vec<u8>, Blocks),
}

impl Job for SchedulerJob {
    type Outcome = JobResult;

    fn kind(&self) -> &'static str {
        match self {
            Self::Calculate(_) => "calculation",
            Self::Compress(_) => "compression",
        }
    }

    fn run(&self, _: &Cancel<'_>) -> JobResult {
        match self {
            Self::Calculate(calculation) => JobResult::Calculated(calculation.run()),
            Self::Compress(compression) => {
                let (content, blocks) = compression.run();
                JobResult::Compressed(content, blocks)
            }
        }
    }
}
