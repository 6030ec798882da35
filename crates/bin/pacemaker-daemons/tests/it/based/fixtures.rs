//! The daemon opens the CIB files and the journal of every release; see `tests/fixtures`.

use std::fs;
use std::process::Command;

use compare::based::{Based, Mode, ScratchDir, Setup};
use testkit::fixture;

#[test]
fn the_cib_and_journal_of_each_release_open_with_every_acknowledged_change() {
    for release in testkit::RELEASES {
        println!("fixtures: {release}");
        let expected = fs::read_to_string(fixture(release).join("cib-configuration.xml")).unwrap();
        let on_disk = fs::read_to_string(fixture(release).join("cib/cib.xml")).unwrap();
        assert!(expected.contains("journalled") && !on_disk.contains("journalled"));

        let files = ScratchDir::new().unwrap();
        let copy = Command::new("cp")
            .arg("-rT")
            .arg(fixture(release).join("cib"))
            .arg(files.path())
            .status();
        assert!(copy.unwrap().success());
        let mut setup = Setup::reference(Mode::StandAlone, files.path());
        setup.program = env!("CARGO_BIN_EXE_pacemaker-based").into();
        let based = Based::start(&setup).unwrap();

        let mut query = based.command("/usr/sbin/cibadmin");
        let output =
            query.args(["--query", "--local", "--scope", "configuration"]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        assert_eq!(String::from_utf8_lossy(&output.stdout).trim(), expected.trim());
        let names = fs::read_dir(files.path()).unwrap().map(|entry| entry.unwrap().file_name());
        let set_aside: Vec<_> =
            names.filter(|name| name.to_string_lossy().contains("auto")).collect();
        assert!(set_aside.is_empty(), "files were rejected: {set_aside:?}");
    }
}
