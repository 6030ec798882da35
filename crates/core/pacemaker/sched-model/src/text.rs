//! The order of node and resource names.

use std::cmp::Ordering;

/// Compares names without regard to case, and the numbers in them by value, so that `node2` comes
/// before `node10`.
pub fn compare_names(one: &str, two: &str) -> Ordering {
    let (mut a, mut b) = (one.as_bytes(), two.as_bytes());
    while let (Some(&x), Some(&y)) = (a.first(), b.first()) {
        let order = if x.is_ascii_digit() && y.is_ascii_digit() {
            let (num_a, len_a) = number_at(a);
            let (num_b, len_b) = number_at(b);
            (a, b) = (&a[len_a..], &b[len_b..]);
            num_a.cmp(&num_b).then(len_a.cmp(&len_b))
        } else {
            (a, b) = (&a[1..], &b[1..]);
            x.to_ascii_lowercase().cmp(&y.to_ascii_lowercase())
        };
        if order != Ordering::Equal {
            return order;
        }
    }
    a.len().min(1).cmp(&b.len().min(1))
}

fn number_at(text: &[u8]) -> (u64, usize) {
    let len = text.iter().take_while(|c| c.is_ascii_digit()).count();
    let value = text[..len]
        .iter()
        .fold(0_u64, |sum, c| sum.saturating_mul(10).saturating_add(u64::from(c - b'0')));
    (value, len)
}
