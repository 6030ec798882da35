//! A transition that is run in thought: every action does what was expected of it, unless
//! it is said to fail.

use pcmk_types::Task;
use pcmk_types::key::op_key;
use sched_model::Cluster;
use transition::{Action, ActionIx, Executor, Graph, Initiated, Kind, Pass, Walk};

use super::Failure;
use super::imagined::{Agent, Imagined, Outcome};
use super::inject;
use super::printer::{Lines, Said};
use ha_xml::Element;

/// What runs the transition: nothing but notes in a document.
struct Thought<'a> {
    imagined: &'a mut Imagined,
    cluster: &'a Cluster,
    /// Operations that fail.
    failing: Vec<&'a str>,
    now: i64,
    said: &'a mut Lines,
    /// Why it cannot go on.
    failure: Option<Failure>,
}

/// Runs a graph, notes what comes of it, and tells of the actions. Whether all were run.
///
/// # Errors
/// Something of the status is there twice.
pub(super) fn run<'a>(
    imagined: &'a mut Imagined,
    cluster: &'a Cluster,
    graph: &Graph,
    failing: Vec<&'a str>,
    now: i64,
    said: &'a mut Lines,
) -> Result<bool, Failure> {
    let mut thought = Thought { imagined, cluster, failing, now, said, failure: None };
    let mut walk = Walk::new(graph.clone());
    let mut pass = walk.pass(&mut thought).0;
    while pass == Pass::Active {
        pass = walk.pass(&mut thought).0;
    }
    match thought.failure {
        Some(failure) => Err(failure),
        None if pass == Pass::Complete => Ok(true),
        None => {
            let how = if pass == Pass::Pending { "pending" } else { "terminated" };
            thought.said.say(Said::Error(format!("Transition failed: {how}")));
            thought.said.say(Said::Error("An invalid transition was produced".into()));
            Ok(false)
        }
    }
}

impl Thought<'_> {
    fn is_fencing(action: &Action) -> bool {
        action.header.kind == Kind::Cluster && action.header.operation == Task::Stonith
    }

    /// The name that the resource of an action is known by.
    fn name_of(&self, action: &Action) -> Option<String> {
        let resource = action.resource.as_ref()?;
        if self.cluster.find(&resource.id).is_none()
            && let Some(long) = &resource.long_id
            && self.cluster.find(long).is_some()
        {
            return Some(long.to_string());
        }
        Some(resource.id.to_string())
    }

    fn note(&mut self, action: &Action, name: Option<&str>) -> Result<Initiated, Failure> {
        let operation = &action.header.operation;
        match action.header.kind {
            Kind::Resource => {
                let silent = [Task::Delete, Task::MetaData, Task::ProbeAgain].contains(operation);
                match name.filter(|_| !silent) {
                    Some(name) => self.operation(action, name),
                    None => {
                        self.tell(action, name);
                        Ok(Initiated::Done)
                    }
                }
            }
            Kind::Cluster if Self::is_fencing(action) => {
                self.tell(action, name);
                let on = action.meta("stonith_action").is_some_and(|op| op == "on");
                if let Some(node) = action.header.node.as_ref().filter(|_| !on) {
                    self.imagined.node_fenced(&node.name)?;
                }
                Ok(Initiated::Done)
            }
            Kind::Cluster | Kind::Pseudo => {
                self.tell(action, name);
                Ok(Initiated::Done)
            }
        }
    }

    fn tell(&mut self, action: &Action, name: Option<&str>) {
        if let Some(text) = status::executed(action, name) {
            let element = status::executed_xml(action, name);
            self.said.item(text, element.unwrap_or(Element::new("action")));
        }
    }

    /// An operation is run, and has the result that was expected or the one that was said.
    fn operation(&mut self, action: &Action, name: &str) -> Result<Initiated, Failure> {
        let (Some(resource), Some(node)) = (&action.resource, &action.header.node) else {
            return Ok(Initiated::Refused);
        };
        let uuid = if action.header.router.is_some() { &node.name } else { &node.uuid };
        let state = self.imagined.node_state(&node.name, Some(uuid))?;
        let agent = Agent::from(resource);
        let history = match self.imagined.history(state, name, &resource.id, &agent) {
            Ok(history) => history,
            Err(why) => {
                self.said.say(Said::Error(why));
                return Ok(Initiated::Refused);
            }
        };
        self.tell(action, Some(name));
        let expected = action.meta("op_target_rc").and_then(|rc| rc.parse().ok()).unwrap_or(0);
        let failed = self.said_to_fail(action, name, &resource.id, &node.name);
        let mut rc = expected;
        if let Some((known_as, result)) = &failed {
            rc = *result;
            let number = action.header.id;
            self.said
                .say(Said::Info(format!("Pretending action {number} failed with rc={result}")));
            let of = (&**known_as, &action.header.operation, action.interval_ms());
            inject::fail_count(self.imagined, self.cluster, state, of, rc, self.now, self.said)?;
        }
        let outcome = Outcome {
            rsc: &resource.id,
            task: &action.header.operation,
            interval_ms: action.interval_ms(),
            rc,
            expected,
            why: "User-injected result",
            action: Some(action),
        };
        self.imagined.note(history, &outcome, self.now)?;
        Ok(if failed.is_some() { Initiated::Failed } else { Initiated::Done })
    }

    /// The result of an operation that was said to fail, and the name of its resource there:
    /// with or without the number of an instance.
    fn said_to_fail(
        &mut self,
        action: &Action,
        name: &str,
        id: &str,
        node: &str,
    ) -> Option<(String, i32)> {
        let names = if name == id { vec![name] } else { vec![name, id] };
        for spec in &self.failing {
            let meant = names.iter().find(|name| {
                let key = op_key(name, &action.header.operation, action.interval_ms());
                let key = format!("{key}@{node}=");
                spec.get(..key.len()).is_some_and(|start| start.eq_ignore_ascii_case(&key))
            });
            let Some(meant) = meant else { continue };
            let result = spec.split_once('=').map_or("", |(_, result)| result);
            match inject::leading_number(result) {
                Some(result) => return Some(((*meant).to_owned(), result)),
                None => self.said.say(Said::Error(format!(
                    "Invalid failed operation '{spec}' (result code must be integer)"
                ))),
            }
        }
        None
    }
}

impl Executor for Thought<'_> {
    fn allows(&mut self, _: &Walk, _action: &Action) -> bool {
        true
    }

    fn initiate(&mut self, _graph: &Graph, _at: ActionIx, action: &Action) -> Initiated {
        if self.failure.is_some() {
            return Initiated::Refused;
        }
        let name = self.name_of(action);
        self.note(action, name.as_deref()).unwrap_or_else(|failure| {
            self.failure = Some(failure);
            Initiated::Refused
        })
    }
}
