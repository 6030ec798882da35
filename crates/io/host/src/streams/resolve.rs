//! Name resolution. The system's resolver blocks and cannot be cancelled, so each name gets its
//! own thread, and retries share the lookup that is still running.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::watch;

/// None while the lookup runs.
type Outcome = Option<io::Result<Vec<SocketAddr>>>;

type Lookup = dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync;

#[derive(Clone)]
pub(super) struct Resolver {
    lookup: Arc<Lookup>,
    running: Arc<Mutex<BTreeMap<String, watch::Receiver<Outcome>>>>,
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
        if let Some(receiver) = running.get(host) {
            return Ok(receiver.clone());
        }
        let (sender, receiver) = watch::channel(None);
        let (resolver, name) = (self.clone(), host.to_owned());
        std::thread::Builder::new().name("resolve".into()).spawn(move || {
            let outcome = (resolver.lookup)(&name);
            resolver.running.lock().unwrap_or_else(PoisonError::into_inner).remove(&name);
            sender.send_replace(Some(outcome));
        })?;
        running.insert(host.to_owned(), receiver.clone());
        Ok(receiver)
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
}
