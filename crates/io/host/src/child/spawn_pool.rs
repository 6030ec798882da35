//! Threads that start children.
//!
//! An exec on storage that hangs must not stop the loop, so children are started
//! elsewhere. A new thread for each would be a good part of what a short action
//! costs: one that is done waits a while for the next.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread::{self, ThreadId};
use std::time::Duration;

/// One start.
type Work = Box<dyn FnOnce() + Send>;
/// Threads that wait, and where each gets its next work from.
type Idle = Vec<(ThreadId, mpsc::Sender<Work>)>;

/// How long a thread waits for work before it ends.
const IDLE: Duration = Duration::from_secs(2);
/// Starting calls nothing deep; the child has a stack of its own.
const STACK: usize = 128 << 10;

/// Those that have nothing to do, the last one done at the end.
#[derive(Clone, Debug, Default)]
pub(crate) struct Starters(Arc<Mutex<Idle>>);

impl Starters {
    /// Does it on a thread that waits, or on a new one: never later, as others may hang.
    pub(crate) fn perform(&self, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
        let mut work: Work = Box::new(work);
        let waiting = self.idle().pop();
        if let Some((_, starter)) = waiting {
            match starter.send(work) {
                Ok(()) => return Ok(()),
                Err(mpsc::SendError(back)) => work = back,
            }
        }
        let all = self.clone();
        let serve = move || all.serve(work);
        thread::Builder::new().name("spawn".into()).stack_size(STACK).spawn(serve).map(drop)
    }

    fn idle(&self) -> MutexGuard<'_, Idle> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn serve(&self, first: Work) {
        let (sender, asked) = mpsc::channel();
        let mut work = first;
        loop {
            work();
            self.idle().push((thread::current().id(), sender.clone()));
            let next = asked.recv_timeout(IDLE);
            // Whoever has taken it from the list is about to send.
            let next =
                next.or_else(|_| if self.retires() { Err(()) } else { asked.recv().map_err(drop) });
            match next {
                Ok(next) => work = next,
                Err(()) => return,
            }
        }
    }

    /// Takes this thread from the list, if nobody else has.
    fn retires(&self) -> bool {
        let mut idle = self.idle();
        let known = idle.len();
        idle.retain(|(id, _)| *id != thread::current().id());
        idle.len() < known
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_that_is_done_takes_the_next_and_one_that_hangs_holds_nobody_back() {
        let starters = Starters::default();
        let (tell, told) = mpsc::channel();
        let ask = || {
            let tell = tell.clone();
            starters
                .perform(move || tell.send(thread::current().id()).expect("heard"))
                .expect("a thread");
            told.recv().expect("it is done")
        };
        let until_idle = || {
            while starters.idle().is_empty() {
                thread::yield_now();
            }
        };
        let first = ask();
        until_idle();
        assert_eq!(ask(), first);
        until_idle();
        let (release, hangs) = mpsc::channel::<()>();
        starters.perform(move || _ = hangs.recv()).expect("a thread");
        assert_ne!(ask(), first);
        drop(release);
    }
}
