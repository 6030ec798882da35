//! The target node of a datagram [CRYPT-11].
//!
//! Without knet, upstream leaves the target in totem's header empty and does not check it. An
//! attacker without the key could then replay an authenticated token to a node that it was not sent
//! to. So a protected unicast datagram names its target, and the MAC covers that field.

use std::ops::Range;

use sansio::cluster::Node;
use sansio::mutant;

/// The target field of totem's header, which is little-endian. 0 means any node.
const TARGET: Range<usize> = 9..13;

/// Sets the target of a totem datagram.
pub(crate) fn write(datagram: &mut [u8], node: Node) {
    if let Some(target) = datagram.get_mut(TARGET) {
        target.copy_from_slice(&node.0.to_le_bytes());
    }
}

/// Whether a datagram is addressed to `me` or to any node [CRYPT-11].
pub(crate) fn is_for(datagram: &[u8], me: Node) -> bool {
    if mutant::active("CRYPT-11/remove") {
        return true;
    }
    let target = datagram.get(TARGET).and_then(|target| target.try_into().ok());
    // Totem itself refuses a datagram that is too short to have a target.
    let target = target.map_or(0, u32::from_le_bytes);
    if mutant::active("CRYPT-11/weaken") {
        return target == 0 || target % 256 == me.0 % 256;
    }
    target == 0 || target == me.0
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: Node = Node(7);

    fn for_node(node: u32) -> [u8; 40] {
        let mut datagram = [0xee; 40];
        write(&mut datagram, Node(node));
        datagram
    }

    fn assert_only_the_target_accepts() {
        assert!(is_for(&for_node(7), ME) && is_for(&for_node(0), ME));
        assert!(!is_for(&for_node(8), ME) && !is_for(&for_node(7 + 256), ME));
    }

    #[test]
    fn what_is_for_another_node_is_not_taken() {
        assert_only_the_target_accepts();
        assert_eq!(for_node(0x0102_0304)[8..14], [0xee, 4, 3, 2, 1, 0xee]);
        let mut short = [1; 12];
        write(&mut short, ME);
        assert_eq!(short, [1; 12]);
        assert!(is_for(&short, ME));
    }

    #[cfg(debug_assertions)]
    #[test]
    fn planted_mistakes_are_found() {
        for mutant in crate::MUTANTS {
            sansio::mutant::set(Some(mutant));
            let found = std::panic::catch_unwind(assert_only_the_target_accepts).is_err();
            sansio::mutant::set(None);
            assert!(found, "{mutant} survives");
        }
    }
}
