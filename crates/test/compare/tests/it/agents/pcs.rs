//! pcs accepts Systole's agents. Their metadata follows its OCF 1.1 schema, and it creates
//! resources whose parameters the agents validate.

use std::process::{Command, Output};

use compare::agents::{Side, set_up_sandbox};
use nix::mount::{MsFlags, mount};
use testkit::isolated;

const CIB: &str = "<cib crm_feature_set=\"3.16.1\" validate-with=\"pacemaker-3.9\" epoch=\"1\" \
    num_updates=\"0\" admin_epoch=\"0\"><configuration><crm_config/><nodes/><resources/>\
    <constraints/></configuration><status/></cib>";

fn create_resources_with_pcs() {
    set_up_sandbox();
    let (ours, theirs) = (Side::Ours.agents(), Side::Theirs.agents());
    let none = None::<&str>;
    mount(Some(&ours), &theirs, none, MsFlags::MS_BIND, none).expect("mounted");
    std::fs::write("/tmp/cib.xml", CIB).expect("written");
    let pcs = |line: &str| -> Output {
        let mut command = Command::new("pcs");
        command.args(line.split(' ')).env("HOME", "/tmp").env("LC_ALL", "C.UTF-8");
        command.output().expect("pcs runs")
    };
    let described = pcs("resource describe ocf:pacemaker:ping --full");
    let text = String::from_utf8_lossy(&described.stdout);
    assert!(text.contains("host_list (required)"), "{described:?}");
    assert!(text.contains("Default operations:"), "{described:?}");
    let create = "-f /tmp/cib.xml resource create";
    for (line, succeeds) in [
        ("d ocf:pacemaker:Dummy fake=1 --agent-validation", true),
        ("c ocf:pacemaker:HealthCPU red_limit=5 --agent-validation", true),
        ("s ocf:pacemaker:SysInfo --agent-validation", true),
        ("e ocf:pacemaker:HealthCPU red_limit=many --agent-validation", false),
        ("p ocf:pacemaker:ping", false),
    ] {
        let output = pcs(&format!("{create} {line}"));
        assert_eq!(output.status.success(), succeeds, "{line}: {output:?}");
    }
    let cib = std::fs::read_to_string("/tmp/cib.xml").expect("readable");
    assert!(cib.contains("name=\"reload-agent\"") && !cib.contains("id=\"e\""), "{cib}");
}

#[test]
fn pcs_creates_resources_of_our_agents() {
    isolated(create_resources_with_pcs);
}

#[test]
fn metadata_follow_the_schema_of_pcs() {
    for entry in std::fs::read_dir(Side::Ours.agents()).expect("agents").flatten() {
        if entry.file_name().to_string_lossy().starts_with('.') {
            continue;
        }
        let mut agent = Command::new(entry.path());
        let metadata = agent.arg("meta-data").env("OCF_ROOT", "/usr/lib/ocf").output();
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        std::fs::write(&file, metadata.expect("it runs").stdout).expect("written");
        let mut xmllint = Command::new("xmllint");
        xmllint.args(["--noout", "--relaxng", "/usr/share/pcs/data/ocf-1.1.rng"]).arg(file.path());
        let result = xmllint.output().expect("xmllint runs");
        assert!(result.status.success(), "{result:?}");
    }
}
