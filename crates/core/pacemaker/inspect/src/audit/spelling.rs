//! Finds the name that a misspelt one was meant to be.

/// A name of this length may have two typing errors, and a shorter one may have one.
const LONG_NAME: usize = 14;

/// The closest of the `known` names, if it differs from `name` only by a typing error.
pub fn similar_name<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let normal = |name: &str| name.to_ascii_lowercase().replace('_', "-").into_bytes();
    let (limit, name) = (if name.len() < LONG_NAME { 1 } else { 2 }, normal(name));
    let ranked = known.into_iter().filter_map(|other| {
        let normalized = normal(other);
        Some(((0..=limit).find(|edits| is_within(&name, &normalized, *edits))?, other))
    });
    ranked.min().map(|(_, other)| other)
}

/// The next step for an unknown name.
pub(crate) fn advice(similar: Option<&str>) -> String {
    similar.map_or("Correct the name, or remove it.".into(), |it| format!("Did you mean {it}?"))
}

/// Whether at most `edits` insertions, deletions, replacements or swaps turn one into the other.
fn is_within(one: &[u8], other: &[u8], edits: usize) -> bool {
    let common = one.iter().zip(other).take_while(|(a, b)| a == b).count();
    let (one, other) = (&one[common..], &other[common..]);
    if one.is_empty() || other.is_empty() || edits == 0 {
        return one.len() + other.len() <= edits;
    }
    let is_swap = one.get(1) == other.first() && one.first() == other.get(1);
    let mut skips = [(1, 0), (0, 1), (1, 1)].into_iter().chain(is_swap.then_some((2, 2)));
    skips.any(|(a, b)| is_within(&one[a..], &other[b..], edits - 1))
}
