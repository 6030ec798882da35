//! Builds the C client, and runs commands against Systole's services or upstream's daemon, each in
//! its own namespaces.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::OnceLock;

const HERE: &str = env!("CARGO_MANIFEST_DIR");

/// The compiled `talk.c`. It is built once per process.
pub(crate) fn talk() -> &'static Path {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    BUILT.get_or_init(|| {
        let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR"));
        let program = directory.join(format!("talk-{}", std::process::id()));
        let source = Path::new(HERE).join("tests/single_node/c/talk.c");
        let built = Command::new("gcc")
            .args(["-O1", "-o"])
            .args([&program, &source])
            .args(["-lcpg", "-lquorum", "-lvotequorum", "-lcfg"])
            .output()
            .expect("gcc is needed: apt install gcc");
        let needed = "needs libcpg-dev libquorum-dev libvotequorum-dev libcfg-dev";
        assert!(built.status.success(), "{needed}: {}", String::from_utf8_lossy(&built.stderr));
        program
    })
}

/// What a command printed, with its exit code in the last line.
pub(crate) fn transcript(output: &Output) -> String {
    let [stdout, errors] =
        [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    let mut lines: Vec<&str> = stdout.lines().filter(|line| !line.starts_with("Date:")).collect();
    // libcpg prints this while it waits for a busy daemon between the fragments of a message.
    let errors: Vec<&str> =
        errors.lines().filter(|line| !line.starts_with("sleep. counter=")).collect();
    // The order of stderr relative to stdout is undefined, so the lines are sorted.
    if !errors.is_empty() {
        lines.extend(errors);
        lines.sort_unstable();
    }
    format!("{}\nexit {:?}\n", lines.join("\n"), output.status.code())
}

/// Runs a command against Debian's daemon, which is started in new namespaces.
pub(crate) fn on_reference(command: &[&str]) -> String {
    let script = Path::new(HERE).join("tests/single_node/c/reference.sh");
    let output = Command::new("unshare")
        .args(["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "bash"])
        .arg(script)
        .args(command)
        .output()
        .expect("unshare is needed: apt install util-linux");
    assert_ne!(
        output.status.code(),
        Some(99),
        "the reference does not start (root? apt install corosync): {}",
        String::from_utf8_lossy(&output.stderr)
    );
    transcript(&output)
}

/// Runs a command against Systole's services.
pub(crate) fn on_ours(node: &compare::single_node::SingleNode, command: &[&str]) -> String {
    let mut run = node.command(command[0]);
    transcript(
        &run.args(&command[1..]).output().expect("nsenter is needed: apt install util-linux"),
    )
}

/// One node with one vote.
pub(crate) fn one_vote() -> services::votequorum::Config {
    let nodes = services::votequorum::NodeList { own_votes: 1, nodes: 1, votes: 1 };
    services::votequorum::Config { nodes: Some(nodes), ..services::votequorum::Config::default() }
}

/// Compares two transcripts and names the first line that differs.
pub(crate) fn assert_same(ours: &str, theirs: &str) {
    for (line, (our, their)) in ours.lines().zip(theirs.lines()).enumerate() {
        assert_eq!(our, their, "line {} of ours:\n{ours}\n--- and theirs:\n{theirs}", line + 1);
    }
    assert_eq!(ours.lines().count(), theirs.lines().count(), "{ours}\n--- and theirs:\n{theirs}");
}
