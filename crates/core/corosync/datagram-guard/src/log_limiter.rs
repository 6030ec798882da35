//! [CRYPT-7] Limits the rate of log lines about rejected datagrams.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use sansio::Mono;

const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// The most addresses that are tracked. Datagrams from further ones, such as a flood of forged
/// sources, are only counted.
const MAX_ADDRESSES: usize = 256;

/// Allows one log line a minute for each source address.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RejectionLogLimiter {
    /// For each address, the time of the last log line and the number of rejections since then.
    last: BTreeMap<IpAddr, (Mono, u64)>,
    unreported: u64,
}

impl RejectionLogLimiter {
    pub fn new() -> Self {
        Self::default()
    }

    /// Records a rejected datagram from `address`. If a line is due, returns the number of
    /// rejections since the last one, including this one.
    pub fn on_rejected(&mut self, now: Mono, address: IpAddr) -> Option<u64> {
        if !self.last.contains_key(&address) && self.last.len() >= MAX_ADDRESSES {
            self.last.retain(|_, (at, _)| now - *at < LOG_INTERVAL);
            if self.last.len() >= MAX_ADDRESSES {
                self.unreported += 1;
                return None;
            }
        }
        match self.last.get_mut(&address) {
            Some((at, count)) if now - *at < LOG_INTERVAL => {
                *count += 1;
                None
            }
            Some((_, count)) => {
                let since = *count + 1;
                self.last.insert(address, (now, 0));
                Some(since)
            }
            None => {
                self.last.insert(address, (now, 0));
                Some(1)
            }
        }
    }

    /// The number of rejected datagrams from addresses that could not be tracked.
    pub fn unreported(&self) -> u64 {
        self.unreported
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_line_per_address_and_minute() {
        let mut limiter = RejectionLogLimiter::new();
        let (a, b) = ("10.0.0.1".parse().unwrap(), "10.0.0.2".parse().unwrap());
        let at = |seconds: u64| Mono(seconds * 1_000_000_000);
        assert_eq!(limiter.on_rejected(at(1), a), Some(1));
        assert_eq!(limiter.on_rejected(at(2), a), None);
        assert_eq!(limiter.on_rejected(at(3), b), Some(1));
        assert_eq!(limiter.on_rejected(at(60), a), None);
        assert_eq!(limiter.on_rejected(at(61), a), Some(3));
    }

    #[test]
    fn a_flood_of_forged_sources_is_only_counted() {
        let mut limiter = RejectionLogLimiter::new();
        let address = |n: u32| IpAddr::from(std::net::Ipv4Addr::from(n));
        let lines = (0..10_000).filter(|n| limiter.on_rejected(Mono(1), address(*n)).is_some());
        assert_eq!(lines.count(), MAX_ADDRESSES);
        assert_eq!(limiter.unreported(), 10_000 - MAX_ADDRESSES as u64);
    }
}
