//! Increments in attribute values: `x++` and `x+=5`.

use pcmk_types::FeatureSet;
use pcmk_types::score::{add_scores, increment_score, parse_score};

/// Evaluates `value` as an increment of the attribute `name`, whose current value is `old`. Returns
/// `None` if the value is not an increment or the attribute is not set, in which case the value is
/// stored literally.
///
/// Sources: `expand_plus_plus` in `lib/common/xml.c` of Pacemaker 2.1.5, and `pcmk__xe_set_score`
/// of 2.1.9.
pub(crate) fn expand(
    feature_set: FeatureSet,
    name: &str,
    value: &str,
    old: Option<&str>,
) -> Option<String> {
    let old = old?;
    let operator = value.strip_prefix(name)?.strip_prefix('+')?;
    let add = match operator.strip_prefix('=') {
        Some(number) => parse_score(number).unwrap_or(0),
        None if operator.starts_with('+') => 1,
        None => return None,
    };
    let sum = if feature_set.edits_leniently() { increment_score } else { add_scores };
    Some(sum(parse_score(old).unwrap_or(0), add).to_string())
}

/// Evaluates an increment such as `value++` for an attribute that is not set, counting from 0.
/// Returns `None` if `value` is not an increment. Pacemaker 2.1.7 and earlier do this for every
/// value that they find in the CIB.
pub fn increment_from_zero(name: &str, value: &str) -> Option<String> {
    expand(FeatureSet::PACEMAKER_2_1_5, name, value, Some("0"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn increments_are_scores() {
        let at = |feature_set, value, old| expand(feature_set, "x", value, old);
        let new = FeatureSet::HIGHEST;
        assert_eq!(at(new, "x++", Some("5")).as_deref(), Some("6"));
        assert_eq!(at(new, "x+=3", Some("5")).as_deref(), Some("8"));
        assert_eq!(at(new, "x+=INFINITY", Some("5")).as_deref(), Some("1000000"));
        assert_eq!(at(new, "x+=1", Some("-INFINITY")).as_deref(), Some("-1000000"));
        assert_eq!(at(new, "x+=9", Some("word")).as_deref(), Some("9"));
        assert_eq!(at(new, "x+=99999999999999999999", Some("1")).as_deref(), Some("1000000"));
        for zero in ["red", "infinity", "-Infinity"] {
            assert_eq!(at(new, "x++", Some(zero)).as_deref(), Some("1"), "{zero}");
        }
        for literal in ["y++", "x+", "x", "++", "x-=1", ""] {
            assert_eq!(at(new, literal, Some("5")), None, "{literal}");
        }
        assert_eq!(at(new, "x++", None), None);
        assert_eq!(
            at(FeatureSet::PACEMAKER_2_1_5, "x+=-5", Some("-INFINITY")).as_deref(),
            Some("-1000005")
        );
        assert_eq!(increment_from_zero("x", "x+=7").as_deref(), Some("7"));
    }
}
