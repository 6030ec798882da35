//! `crm_simulate --profile`: measures the scheduler's CPU time on a directory of CIBs.

use std::path::PathBuf;
use std::time::Duration;

use ha_xml::Element;
use nix::time::{ClockId, clock_gettime};
use sched_model::Cluster;

use super::args::Args;
use super::clock::SimulationClock;
use super::printer::Printer;
use super::sections;
use super::validate::upgrade_and_validate;
use crate::print::print_error;

/// Schedules each CIB and prints its CPU time. As upstream, this takes the files in the reverse
/// order of their names.
pub(super) fn run(directory: &str, args: &Args<'_>, printer: &mut Printer<'_>) {
    let files = match xml_files(directory) {
        Ok(files) => files,
        Err(error) => return print_error(&format!("crm_simulate: {directory}: {error}\n")),
    };
    if printer.fancy {
        printer.output.text("Timings:\n");
    }
    let mut elements = Vec::new();
    for file in files.iter().rev() {
        let name = format!("{directory}/{}", file.file_name().unwrap_or_default().display());
        if let Some(elapsed) = profile_file(&name, args, printer, &mut elements) {
            let seconds = elapsed.as_secs_f64();
            print_item(printer, &format!("Testing {name} ... {seconds:.2} secs"));
            let element = Element::new("timing").with("file", name);
            elements.push(element.with("duration", format!("{seconds:.6}")));
        }
    }
    printer.output.element(Element::new("timings").with_children(elements));
}

/// The `.xml` files in a directory that are not hidden, sorted by name.
fn xml_files(directory: &str) -> std::io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.ends_with(".xml") && !name.starts_with('.') && path.is_file() {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

/// Schedules one file `--repeat` times, and returns the CPU time, which includes the validation
/// but not the parsing. For a file that is not a valid CIB, prints the error and returns `None`.
fn profile_file(
    file: &str,
    args: &Args<'_>,
    printer: &mut Printer<'_>,
    elements: &mut Vec<Element>,
) -> Option<Duration> {
    let document = crate::input::read_file(file.as_ref())
        .inspect_err(|error| print_error(&format!("crm_simulate: {error}\n")))
        .ok()?;
    let start = cpu_time();
    let document = upgrade_and_validate("crm_simulate", document, Some(file))
        .inspect_err(|error| print_error(&format!("{error}\n")))
        .ok()?;
    for _ in 0..args.repeat {
        let clock = SimulationClock::new(&document, args.datetime);
        if args.datetime.is_some() {
            clock.notice.iter().for_each(|notice| printer.info(notice));
        }
        match Cluster::unpack_with_options(&document, clock.unpack_options(args)) {
            Ok(cluster) => {
                let plan = crate::planning::plan(cluster, args.scheduler_details());
                let (entries, scores) = sections::scores(plan.score_log(), printer.quiet);
                for entry in entries {
                    let mut text = String::new();
                    entry.write(0, &mut text);
                    print_item(printer, text.trim_end());
                }
                elements.extend(scores);
            }
            Err(error) => print_error(&format!("crm_simulate: {file}: {error}\n")),
        }
    }
    Some(cpu_time().saturating_sub(start))
}

fn print_item(printer: &mut Printer<'_>, text: &str) {
    let bullet = if printer.fancy { "  * " } else { "" };
    printer.output.text(&format!("{bullet}{text}\n"));
}

fn cpu_time() -> Duration {
    clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).map_or(Duration::ZERO, Duration::from)
}
