//! The known differences between the output of Pacemaker 2.1.9 and that of Debian's 2.1.5.
//!
//! Systole follows 2.1.9 (`docs/spec/status.md`, with tests in `pcmk-tools`). Each rule here
//! removes the effect of one upstream change, identified by its commit, from both outputs. Any
//! remaining difference is Systole's.

use super::ToolOutput;

/// The highest feature set that 2.1.5 supports.
const DEBIAN_FEATURE_SET: [u32; 3] = [3, 16, 1];

/// What the tools print for a file that is not a valid CIB.
const UNREADABLE: &str = "Could not connect to the CIB: ";

/// The cases that the scheduler of 2.1.9 interprets differently, each with the upstream commit.
const CHANGED_CASES: [(&str, &str); 4] = [
    // An expired failure does not block the resource.
    ("expired-stop-1", "27361e775c"),
    // A failed operation is not pending.
    ("leftover-pending-monitor", "5e59653bfb"),
    // A node that stays pending for too long is fenced.
    ("node-pending-timeout", "b1947fea3e"),
    // A node whose name is not known yet is pending.
    ("pending-node-no-uname", "00dd1989fd"),
];

/// Converts a CIB to the form that 2.1.5 understands. Since 1950cab269, `in_ccm` and `crmd` are
/// timestamps.
pub(super) fn to_legacy_cib(input: &str) -> String {
    let mut parts = input.split("<node_state ");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        let (tag, rest) = part.split_at(part.find('>').unwrap_or(part.len()));
        let tag = replace_timestamp(tag, "in_ccm", ["false", "true"]);
        text + "<node_state " + &replace_timestamp(&tag, "crmd", ["offline", "online"]) + rest
    })
}

/// Replaces a timestamp in `attribute` with `never` if it is 0, and with `since` otherwise.
fn replace_timestamp(tag: &str, attribute: &str, [never, since]: [&str; 2]) -> String {
    let name = format!("{attribute}=\"");
    let Some((before, rest)) = tag.split_once(&name) else { return tag.to_owned() };
    let (value, after) = rest.split_once('"').unwrap_or((rest, ""));
    let word = match value.parse::<u64>() {
        Ok(0) => never,
        Ok(_) => since,
        Err(_) => value,
    };
    format!("{before}{name}{word}\"{after}")
}

/// Whether upstream's changes explain all differences between Systole's output and Debian's, which
/// are given in that order.
pub(super) fn explains_difference(outputs: &[ToolOutput; 2], input: &str, case: &str) -> bool {
    let [Some(ours), Some(theirs)] = outputs else { return false };
    // Upstream exits with 0 after printing a warning for monitoring software, which expects 1.
    if ours[0].starts_with("CLUSTER WARN: ") {
        let is_same = ours[0] == theirs[0] || CHANGED_CASES.iter().any(|(name, _)| *name == case);
        return is_same && ours[2] == "Some(1)";
    }
    // Upstream's crm_mon also exits with 0 if it cannot read the file.
    let is_unreadable =
        |outputs: &[String; 4]| outputs[..2].iter().any(|text| text.contains(UNREADABLE));
    if is_unreadable(theirs) && theirs[2] == "Some(0)" {
        return is_unreadable(ours) && ours[2] != "Some(0)";
    }
    // 2.1.5 refuses to write a CIB with a newer feature set (281e375625 and later raise it).
    let is_refused = ["Protocol violated", "Protocol not supported"]
        .iter()
        .any(|why| theirs[0].contains(why) || theirs[1].contains(why));
    if is_refused && feature_set(input) > DEBIAN_FEATURE_SET {
        return ours[2] == "Some(0)";
    }
    if CHANGED_CASES.iter().any(|(name, _)| *name == case) {
        return ours[2] == theirs[2];
    }
    let normalize_all =
        |outputs: &[String; 4]| outputs.clone().map(|text| normalize(&to_legacy_cib(&text), input));
    normalize_all(ours) == normalize_all(theirs)
}

/// Whether Systole's output only adds the groups, clones and bundles that upstream hides, or lists
/// as stopped, while an unmanaged member is active on an offline node (fixed by e1e330d6db in
/// 3.0.1). `status` returns Systole's XML status of the input.
pub(super) fn shows_offline_members(
    outputs: &[ToolOutput; 2],
    input: &str,
    status: impl FnOnce() -> String,
) -> bool {
    let [Some(ours), Some(theirs)] = outputs else { return false };
    let adds_only = |at: usize| {
        let [ours, theirs] = [ours, theirs]
            .map(|outputs| normalize(&to_legacy_cib(&outputs[at]), input).replace('<', "\n<"));
        let reports_inactive = |line: &str| {
            [
                "Stopped: [",
                "No active resources",
                "No resources",
                " is NOT running",
                "\t Stopped",
                " role=\"Stopped\"",
                " resources_running=",
            ]
            .iter()
            .any(|prefix| line.contains(prefix))
        };
        let mut ours = ours.lines().map(str::trim);
        let theirs = theirs.lines().map(str::trim);
        theirs.filter(|line| !line.is_empty() && !reports_inactive(line)).all(|line| {
            // HTML items and lists close at other places when lines are added or removed.
            ["<li>", "</li>", "</ul>"].contains(&line) || ours.any(|own| own == line)
        })
    };
    ours[2..] == theirs[2..] && adds_only(0) && adds_only(1) && has_offline_member(&status())
}

/// Whether an XML status has an unmanaged resource on an offline node inside another resource.
fn has_offline_member(status: &str) -> bool {
    let mut is_unmanaged_member = false;
    status.lines().any(|line| {
        if line.trim_start().starts_with("<resource ") {
            // A top-level resource is indented by four spaces, and a member by more.
            is_unmanaged_member = line.starts_with("      ") && line.contains(" managed=\"false\"");
        }
        is_unmanaged_member && line.contains(" cached=\"false\"")
    })
}

fn feature_set(input: &str) -> [u32; 3] {
    let set = input.split_once("crm_feature_set=\"").map_or("", |(_, rest)| rest);
    let set = set.split('"').next().unwrap_or_default();
    let mut numbers = set.split('.').map(|number| number.parse().unwrap_or(0));
    [(); 3].map(|()| numbers.next().unwrap_or(0))
}

fn normalize(text: &str, input: &str) -> String {
    let mut text = text.to_owned();
    for (old, new) in [
        // 6d44208906: intervals are printed in the largest whole unit.
        (" 1000ms-interval", " 1s-interval"),
        (" 60s-interval", " 1m-interval"),
        (" 60m-interval", " 1h-interval"),
        // 87ad7d1da5, 104abca63c: maintenance is distinguished from unmanaged.
        ("(maintenance", "(unmanaged"),
        (", maintenance", ", unmanaged"),
        // All resource types list their flags in the same order.
        ("(unmanaged, disabled)", "(disabled, unmanaged)"),
        // 585f084127: no feature set is shown for nodes that are leaving.
        (", feature set <3.15.1", ""),
        (" feature_set=\"&lt;3.15.1\"", ""),
        // e16cd63d54: a ticket's name is followed by a tab alone.
        (":\tgranted", "\tgranted"),
        (":\trevoked", "\trevoked"),
        (": granted", "\tgranted"),
        (": revoked", "\trevoked"),
        // The warning about a CIB with schema validation disabled is worded differently.
        (
            "disabled (enabling is encouraged and prevents common misconfigurations)",
            "disabled (support for validate-with set to \"none\" is deprecated and will be removed \
             in a future release)",
        ),
        // The second sentence of the warning about a ban has a period.
        ("with an appropriate tool.\n", "with an appropriate tool\n"),
        // The XML output includes the version.
        ("<crm_mon version=\"2.1.9\">", "<crm_mon version=\"2.1.5\">"),
        // Reasons are escaped once.
        ("&amp;lt;", "&lt;"),
        ("&amp;gt;", "&gt;"),
    ] {
        text = text.replace(old, new);
    }
    // b181294803: a missing closing parenthesis is added.
    text = without_numbers(&text, "(connectivity is degraded -- expected ")
        .replace("expected )", "expected ");
    // 905dda99aa: a bundle is active where its containers are.
    text = without_numbers(&text, " not moved: active in ");
    // 2a2aeb4d03: descriptions are shown for all resources, in parentheses.
    for rest in input.split(" description=\"").skip(1) {
        let description = rest.split('"').next().unwrap_or_default();
        if !description.is_empty() {
            text = text.replace(&format!(" ({description})"), "");
            text = text.replace(&format!(" {description}\n"), "\n");
        }
    }
    // 4c93005a14: old history entries without an operation key are distinguished.
    if !input.contains(" operation_key=") {
        text = without_failures(&text);
    }
    sort_locations(&text)
}

/// Removes the digits that follow each occurrence of `prefix`.
fn without_numbers(text: &str, prefix: &str) -> String {
    let mut parts = text.split(prefix);
    let first = parts.next().unwrap_or_default().to_owned();
    let cut = |part: &str| part.trim_start_matches(|c: char| c.is_ascii_digit()).to_owned();
    parts.fold(first, |text, part| text + prefix + &cut(part))
}

/// Removes the failed actions from text, HTML or XML output.
fn without_failures(text: &str) -> String {
    let text = text.replace("<li>", "\n<li>").replace("</ul>", "\n</ul>");
    let is_failure = |line: &str| {
        [" could not be executed (", " returned '", ", status='", "<failure "]
            .iter()
            .any(|mark| line.contains(mark))
    };
    let lines = text.lines().filter(|line| !line.trim().is_empty() && !is_failure(line));
    lines.flat_map(|line| [line, "\n"]).collect()
}

/// Sorts the nodes of each location constraint, whose order changed in 9dfea5a36b, and removes log
/// lines.
fn sort_locations(text: &str) -> String {
    let is_not_log = |line: &&str| {
        !line.starts_with("(log_assertion_as)") && !line.contains("; the newest supported is")
    };
    let mut lines: Vec<&str> = text.lines().filter(is_not_log).collect();
    lines
        .chunk_by_mut(|one, next| {
            location_id(one).is_some() && location_id(one) == location_id(next)
        })
        .for_each(<[&str]>::sort_unstable);
    lines.join("\n")
}

/// The ID of the location constraint, if the line shows its score on one node.
fn location_id(line: &str) -> Option<&str> {
    let after =
        |mark: &str, end: char| line.split_once(mark).and_then(|(_, rest)| rest.split(end).next());
    if line.contains("<ban ") || line.contains("<rsc_location node=") {
        return after(" id=\"", '"');
    }
    if line.contains("\tprevents ") {
        return line.split('\t').next();
    }
    if line.contains("* Node ") && line.contains("(score=") { after(" id=", ',') } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn output(out: &str, err: &str, code: i32) -> ToolOutput {
        Some([out.to_owned(), err.to_owned(), format!("Some({code})"), String::new()])
    }

    fn explains(ours: &str, theirs: &str, input: &str) -> bool {
        explains_difference(&[output(ours, "", 0), output(theirs, "", 0)], input, "case")
    }

    #[test]
    fn changes_of_the_reference_explain_and_nothing_else_does() {
        let keyed = "<op operation_key=\"a\"/>";
        assert!(explains("a 1m-interval b", "a 60s-interval b", keyed));
        assert!(explains("x (maintenance)", "x (unmanaged)", keyed));
        assert!(!explains("x (disabled)", "x (unmanaged)", keyed));
        let described = "<group description=\"my own\" operation_key=\"a\"/>";
        assert!(explains("g (my own):\nx", "g:\nx", described));
        let (one, two) = ("r\tprevents a from running on 1\n", "r\tprevents a from running on 2\n");
        assert!(explains(&format!("{one}{two}"), &format!("{two}{one}"), keyed));
        assert!(!explains(one, two, keyed));
        let degraded = "(connectivity is degraded -- expected 200";
        assert!(explains(&format!("{degraded})</span>"), &format!("{degraded}</span>"), keyed));
        assert!(explains("b not moved: active in 3 x", "b not moved: active in 6 x", keyed));
        let failed = "* a probe on b could not be executed (Error)\n";
        assert!(explains(failed, "", "") && !explains(failed, "", keyed));
    }

    #[test]
    fn a_warning_must_have_status_1() {
        let warning = "CLUSTER WARN: No DC\n";
        assert!(explains_difference(&[output(warning, "", 1), output(warning, "", 0)], "", "case"));
        assert!(!explains_difference(
            &[output(warning, "", 1), output("CLUSTER OK", "", 0)],
            "",
            "case"
        ));
    }

    #[test]
    fn a_file_that_neither_side_reads_must_be_a_failure() {
        let theirs = output("", UNREADABLE, 0);
        assert!(explains_difference(&[output("", UNREADABLE, 78), theirs.clone()], "", "case"));
        assert!(!explains_difference(&[output("status", "", 0), theirs], "", "case"));
    }

    #[test]
    fn groups_may_be_added_only_for_unmanaged_members_on_offline_nodes() {
        let member = "      <resource managed=\"false\">\n        <node cached=\"false\"/>\n";
        let added = [output("a\ngroup\nb\n", "", 0), output("a\nb\n", "", 0)];
        assert!(shows_offline_members(&added, "", || member.to_owned()));
        assert!(!shows_offline_members(&added, "", || member[2..].to_owned()));
        let lost = [output("a\ngroup\n", "", 0), output("a\nb\n", "", 0)];
        assert!(!shows_offline_members(&lost, "", || member.to_owned()));
    }

    #[test]
    fn a_newer_cib_is_written_by_ours() {
        let theirs = output("", "crm_resource: Error performing operation: Protocol violated", 76);
        let newer = "<cib crm_feature_set=\"3.17.4\">";
        assert!(explains_difference(&[output("", "", 0), theirs.clone()], newer, "case"));
        assert!(!explains_difference(&[output("", "", 1), theirs.clone()], newer, "case"));
        assert!(!explains_difference(
            &[output("", "", 0), theirs],
            "<cib crm_feature_set=\"3.16.1\">",
            "case"
        ));
    }
    #[test]
    fn times_of_nodes_are_words_in_older_cibs() {
        let newer = "<node_state id=\"1\" in_ccm=\"1700000000\" crmd=\"0\"/><a crmd=\"0\"/>";
        let known = "<node_state id=\"1\" in_ccm=\"true\" crmd=\"offline\"/><a crmd=\"0\"/>";
        assert_eq!(to_legacy_cib(newer), known);
        assert_eq!(to_legacy_cib(known), known);
        assert_eq!(to_legacy_cib("<node_state crmd"), "<node_state crmd");
    }
}
