//! Shrinks a failing case: its steps, resources, constraints, nodes and options.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::case::{Case, Trait, Trigger};
use super::config::{Fencing, Member, NodeKind, Options, SITE};
use super::driver::Driver;
use crate::TraceRetention;

/// Applies simplification number `index`, or returns `None` if there are not that many.
type Pass = fn(&mut Case, usize) -> Option<()>;

const PASSES: &[Pass] = &[
    |case, index| {
        // Keeps only the last bursts of steps.
        let starts = case.steps.iter().enumerate().filter(|(_, it)| it.0 == Trigger::Settled);
        let (start, _) = starts.rev().nth(index)?;
        case.steps.drain(..start);
        Some(())
    },
    |case, index| {
        let members = case.config.resources.iter_mut().flat_map(|it| &mut it.members);
        match index {
            0 => members.for_each(|it| {
                it.duration_ms = it.duration_ms.min(12_000);
                it.ops.retain(|op| op.interval_s > 0);
                it.ops.iter_mut().for_each(|op| op.options.retain(|name, _| *name == "role"));
            }),
            1 => members.for_each(|it| it.duration_ms = 100),
            2 => case.config.device_options.clear(),
            3 => case.config.properties.retain(|name, _| STRUCTURAL.contains(name)),
            4 => case.config.constraints.retain(|it| it.resources().len() > 1),
            _ => return None,
        }
        Some(())
    },
    |case, index| remove(&mut case.steps, index),
    |case, index| {
        let mut services = case.config.resources.iter().filter(|it| !it.is_container());
        let id = services.nth(index)?.id.clone();
        case.config.remove_resource(&id);
        Some(())
    },
    |case, index| {
        let nodes = &case.config.nodes;
        let remotes =
            nodes.iter().filter(|(_, it)| it.kind != NodeKind::Cluster).map(|(id, _)| *id);
        let has_sbd = case.config.fencing.has_watchdog();
        let last = case.config.cluster_nodes().skip(if has_sbd { 3 } else { 2 }).last();
        let node = remotes.chain(last).nth(index)?;
        case.config.remove_node(node);
        Some(())
    },
    |case, index| {
        // Only Corosync records the loss of a node, so a timeline needs totem.
        let has_timeline = case.site.has(Trait::Timeline);
        let is_optional = |it: &&Trait| !(has_timeline && **it == Trait::Totem);
        let chosen = *case.site.traits.iter().filter(is_optional).nth(index)?;
        case.site.traits.take(&chosen).map(drop)
    },
    |case, index| remove(&mut case.config.constraints, index),
    |case, index| {
        let mut groups = case.config.resources.iter_mut().filter(|it| it.members.len() > 1);
        groups.nth(index)?.members.pop().map(drop)
    },
    |case, index| {
        match index {
            0 => case.site.initially.clear(),
            1 => case.site.feature_set = None,
            2 => {
                case.config.fencing = Fencing::Switch;
                case.config.properties.remove(WATCHDOG_TIMEOUT);
            }
            _ => return None,
        }
        Some(())
    },
    |case, index| {
        let member =
            case.config.resources.iter_mut().flat_map(|it| &mut it.members).nth(index / 2)?;
        match index % 2 {
            0 => member.duration_ms = 100,
            _ if member.duration_ms > 12_000 => {}
            _ => member.ops.retain(|op| op.interval_s > 0),
        }
        Some(())
    },
    remove_option,
    |case, index| case.steps.get_mut(index).map(|step| step.0 = Trigger::Settled),
    |case, index| {
        let chosen = *case.config.notations.iter().nth(index)?;
        case.config.notations.take(&chosen).map(drop)
    },
];

const WATCHDOG_TIMEOUT: &str = "stonith-watchdog-timeout";
/// Without these options, the rest of the configuration would make no sense.
const STRUCTURAL: [&str; 6] =
    ["promotable", "remote-node", "role", SITE, "timeout", WATCHDOG_TIMEOUT];

/// The passes that need to know the violation. They come before [`PASSES`] in a recipe's numbers.
const FOCUS: [Pass; 2] = [
    |case, count| (count <= case.steps.len()).then(|| case.steps.truncate(count)),
    |case, index| {
        let config = case.config.clone();
        let related = config.members().nth(index)?.related();
        for resource in config.resources.iter().filter(|it| !it.is_container()) {
            if !related.iter().any(|it| it.is_in(&resource.id)) {
                case.config.remove_resource(&resource.id);
            }
        }
        Some(())
    },
];

/// A case, and the simplifications that have led to it.
pub(super) struct Shrunk {
    pub case: Case,
    /// `PASS.INDEX` for each simplification. With these, [`replay`] needs no search.
    pub recipe: Vec<String>,
}

impl Shrunk {
    /// Keeps a simplification if the case still fails. Returns `None` if there is no such one.
    fn attempt(
        &mut self,
        pass: usize,
        index: usize,
        mut fails: impl FnMut(&Case) -> bool,
    ) -> Option<bool> {
        let mut smaller = self.case.clone();
        simplify(&mut smaller, pass, index)?;
        let is_new = smaller != self.case && !smaller.config.resources.is_empty();
        let is_kept = is_new && fails(&smaller);
        if is_kept {
            self.case = smaller;
            self.recipe.push(format!("{pass}.{index}"));
        }
        Some(is_kept)
    }

    /// Drops the steps after the violation, and tries to drop the resources that it does not
    /// concern.
    fn focus(&mut self, fails: impl Fn(&Case) -> bool) {
        let case = self.case.clone();
        let mut driver = Driver::new(&case, &case.config, TraceRetention::Hash);
        let Ok(Err(violation)) = catch_unwind(AssertUnwindSafe(|| driver.run(&case))) else {
            return;
        };
        self.attempt(0, driver.actions_before_step.len(), &fails);
        let is_concerned = |it: Member<'_>| violation.rsc.as_deref() == Some(it.id());
        if let Some(index) = case.config.members().position(is_concerned) {
            self.attempt(1, index, fails);
        }
    }
}

/// Returns a case that no single simplification keeps failing, or the smallest one after
/// `tries` runs.
pub(super) fn shrink(case: Case, mut tries: u32, fails: impl Fn(&Case) -> bool) -> Shrunk {
    let mut best = Shrunk { case, recipe: Vec::new() };
    best.focus(&fails);
    loop {
        let before = best.recipe.len();
        for pass in FOCUS.len()..FOCUS.len() + PASSES.len() {
            let mut index = 0;
            while tries > 0 {
                let counted = |case: &Case| {
                    tries -= 1;
                    fails(case)
                };
                let Some(is_kept) = best.attempt(pass, index, counted) else { break };
                index += usize::from(!is_kept);
            }
        }
        if best.recipe.len() == before {
            return best;
        }
    }
}

/// Applies the comma-separated recipe of an earlier [`shrink`], unless it does not fit the case.
pub(super) fn replay(mut case: Case, recipe: &str) -> Option<Case> {
    for simplification in recipe.split_terminator(',') {
        let (pass, index) = simplification.split_once('.')?;
        simplify(&mut case, pass.parse().ok()?, index.parse().ok()?)?;
    }
    Some(case)
}

fn simplify(case: &mut Case, pass: usize, index: usize) -> Option<()> {
    FOCUS.iter().chain(PASSES).nth(pass)?(case, index)
}

fn remove<T>(items: &mut Vec<T>, index: usize) -> Option<()> {
    (index < items.len()).then(|| drop(items.remove(index)))
}

fn remove_option(case: &mut Case, mut index: usize) -> Option<()> {
    let config = &mut case.config;
    let mut sets: Vec<&mut Options> = vec![
        &mut config.properties,
        &mut config.rsc_defaults,
        &mut config.op_defaults,
        &mut config.device_options,
    ];
    sets.extend(config.nodes.values_mut().map(|node| &mut node.attributes));
    for resource in &mut config.resources {
        sets.push(&mut resource.meta);
        for member in &mut resource.members {
            sets.push(&mut member.meta);
            sets.extend(member.ops.iter_mut().map(|op| &mut op.options));
        }
    }
    for set in sets {
        let names: Vec<_> = set.keys().copied().filter(|it| !STRUCTURAL.contains(it)).collect();
        if let Some(name) = names.get(index) {
            return set.remove(name).map(drop);
        }
        index -= names.len();
    }
    None
}
