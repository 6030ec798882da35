//! The program's use of the `--scratch` directory.

use std::process::Command;

#[test]
fn a_campaign_leaves_the_scratch_directory_as_it_was() {
    let directory = tempfile::tempdir().unwrap();
    // A campaign writes a file of the same name.
    let file = directory.path().join("case.xml");
    std::fs::write(&file, "earlier content").unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_sched-cases"))
        .args(["--ours", "/bin/true", "--reference", "/bin/true", "--seeds", "1", "--scratch"])
        .arg(directory.path())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "earlier content");
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 1);
}
