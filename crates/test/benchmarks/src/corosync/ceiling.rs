//! The throughput that the cipher and the hash alone allow on this machine.

use std::hint::black_box;
use std::thread;
use std::time::{Duration, Instant};

use crypto::knet_envelope::KnetEnvelope;
use crypto::{Authkey, Cipher, Hash};

use super::ring::NODES;

/// The clear text of a full packet on Ethernet.
const PACKET_LEN: usize = 1400;
const WINDOW: Duration = Duration::from_secs(1);

/// One node seals each packet, and all others open it. The nodes share the machine, so every core
/// does that work at once.
pub(super) fn megabytes_per_second() -> Result<f64, String> {
    let key = Authkey::from_bytes(&(0..=255).collect::<Vec<u8>>()).map_err(|e| e.to_string())?;
    let cores = thread::available_parallelism().map_err(|e| e.to_string())?.get();
    let packets: Option<usize> = thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(|| count_packets(&key))).collect();
        workers.into_iter().map(|worker| worker.join().ok()?).sum()
    });
    let packets = packets.ok_or("a packet could not be sealed and opened")?;
    Ok((packets * PACKET_LEN) as f64 / WINDOW.as_secs_f64() / 1e6)
}

fn count_packets(key: &Authkey) -> Option<usize> {
    let envelope = KnetEnvelope::new(key, Hash::Sha256, Cipher::Aes256);
    let (start, mut count) = (Instant::now(), 0);
    while start.elapsed() < WINDOW {
        let sealed = envelope.seal(black_box(&[0x5a; PACKET_LEN]))?;
        for _ in 1..NODES {
            black_box(envelope.open(&sealed)?);
        }
        count += 1;
    }
    Some(count)
}
