//! The areas that `cargo xtask test --long AREA` selects.

/// Each area with its patterns. A test belongs to an area if its name contains one of them.
const AREAS: &[(&str, &[&str])] = &[
    ("attributes", &["attr"]),
    ("cib", &["cib", "based", "schema", "compare xml::", "writers"]),
    ("cib-disk", &["cib_disk::"]),
    ("controller", &["controller", "controld", "whole", "clocks::", "strangers::"]),
    ("databases", &["databases::"]),
    ("executor", &["exec", "agent", "host ", "recorder ", "units::"]),
    ("fencing", &["fenc", "power::"]),
    ("harness", &["cleanup::", "faults::", "host_mounts::", "mix::", "scenarios::", "miniature"]),
    ("inspection", &["inspect::", "diagnosis", "forecast::", "incidents", "queries::"]),
    ("libvirt", &["libvirt::"]),
    ("routine", &["routine::", "secrets::"]),
    (
        "membership",
        &[
            "corosync",
            "totem",
            "knet",
            "membership",
            "quorum",
            "qb-ipc",
            "lab ours::",
            "clients::",
            "dlm::",
            "fast_failover::",
            "keys::",
            "link::",
            "storm::",
        ],
    ),
    (
        "packaging",
        &[
            "dist ",
            "full::",
            "guides::",
            "packages::",
            "repository::",
            "companions::",
            "aarch64::",
            "rustdoc",
        ],
    ),
    ("remote", &["remote"]),
    ("scheduler", &["sched", "transition", "claim model"]),
    ("supervisor", &["supervisor", "pacemakerd"]),
    ("tools", &["tools", "beside", "status ", "pcs", "console::", "days::", "live::", "monitor::"]),
    ("upgrade", &["upgrade::", "released::", "swap::", "debian11::"]),
];

pub(super) fn names() -> Vec<&'static str> {
    AREAS.iter().map(|(name, _)| *name).collect()
}

/// The patterns of a comma-separated list of areas. A word that is not an area is a pattern
/// itself, so part of a test's name selects that test.
pub(super) fn patterns(list: &str) -> Vec<String> {
    let of_word = |word: &str| match AREAS.iter().find(|(name, _)| *name == word) {
        Some((_, patterns)) => patterns.iter().map(|pattern| (*pattern).to_owned()).collect(),
        None => vec![word.to_owned()],
    };
    list.split(',').flat_map(of_word).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn areas_expand_and_other_words_stay() {
        assert_eq!(patterns("fencing,two_nodes"), ["fenc", "power::", "two_nodes"]);
    }

    #[test]
    fn package_and_module_names_put_a_test_in_its_area() {
        for (test, expected) in [
            ("attrd tests::a", &["attributes"][..]),
            ("controld tests::a", &["controller"]),
            ("execd tests::a", &["executor"]),
            ("fenced tests::a", &["fencing"]),
            ("compare agents::cases::a", &["executor"]),
            ("compare xml::trees::a", &["cib"]),
            ("compare-live cib_manager::shells::all_lines_of_pcs_and_crmsh", &["cib", "tools"]),
            ("sim cib_disk::mutants::a", &["cib", "cib-disk"]),
            ("pacemaker-daemons execd::real::a", &["executor"]),
            ("compare-live fencer::same::a", &["fencing"]),
        ] {
            let selects = |area: &&str| patterns(area).iter().any(|part| test.contains(part));
            assert_eq!(names().into_iter().filter(selects).collect::<Vec<_>>(), expected, "{test}");
        }
    }
}
