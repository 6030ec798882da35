//! `cargo xtask lab`: builds the lab and runs it with the given arguments. If they select Systole's
//! programs, it first builds an installation tree or packages and passes their path.

use crate::bench;
use crate::dist::{self, Profile};
use crate::package::{self, Format};
use crate::run::{Failure, run_and_forward_status};
use crate::workspace::Workspace;

/// The environment variable that gives tests the path of the installation tree.
pub(crate) const DIST_VARIABLE: &str = "SYSTOLE_DIST";

/// `cargo xtask lab ARGUMENTS`. Exits with the lab's status, which for `exec` is that of the
/// command on the node.
///
/// # Errors
/// When Systole does not build, or the lab cannot be started.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    if let Some((_, options)) = args.split_first().filter(|(name, _)| *name == "bench") {
        return run_and_forward_status(bench::cluster_command(workspace)?.args(options));
    }
    let mut command = workspace.cargo();
    command.args(["run", "--locked", "--package", "lab", "--bin", "lab", "--"]).args(args);
    if needs_systole_build(args) && args.windows(2).any(|pair| pair == ["--kind", "libvirt"]) {
        command.arg("--packages").arg(package::build_for_tests(workspace, Format::Deb)?);
    } else if needs_systole_build(args) {
        command.arg("--dist").arg(dist::build_and_lay_out(workspace, Profile::Dev, &["lab"])?);
    }
    run_and_forward_status(&mut command)
}

/// Whether the arguments select Systole's programs without `--dist` or `--packages`.
fn needs_systole_build(args: &[String]) -> bool {
    // Only these commands create a cluster. The arguments of `exec` belong to another program.
    const CLUSTER_COMMANDS: [&str; 5] = ["up", "run", "dlm", "sbd", "demo"];
    let creates_cluster =
        args.first().is_some_and(|word| CLUSTER_COMMANDS.contains(&word.as_str()));
    let names_a_mix = |pair: &&[String]| ["--mix", "--upgrade"].contains(&pair[0].as_str());
    let mut mixes = args.windows(2).filter(names_a_mix).map(|pair| &pair[1]);
    let has_path = args.iter().any(|word| word == "--dist" || word == "--packages");
    creates_cluster && mixes.any(|mix| mix.contains("ours")) && !has_path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn our_programs_are_laid_out_where_the_mix_names_them() {
        let wants = |line: &str| {
            needs_systole_build(&line.split(' ').map(str::to_owned).collect::<Vec<String>>())
        };
        assert!(wants("up 3 --mix n2=ours"));
        assert!(wants("run a.scn --mix n2:pacemaker-attrd=ours,n3=reference"));
        assert!(wants("dlm --mix ours"));
        assert!(wants("run a.scn --upgrade ours"));
        assert!(wants("run a.scn --mix reference --mix n2=ours"));
        assert!(wants("demo --mix ours"));
        assert!(!wants("up 3"));
        assert!(!wants("up 3 --mix reference"));
        assert!(!wants("up 3 --mix ours --dist /tmp/tree"));
        assert!(!wants("up 3 --kind libvirt --mix ours --packages /tmp/debs"));
        assert!(!wants("exec n1 tool --mix ours"));
    }
}
