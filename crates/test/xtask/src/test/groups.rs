//! Divides the long tests into the groups that `cargo xtask qualify` runs one at a time. Unlike
//! areas, groups do not overlap.

/// The soak. Only its own group runs it.
pub(super) const SOAK_TEST: &str = "lab soak::two_hours";

const SOAK: &str = "soak";

/// The group of the tests that match no prefix.
const OTHER: &str = "long-other";

/// Each group with prefixes of test names. A test belongs to the group with the longest match.
const GROUPS: &[(&str, &[&str])] = &[
    ("long-campaigns", &["sim --stack "]),
    (
        "long-mutants",
        &[
            "sim --stack generated --mutants",
            "sim --stack miniature --mutants",
            "sim --stack remote --mutants",
            "sim --stack whole --mutants",
        ],
    ),
    ("long-simulator", &["sim "]),
    ("uptime", &["sim stacks::whole::generated::driver::uptime::"]),
    ("dist", &["dist "]),
    ("dist-reproducible", &["dist release_is_reproducible"]),
    (
        "lab-membership",
        &[
            "lab fast_failover::",
            "lab keys::",
            "lab knet::",
            "lab large_ring::",
            "lab link::",
            "lab membership::",
            "lab quorum_mixed::",
            "lab storm::",
        ],
    ),
    (
        "lab-daemons",
        &["lab attrd::", "lab cib::", "lab fenced::", "lab pacemakerd::", "lab schedulerd::"],
    ),
    ("lab-whole", &["lab whole::", "lab scenarios::"]),
    ("lab-mixed", &["lab swap::", "lab upgrade::", "lab debian11::"]),
    ("lab-tools", &["lab days::", "lab forecast::", "lab inspect::", "lab live::", "lab pcs::"]),
    ("lab-remote", &["lab remote::"]),
    ("lab-remote-upstream", &["lab remote::upstream_cluster::", "lab remote_cib::"]),
    ("lab-applications", &["lab companions::", "lab databases::"]),
    ("lab-routine", &["lab routine::"]),
    ("lab-routine-mixed", &["lab routine::routine_work_disturbs_nothing_beside_upstream"]),
    ("lab-other", &["lab "]),
    ("lab-releases", &["lab released::"]),
    ("lab-debian13", &["lab debian13::"]),
    ("lab-debian13-packages", &["lab debian13::packages_", "lab debian13::tools::"]),
    ("lab-packages", &["lab packages::", "lab node_packages::", "lab repository::"]),
    ("lab-cargo-install", &["lab packages::full_nodes_install_from"]),
    ("lab-guides", &["lab guides::"]),
    ("lab-aarch64", &["lab aarch64::"]),
    ("libvirt", &["lab libvirt::"]),
    ("libvirt-course", &["lab libvirt::course_on_systole"]),
    ("libvirt-course-upstream", &["lab libvirt::course_on_debians_stack"]),
];

pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    [OTHER].into_iter().chain(GROUPS.iter().map(|(name, _)| *name)).chain([SOAK])
}

/// The group of a long test.
pub(super) fn of(test: &str) -> &'static str {
    if test == SOAK_TEST {
        return SOAK;
    }
    GROUPS
        .iter()
        .flat_map(|&(name, prefixes)| prefixes.iter().map(move |&prefix| (name, prefix)))
        .filter(|&(_, prefix)| test.starts_with(prefix))
        .max_by_key(|&(_, prefix)| prefix.len())
        .map_or(OTHER, |(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_prefix_is_hidden_by_another_group() {
        for (name, prefixes) in GROUPS {
            for prefix in *prefixes {
                assert_eq!(of(prefix), *name, "{prefix}");
            }
        }
    }
}
