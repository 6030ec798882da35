//! Name resolution. The system's resolver blocks and cannot be cancelled, so each name gets its own
//! thread. A retried dial joins the lookup that is still running, or uses a result that arrived
//! just after the previous attempt timed out.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::watch;

/// How long a result that came too late is kept for the next attempt.
const LATE_RESULT_LIFETIME: Duration = Duration::from_secs(5);

/// The result of a lookup, or `None` while it runs.
type Outcome = Option<io::Result<Vec<SocketAddr>>>;

type Lookup = dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync;

struct Entry {
    outcome: watch::Sender<Outcome>,
    /// When the lookup succeeded, if no attempt was waiting for it any more.
    unclaimed_since: Option<Instant>,
}

#[derive(Clone)]
pub(super) struct Resolver {
    lookup: Arc<Lookup>,
    running: Arc<Mutex<BTreeMap<String, Entry>>>,
}

impl Default for Resolver {
    fn default() -> Self {
        let lookup = |name: &str| Ok((name, 0).to_socket_addrs()?.collect());
        Self { lookup: Arc::new(lookup), running: Arc::default() }
    }
}

impl Resolver {
    pub(super) async fn resolve(&self, host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = host.parse::<IpAddr>() {
            return Ok(vec![(address, port).into()]);
        }
        let mut receiver = self.join_or_start(host)?;
        let outcome = receiver.wait_for(Option::is_some).await.map_err(io::Error::other)?;
        let mut addresses = match &*outcome {
            Some(Ok(addresses)) if !addresses.is_empty() => addresses.clone(),
            Some(Err(error)) => return Err(io::Error::other(error.to_string())),
            _ => return Err(io::Error::other("the name has no address")),
        };
        addresses.iter_mut().for_each(|address| address.set_port(port));
        Ok(addresses)
    }

    fn join_or_start(&self, host: &str) -> io::Result<watch::Receiver<Outcome>> {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        let is_fresh = |since: Instant| since.elapsed() < LATE_RESULT_LIFETIME;
        running.retain(|_, entry| entry.unclaimed_since.is_none_or(is_fresh));
        if let Some(entry) = running.get(host) {
            let receiver = entry.outcome.subscribe();
            if entry.unclaimed_since.is_some() {
                running.remove(host);
            }
            return Ok(receiver);
        }
        let (outcome, receiver) = watch::channel(None);
        let (resolver, name) = (self.clone(), host.to_owned());
        std::thread::Builder::new()
            .name("resolve".into())
            .spawn(move || resolver.finish(&name, (resolver.lookup)(&name)))?;
        running.insert(host.to_owned(), Entry { outcome, unclaimed_since: None });
        Ok(receiver)
    }

    /// Publishes the result of a lookup. A success that no attempt is waiting for is kept for the
    /// next attempt.
    ///
    /// A dead name server makes a lookup take a multiple of 5 s, which can be just over the timeout
    /// of an attempt. If the result were dropped, every retry would time out in the same way.
    fn finish(&self, name: &str, result: io::Result<Vec<SocketAddr>>) {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(entry) = running.get_mut(name) else { return };
        let is_unclaimed = result.is_ok() && entry.outcome.is_closed();
        entry.outcome.send_replace(Some(result));
        if is_unclaimed {
            entry.unclaimed_since = Some(Instant::now());
        } else {
            running.remove(name);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[tokio::test]
    async fn a_hanging_lookup_is_shared_and_delays_no_other_name() {
        let release = Arc::new(Barrier::new(2));
        let hang = release.clone();
        let lookup = move |name: &str| {
            if name == "slow" {
                hang.wait();
            }
            Ok(vec![SocketAddr::from(([127, 0, 0, 1], 0))])
        };
        let resolver = Resolver { lookup: Arc::new(lookup), running: Arc::default() };
        let mut first = resolver.join_or_start("slow").unwrap();
        assert!(first.same_channel(&resolver.join_or_start("slow").unwrap()));
        assert_eq!(resolver.resolve("fast", 9).await.unwrap(), [([127, 0, 0, 1], 9).into()]);
        release.wait();
        first.wait_for(Option::is_some).await.unwrap();
        assert!(resolver.running.lock().unwrap().is_empty());
    }

    #[test]
    fn a_late_result_serves_the_next_attempt_only() {
        let lookup = |_: &str| Err(io::Error::other("no answer"));
        let resolver = Resolver { lookup: Arc::new(lookup), running: Arc::default() };
        let abandoned = Entry { outcome: watch::channel(None).0, unclaimed_since: None };
        resolver.running.lock().unwrap().insert("slow".into(), abandoned);
        resolver.finish("slow", Ok(vec![SocketAddr::from(([127, 0, 0, 1], 0))]));
        assert!(matches!(*resolver.join_or_start("slow").unwrap().borrow(), Some(Ok(_))));
        assert!(!matches!(*resolver.join_or_start("slow").unwrap().borrow(), Some(Ok(_))));
    }
}
