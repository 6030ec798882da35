//! How long clusters take to be worked out.

use std::path::PathBuf;
use std::time::Duration;

use ha_xml::Document;
use nix::time::{ClockId, clock_gettime};
use sched_model::Cluster;
use scheduler::{Plan, Telling};

use super::options::Settings;
use super::printer::{self, Screen};
use super::{Moment, input};
use crate::print::print_error;
use ha_xml::Element;

/// Works out each CIB of a folder, in the reverse order of their names as the reference,
/// and prints how much of the processor's time that took.
pub(super) fn run(folder: &str, settings: &Settings<'_>, screen: &mut Screen<'_>) {
    let files = match files(folder) {
        Ok(files) => files,
        Err(why) => return print_error(&format!("crm_simulate: {folder}: {why}\n")),
    };
    if screen.fancy {
        screen.output.text("Timings:\n");
    }
    let mut elements = Vec::new();
    for file in files.iter().rev() {
        let name = format!("{folder}/{}", file.file_name().unwrap_or_default().display());
        if let Some(took) = one(&name, settings, screen, &mut elements) {
            let seconds = took.as_secs_f64();
            line(screen, &format!("Testing {name} ... {seconds:.2} secs"));
            let element = Element::new("timing").with("file", name);
            elements.push(element.with("duration", format!("{seconds:.6}")));
        }
    }
    screen.output.element(Element::new("timings").with_children(elements));
}

fn line(screen: &mut Screen<'_>, text: &str) {
    let star = if screen.fancy { "  * " } else { "" };
    screen.output.text(&format!("{star}{text}\n"));
}

fn files(folder: &str) -> std::io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.ends_with(".xml") && !name.starts_with('.') && path.is_file() {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

/// Works one file out, as often as it was asked for; a file that is no CIB is passed over,
/// and why is said.
fn one(
    file: &str,
    settings: &Settings<'_>,
    screen: &mut Screen<'_>,
    elements: &mut Vec<Element>,
) -> Option<Duration> {
    let read = crate::input::file(file.as_ref()).map_err(|why| format!("crm_simulate: {why}"));
    let document = match read {
        Ok(document) => document,
        Err(why) => {
            print_error(&format!("{why}\n"));
            return None;
        }
    };
    let start = processor_time();
    let document = match input::usable("crm_simulate", document, Some(file)) {
        Ok(document) => document,
        Err((_, why)) => {
            print_error(&format!("{why}\n"));
            return None;
        }
    };
    let telling = Telling { scores: settings.scores, utilization: settings.utilization };
    for _ in 0..settings.repeat {
        let moment = Moment::of(&document, settings.given.value("set-datetime"));
        if settings.given.has("set-datetime") {
            moment.said.iter().for_each(|said| screen.info(said));
        }
        match planned(&document, &moment, settings, telling) {
            Ok(plan) => {
                let (entries, told) = printer::told(plan.told(), screen.quiet);
                for entry in entries {
                    let mut text = String::new();
                    entry.write(0, &mut text);
                    line(screen, text.trim_end());
                }
                elements.extend(told);
            }
            Err(why) => print_error(&format!("crm_simulate: {file}: {why}\n")),
        }
    }
    Some(processor_time().saturating_sub(start))
}

fn planned(
    document: &Document,
    moment: &Moment,
    settings: &Settings<'_>,
    telling: Telling,
) -> Result<Plan, String> {
    let cluster = Cluster::unpack_at(document, moment.view(settings));
    cluster.map(|cluster| crate::planning::plan(cluster, telling)).map_err(|why| why.to_string())
}

fn processor_time() -> Duration {
    clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).map_or(Duration::ZERO, Duration::from)
}
