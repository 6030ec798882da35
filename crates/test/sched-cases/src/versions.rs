//! Upstream's scheduler changes between Pacemaker 2.1.5, which Debian 12 ships, and 2.1.9, which
//! Systole follows. Each entry names the commit and a test of the newer behaviour. Any other
//! difference is a bug until the upstream commit that caused it is identified.

use crate::compare::Difference;
use crate::tree::Element;

/// An upstream change that is visible in the output of `crm_simulate`.
#[derive(Debug)]
pub struct Version {
    /// The upstream commit.
    pub commit: &'static str,
    pub what: &'static str,
    /// The test of the newer behaviour, among those of this crate.
    pub test: &'static str,
    seen: Handling,
}

/// How the comparison accounts for a change.
#[derive(Debug)]
enum Handling {
    /// The output's wording changed from the first text to the second.
    Words(&'static str, &'static str),
    /// This action attribute changed, so it is ignored.
    Attribute(&'static str),
    /// The input format changed. The function converts a CIB to the older form for both programs.
    Input(fn(&mut Element)),
    /// The function recognizes the resulting difference.
    Difference(fn(&Difference, &Element) -> bool),
}

/// All known changes.
pub const VERSIONS: &[Version] = &[
    Version {
        commit: "87ad7d1da5",
        what: "a resource in maintenance is shown as such, not as unmanaged",
        test: "maintenance_mode_is_shown",
        seen: Handling::Words("unmanaged", "maintenance"),
    },
    Version {
        commit: "1950cab269",
        what: "a node's state may have times in the place of yes and no",
        test: "a_member_since_a_time",
        seen: Handling::Input(without_times),
    },
    Version {
        commit: "74041dd735",
        what: "the first transition has the number 1",
        test: "transitions_count_from_one",
        seen: Handling::Words("transition_id=\"0\"", "transition_id=\"1\""),
    },
    Version {
        commit: "f2e7159f20",
        what: "actions carry their effective on-fail value, not the configured one",
        test: "actions_have_their_own_response_to_failure",
        seen: Handling::Attribute("CRM_meta_on_fail"),
    },
    Version {
        commit: "104abca63c",
        what: "what is on a node in maintenance is in maintenance",
        test: "maintenance_of_a_node_is_that_of_its_resources",
        seen: Handling::Difference(more_in_maintenance),
    },
    Version {
        commit: "b4c558e538",
        what: "a member of a group starts after later members have stopped",
        test: "earlier_members_start_after_later_ones_stopped",
        seen: Handling::Difference(waits_for_later_members),
    },
    Version {
        commit: "27361e775c",
        what: "an expired result does not affect the resource's state",
        test: "an_expired_result_is_ignored",
        seen: Handling::Difference(expired),
    },
    Version {
        commit: "21f3f62bff",
        what: "a degraded result is a success of any action",
        test: "a_degraded_start_is_a_start",
        seen: Handling::Difference(degraded),
    },
];

/// Normalizes an output line, so that equivalent lines of both versions are equal.
#[must_use]
pub fn normalize_line(line: &str) -> String {
    let mut line = line.to_owned();
    for version in VERSIONS {
        match version.seen {
            Handling::Words(older, newer) => line = line.replace(older, newer),
            Handling::Attribute(name) => line = strip_attribute(&line, name),
            Handling::Input(_) | Handling::Difference(_) => {}
        }
    }
    // The order of the flags in parentheses also differs.
    let Some((before, rest)) = line.rsplit_once('(') else { return line };
    let Some((inside, after)) = rest.split_once(')') else { return line };
    let mut words: Vec<&str> = inside.split(", ").collect();
    words.sort_unstable();
    words.dedup();
    format!("{before}({}){after}", words.join(", "))
}

/// Removes an XML attribute from a line.
fn strip_attribute(line: &str, name: &str) -> String {
    let start = format!("{name}=\"");
    let Some((before, rest)) = line.split_once(&start) else { return line.to_owned() };
    let (_, after) = rest.split_once('"').unwrap_or_default();
    format!("{before}{}", after.trim_start())
}

/// Converts a CIB to a form that both versions understand.
pub fn downgrade_input(cib: &mut Element) {
    for version in VERSIONS {
        if let Handling::Input(change) = version.seen {
            change(cib);
        }
    }
}

/// Returns the upstream change that explains a difference, if any.
#[must_use]
pub fn explain(difference: &Difference, cib: &Element) -> Option<&'static Version> {
    VERSIONS.iter().find(|version| match version.seen {
        Handling::Difference(is) => is(difference, cib),
        Handling::Words(..) | Handling::Attribute(_) | Handling::Input(_) => false,
    })
}

fn without_times(cib: &mut Element) {
    for state in &mut cib.child("status").children {
        for (name, yes, no) in [("in_ccm", "true", "false"), ("crmd", "online", "offline")] {
            let since = state.get(name).and_then(|value| value.parse::<i64>().ok());
            if let Some(since) = since {
                state.set(name, if since > 0 { yes } else { no });
            }
        }
    }
}

/// The only difference is that Systole shows a resource as in maintenance.
fn more_in_maintenance(difference: &Difference, _: &Element) -> bool {
    let ours = difference.ours.replace("maintenance", "").replace(" ()", "");
    matches!(difference.part, "status" | "revised") && ours == difference.theirs
}

/// The members of each group, in order.
fn groups(of: &Element, found: &mut Vec<Vec<String>>) {
    if of.name == "group" {
        let members = of.children.iter().filter(|child| child.name == "primitive");
        found.push(members.filter_map(|child| child.get("id").map(str::to_owned)).collect());
    }
    of.children.iter().for_each(|child| groups(child, found));
}

/// Systole orders a group member's start after the stop of a later member.
fn waits_for_later_members(difference: &Difference, cib: &Element) -> bool {
    let mut all = Vec::new();
    groups(cib, &mut all);
    let line = &difference.ours;
    let (later, earlier) = match difference.part {
        "dot" => line.split_once("->").unwrap_or_default(),
        "graph" => line.rsplit_once(" after ").map(|(it, before)| (before, it)).unwrap_or_default(),
        _ => return false,
    };
    all.iter().any(|members| {
        members.iter().enumerate().any(|(at, member)| {
            let starts = earlier.contains(&format!("{member}_start_0"));
            let stops = |other: &String| later.contains(&format!("{other}_stop_0"));
            starts && members[at + 1..].iter().any(stops)
        })
    })
}

/// The CIB has a `failure-timeout`, and only Systole shows a resource as stopped.
fn expired(difference: &Difference, cib: &Element) -> bool {
    fn among(of: &Element) -> bool {
        of.get("name") == Some("failure-timeout") || of.children.iter().any(among)
    }
    let stopped = |line: &str| line.contains("Stopped");
    matches!(difference.part, "status" | "revised")
        && stopped(&difference.ours)
        && !stopped(&difference.theirs)
        && among(cib)
}

/// An operation other than a monitor has a degraded result (190 or 191).
fn degraded(_: &Difference, cib: &Element) -> bool {
    fn among(of: &Element) -> bool {
        let is = matches!(of.get("rc-code"), Some("190" | "191"));
        (is && of.get("operation") != Some("monitor")) || of.children.iter().any(among)
    }
    among(cib)
}
