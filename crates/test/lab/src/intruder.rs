//! `lab __intruder FROM NODES COUNT` tests that nodes reject traffic from a host without the key.
//!
//! It runs on the lab's bridge and captures the totem datagrams of node FROM. It then injects
//! variations: immediate and delayed replays, copies with a flipped bit, an unencrypted join,
//! copies for other nodes, and reflections to the sender with a peer's source address.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crate::config;
use crate::hub::PacketSocket;
use crate::hub::port;

/// The length of the offload header before each frame. Injected frames have it zeroed, which
/// disables offloading.
const OFFLOAD_LEN: usize = 10;
const GSO_TYPE: usize = 1;
const GSO_SIZE: usize = 4;
const ETHERNET_LEN: usize = 14;
const UDP_LEN: usize = 8;
const TOTEM_PORT: u16 = 5405;
const CAPTURE_TIMEOUT: Duration = Duration::from_secs(20);
/// A datagram is replayed after this many further datagrams.
const REPLAY_DISTANCE: usize = 25;
/// A ring sequence number that is higher than any in a newly started cluster.
const HIGH_RING_SEQ: u32 = 4000;

/// An Ethernet frame with one UDP datagram, preceded by the offload header.
#[derive(Clone)]
struct Frame {
    bytes: Vec<u8>,
    /// Where the UDP header begins.
    udp: usize,
}

/// The arguments are the node to capture from, the target nodes, and the number of datagrams to
/// capture.
pub(crate) fn main(words: &[String]) -> Result<(), String> {
    let number = |text: &str| text.parse::<u32>().map_err(|_| format!("\"{text}\": no number"));
    let [from, nodes, count] = words else { return Err("__intruder FROM NODES COUNT".into()) };
    let nodes = nodes.split(',').map(number).collect::<Result<Vec<_>, _>>()?;
    let (from, count) = (number(from)?, number(count)?);
    let open = |node: u32| PacketSocket::open(&port(node)).map_err(|e| format!("n{node}: {e}"));
    let capture = open(from)?;
    let ports = nodes.iter().map(|n| Ok((*n, open(*n)?))).collect::<Result<Vec<_>, String>>()?;
    let end = Instant::now() + CAPTURE_TIMEOUT;
    let (mut captured, mut earlier) = (0, VecDeque::new());
    while captured < count {
        if Instant::now() > end {
            return Err(format!("only {captured} datagrams of n{from} in {CAPTURE_TIMEOUT:?}"));
        }
        let received = capture.receive().map_err(|e| e.to_string())?;
        for frame in received.map(Frame::split_datagrams).unwrap_or_default() {
            captured += 1;
            for (node, socket) in &ports {
                let replay = earlier.front().filter(|_| earlier.len() >= REPLAY_DISTANCE);
                for forged in forgeries(&frame, replay, from, *node, captured as usize) {
                    socket.send(&forged.bytes).map_err(|e| format!("to n{node}: {e}"))?;
                }
            }
            earlier.push_back(frame);
            if earlier.len() > REPLAY_DISTANCE {
                earlier.pop_front();
            }
        }
    }
    println!("{captured}");
    Ok(())
}

/// Returns the frames to send to `node` for one captured datagram.
fn forgeries(
    frame: &Frame,
    replay: Option<&Frame>,
    from: u32,
    node: u32,
    captured: usize,
) -> Vec<Frame> {
    let mut all = vec![frame.addressed_to(node)];
    all.extend(replay.map(|earlier| earlier.addressed_to(node)));
    if node == from {
        // Reflect it to the sender as if a peer had sent it.
        let peer = if from == 1 { 2 } else { 1 };
        all.iter_mut().for_each(|forged| forged.set_source(peer));
        return all;
    }
    all.push(frame.addressed_to(node).with_flipped_bit(captured));
    all.push(frame.addressed_to(node).with_plaintext_join(from));
    all
}

impl Frame {
    /// Extracts the totem datagrams from a captured frame. There are several if the sender used
    /// segmentation offload, and none if it is other traffic.
    fn split_datagrams(bytes: Vec<u8>) -> Vec<Self> {
        let Some(udp) = Self::udp_offset(&bytes) else { return Vec::new() };
        let is_segmented = bytes[GSO_TYPE] != 0;
        let segment_len = usize::from(u16::from_le_bytes([bytes[GSO_SIZE], bytes[GSO_SIZE + 1]]));
        let payload = bytes[udp + UDP_LEN..].to_vec();
        let len = if is_segmented { segment_len.max(1) } else { payload.len() };
        let frame = Frame { bytes, udp };
        payload.chunks(len).map(|datagram| frame.with_payload(datagram)).collect()
    }

    /// The offset of the UDP header, if this is an unfragmented datagram for totem's port.
    fn udp_offset(bytes: &[u8]) -> Option<usize> {
        let ip = OFFLOAD_LEN + ETHERNET_LEN;
        let header = bytes.get(ip..ip + 20)?;
        let is_udp = bytes[ip - 2..ip] == [8, 0] && header[0] >> 4 == 4 && header[9] == 17;
        let is_unfragmented = header[6] & 0x3f == 0 && header[7] == 0;
        let udp = ip + usize::from(header[0] & 15) * 4;
        let port = bytes.get(udp + 2..udp + 4)?;
        let is_totem = u16::from_be_bytes([port[0], port[1]]) == TOTEM_PORT;
        (is_udp && is_unfragmented && is_totem && bytes.len() > udp + UDP_LEN).then_some(udp)
    }

    fn with_payload(&self, payload: &[u8]) -> Self {
        let mut frame = self.clone();
        let (ip, udp) = (OFFLOAD_LEN + ETHERNET_LEN, self.udp);
        let length = |bytes: usize| u16::try_from(bytes).unwrap_or(u16::MAX).to_be_bytes();
        frame.bytes.truncate(udp + UDP_LEN);
        frame.bytes.extend(payload);
        frame.bytes[ip + 2..ip + 4].copy_from_slice(&length(udp - ip + UDP_LEN + payload.len()));
        frame.bytes[udp + 4..udp + 6].copy_from_slice(&length(UDP_LEN + payload.len()));
        frame.update_checksums();
        frame
    }

    /// Returns a copy that is addressed to `node`. Multicast and broadcast destinations are kept.
    fn addressed_to(&self, node: u32) -> Self {
        let mut frame = self.clone();
        let ip = OFFLOAD_LEN + ETHERNET_LEN;
        if frame.bytes[ip + 16] < 224 && frame.bytes[ip + 16] != 255 {
            frame.bytes[OFFLOAD_LEN..OFFLOAD_LEN + 6].copy_from_slice(&config::mac(node));
            frame.bytes[ip + 16..ip + 20].copy_from_slice(&octets(node));
        }
        frame.update_checksums();
        frame
    }

    fn set_source(&mut self, node: u32) {
        let ip = OFFLOAD_LEN + ETHERNET_LEN;
        self.bytes[OFFLOAD_LEN + 6..OFFLOAD_LEN + 12].copy_from_slice(&config::mac(node));
        self.bytes[ip + 12..ip + 16].copy_from_slice(&octets(node));
        self.update_checksums();
    }

    /// Flips one bit of the payload.
    fn with_flipped_bit(mut self, captured: usize) -> Self {
        let payload = &mut self.bytes[self.udp + UDP_LEN..];
        let at = captured * 7 % payload.len();
        payload[at] ^= 1 << (captured % 8);
        self
    }

    /// Returns a copy with an unencrypted join message, which would start a new ring if accepted.
    fn with_plaintext_join(&self, from: u32) -> Self {
        self.with_payload(&join_message(from))
    }

    /// Computes the IP checksum, and clears the offload header and the optional UDP checksum.
    fn update_checksums(&mut self) {
        self.bytes[..OFFLOAD_LEN].fill(0);
        self.bytes[self.udp + 6..self.udp + 8].fill(0);
        let header = &mut self.bytes[OFFLOAD_LEN + ETHERNET_LEN..self.udp];
        header[10..12].fill(0);
        let words = header.chunks(2).map(|pair| u32::from(u16::from_be_bytes([pair[0], pair[1]])));
        let sum: u32 = words.sum();
        let sum = (sum & 0xffff) + (sum >> 16);
        let sum = !u16::try_from((sum & 0xffff) + (sum >> 16)).unwrap_or(0);
        header[10..12].copy_from_slice(&sum.to_be_bytes());
    }
}

/// A totem join message with a high ring sequence number and no failed nodes. The fields are the
/// header, the sender, the lengths of both lists, the ring sequence number and the nodes.
fn join_message(from: u32) -> Vec<u8> {
    let mut bytes = vec![0x70, 0xc0, 3, 3, 0];
    let words = [from, 0, from, 3, 0, HIGH_RING_SEQ, 0, 1, 2, 3];
    bytes.extend(words.iter().flat_map(|word| word.to_le_bytes()));
    bytes
}

fn octets(node: u32) -> [u8; 4] {
    config::address(node).parse::<std::net::Ipv4Addr>().map_or([0; 4], |ip| ip.octets())
}
