//! Values that add to what is there: `x++` and `x+=5`.

use pcmk_types::FeatureSet;
use pcmk_types::score::{add_scores, increment_score, parse_score};

/// What setting an attribute to `value` leads to: nothing for the value as it
/// is. `old` is what it has; none: it has not been set.
///
/// Source: `expand_plus_plus` in Pacemaker's lib/common/xml.c (2.1.5),
/// `pcmk__xe_set_score` (2.1.9).
pub(crate) fn expand(
    level: FeatureSet,
    name: &str,
    value: &str,
    old: Option<&str>,
) -> Option<String> {
    let old = old?;
    let how = value.strip_prefix(name)?.strip_prefix('+')?;
    let add = match how.strip_prefix('=') {
        Some(number) => parse_score(number).unwrap_or(0),
        None if how.starts_with('+') => 1,
        None => return None,
    };
    let sum = if level.edits_leniently() { increment_score } else { add_scores };
    Some(sum(parse_score(old).unwrap_or(0), add).to_string())
}

/// The result of an increment such as `value++` on an attribute that is not set,
/// counted from 0; nothing if `value` is no increment. Pacemaker 2.1.7 and older
/// apply this to whatever they find in the CIB.
pub fn expand_itself(name: &str, value: &str) -> Option<String> {
    expand(FeatureSet::LOWEST, name, value, Some("0"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn increments_are_scores() {
        let at = |level, value, old| expand(level, "x", value, old);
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
        assert_eq!(at(FeatureSet::LOWEST, "x+=-5", Some("-INFINITY")).as_deref(), Some("-1000005"));
        assert_eq!(expand_itself("x", "x+=7").as_deref(), Some("7"));
    }
}
