//! Condenses an explanation to its root causes and the next step.

use sched_model::RscIdx;
use sched_model::reasons::Cause;
use scheduler::{NO_ACTION, Summary, Trace};

use crate::diagnosis::failures::RESTARTS;
use crate::diagnosis::overview::Condition;
use crate::diagnosis::{Brief, Diagnosis, Subject};

const LINKS_MAX: usize = 8;
const STEPS_MAX: usize = 2;
/// The kinds of causes that apply to healthy clusters too.
const ORDINARY: [&str; 5] = ["placement", "instances", "settling", "bundle", "remote"];

impl Diagnosis {
    /// The scheduler's trace, with what only the history and Corosync can add.
    pub(crate) fn trace(&self, subject: Subject, summary: &Summary) -> Trace {
        let mut trace = match self.is_unformed() {
            true => Trace::default(),
            false => self.tracer.borrow_mut().trace(&self.plan, subject),
        };
        trace.links.truncate(LINKS_MAX);
        let roots = &mut trace.roots;
        if roots.is_empty() {
            roots.extend(summary.causes.iter().map(|cause| (subject, cause.clone())));
        }
        if let Subject::Resource(rsc) = subject
            && !self.is_unformed()
        {
            self.add_history(rsc, roots);
        }
        for (about, cause) in roots {
            match *about {
                _ if cause.text == "this partition has no quorum" => {
                    cause.text = self.quorum_text();
                }
                Subject::Resource(rsc) if cause.text == "its configuration changed" => {
                    cause.text = self.parameter_change(rsc);
                }
                Subject::Node(node) => {
                    *cause = self.unjoined(node).unwrap_or_else(|| cause.clone());
                }
                Subject::Resource(_) => {}
            }
            if let Some(remedy) = self.scheduled_remedy(*about, cause) {
                cause.remedy = Some(remedy);
            }
        }
        trace
    }

    fn add_history(&self, rsc: RscIdx, roots: &mut Vec<(Subject, Cause)>) {
        let subject = Subject::Resource(rsc);
        let is_ordinary = |(_, cause): &(Subject, Cause)| ORDINARY.contains(&cause.kind);
        if self.plan.final_node(rsc).is_none() && !roots.iter().all(is_ordinary) {
            roots.retain(|root| !is_ordinary(root));
        }
        if let Some(cause) = self.awaited_action(rsc) {
            roots
                .retain(|(about, cause)| *about != subject || cause.text != "its start is pending");
            // The reason for a recovery matters more than its delay.
            let is_recovery = !self.is_stopped(subject) && self.is_changed(subject);
            roots.insert(usize::from(is_recovery).min(roots.len()), (subject, cause));
        } else if self.condition(subject) >= Condition::Degraded
            && let Some(restarts) = self.restarts(rsc)
        {
            // What keeps the resource on its node is no cause of its failures.
            roots.retain(|(_, cause)| cause.kind == "failures");
            roots.insert(0, restarts);
        }
        // A node that may still run the resource must be checked before anything lets it start.
        roots.sort_by_key(
            |(about, _)| !matches!(about, Subject::Node(node) if self.is_lost_unfenced(*node)),
        );
        if roots.first().is_some_and(|(_, cause)| matches!(cause.kind, "pending" | "fencing")) {
            roots.retain(|root| !is_ordinary(root));
        }
    }

    pub(crate) fn brief(&self, subject: Subject, summary: &Summary, trace: &Trace) -> Brief {
        let cite = |(about, cause): &(Subject, Cause)| super::Cause {
            text: self.named(*about, &cause.text),
            ..self.cite(*about, cause)
        };
        let mut decision = summary.decision.clone();
        if self.plan.node_order.iter().any(|node| self.is_lost_unfenced(*node)) {
            decision =
                decision.replacen(" is stopped and", " is stopped on the online nodes and", 1);
        }
        let headline = match (subject, trace.roots.first()) {
            (Subject::Node(_), Some((about, cause)))
                if *about == subject && cause.kind != "option" =>
            {
                summary.answer.clone()
            }
            (_, Some((about, cause))) => {
                let joint = if cause.kind == RESTARTS { ", but" } else { ":" };
                let text = if *about == subject {
                    cause.text.clone()
                } else {
                    self.named(*about, &cause.text)
                };
                format!("{decision}{joint} {text}.")
            }
            (_, None) => summary.answer.clone(),
        };
        Brief {
            headline,
            root_causes: trace.roots.iter().map(cite).collect(),
            dependencies: trace.links.iter().map(cite).collect(),
            isolated: self.plan.is_isolated(),
            notes: match subject {
                Subject::Resource(rsc) if !self.is_unformed() => self.notes(rsc, trace),
                _ => summary.details.iter().map(|detail| format!("{detail}.")).collect(),
            },
            next_step: self.next_step(subject, summary, trace),
        }
    }

    fn notes(&self, rsc: RscIdx, trace: &Trace) -> Vec<String> {
        let mut notes = Vec::from_iter(self.unknown_elsewhere(rsc));
        notes.extend(self.expiry_notes.get(&*self.plan[rsc].id).cloned());
        notes.extend(self.plan.migration_obstacle(rsc).map(|reason| {
            format!("The move is a stop and a start, not a live migration: {reason}.")
        }));
        notes.extend(self.failure_notes(rsc, &trace.roots));
        notes.extend(
            trace
                .outweighed
                .first()
                .map(|(about, cause)| format!("Outweighed: {}.", self.named(*about, &cause.text))),
        );
        notes
    }

    fn next_step(&self, subject: Subject, summary: &Summary, trace: &Trace) -> String {
        let is_healthy =
            self.condition(subject) >= Condition::Degraded && !self.is_stopped(subject);
        let mut steps = Vec::from_iter(self.isolation_step());
        let mut remedies = Vec::new();
        for (about, cause) in &trace.roots {
            let Some(remedy) = cause.remedy.as_ref().filter(|_| cause.depends_on.is_none()) else {
                continue;
            };
            // Of the reasons for a healthy placement, only leftovers call for an action.
            let is_leftover = remedy.contains("--cleanup") || remedy.contains("--clear");
            let concerns_peers = matches!(cause.kind, "hold" | "fencing" | "ticket" | "membership")
                || cause.text.contains("no quorum");
            if (is_healthy && !is_leftover)
                || (self.plan.is_isolated() && concerns_peers)
                || remedies.contains(&remedy)
            {
                continue;
            }
            remedies.push(remedy);
            steps.push(match *about {
                Subject::Resource(_) if *about != subject => self.named_remedy(*about, remedy),
                _ => remedy.clone(),
            });
        }
        steps.truncate(STEPS_MAX);
        let refers_on = summary.next_step.starts_with("To see why");
        match subject {
            _ if !steps.is_empty() => steps.join(" "),
            _ if !refers_on => summary.next_step.clone(),
            Subject::Resource(rsc)
                if self.condition(subject) != Condition::Changing
                    || self.plan.final_node(rsc).is_none() =>
            {
                format!(
                    "To review its constraints, run `crm_resource -A -r {}`.",
                    self.plan[rsc].def.id
                )
            }
            _ => NO_ACTION.to_owned(),
        }
    }

    /// Rewords a remedy so that it names the resource to which it applies.
    fn named_remedy(&self, subject: Subject, remedy: &str) -> String {
        let name = self.name(subject);
        // In other remedies, "it" can be something else, such as maintenance mode.
        if ["To start it,", "To manage it "].iter().any(|goal| remedy.starts_with(*goal)) {
            return remedy.replacen(" it", &format!(" {name}"), 1);
        }
        let (initial, rest) = remedy.split_at_checked(1).unwrap_or(("", remedy));
        format!("For {name}, {}{rest}", initial.to_ascii_lowercase())
    }

    /// Replaces the first "it" or "its" in the text of a resource's cause with the resource's name.
    pub(crate) fn named(&self, subject: Subject, text: &str) -> String {
        // This "its" refers to the clone.
        if text.contains("its instance") {
            return text.to_owned();
        }
        let mut words: Vec<String> = text.split(' ').map(str::to_owned).collect();
        // Parentheses may quote an agent, whose words must stay as they are.
        let mut depth = 0;
        let pronoun = words.iter_mut().find(|word| {
            depth = (depth + word.matches('(').count()).saturating_sub(word.matches(')').count());
            depth == 0 && matches!(word.as_str(), "it" | "its")
        });
        if let (Some(word), Subject::Resource(_)) = (pronoun, subject) {
            *word = format!("{}{}", self.name(subject), if word == "its" { "'s" } else { "" });
        }
        words.join(" ")
    }
}
