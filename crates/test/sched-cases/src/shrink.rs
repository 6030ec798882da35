//! Minimizes a CIB while a predicate remains true.

use crate::tree::Element;

/// Removes elements and then attributes, and keeps each removal for which `holds` returns true. It
/// calls `holds` at most `budget` times.
pub fn shrink(whole: &Element, budget: usize, holds: &mut dyn FnMut(&Element) -> bool) -> Element {
    let mut best = whole.clone();
    let mut left = budget;
    loop {
        let before = best.count();
        for depth in 1..=7 {
            remove_at(&mut best, depth, &mut left, holds);
        }
        if left == 0 || best.count() == before {
            break;
        }
    }
    remove_attributes(&mut best, &mut left, holds);
    best
}

/// Collects the paths of child indices to all elements at `depth`.
fn paths(of: &Element, depth: usize, path: &mut Vec<usize>, all: &mut Vec<Vec<usize>>) {
    if depth == 0 {
        all.push(path.clone());
        return;
    }
    for (at, child) in of.children.iter().enumerate() {
        path.push(at);
        paths(child, depth - 1, path, all);
        path.pop();
    }
}

fn at_path<'a>(of: &'a mut Element, path: &[usize]) -> Option<&'a mut Element> {
    path.iter().try_fold(of, |element, at| element.children.get_mut(*at))
}

/// Sections that must remain even if they are empty.
const REQUIRED_SECTIONS: [&str; 6] =
    ["configuration", "status", "crm_config", "nodes", "resources", "constraints"];

fn remove_at(
    best: &mut Element,
    depth: usize,
    left: &mut usize,
    holds: &mut dyn FnMut(&Element) -> bool,
) {
    let mut all = Vec::new();
    paths(best, depth, &mut Vec::new(), &mut all);
    let mut chunk = (all.len() / 2).max(1);
    loop {
        // Remove from the end, so that the earlier paths remain valid.
        let mut end = all.len();
        while end > 0 && *left > 0 {
            let start = end.saturating_sub(chunk);
            let mut candidate = best.clone();
            for path in all[start..end].iter().rev() {
                remove(&mut candidate, path);
            }
            if candidate != *best {
                *left -= 1;
                if holds(&candidate) {
                    *best = candidate;
                    all.drain(start..end);
                    all.clear();
                    paths(best, depth, &mut Vec::new(), &mut all);
                }
            }
            end = start.min(all.len());
        }
        if chunk == 1 {
            return;
        }
        chunk /= 2;
    }
}

fn remove(of: &mut Element, path: &[usize]) {
    let Some((last, parents)) = path.split_last() else { return };
    let Some(parent) = at_path(of, parents) else { return };
    let fixed =
        parent.children.get(*last).is_none_or(|it| REQUIRED_SECTIONS.contains(&it.name.as_str()));
    if !fixed {
        parent.children.remove(*last);
    }
}

fn remove_attributes(
    best: &mut Element,
    left: &mut usize,
    holds: &mut dyn FnMut(&Element) -> bool,
) {
    for depth in (0..=7).rev() {
        let mut all = Vec::new();
        paths(best, depth, &mut Vec::new(), &mut all);
        for path in all {
            let count = at_path(best, &path).map_or(0, |element| element.attrs.len());
            for at in (0..count).rev() {
                let mut candidate = best.clone();
                let Some(element) = at_path(&mut candidate, &path) else { continue };
                if element.attrs.get(at).is_none_or(|(name, _)| name == "id") {
                    continue;
                }
                element.attrs.remove(at);
                if *left == 0 {
                    return;
                }
                *left -= 1;
                if holds(&candidate) {
                    *best = candidate;
                }
            }
        }
    }
}
