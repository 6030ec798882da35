//! The tools read the files of every release; see `tests/fixtures`.

use std::process::Command;

use compare::based::ScratchDir;
use testkit::fixture;

use crate::{OURS, run};

#[test]
fn a_saved_scheduler_input_of_each_release_is_simulated() {
    for release in testkit::RELEASES {
        println!("fixtures: {release}");
        let input = fixture(release).join("pengine/pe-input-2.bz2");
        let output =
            run(OURS, "crm_simulate", &["--simulate", "--xml-file", input.to_str().unwrap()]);
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "{output:?}");
        assert!(printed.contains("(ocf:pacemaker:Dummy):\t Started n1"), "{printed}");
    }
}

#[test]
fn a_cib_file_of_each_release_is_read_with_its_journal() {
    for release in testkit::RELEASES {
        println!("fixtures: {release}");
        let files = ScratchDir::new().unwrap();
        let copy = Command::new("cp")
            .arg("-rT")
            .arg(fixture(release).join("cib"))
            .arg(files.path())
            .status();
        assert!(copy.unwrap().success());
        let mut query = Command::new(OURS);
        query.args(["cibadmin", "--query", "--scope", "configuration"]);
        let output = query.env("CIB_file", files.path().join("cib.xml")).output().unwrap();
        let expected =
            std::fs::read_to_string(fixture(release).join("cib-configuration.xml")).unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), expected, "{output:?}");
    }
}
