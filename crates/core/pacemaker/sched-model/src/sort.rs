//! Sorting as the reference sorts.
//!
//! Its comparisons are not always total orders, and then the way in which a list is
//! sorted is part of the answer (quirk SORT-1 in the specification).

use std::cmp::Ordering;

/// A stable merge sort that splits lists as GLib does, for any comparison.
pub fn merge_sort<T: Copy>(list: &[T], compare: &mut dyn FnMut(T, T) -> Ordering) -> Vec<T> {
    let (mut sorted, mut left) = (list.to_vec(), Vec::with_capacity(list.len().div_ceil(2)));
    sort(&mut sorted, &mut left, compare);
    sorted
}

/// Sorts in place; `left` is room for the left half while the two are merged.
fn sort<T: Copy>(list: &mut [T], left: &mut Vec<T>, compare: &mut dyn FnMut(T, T) -> Ordering) {
    if list.len() < 2 {
        return;
    }
    let half = list.len() / 2;
    sort(&mut list[..half], left, compare);
    sort(&mut list[half..], left, compare);
    left.clear();
    left.extend_from_slice(&list[..half]);
    let (mut one, mut two, mut to) = (0, half, 0);
    // What is left of the right half is in its place.
    while one < half {
        let takes_right = two < list.len() && compare(left[one], list[two]).is_gt();
        let from = if takes_right { &mut two } else { &mut one };
        list[to] = if takes_right { list[*from] } else { left[*from] };
        *from += 1;
        to += 1;
    }
}

/// Puts an item before the first that it does not come after.
pub fn insert_sorted<T: Copy>(
    list: &mut Vec<T>,
    item: T,
    compare: &mut dyn FnMut(T, T) -> Ordering,
) {
    let at = list.iter().position(|other| compare(item, *other).is_le()).unwrap_or(list.len());
    list.insert(at, item);
}
