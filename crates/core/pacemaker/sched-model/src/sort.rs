//! Sorts lists with the same steps as GLib.
//!
//! Some of upstream's comparisons are not total orders, so the result depends on the algorithm
//! [SORT-1].

use std::cmp::Ordering;

/// A stable merge sort that splits lists as GLib does, for any comparison.
pub fn merge_sort<T: Copy>(list: &[T], compare: &mut dyn FnMut(T, T) -> Ordering) -> Vec<T> {
    let (mut sorted, mut left) = (list.to_vec(), Vec::with_capacity(list.len().div_ceil(2)));
    sort(&mut sorted, &mut left, compare);
    sorted
}

/// Sorts in place. `left` is scratch space for the left half during the merge.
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
    // Once the left half is used up, the rest of the right half is already in place.
    while one < half {
        let takes_right = two < list.len() && compare(left[one], list[two]).is_gt();
        let from = if takes_right { &mut two } else { &mut one };
        list[to] = if takes_right { list[*from] } else { left[*from] };
        *from += 1;
        to += 1;
    }
}

/// Inserts an item before the first one that is not less than it, as `g_list_insert_sorted` does.
pub fn insert_sorted<T: Copy>(
    list: &mut Vec<T>,
    item: T,
    compare: &mut dyn FnMut(T, T) -> Ordering,
) {
    let at = list.iter().position(|other| compare(item, *other).is_le()).unwrap_or(list.len());
    list.insert(at, item);
}
