//! Host name lookups for one address family, which the standard library does not offer.
#![allow(unsafe_code, reason = "getaddrinfo returns a C list")]

use std::ffi::CString;
use std::net::IpAddr;

use nix::sys::socket::{SockaddrLike, SockaddrStorage};

/// Which addresses the resolver is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressFamily {
    /// IPv4 and IPv6.
    Any,
    /// IPv4 only.
    V4,
    /// IPv6 only.
    V6,
}

/// The addresses of `name` in the resolver's order, or none if the lookup fails. Blocks for as
/// long as the resolver takes.
pub fn addresses(name: &str, family: AddressFamily) -> Vec<IpAddr> {
    let Ok(name) = CString::new(name) else { return Vec::new() };
    // SAFETY: addrinfo consists of integers and pointers, for which zero is valid.
    let mut hints: libc::addrinfo = unsafe { std::mem::zeroed() };
    hints.ai_socktype = libc::SOCK_DGRAM;
    hints.ai_family = match family {
        AddressFamily::Any => libc::AF_UNSPEC,
        AddressFamily::V4 => libc::AF_INET,
        AddressFamily::V6 => libc::AF_INET6,
    };
    let mut list: *mut libc::addrinfo = std::ptr::null_mut();
    let (node, service) = (name.as_ptr(), std::ptr::null());
    // SAFETY: `name` is NUL-terminated, and it, `hints` and `list` outlive the call.
    let status = unsafe { libc::getaddrinfo(node, service, &raw const hints, &raw mut list) };
    if status != 0 {
        return Vec::new();
    }
    let mut found: Vec<IpAddr> = Vec::new();
    let mut next = list;
    while !next.is_null() {
        // SAFETY: `next` is an entry of the list, which has not been freed yet.
        let entry = unsafe { &*next };
        // SAFETY: `ai_addr` points to a socket address of `ai_addrlen` bytes.
        let storage = unsafe { SockaddrStorage::from_raw(entry.ai_addr, Some(entry.ai_addrlen)) };
        let address = storage.as_ref().and_then(ip_of).filter(|ip| !found.contains(ip));
        found.extend(address);
        next = entry.ai_next;
    }
    // SAFETY: `list` came from getaddrinfo, and nothing refers to it any more.
    unsafe { libc::freeaddrinfo(list) };
    found
}

/// The IP address in a socket address; `None` for other families.
pub fn ip_of(storage: &SockaddrStorage) -> Option<IpAddr> {
    let v4 = storage.as_sockaddr_in().map(|v4| IpAddr::V4(v4.ip()));
    v4.or_else(|| storage.as_sockaddr_in6().map(|v6| IpAddr::V6(v6.ip())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_requested_family_is_returned() {
        let loopback = IpAddr::from([127_u8, 0, 0, 1]);
        assert_eq!(addresses("127.0.0.1", AddressFamily::Any), [loopback]);
        assert_eq!(addresses("127.0.0.1", AddressFamily::V4), [loopback]);
        assert!(addresses("127.0.0.1", AddressFamily::V6).is_empty());
        assert!(addresses("::1", AddressFamily::V4).is_empty());
    }
}
