//! The answer as data. Its field names are those of `systole why --json`.

use serde::{Deserialize, Serialize};

/// Why one resource or node is in its state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Answer {
    /// The name of the resource or node.
    pub subject: String,
    /// One sentence that says what happens and why.
    pub answer: String,
    /// Scores, further obstacles and dependencies.
    pub details: Vec<String>,
    /// What the transition does to the subject.
    pub actions: Vec<PlannedAction>,
    /// The causes, from the direct ones to those of the resources and nodes that it depends on.
    pub causes: Vec<Cause>,
    /// What the administrator can do.
    pub next_step: String,
    /// The short form of this answer. Older releases do not send it.
    pub brief: Option<Brief>,
}

/// What happens to a resource or node, the root causes, and the next step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Brief {
    /// One sentence that says what happens, and the first root cause.
    pub headline: String,
    /// The causes at the ends of the chain, the most important first.
    pub root_causes: Vec<Cause>,
    /// The dependencies that lead to the root causes, nearest first.
    pub dependencies: Vec<Cause>,
    /// Whether this partition has no quorum, so that other nodes may know better.
    pub isolated: bool,
    /// Sentences about earlier failures, live migration and what is unknown.
    pub notes: Vec<String>,
    /// What the administrator can do about the root causes.
    pub next_step: String,
}

/// An action of the transition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedAction {
    /// Its ID in the transition graph.
    pub id: u32,
    /// For example "start of web on n1".
    pub name: String,
    /// The cause that is specific to this action. If there is none, the causes of the answer apply.
    pub cause: Option<Cause>,
}

/// One link in the chain of causes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// The resource or node that "it" refers to in the text.
    pub subject: String,
    /// One word for scripts, such as `location` or `failures`.
    pub kind: String,
    /// The cause in words.
    pub text: String,
    /// Where the CIB records it.
    pub sources: Vec<Source>,
}

/// An element of the CIB.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// The section that it is in.
    pub kind: SourceKind,
    /// Its ID, if it has one.
    pub id: Option<String>,
    /// Its start tag, or the result of an operation in words.
    pub text: String,
    /// Its line, if the CIB was read from a file.
    pub line: Option<u32>,
    /// When the event happened, in seconds since the epoch.
    pub time: Option<i64>,
}

/// Whether an administrator or the cluster has written an element.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SourceKind {
    /// The configuration section.
    Configuration,
    /// The status section, or the quorum state.
    Event,
}
