//! The comparison operators. A comparison with a node set is true if it is true for any of its
//! nodes.

use super::XPathError;
use super::ast::Op;
use super::evaluation::Evaluation;
use super::number;
use super::raw_value::{NodeSet, RawValue, as_bool};

pub(super) fn compare(
    evaluation: &Evaluation<'_>,
    op: Op,
    left: &RawValue,
    right: &RawValue,
) -> Result<bool, XPathError> {
    match (left, right) {
        (RawValue::Nodes(left), RawValue::Nodes(right)) => {
            compare_sets(evaluation, op, left, right)
        }
        (RawValue::Nodes(_), RawValue::Bool(b)) => Ok(compare_bools(op, as_bool(left), *b)),
        (RawValue::Bool(b), RawValue::Nodes(_)) => Ok(compare_bools(op, *b, as_bool(right))),
        (RawValue::Nodes(set), scalar) => {
            any(evaluation, set, |text| compare_node(evaluation, op, text, scalar))
        }
        (scalar, RawValue::Nodes(set)) => {
            any(evaluation, set, |text| compare_node(evaluation, mirrored(op), text, scalar))
        }
        _ => compare_scalars(evaluation, op, left, right),
    }
}

fn any(
    evaluation: &Evaluation<'_>,
    set: &NodeSet,
    mut holds: impl FnMut(&str) -> Result<bool, XPathError>,
) -> Result<bool, XPathError> {
    for item in &set.items {
        evaluation.spend(1)?;
        if holds(&evaluation.string_value(*item)?)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Compares a node's string value with a string or number.
fn compare_node(
    evaluation: &Evaluation<'_>,
    op: Op,
    text: &str,
    scalar: &RawValue,
) -> Result<bool, XPathError> {
    Ok(match (op, scalar) {
        (Op::Eq, RawValue::Text(other)) => text == other,
        (Op::Ne, RawValue::Text(other)) => text != other,
        _ => compare_numbers(op, number::read(text), evaluation.as_number(scalar)?),
    })
}

fn compare_scalars(
    evaluation: &Evaluation<'_>,
    op: Op,
    left: &RawValue,
    right: &RawValue,
) -> Result<bool, XPathError> {
    if matches!(op, Op::Eq | Op::Ne) {
        if matches!(left, RawValue::Bool(_)) || matches!(right, RawValue::Bool(_)) {
            return Ok((as_bool(left) == as_bool(right)) == (op == Op::Eq));
        }
        if let (RawValue::Text(one), RawValue::Text(two)) = (left, right) {
            return Ok((one == two) == (op == Op::Eq));
        }
    }
    Ok(compare_numbers(op, evaluation.as_number(left)?, evaluation.as_number(right)?))
}

fn compare_sets(
    evaluation: &Evaluation<'_>,
    op: Op,
    left: &NodeSet,
    right: &NodeSet,
) -> Result<bool, XPathError> {
    if matches!(op, Op::Eq | Op::Ne) {
        return equal_sets(evaluation, op, left, right);
    }
    // Some pair satisfies the comparison exactly if the extreme values of the two sets do.
    let range = |set: &NodeSet| -> Result<(f64, f64), XPathError> {
        let mut range = (f64::INFINITY, f64::NEG_INFINITY);
        for item in &set.items {
            let number = number::read(&evaluation.string_value(*item)?);
            if !number.is_nan() {
                range = (range.0.min(number), range.1.max(number));
            }
        }
        Ok(range)
    };
    let (left, right) = (range(left)?, range(right)?);
    if left.0 > left.1 || right.0 > right.1 {
        return Ok(false);
    }
    Ok(match op {
        Op::Lt | Op::Le => compare_numbers(op, left.0, right.1),
        _ => compare_numbers(op, left.1, right.0),
    })
}

fn equal_sets(
    evaluation: &Evaluation<'_>,
    op: Op,
    left: &NodeSet,
    right: &NodeSet,
) -> Result<bool, XPathError> {
    let mut texts: Vec<_> = Vec::new();
    for item in &right.items {
        texts.push(evaluation.string_value(*item)?);
    }
    texts.sort_unstable();
    texts.dedup();
    any(evaluation, left, |text| {
        let found = texts.binary_search_by(|other| other.as_ref().cmp(text)).is_ok();
        // `!=` holds if the set has any other text.
        Ok(if op == Op::Eq { found } else { texts.len() > usize::from(found) })
    })
}

fn compare_bools(op: Op, left: bool, right: bool) -> bool {
    match op {
        Op::Eq => left == right,
        Op::Ne => left != right,
        _ => compare_numbers(op, f64::from(u8::from(left)), f64::from(u8::from(right))),
    }
}

#[expect(clippy::float_cmp, reason = "XPath compares numbers exactly")]
fn compare_numbers(op: Op, left: f64, right: f64) -> bool {
    match op {
        Op::Eq => left == right,
        Op::Ne => left != right,
        Op::Lt => left < right,
        Op::Le => left <= right,
        Op::Gt => left > right,
        Op::Ge => left >= right,
        _ => false,
    }
}

/// The equivalent operator when the operands are swapped.
fn mirrored(op: Op) -> Op {
    match op {
        Op::Lt => Op::Gt,
        Op::Le => Op::Ge,
        Op::Gt => Op::Lt,
        Op::Ge => Op::Le,
        other => other,
    }
}
