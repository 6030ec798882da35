//! Encodes a keeper's inputs for the flight recorder.

use std::collections::BTreeSet;

use sansio::edge::{self, Input};
use sansio::observe::Node;
use sansio::wire::{Reader, Writer};
use sansio::{Elided, Record, RecordError, Recorded, Secrets};

use super::{Decision, Keeper};
use crate::ipc;

/// The reasons of `Decision::Wait`. A recording stores the index.
const WAIT_REASONS: &[&str] = &[
    "no quorum",
    "not every member has reported its resource status",
    "the resource is already placed",
    "every member is leaving",
];

impl Recorded for Keeper {
    /// A keeper receives no secrets, so every field is recorded.
    fn redact(input: &Input<Decision>, _: &mut Secrets) -> Record {
        edge::record(input, encode)
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Input<Decision>, RecordError> {
        if elided.is_some() {
            return Err(RecordError::Elided);
        }
        edge::restore(kind, body, decode)
    }
}

fn encode(decision: &Decision) -> Vec<u8> {
    let mut w = Writer::new();
    match decision {
        Decision::Wait(why) => {
            let known = WAIT_REASONS.iter().position(|reason| reason == why);
            w.u8(0).u8(known.and_then(|at| u8::try_from(at).ok()).unwrap_or(u8::MAX));
        }
        Decision::Fence(nodes) => {
            ipc::put_nodes(w.u8(1), nodes.iter());
        }
        Decision::Start(node) => {
            w.u8(2).u32(node.0);
        }
        Decision::Stop(node) => {
            w.u8(3).u32(node.0);
        }
    }
    w.finish()
}

fn decode(bytes: &[u8]) -> Result<Decision, RecordError> {
    let mut r = Reader::new(bytes);
    let decision = match r.u8("a decision")? {
        0 => {
            let reason = WAIT_REASONS.get(usize::from(r.u8("a reason")?));
            Decision::Wait(reason.ok_or_else(|| r.refuse("a reason that is known"))?)
        }
        1 => Decision::Fence(ipc::read_nodes(&mut r)?.into_iter().collect::<BTreeSet<Node>>()),
        2 => Decision::Start(Node(r.u32("a node")?)),
        3 => Decision::Stop(Node(r.u32("a node")?)),
        _ => return Err(r.refuse("a decision from 0 to 3").into()),
    };
    r.end()?;
    Ok(decision)
}
