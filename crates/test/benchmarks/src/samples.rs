//! The median and range of the rounds of a measurement.

/// The middle value, or the higher of the two middle ones.
pub(crate) fn median(values: &[f64]) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted.get(sorted.len() / 2).copied().unwrap_or(f64::NAN)
}

/// Formats samples as "median (lowest–highest)".
pub(crate) fn summary(values: &[f64]) -> String {
    let lowest = values.iter().copied().fold(f64::NAN, f64::min);
    let highest = values.iter().copied().fold(f64::NAN, f64::max);
    format!("{:.2} ({lowest:.2}–{highest:.2})", median(values))
}

/// The head of a Markdown table of [`comparison_row`]s.
pub(crate) const COMPARISON_HEAD: &str =
    "| Measurement | Upstream | Systole | Ratio |\n|---|---:|---:|---:|";

/// Formats the samples of both stacks, and Systole's median divided by upstream's.
pub(crate) fn comparison_row(label: &str, upstream: &[f64], systole: &[f64]) -> String {
    let ratio = median(systole) / median(upstream);
    format!("| {label} | {} | {} | {ratio:.2} |", summary(upstream), summary(systole))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_both_ranges_and_the_ratio_of_the_medians() {
        let row = comparison_row("x", &[3.0, 1.0, 2.0], &[9.0, 1.0, 0.5]);
        assert_eq!(row, "| x | 2.00 (1.00–3.00) | 1.00 (0.50–9.00) | 0.50 |");
    }

    #[test]
    fn no_samples_have_no_median() {
        assert!(median(&[]).is_nan());
    }
}
