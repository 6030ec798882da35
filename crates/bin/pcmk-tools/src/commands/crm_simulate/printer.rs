//! Prints the sections of the output, with their titles and the blank lines between them.

use ha_xml::Element;
use sched_model::{Cluster, Reports};
use status::OutputItem;

use super::args::Args;
use super::transcript::{Line, Transcript};
use crate::output::Output;
use crate::reports::print_reports_from;

pub(super) struct Printer<'a> {
    pub(super) output: &'a mut Output,
    pub(super) quiet: bool,
    /// Whether lists have titles and bullets. `--quiet --show-scores` prints bare lines.
    pub(super) fancy: bool,
    /// The scheduler's one-time warnings that have been logged, as a bit set.
    pub(super) logged_warnings: u32,
    verbosity: usize,
    /// Whether the next section needs a blank line before it.
    has_printed: bool,
}

impl<'a> Printer<'a> {
    pub(super) fn new(output: &'a mut Output, args: &Args<'_>) -> Self {
        Self {
            output,
            quiet: args.quiet,
            fancy: !(args.quiet && args.show_scores),
            logged_warnings: 0,
            verbosity: args.verbosity,
            has_printed: false,
        }
    }

    /// Whether the status and the lists of actions are printed. `--quiet` does not affect XML.
    pub(super) fn prints_all_sections(&self) -> bool {
        !self.quiet || self.output.is_xml()
    }

    /// Skips the scheduler's first `skip` reports, and logs the rest to stderr, filtered by the
    /// verbosity (`-V`).
    pub(super) fn log_reports(&mut self, reports: &Reports, skip: usize) {
        self.logged_warnings = reports.warned_once();
        print_reports_from(reports, skip, self.verbosity);
    }

    /// Prints a line outside of any list, except with `--quiet`.
    pub(super) fn info(&mut self, text: &str) {
        if !self.quiet {
            self.output.line(text);
        }
    }

    /// Prints the notices about maintenance mode and about disabled or blocked resources.
    pub(super) fn banner(&mut self, cluster: &Cluster) {
        if cluster.options.maintenance {
            self.output.line("\n              *** Resource management is DISABLED ***");
            self.output.line("  The cluster will not attempt to start, stop or recover services");
            self.has_printed = true;
        }
        let (disabled, blocked, all) = cluster.count_instances();
        if disabled > 0 || blocked > 0 {
            self.begin_section();
            self.info(&format!(
                "{disabled} of {all} resource instances DISABLED and {blocked} BLOCKED from \
                 further action due to failure"
            ));
        }
    }

    pub(super) fn section(&mut self, title: &str, entries: Vec<OutputItem>, element: Element) {
        self.begin_section();
        let mut text = String::new();
        if self.fancy {
            OutputItem::list(title, entries).write(0, &mut text);
        } else {
            entries.iter().for_each(|entry| entry.write(0, &mut text));
        }
        self.output.text(&text);
        self.output.element(element);
    }

    /// Prints a transcript as a section, or with `--quiet` only its errors. `name` is the name of
    /// its XML element.
    pub(super) fn transcript(&mut self, title: &str, name: &'static str, transcript: Transcript) {
        self.begin_section();
        let prints_items = self.prints_all_sections();
        if prints_items {
            self.output.text(&format!("{title}:\n"));
        }
        for line in &transcript.lines {
            match line {
                Line::Item(text) if prints_items => self.output.text(&format!("  * {text}\n")),
                Line::Item(_) => {}
                Line::Info(text) => self.info(text),
                Line::Error(text) => self.output.error(text),
            }
        }
        self.output.element(transcript.into_element(name));
    }

    fn begin_section(&mut self) {
        if self.has_printed {
            self.output.line("");
        }
        self.has_printed = true;
    }
}
