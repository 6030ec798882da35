//! Runs jobs off the event loop: one thread for each job, and one job of each kind at a time.
//!
//! Every job is answered exactly once. A job that has seen its cancellation is answered with
//! `JobFailed`, because its return value is then meaningless.

use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use sansio::edge::Input;
use sansio::{Cancel, Job, JobId};
use tokio::sync::mpsc;

/// How many jobs of one kind may be queued behind the running one.
const MAX_WAITING: usize = 64;

pub(crate) struct Jobs<J: Job> {
    queues: BTreeMap<&'static str, JobQueue<J>>,
    inbox: mpsc::UnboundedSender<Input<J::Outcome>>,
}

/// The running job and the queued jobs of one kind.
struct JobQueue<J> {
    running: Option<(JobId, Arc<CancelFlag>)>,
    waiting: VecDeque<(JobId, J)>,
}

#[derive(Default)]
struct CancelFlag {
    cancelled: AtomicBool,
    /// Whether the job has polled `cancelled` and found it set.
    observed: AtomicBool,
}

impl<J: Job> Jobs<J> {
    pub(crate) fn new(inbox: mpsc::UnboundedSender<Input<J::Outcome>>) -> Self {
        Self { queues: BTreeMap::new(), inbox }
    }

    /// Starts a job. If one of its kind is running, cancels that one and queues the new one.
    pub(crate) fn start(&mut self, id: JobId, job: J) {
        let name = job.kind();
        let queue = self
            .queues
            .entry(name)
            .or_insert_with(|| JobQueue { running: None, waiting: VecDeque::new() });
        if queue.waiting.len() >= MAX_WAITING {
            self.fail(id, format!("the limit of {MAX_WAITING} queued \"{name}\" jobs is reached"));
            return;
        }
        if let Some((_, flag)) = &queue.running {
            flag.cancelled.store(true, Ordering::Relaxed);
        }
        queue.waiting.push_back((id, job));
        self.start_next(name);
    }

    /// Cancels a job. A queued job fails without being started.
    pub(crate) fn cancel(&mut self, id: JobId) {
        let mut dropped = false;
        for queue in self.queues.values_mut() {
            if let Some((running, flag)) = &queue.running
                && *running == id
            {
                flag.cancelled.store(true, Ordering::Relaxed);
            }
            let before = queue.waiting.len();
            queue.waiting.retain(|(waiting, _)| *waiting != id);
            dropped |= queue.waiting.len() < before;
        }
        if dropped {
            self.fail(id, CANCELLED.to_string());
        }
    }

    /// Cancels all jobs at exit.
    pub(crate) fn cancel_all(&mut self) {
        for queue in self.queues.values_mut() {
            queue.waiting.clear();
            if let Some((_, flag)) = &queue.running {
                flag.cancelled.store(true, Ordering::Relaxed);
            }
        }
    }

    /// Marks job `id` as finished and starts the next job of the same kind. The loop calls this
    /// when it takes the job's result from the inbox.
    pub(crate) fn finished(&mut self, id: JobId) {
        let names: Vec<_> = self.queues.keys().copied().collect();
        for name in names {
            let Some(queue) = self.queues.get_mut(name) else { continue };
            if queue.running.as_ref().is_some_and(|(running, _)| *running == id) {
                queue.running = None;
                self.start_next(name);
            }
        }
    }

    fn start_next(&mut self, name: &'static str) {
        let Some(queue) = self.queues.get_mut(name).filter(|queue| queue.running.is_none()) else {
            return;
        };
        let Some((id, job)) = queue.waiting.pop_front() else { return };
        let flag = Arc::new(CancelFlag::default());
        // A job starts out cancelled if a newer one is already queued.
        flag.cancelled.store(!queue.waiting.is_empty(), Ordering::Relaxed);
        queue.running = Some((id, flag.clone()));
        let inbox = self.inbox.clone();
        let work = move || drop(inbox.send(run(id, &job, &flag)));
        let thread = std::thread::Builder::new().name(format!("job-{name}"));
        let thread = thread.stack_size(sansio::STACK_BYTES);
        if let Err(error) = thread.spawn(work) {
            self.fail(id, format!("cannot start a thread: {error}"));
        }
    }

    fn fail(&self, id: JobId, why: String) {
        let _ = self.inbox.send(Input::JobFailed { id, why });
    }
}

const CANCELLED: &str = "cancelled";

fn run<J: Job>(id: JobId, job: &J, flag: &CancelFlag) -> Input<J::Outcome> {
    let is_cancelled = || {
        let cancelled = flag.cancelled.load(Ordering::Relaxed);
        flag.observed.fetch_or(cancelled, Ordering::Relaxed);
        cancelled
    };
    let result = catch_unwind(AssertUnwindSafe(|| job.run(&Cancel::new(&is_cancelled))));
    match result {
        Ok(_) if flag.observed.load(Ordering::Relaxed) => {
            Input::JobFailed { id, why: CANCELLED.to_string() }
        }
        Ok(outcome) => Input::JobDone { id, outcome },
        Err(panic) => {
            let text = panic.downcast_ref::<&str>().map(ToString::to_string);
            let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
            let text = text.unwrap_or_else(|| "without a message".to_string());
            Input::JobFailed { id, why: format!("panicked: {text}") }
        }
    }
}
