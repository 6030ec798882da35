//! `date_expression`, which compares the current time with a range or a `date_spec` [RULE-4].

use std::cmp::Ordering;

use ha_xml::NodeRef;
use pcmk_types::codes::ReturnCode;
use pcmk_types::number::integer;
use pcmk_types::time::Time;

use crate::date_spec::{DateSpec, FIELD_NAMES};
use crate::value::range;
use crate::{Findings, RuleInput};

/// Returns the code for before, within or after the range, `OK` for a `date_spec` that passes, or
/// `UNDETERMINED` for a malformed expression.
pub(crate) fn expression(
    element: NodeRef<'_>,
    input: &RuleInput<'_>,
    findings: &mut Findings,
) -> ReturnCode {
    let id = match element.xml_id() {
        Some(id) if !id.is_empty() => id,
        _ => {
            findings.warn("date_expression element has no id".to_string());
            "without ID"
        }
    };
    let operation = element.attr("operation").unwrap_or("in_range");
    let is = |name: &str| operation.eq_ignore_ascii_case(name);
    let mut expression = DateExpression { element, id, input, findings, is_rejected: false };
    let result = if is("in_range") {
        expression.in_range()
    } else if is("date_spec") {
        expression.date_spec()
    } else if is("gt") {
        expression.greater_than()
    } else if is("lt") {
        expression.less_than()
    } else {
        expression.not_passing(&format!("'{operation}' is not a valid operation"))
    };
    if expression.is_rejected { ReturnCode::UNDETERMINED } else { result }
}

struct DateExpression<'d, 'f> {
    element: NodeRef<'d>,
    id: &'d str,
    input: &'f RuleInput<'f>,
    findings: &'f mut Findings,
    /// Whether a part is invalid and the feature set does not allow skipping it.
    is_rejected: bool,
}

impl DateExpression<'_, '_> {
    fn in_range(&mut self) -> ReturnCode {
        let start = self.range_bound("start");
        let mut end = self.range_bound("end");
        if start.is_none() && end.is_none() {
            return self.not_passing("in_range requires at least one of start or end");
        }
        if end.is_none() {
            let duration = self.element.child("duration");
            let both = start.zip(duration);
            end = both.map(|(start, duration)| self.add_duration(start, duration));
        }
        if self.is_rejected {
            return ReturnCode::UNDETERMINED;
        }
        let now = self.input.now;
        if let Some(start) = start.filter(|start| now.compare(*start) == Ordering::Less) {
            self.findings.changes_at(start);
            return ReturnCode::BEFORE_RANGE;
        }
        if let Some(end) = end {
            if now.compare(end) == Ordering::Greater {
                return ReturnCode::AFTER_RANGE;
            }
            // The range includes its end, so the result changes one second later.
            self.findings.changes_at(end.plus_seconds(1));
        }
        ReturnCode::WITHIN_RANGE
    }

    fn greater_than(&mut self) -> ReturnCode {
        let Some(start) = self.required_bound("start", "gt") else {
            return ReturnCode::UNDETERMINED;
        };
        if self.input.now.compare(start) == Ordering::Greater {
            return ReturnCode::WITHIN_RANGE;
        }
        self.findings.changes_at(start.plus_seconds(1));
        ReturnCode::BEFORE_RANGE
    }

    fn less_than(&mut self) -> ReturnCode {
        // Pacemaker's message names `gt` here too, although the operation is `lt`.
        let Some(end) = self.required_bound("end", "gt") else { return ReturnCode::UNDETERMINED };
        if self.input.now.compare(end) == Ordering::Less {
            self.findings.changes_at(end);
            return ReturnCode::WITHIN_RANGE;
        }
        ReturnCode::AFTER_RANGE
    }

    fn date_spec(&mut self) -> ReturnCode {
        match self.element.child("date_spec") {
            Some(spec) => self.spec(spec),
            None => self.not_passing("date_spec operations require a date_spec subelement"),
        }
    }

    /// Passes if each field that the `date_spec` specifies is within its range [RULE-5].
    fn spec(&mut self, spec: NodeRef<'_>) -> ReturnCode {
        let id = self.id_of(spec, "date_spec");
        let has_moon = !self.input.feature_set.has_schema_4_0();
        if has_moon && spec.attr("moon").is_some() {
            self.findings.warn(format!(
                "Support for 'moon' in date_spec elements (such as {id}) is deprecated and will \
                 be removed in a future release of Pacemaker"
            ));
        }
        let mut parsed = DateSpec::default();
        let now = self.input.now;
        for (field, name) in FIELD_NAMES.into_iter().enumerate() {
            let Some(text) = spec.attr(name).filter(|_| has_moon || name != "moon") else {
                continue;
            };
            match range(text) {
                Some((low, high)) => parsed.limit(field, low, high),
                // As in Pacemaker, the fields after one that does not match are not reported.
                None if parsed.compare(now) != ReturnCode::OK => {}
                None if self.input.feature_set.ignores_invalid_input() => {
                    self.reject(&format!("'{text}' is not a valid range of {name}"), String::new());
                    return ReturnCode::UNDETERMINED;
                }
                None => self.findings.error(format!(
                    "Ignoring date_spec {id} attribute {name} because '{text}' is not a valid range"
                )),
            }
        }
        self.findings.spec_changes_at(parsed.next_change(now));
        parsed.compare(now)
    }

    /// The end of a range that is given as `start` plus a `duration` element.
    fn add_duration(&mut self, start: Time, duration: NodeRef<'_>) -> Time {
        let id = self.id_of(duration, "duration");
        type Add = fn(Time, i64) -> Time;
        const PARTS: [(&str, Add); 7] = [
            ("years", Time::plus_years),
            ("months", Time::plus_months),
            ("weeks", Time::plus_weeks),
            ("days", Time::plus_days),
            ("hours", Time::plus_hours),
            ("minutes", Time::plus_minutes),
            ("seconds", Time::plus_seconds),
        ];
        let mut end = start;
        for (name, add) in PARTS {
            let Some(text) = duration.attr(name) else { continue };
            let reason = match integer(text) {
                Some(0) => continue,
                Some(amount) if i32::try_from(amount).is_ok() => {
                    end = add(end, amount);
                    continue;
                }
                Some(_) => "Numerical result out of range",
                None => "Unable to parse CIB XML",
            };
            let workaround =
                format!("Ignoring {name} in duration {id} because it is invalid: {reason}");
            self.reject(&format!("{name} in duration {id} is invalid"), workaround);
        }
        end
    }

    fn id_of<'x>(&mut self, element: NodeRef<'x>, name: &str) -> &'x str {
        match element.xml_id() {
            Some(id) if !id.is_empty() => id,
            _ => {
                let warning = format!("{name} subelement of date_expression {} has no id", self.id);
                self.reject(&format!("its {name} has no id"), warning);
                "without ID"
            }
        }
    }

    /// The optional `start` or `end` of an `in_range` expression.
    fn range_bound(&mut self, name: &str) -> Option<Time> {
        let text = self.element.attr(name)?;
        let time = Time::parse(text, self.input.here).ok();
        if time.is_none() {
            let workaround =
                format!("Ignoring {name} in date_expression {} because it is invalid", self.id);
            self.reject(&format!("{name} is invalid"), workaround);
        }
        time
    }

    /// The mandatory bound of a `gt` or `lt` expression.
    fn required_bound(&mut self, name: &str, operation: &str) -> Option<Time> {
        let Some(text) = self.element.attr(name) else {
            self.not_passing(&format!("{operation} requires {name}"));
            return None;
        };
        let time = Time::parse(text, self.input.here).ok();
        if time.is_none() {
            self.not_passing(&format!("{name} is invalid"));
        }
        time
    }

    /// Reports an invalid part, and marks the expression as rejected if the feature set is strict.
    fn reject(&mut self, defect: &str, workaround: String) {
        self.is_rejected |= self.findings.rejects(self.input, self.element, defect, workaround);
    }

    fn not_passing(&mut self, reason: &str) -> ReturnCode {
        self.findings
            .warn(format!("Treating date_expression {} as not passing because {reason}", self.id));
        ReturnCode::UNDETERMINED
    }
}
