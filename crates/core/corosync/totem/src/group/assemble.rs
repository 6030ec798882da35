//! Reassembles messages from ordered frames, separately for each sender.
//!
//! A node that joins while a fragmented message is in progress has missed its beginning. It
//! discards the remaining frames by exactly upstream's rule, so that all nodes that joined at that
//! time deliver the same messages [TOTEM-8].

use std::collections::BTreeMap;

use bytes::{Buf, Bytes};
use sansio::cluster::Node;
use sansio::wire::{Malformed, Reader};

use super::{FRAME_HEADER_LEN, Group, MAX_ASSEMBLY_LEN};

/// A complete message, delivered in total order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    pub from: Node,
    pub group: Group,
    /// The payload, without the group address.
    pub bytes: Bytes,
    /// Whether the sender uses the other byte order. The payload is then in that order too.
    pub swapped: bool,
}

/// The partial messages of all senders. Synchronization has its own assemblies, because an ordinary
/// message that a membership change interrupts continues afterwards [TOTEM-9].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Assembler {
    ordinary: BTreeMap<Node, Assembly>,
    sync: BTreeMap<Node, Assembly>,
    /// Whether the next frames belong to the `sync` assemblies.
    pub(crate) is_syncing: bool,
}

/// The fragments of one sender's current message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Assembly {
    data: Vec<u8>,
    /// The `continuation` that the next frame must have. It is 0 if no message is in progress.
    expected_continuation: u8,
    /// Whether frames are being discarded, because a message's beginning was missed.
    is_discarding: bool,
}

impl Assembler {
    /// An assembler for a node that is in no ring yet, and so will begin with a synchronization.
    pub(crate) fn syncing() -> Self {
        Self { is_syncing: true, ..Self::default() }
    }

    /// Processes a frame, and calls `deliver` for each message that it completes.
    pub(crate) fn receive(
        &mut self,
        from: Node,
        body: &Bytes,
        swapped: bool,
        deliver: &mut impl FnMut(Delivery),
    ) -> Result<(), Malformed> {
        let frame = FrameView::decode(body, swapped)?;
        let assemblies = if self.is_syncing { &mut self.sync } else { &mut self.ordinary };
        let is_complete = frame.fragmented == 0;
        let messages = match is_complete {
            true => assemblies.remove(&from).unwrap_or_default().add_frame(frame),
            false => assemblies.entry(from).or_default().add_frame(frame),
        };
        for mut message in messages {
            // Nearly all messages are for the services alone, so avoid allocating a list of groups.
            let group = Group::Services;
            if !swapped && message.starts_with(group.prefix()) {
                message.advance(group.prefix().len());
                deliver(Delivery { from, group, bytes: message, swapped });
                continue;
            }
            let (groups, bytes) = Group::strip(&message, swapped)?;
            for group in groups {
                deliver(Delivery { from, group, bytes: bytes.clone(), swapped });
            }
        }
        Ok(())
    }

    /// Discards the partial messages of a node that has left the ring.
    pub(crate) fn remove_sender(&mut self, node: Node) {
        self.ordinary.remove(&node);
        self.sync.remove(&node);
    }
}

impl Assembly {
    /// Returns the messages that `frame` completes.
    ///
    /// [TOTEM-8] A frame is used only if it continues the previous one. Otherwise all of it is
    /// discarded, including any complete messages.
    fn add_frame(&mut self, frame: FrameView) -> Vec<Bytes> {
        let continues = frame.continuation == self.expected_continuation
            || sansio::mutant::active("TOTEM-8/remove")
            || (sansio::mutant::active("TOTEM-8/weaken") && frame.continuation > 1);
        let ends_message = !frame.final_pieces.is_empty();
        let mut messages = Vec::new();
        if self.is_discarding {
            // Discard up to and including the next frame that ends a message. That frame's
            // `fragmented` is 0, or 1 if another message begins in it.
            self.is_discarding = frame.fragmented > 1;
        } else if continues {
            self.expected_continuation = frame.fragmented;
            messages = self.complete(frame.final_pieces);
        } else {
            self.is_discarding = true;
        }
        if let Some(fragment) = frame.fragment.as_ref().filter(|_| !self.is_discarding) {
            if ends_message {
                self.data.clear();
            }
            self.data.extend_from_slice(fragment);
        }
        if self.data.len() > MAX_ASSEMBLY_LEN {
            *self = Self { is_discarding: true, ..Self::default() };
        }
        messages
    }

    /// Prepends the fragments received so far to the first of `messages`.
    fn complete(&mut self, mut messages: Vec<Bytes>) -> Vec<Bytes> {
        if let Some(first) = messages.first_mut().filter(|_| !self.data.is_empty()) {
            // Without spare capacity, `Bytes` needs no allocation of its own.
            self.data.reserve_exact(first.len());
            self.data.extend_from_slice(first);
            *first = std::mem::take(&mut self.data).into();
        }
        messages
    }
}

/// A decoded frame, whose pieces refer to the received bytes.
struct FrameView {
    /// The fragment number of the last piece, or 0 if that piece ends its message.
    fragmented: u8,
    /// The `fragmented` value of the sender's previous frame.
    continuation: u8,
    /// The pieces that end a message. All but the first are whole messages.
    final_pieces: Vec<Bytes>,
    /// The last piece, if its message continues in the next frame.
    fragment: Option<Bytes>,
}

impl FrameView {
    fn decode(body: &Bytes, swapped: bool) -> Result<Self, Malformed> {
        let mut r = Reader::new(body);
        r.take(4, "version and type")?;
        let fragmented = r.u8("fragment mark")?;
        let continuation = r.u8("continuation mark")?;
        let order = |value: u16| usize::from(if swapped { value.swap_bytes() } else { value });
        let count = order(r.u16("number of messages")?);
        if count == 0 {
            return Err(r.refuse("at least one message"));
        }
        let mut at = FRAME_HEADER_LEN + 2 * count;
        let mut final_pieces = Vec::with_capacity(count);
        for _ in 0..count {
            let len = order(r.u16("length of a message")?);
            let end = at + len;
            if end > body.len() {
                return Err(r.refuse("messages within the frame"));
            }
            final_pieces.push(body.slice(at..end));
            at = end;
        }
        if at != body.len() {
            return Err(Malformed { at, wanted: "the end of the frame" });
        }
        let fragment = if fragmented == 0 { None } else { final_pieces.pop() };
        Ok(Self { fragmented, continuation, final_pieces, fragment })
    }
}

#[cfg(test)]
mod tests {
    use super::super::{MessageClass, SendQueues, Submission};
    use super::*;

    fn byte(at: usize) -> u8 {
        u8::try_from(at % 251).unwrap()
    }

    fn frames(lens: &[usize]) -> Vec<Bytes> {
        let mut send_queues = SendQueues::new(200, 1 << 20, 1 << 20);
        send_queues.sync_done();
        for len in lens {
            let bytes = (0..*len).map(byte).collect::<Vec<_>>().into();
            let message = Submission { group: Group::Services, safe: false, bytes };
            send_queues.submit(MessageClass::Ordinary, message).unwrap();
        }
        std::iter::from_fn(|| send_queues.next_frame()).map(|frame| frame.body.into()).collect()
    }

    fn receive(assembler: &mut Assembler, frames: &[Bytes]) -> Vec<usize> {
        let mut lens = Vec::new();
        for frame in frames {
            let mut deliver = |delivery: Delivery| {
                let pattern = delivery.bytes.iter().enumerate();
                assert!(pattern.into_iter().all(|(i, found)| *found == byte(i)));
                lens.push(delivery.bytes.len());
            };
            assembler.receive(Node(1), frame, false, &mut deliver).unwrap();
        }
        lens
    }

    #[test]
    fn what_is_packed_is_assembled() {
        let lens = [0, 1, 5, 170, 171, 500, 3, 70_000, 9];
        let mut assembler = Assembler::default();
        assert_eq!(receive(&mut assembler, &frames(&lens)), lens);
        assert!(assembler.ordinary.is_empty());
    }

    /// [TOTEM-8] Whether a receiver that misses the first frames of a message discards the others
    /// entirely, as upstream does.
    fn discards_message_without_beginning() -> bool {
        [1, 2, 3].iter().all(|missed| {
            let mut assembler = Assembler::default();
            let nothing = receive(&mut assembler, &frames(&[1000, 20])[*missed..]).is_empty();
            nothing && receive(&mut assembler, &frames(&[7])) == [7]
        })
    }

    #[test]
    fn without_its_beginning_a_message_is_thrown_away() {
        assert!(discards_message_without_beginning());
    }

    #[cfg(debug_assertions)]
    #[test]
    fn assembly_mutants_are_detected() {
        for mutant in ["TOTEM-8/remove", "TOTEM-8/weaken"] {
            sansio::mutant::set(Some(mutant));
            let holds =
                std::panic::catch_unwind(discards_message_without_beginning).unwrap_or(false);
            sansio::mutant::set(None);
            assert!(!holds, "{mutant} survives");
        }
    }

    #[test]
    fn synchronization_does_not_disturb_a_message_in_progress() {
        let (large, small) = (frames(&[1000]), frames(&[8]));
        let mut assembler = Assembler::default();
        assert!(receive(&mut assembler, &large[..3]).is_empty());
        assembler.is_syncing = true;
        assert_eq!(receive(&mut assembler, &small), [8]);
        assembler.is_syncing = false;
        assert_eq!(receive(&mut assembler, &large[3..]), [1000]);
    }

    #[test]
    fn partial_messages_of_a_node_that_left_are_discarded() {
        let large = frames(&[1000]);
        let mut assembler = Assembler::default();
        receive(&mut assembler, &large[..3]);
        assembler.remove_sender(Node(1));
        assert!(receive(&mut assembler, &large[3..]).is_empty());
    }

    #[test]
    fn frames_that_lie_are_refused() {
        let good = &frames(&[5, 300])[0];
        let mut assembler = Assembler::default();
        let mut deliver = |_| panic!("delivered");
        for len in 0..good.len() {
            assert!(assembler.receive(Node(1), &good.slice(..len), false, &mut deliver).is_err());
        }
        for count in [0_u16, 3, 1000, u16::MAX] {
            let mut bad = good.to_vec();
            bad[6..8].copy_from_slice(&count.to_le_bytes());
            assert!(assembler.receive(Node(1), &bad.into(), false, &mut deliver).is_err());
        }
    }
}
