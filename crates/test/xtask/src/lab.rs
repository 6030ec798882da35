//! `cargo xtask lab`: builds the lab and hands the arguments on. Where our own
//! programs are asked for, it lays them out first and says where they are.

use crate::bench;
use crate::dist::{self, Profile};
use crate::package::{self, Format};
use crate::run::{Failure, hand_over};
use crate::workspace::Workspace;

/// Where tests find the tree that `dist` laid out.
pub(crate) const DIST_VARIABLE: &str = "SYSTOLE_DIST";

/// `cargo xtask lab ARGUMENTS`; ends with the lab's exit status, which for `exec`
/// is that of the command in the node.
///
/// # Errors
/// When our programs do not build, or the lab cannot be started.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    if let Some((_, options)) = args.split_first().filter(|(name, _)| *name == "bench") {
        return hand_over(bench::cluster_command(workspace)?.args(options));
    }
    let mut command = workspace.cargo();
    command.args(["run", "--locked", "--package", "lab", "--bin", "lab", "--"]).args(args);
    if wants_ours(args) && args.windows(2).any(|pair| pair == ["--kind", "libvirt"]) {
        command.arg("--packages").arg(package::build_for_tests(workspace, Format::Deb)?);
    } else if wants_ours(args) {
        command.arg("--dist").arg(dist::build_and_lay_out(workspace, Profile::Dev, &["lab"])?);
    }
    hand_over(&mut command)
}

/// Whether the arguments ask for our programs without saying where they are.
fn wants_ours(args: &[String]) -> bool {
    // A command that runs inside a node has arguments of its own.
    const MADE: [&str; 5] = ["up", "run", "dlm", "sbd", "demo"];
    let is_made = args.first().is_some_and(|word| MADE.contains(&word.as_str()));
    let names_a_mix = |pair: &&[String]| ["--mix", "--upgrade"].contains(&pair[0].as_str());
    let mut mixes = args.windows(2).filter(names_a_mix).map(|pair| &pair[1]);
    let is_given = args.iter().any(|word| word == "--dist" || word == "--packages");
    is_made && mixes.any(|mix| mix.contains("ours")) && !is_given
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn our_programs_are_laid_out_where_the_mix_names_them() {
        let wants =
            |line: &str| wants_ours(&line.split(' ').map(str::to_owned).collect::<Vec<String>>());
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
