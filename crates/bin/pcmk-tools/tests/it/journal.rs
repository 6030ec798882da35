//! Runs the tools on a `cib.xml` whose journal a killed CIB manager has left behind.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use cib_store::journal::{self, Base, Header, Payload, Record};
use cib_store::{names, text};
use ha_xml::Document;
use ha_xml::patchset::Version;
use host::files::StateDirectory;
use sansio::edge::FileStep;

const CIB: &str = r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="4" num_updates="0" admin_epoch="0"><configuration><crm_config><cluster_property_set id="o"><nvpair id="o-a" name="color" value="blue"/></cluster_property_set></crm_config><nodes/><resources/><constraints/></configuration></cib>"#;

struct Scratch(PathBuf);

impl Scratch {
    /// The option `color` is blue in `cib.xml`, and the journal changes it to red.
    fn new(name: &str) -> Self {
        let path = std::env::temp_dir().join(format!("tools-{name}-{}", std::process::id()));
        fs::create_dir(&path).expect("a new directory");
        let scratch = Self(path);
        let file = text::base_text(&Document::parse(CIB.as_bytes()).expect("XML"));
        scratch.write(names::XML, &file.text);
        scratch.write(names::SIG, file.digest.as_bytes());
        let digest = text::read(Some(&file.text), None).expect("usable").digest;
        let base = Base { digest, number: 0 };
        let (mut bytes, check) =
            journal::encode_header(&Header { id: [1; 16], base, version: file.version });
        let red = CIB.replace("epoch=\"4\"", "epoch=\"5\"").replace("blue", "red");
        let (before, after) = (file.version, Version([0, 5, 0]));
        let body = journal::encode_body(&Record {
            number: 1,
            before,
            after,
            payload: Payload::Whole(red),
        });
        journal::encode_record(&mut bytes, [1; 16], check, &body);
        scratch.write(names::JOURNAL, &bytes);
        scratch
    }

    fn write(&self, name: &str, bytes: &[u8]) {
        let path = self.0.join(name);
        fs::write(&path, bytes).expect("a file");
        fs::set_permissions(path, fs::Permissions::from_mode(0o600)).expect("mine");
    }

    fn xml(&self) -> PathBuf {
        self.0.join(names::XML)
    }

    fn has_journal(&self) -> bool {
        self.0.join(names::JOURNAL).exists()
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn tool(file: &Path, tool: &str, args: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_pcmk-tools"));
    command.arg0(tool).args(args).env("CIB_file", file).output().expect("it runs")
}

fn text_of(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

#[test]
fn tools_read_and_keep_the_journal_of_a_killed_daemon() {
    let lines: [(&str, &[&str]); 3] = [
        ("cibadmin", &["-Q"]),
        ("crm_attribute", &["-n", "color", "-G"]),
        ("cibadmin", &["-Q", "-A", "//nvpair"]),
    ];
    for (number, (name, args)) in lines.into_iter().enumerate() {
        let scratch = Scratch::new(&format!("seen-{number}"));
        let shown = tool(&scratch.xml(), name, args);
        assert!(shown.status.success() && text_of(&shown).contains("red"), "{}", text_of(&shown));
        assert!(!scratch.has_journal());
    }
    // The same through a symbolic link, and through a file option instead of `CIB_file`.
    let scratch = Scratch::new("link");
    let link = scratch.0.join("other");
    std::os::unix::fs::symlink(scratch.xml(), &link).expect("a link");
    assert!(text_of(&tool(&link, "cibadmin", &["-Q"])).contains("red"));
    let scratch = Scratch::new("named");
    let saved = scratch.0.join("saved");
    let (xml, saved) = (scratch.xml(), saved.display().to_string());
    tool(&xml, "crm_verify", &["-x", &xml.display().to_string(), "-S", &saved]);
    assert!(fs::read_to_string(saved).expect("written").contains("red"));
}

#[test]
fn editing_the_file_keeps_journaled_changes() {
    let scratch = Scratch::new("change");
    let done = tool(&scratch.xml(), "crm_attribute", &["-n", "size", "-v", "large"]);
    assert!(done.status.success(), "{}", text_of(&done));
    let text = fs::read_to_string(scratch.xml()).expect("it");
    assert!(text.contains("red") && text.contains("large") && !scratch.has_journal(), "{text}");
}

#[test]
fn while_the_daemon_runs_its_file_is_read_and_not_written() {
    let scratch = Scratch::new("busy");
    let daemon = StateDirectory::locked(&scratch.0);
    daemon.execute(&[FileStep::List { prefix: "cib".into() }]).expect("readable");
    let before = fs::read(scratch.xml()).expect("it");
    let shown = tool(&scratch.xml(), "cibadmin", &["-Q"]);
    assert!(text_of(&shown).contains("red"), "{}", text_of(&shown));
    let refused = tool(&scratch.xml(), "crm_attribute", &["-n", "size", "-v", "large"]);
    let message = text_of(&refused);
    assert!(
        !refused.status.success() && message.contains("in use by the running CIB"),
        "{message}"
    );
    assert_eq!(fs::read(scratch.xml()).expect("it"), before);
    assert!(scratch.has_journal());
}
