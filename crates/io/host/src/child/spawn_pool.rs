//! The threads that start children.
//!
//! An exec on hung storage must not stall the event loop, so children are started on other threads.
//! Creating a thread is a large share of the cost of a short action, so an idle thread waits a
//! while for the next start.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread::{self, ThreadId};
use std::time::Duration;

type Work = Box<dyn FnOnce() + Send>;
/// The idle threads, each with its channel. The one that became idle last is at the end.
type Idle = Vec<(ThreadId, mpsc::Sender<Work>)>;

/// How long an idle thread waits for work before it exits.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// The stack of a pool thread. Starting a child needs little, because the child runs on a separate
/// stack.
const STACK_BYTES: usize = 128 << 10;

/// An unbounded pool of threads.
#[derive(Clone, Debug, Default)]
pub(crate) struct SpawnPool(Arc<Mutex<Idle>>);

impl SpawnPool {
    /// Runs `work` on an idle thread or a new one. It is never queued, because the busy threads may
    /// hang.
    pub(crate) fn run(&self, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
        let mut work: Work = Box::new(work);
        let waiting = self.idle().pop();
        if let Some((_, sender)) = waiting {
            match sender.send(work) {
                Ok(()) => return Ok(()),
                Err(mpsc::SendError(back)) => work = back,
            }
        }
        let pool = self.clone();
        let serve = move || pool.serve(work);
        thread::Builder::new().name("spawn".into()).stack_size(STACK_BYTES).spawn(serve).map(drop)
    }

    fn idle(&self) -> MutexGuard<'_, Idle> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn serve(&self, first: Work) {
        let (sender, receiver) = mpsc::channel();
        let mut work = first;
        loop {
            work();
            self.idle().push((thread::current().id(), sender.clone()));
            let next = receiver.recv_timeout(IDLE_TIMEOUT);
            // If the thread is no longer in the list, `run` has picked it and is about to send.
            let next = next
                .or_else(|_| if self.retire() { Err(()) } else { receiver.recv().map_err(drop) });
            match next {
                Ok(next) => work = next,
                Err(()) => return,
            }
        }
    }

    /// Removes this thread from the idle list. Returns false if it was no longer in it.
    fn retire(&self) -> bool {
        let mut idle = self.idle();
        let len_before = idle.len();
        idle.retain(|(id, _)| *id != thread::current().id());
        idle.len() < len_before
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_threads_are_reused_and_a_hung_one_blocks_no_work() {
        let pool = SpawnPool::default();
        let (id_sender, ids) = mpsc::channel();
        let run_once = || {
            let id_sender = id_sender.clone();
            pool.run(move || id_sender.send(thread::current().id()).expect("heard"))
                .expect("a thread");
            ids.recv().expect("it is done")
        };
        let until_idle = || {
            while pool.idle().is_empty() {
                thread::yield_now();
            }
        };
        let first = run_once();
        until_idle();
        assert_eq!(run_once(), first);
        until_idle();
        let (release, hangs) = mpsc::channel::<()>();
        pool.run(move || _ = hangs.recv()).expect("a thread");
        assert_ne!(run_once(), first);
        drop(release);
    }
}
