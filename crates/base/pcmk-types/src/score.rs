//! Scores: integers between `-INFINITY` and `INFINITY`.

use crate::number::clipped_integer;

/// The score that no sum of finite scores outweighs.
pub const INFINITY: i32 = 1_000_000;

/// The scores of the node health colours, which `node-health-strategy` determines.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct HealthScores {
    pub red: i32,
    pub yellow: i32,
    pub green: i32,
}

/// Parses a score in which every colour is 0. Upstream assigns scores to the colours only when
/// the scheduler unpacks the cluster options, so this is how all other daemons read a score.
pub fn parse_score(text: &str) -> Option<i32> {
    parse_score_with(text, &HealthScores::default())
}

/// Parses a score as `pcmk_parse_score` does. `INFINITY` is case-sensitive and the colours are
/// not. Numbers are clipped to the range of scores.
pub fn parse_score_with(text: &str, colours: &HealthScores) -> Option<i32> {
    let named = [("red", colours.red), ("yellow", colours.yellow), ("green", colours.green)];
    let colour = || named.iter().find(|(name, _)| text.eq_ignore_ascii_case(name));
    parse_infinity(text)
        .or_else(|| colour().map(|(_, score)| *score))
        .or_else(|| clipped_integer(text).map(clip))
}

/// The sum of two scores. `-INFINITY` wins over `INFINITY`.
pub fn add_scores(one: i32, two: i32) -> i32 {
    if one <= -INFINITY || two <= -INFINITY {
        -INFINITY
    } else if one >= INFINITY || two >= INFINITY {
        INFINITY
    } else {
        (one + two).clamp(-INFINITY, INFINITY)
    }
}

/// The result of an increment such as `value+=5` in the attribute manager, and in the CIB
/// manager before Pacemaker 2.1.8. The sum has no lower limit, and infinities do not absorb it.
pub fn increment_score(old: i32, step: i32) -> i32 {
    old.saturating_add(step).min(INFINITY)
}

/// A score as logs and tools print it.
pub fn readable_score(score: i32) -> String {
    if score >= INFINITY {
        "INFINITY".to_owned()
    } else if score <= -INFINITY {
        "-INFINITY".to_owned()
    } else {
        score.to_string()
    }
}

pub(crate) fn parse_infinity(text: &str) -> Option<i32> {
    match text {
        "INFINITY" | "+INFINITY" => Some(INFINITY),
        "-INFINITY" => Some(-INFINITY),
        _ => None,
    }
}

fn clip(number: i64) -> i32 {
    let nearest = if number < 0 { -INFINITY } else { INFINITY };
    i32::try_from(number).unwrap_or(nearest).clamp(-INFINITY, INFINITY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scores() {
        for (text, value) in [
            ("INFINITY", INFINITY),
            ("+INFINITY", INFINITY),
            ("-INFINITY", -INFINITY),
            ("2000000", INFINITY),
            ("-99999999999999999999", -INFINITY),
            ("12x", 12),
            (" 5", 5),
        ] {
            assert_eq!(parse_score(text), Some(value), "{text}");
        }
        assert_eq!(parse_score("x"), None);
    }

    #[test]
    fn infinity_is_case_sensitive() {
        assert_eq!(["infinity", "+infinity", "-Infinity"].map(parse_score), [None; 3]);
    }

    #[test]
    fn colours_are_zero_unless_the_caller_has_scores_for_them() {
        let names = ["red", "Yellow", "GREEN"];
        assert_eq!(names.map(parse_score), [Some(0); 3]);
        let colours = HealthScores { red: -INFINITY, yellow: -5, green: 1 };
        assert_eq!(
            names.map(|name| parse_score_with(name, &colours)),
            [-INFINITY, -5, 1].map(Some)
        );
    }

    #[test]
    fn infinities_absorb_sums_but_not_increments() {
        assert_eq!(add_scores(INFINITY, -INFINITY), -INFINITY);
        assert_eq!(add_scores(INFINITY, -5), INFINITY);
        assert_eq!(add_scores(-600_000, -600_000), -INFINITY);
        assert_eq!(increment_score(INFINITY, -5), 999_995);
        assert_eq!(increment_score(INFINITY, 1), INFINITY);
        assert_eq!(increment_score(-INFINITY, -5), -1_000_005);
    }

    #[test]
    fn infinities_are_printed_by_name() {
        let scores = [INFINITY, -INFINITY - 5, -3];
        assert_eq!(scores.map(readable_score), ["INFINITY", "-INFINITY", "-3"]);
    }
}
