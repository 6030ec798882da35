//! `iso8601`: parses and prints dates, durations and periods.
//!
//! The behaviour is that of Pacemaker 2.1.5, and the XML output that of 2.1.9.

use ha_xml::Element;
use pcmk_types::codes::ExitCode;
use pcmk_types::time::{DateFormat, Duration, ParseError, Period, Time, TimeFormat};
use sched_model::report::Reports;

use crate::arguments::{Opt, ParsedArgs};
use crate::output::Output;
use crate::times::local_now;
use crate::tool::{Invocation, OUTPUT_GROUP, Tool};

const OPTIONS: &[Opt] = &[
    Opt::new("now", 'n', "Print the current date and time"),
    Opt::new("date", 'd', "Parse and print a date and time, such as \"2026-03-01 12:00:00Z\"")
        .takes("DATE"),
    Opt::new("period", 'p', "Parse and print a period, such as 2026-03-01/P2W").takes("PERIOD"),
    Opt::new(
        "duration",
        'D',
        "Parse and print a duration, such as P1M; with --date or --now, also print its end",
    )
    .takes("DURATION"),
    Opt::new(
        "expected",
        'E',
        "Exit with 1 unless the date, or the end of the duration, equals this text",
    )
    .takes("TEXT"),
    Opt::new("seconds", 's', "Print times as seconds since the start of year 1"),
    Opt::new("epoch", 'S', "Print times as seconds since 1970-01-01 00:00:00 UTC"),
    Opt::new("local", 'L', "Print times with their own UTC offset instead of in UTC"),
    Opt::new("ordinal", 'O', "Print ordinal dates (YYYY-DDD)"),
    Opt::new("week", 'W', "Print week dates (YYYY-Www-D)"),
];

pub(crate) fn run(argv0: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        argv0,
        name: "iso8601",
        operands: "",
        summary: "parse and print ISO 8601 dates, durations and periods",
        verbose_help: "Print why a value is invalid",
        groups: &[OUTPUT_GROUP],
        options: OPTIONS,
    };
    let Invocation { parsed, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(code) => return code,
    };
    let args = Iso8601Args::parse(&parsed);
    let code = match print_values(&args, &mut output) {
        Ok(result) if args.is_expected(result) => ExitCode::OK,
        Ok(_) => ExitCode::ERROR,
        Err(error) => {
            // With -V, Pacemaker's parser logs the details first.
            let reports = Reports::default();
            reports.log_only_error(error.cause.upstream_function(), error.cause.to_string());
            crate::reports::print_reports(&reports, args.verbosity);
            output.error(&format!("iso8601: {error}"));
            ExitCode::INVALID_PARAM
        }
    };
    output.finish(code)
}

#[derive(Clone, Copy)]
enum DateArg<'a> {
    Now,
    Text(&'a str),
}

struct Iso8601Args<'a> {
    /// From the last of `--now` and `--date`.
    date: Option<DateArg<'a>>,
    duration: Option<&'a str>,
    period: Option<&'a str>,
    expected: Option<&'a str>,
    style: TimeFormat,
    verbosity: usize,
}

impl<'a> Iso8601Args<'a> {
    fn parse(parsed: &'a ParsedArgs) -> Self {
        let date = parsed.options.iter().rev().find_map(|(name, value)| match *name {
            "now" => Some(DateArg::Now),
            "date" if value.eq_ignore_ascii_case("now") => Some(DateArg::Now),
            "date" => Some(DateArg::Text(value)),
            _ => None,
        });
        // If several formats are given, the first in this list is used.
        let formats = [
            ("seconds", DateFormat::SinceYearOne),
            ("epoch", DateFormat::Epoch),
            ("week", DateFormat::Week),
            ("ordinal", DateFormat::Ordinal),
        ];
        let format = formats.into_iter().find(|(name, _)| parsed.has(name));
        let format = format.map_or(DateFormat::Calendar, |(_, format)| format);
        Self {
            date,
            duration: parsed.value("duration"),
            period: parsed.value("period"),
            expected: parsed.value("expected"),
            style: TimeFormat { local: parsed.has("local"), ..TimeFormat::UTC.form(format) },
            verbosity: parsed.verbosity(),
        }
    }

    /// Whether the result equals `--expected`. This is also true if either is missing.
    fn is_expected(&self, result: Option<Time>) -> bool {
        let pair = result.zip(self.expected);
        pair.is_none_or(|(time, expected)| time.format(self.style).eq_ignore_ascii_case(expected))
    }
}

#[derive(Debug, thiserror::Error)]
#[error("Invalid {kind} specified: {text}")]
struct InvalidValue {
    kind: &'static str,
    text: String,
    cause: ParseError,
}

/// Prints each value that was given. Returns the end of the duration if there is one, and else the
/// date.
fn print_values(args: &Iso8601Args<'_>, output: &mut Output) -> Result<Option<Time>, InvalidValue> {
    let (now, style) = (local_now(), args.style);
    let invalid = |kind, text: &str, cause| InvalidValue { kind, text: text.to_owned(), cause };
    let mut date = None;
    if let Some(date_arg) = args.date {
        let (label, time) = match date_arg {
            DateArg::Now => ("Current date/time", Time::at(now)),
            DateArg::Text(text) => {
                ("Date", Time::parse(text, now).map_err(|cause| invalid("date/time", text, cause))?)
            }
        };
        print_value(output, label, "date", &time.format(style));
        date = Some(time);
    }
    let mut end = None;
    if let Some(text) = args.duration {
        let duration = Duration::parse(text).map_err(|cause| invalid("duration", text, cause))?;
        print_value(output, "Duration", "duration", &duration.format());
        end = date.map(|date| date.plus(duration));
    }
    if let Some(text) = args.period {
        let period = Period::parse(text, now).map_err(|cause| invalid("interval", text, cause))?;
        let (start, end) = (period.start.format(style), period.end.format(style));
        output.line(&format!("Period: {start} to {end}"));
        let part = |name, text: &str| Element::new(name).text(text);
        let parts = Element::new("period").child(part("start", &start));
        output.element(parts.child(part("end", &end)));
    }
    if let Some(end) = end {
        let text = end.format(TimeFormat { local: true, ..style });
        print_value(output, "Duration ends at", "duration_ends", &text);
    }
    Ok(end.or(date))
}

fn print_value(output: &mut Output, label: &str, element: &'static str, text: &str) {
    output.line(&format!("{label}: {text}"));
    output.element(Element::new(element).text(text));
}
