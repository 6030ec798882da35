//! Compares the status and execution sections with the summaries of upstream's scheduler cases.

#![allow(clippy::disallowed_methods, reason = "a test reads its cases and runs the reference")]

use std::path::Path;

use ha_xml::Document;
use sched_model::Cluster;

mod api;
mod mon;

fn name(file: &Path) -> String {
    file.file_stem().expect("a name").to_string_lossy().into_owned()
}

/// The start of 2027, which is after every time that the inputs mention.
const LATER: i64 = 1_798_761_600;

/// Unpacks an input at its `execution-date`, or else at [`LATER`].
fn cluster(file: &Path) -> Cluster {
    let text = std::fs::read(file).expect("readable");
    let cib = Document::parse(&text).expect("well-formed");
    let date = cib.root().attr("execution-date").and_then(|date| date.parse().ok());
    Cluster::unpack(&cib, date.unwrap_or(LATER), false).expect("a known version")
}

mod golden {
    use status::{OutputItem, ShowOptions, StatusFilter, cluster_status};

    use super::{cluster, name};

    /// The section of a summary below `Current cluster status`, without blank lines.
    fn expected(summary: &str) -> Vec<&str> {
        let lines = summary.lines().skip_while(|line| *line != "Current cluster status:");
        let lines = lines.take_while(|line| *line != "Transition Summary:");
        lines.filter(|line| !line.is_empty()).collect()
    }

    #[test]
    #[ignore = "needs upstream's scheduler cases"]
    fn upstream_cases() {
        let dir = testkit::scheduler_cases();
        let mut wrong = Vec::new();
        for file in testkit::scheduler_inputs() {
            let name = name(&file);
            let summary = dir.join("summary").join(format!("{name}.summary"));
            let summary = std::fs::read_to_string(summary).expect("a summary");
            let show = ShowOptions { pending: true, ..ShowOptions::SIMULATION };
            let entries = cluster_status(&cluster(&file), &StatusFilter::default(), show);
            let mut text = String::new();
            OutputItem::list("Current cluster status", entries).write(0, &mut text);
            let actual: Vec<&str> = text.lines().filter(|line| !line.is_empty()).collect();
            let upstream = expected(&summary);
            if actual != upstream {
                let differs =
                    actual.iter().zip(&upstream).find(|(actual, upstream)| actual != upstream);
                wrong.push(format!(
                    "{name}: {differs:?} ({} and {} lines)",
                    actual.len(),
                    upstream.len()
                ));
            }
        }
        assert!(wrong.is_empty(), "{} are wrong:\n{}", wrong.len(), wrong.join("\n"));
    }
}

mod execution {
    use ha_xml::Document;
    use sched_model::Cluster;
    use status::executed_action_line;
    use transition::{
        Action, ActionIndex, Executor, Graph, GraphExecution, InitiateOutcome, PassStatus,
    };

    use super::{cluster, name};

    /// Everything succeeds at once, as in a simulation.
    struct Simulation {
        cluster: Cluster,
        lines: Vec<String>,
    }

    impl Executor for Simulation {
        fn allows(&mut self, _: &GraphExecution, _: &Action) -> bool {
            true
        }

        fn initiate(&mut self, _: &Graph, _: ActionIndex, action: &Action) -> InitiateOutcome {
            let name = action.resource.as_ref().map(|resource| {
                let known = self.cluster.find(&resource.id).is_some();
                let long = resource.long_id.as_deref();
                let long = long.filter(|long| !known && self.cluster.find(long).is_some());
                long.unwrap_or(&resource.id).to_string()
            });
            let line = executed_action_line(action, name.as_deref());
            self.lines.extend(line.map(|line| format!("  * {line}")));
            InitiateOutcome::Done
        }
    }

    /// The section of a summary below `Executing Cluster Transition`.
    fn expected(summary: &str) -> Vec<&str> {
        let lines = summary.lines().skip_while(|line| *line != "Executing Cluster Transition:");
        let lines = lines.take_while(|line| *line != "Revised Cluster Status:").skip(1);
        lines.filter(|line| line.starts_with("  * ")).collect()
    }

    #[test]
    #[ignore = "needs upstream's scheduler cases"]
    fn upstream_cases() {
        let dir = testkit::scheduler_cases();
        let mut wrong = Vec::new();
        for file in testkit::scheduler_inputs() {
            let name = name(&file);
            let read = |kind: &str, extension: &str| {
                let file = dir.join(kind).join(format!("{name}.{extension}"));
                std::fs::read_to_string(file).expect("readable")
            };
            let (graph, summary) = (read("exp", "exp"), read("summary", "summary"));
            let graph = Document::parse(graph.as_bytes()).expect("well-formed");
            let mut walk = GraphExecution::new(Graph::read(graph.root()).expect("a graph"));
            let mut simulation = Simulation { cluster: cluster(&file), lines: Vec::new() };
            while walk.run_pass(&mut simulation).0 == PassStatus::Active {}
            let (actual, upstream) = (simulation.lines, expected(&summary));
            if actual != upstream {
                let differs =
                    actual.iter().zip(&upstream).find(|(actual, upstream)| actual != upstream);
                wrong.push(format!(
                    "{name}: {differs:?} ({} and {} lines)",
                    actual.len(),
                    upstream.len()
                ));
            }
        }
        assert!(wrong.is_empty(), "{} are wrong:\n{}", wrong.len(), wrong.join("\n"));
    }
}
