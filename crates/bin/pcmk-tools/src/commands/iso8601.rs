//! `iso8601`: dates, times, durations and periods, read and written.
//!
//! Behaviour as of Pacemaker 2.1.5; output as XML as of 2.1.9.

use pcmk_types::codes::ExitCode;
use pcmk_types::time::{DateFormat, Duration, ParseError, Period, Time, TimeFormat};
use sched_model::report::Reports;

use crate::arguments::{Opt, Parsed};
use crate::common::{OUTPUT_GROUP, Started, Tool};
use crate::output::Output;
use crate::reports::tell;
use crate::times::here;
use ha_xml::Element;

const OPTIONS: &[Opt] = &[
    Opt { long: "now", short: Some('n'), value: None, help: "Print the current date and time" },
    Opt {
        long: "date",
        short: Some('d'),
        value: Some("DATE"),
        help: "Parse and print a date and time, such as \"2026-03-01 12:00:00Z\"",
    },
    Opt {
        long: "period",
        short: Some('p'),
        value: Some("PERIOD"),
        help: "Parse and print a period, such as 2026-03-01/P2W",
    },
    Opt {
        long: "duration",
        short: Some('D'),
        value: Some("DURATION"),
        help: "Parse and print a duration, such as P1M; with --date or --now, also print its end",
    },
    Opt {
        long: "expected",
        short: Some('E'),
        value: Some("TEXT"),
        help: "Exit with 1 unless the date, or the end of the duration, equals this text",
    },
    Opt {
        long: "seconds",
        short: Some('s'),
        value: None,
        help: "Print times as seconds since the start of year 1",
    },
    Opt {
        long: "epoch",
        short: Some('S'),
        value: None,
        help: "Print times as seconds since 1970-01-01 00:00:00 UTC",
    },
    Opt {
        long: "local",
        short: Some('L'),
        value: None,
        help: "Print times with their own UTC offset instead of in UTC",
    },
    Opt { long: "ordinal", short: Some('O'), value: None, help: "Print ordinal dates (YYYY-DDD)" },
    Opt { long: "week", short: Some('W'), value: None, help: "Print week dates (YYYY-Www-D)" },
];

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        called,
        name: "iso8601",
        arguments: "",
        summary: "parse and print ISO 8601 dates, durations and periods",
        verbose_help: "Print why a value is invalid",
        groups: &[OUTPUT_GROUP],
        options: OPTIONS,
    };
    let Started { given, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(ended) => return ended,
    };
    let code = match print(&given, &mut output) {
        Ok(true) => ExitCode::OK,
        Ok(false) => ExitCode::ERROR,
        Err(why) => {
            output.error(&format!("iso8601: {why}"));
            ExitCode::INVALID_PARAM
        }
    };
    output.finish(code)
}

/// Whether what came out is what was expected.
fn print(given: &Parsed, output: &mut Output) -> Result<bool, String> {
    let here = here();
    let style = style(given);
    let verbosity = given.options.iter().filter(|(name, _)| *name == "verbose").count();
    let invalid = |what: &str, text: &str, why: ParseError| {
        let reports = Reports::default();
        reports.log_only_error(why.upstream_function(), why.to_string());
        tell(&reports, verbosity);
        format!("Invalid {what} specified: {text}")
    };
    let mut time = None;
    if let Some((label, text)) = asked(given) {
        let read = match text {
            None => Ok(Time::at(here)),
            Some(text) => Time::parse(text, here).map_err(|why| invalid("date/time", text, why)),
        }?;
        show(output, label, "date", &read.format(style));
        time = Some(read);
    }
    let mut end = None;
    if let Some(text) = given.value("duration") {
        let duration = Duration::parse(text).map_err(|why| invalid("duration", text, why))?;
        show(output, "Duration", "duration", &duration.format());
        end = time.map(|time| time.plus(duration));
    }
    if let Some(text) = given.value("period") {
        let period = Period::parse(text, here).map_err(|why| invalid("interval", text, why))?;
        let (start, end) = (period.start.format(style), period.end.format(style));
        output.line(&format!("Period: {start} to {end}"));
        let part = |name, text: &str| Element::new(name).text(text);
        let parts = Element::new("period").child(part("start", &start));
        output.element(parts.child(part("end", &end)));
    }
    if let Some(end) = end {
        let shown = end.format(TimeFormat { local: true, ..style });
        show(output, "Duration ends at", "duration_ends", &shown);
    }
    let result = end.or(time).map(|time| time.format(style));
    let as_expected = |text: &str| result.is_none_or(|shown| shown.eq_ignore_ascii_case(text));
    Ok(given.value("expected").is_none_or(as_expected))
}

/// The date that was asked for last: how it is called, and its text unless it is
/// now.
fn asked(given: &Parsed) -> Option<(&'static str, Option<&str>)> {
    let mut asked = given.options.iter().rev().filter_map(|(name, value)| match *name {
        "now" => Some("now"),
        "date" => Some(value.as_str()),
        _ => None,
    });
    let text = asked.next()?;
    if text.eq_ignore_ascii_case("now") {
        return Some(("Current date/time", None));
    }
    Some(("Date", Some(text)))
}

fn show(output: &mut Output, label: &str, element: &'static str, text: &str) {
    output.line(&format!("{label}: {text}"));
    output.element(Element::new(element).text(text));
}

fn style(given: &Parsed) -> TimeFormat {
    let forms = [
        ("seconds", DateFormat::SinceYearOne),
        ("epoch", DateFormat::Epoch),
        ("week", DateFormat::Week),
        ("ordinal", DateFormat::Ordinal),
    ];
    let form = forms.into_iter().find(|(name, _)| given.has(name));
    let form = form.map_or(DateFormat::Calendar, |(_, form)| form);
    TimeFormat { local: given.has("local"), ..TimeFormat::UTC.form(form) }
}
