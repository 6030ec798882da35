//! Runs Debian's `cibadmin` on a file. Needs the package pacemaker-cli-utils.

#![allow(clippy::disallowed_methods, reason = "a test's shell runs the judge")]

use std::path::PathBuf;
use std::process::Command;

use cib::{CallOptions, Operation};
use ha_xml::{Document, Form};

use crate::requests::Request;

/// The result of a request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) exit: i32,
    /// The output. For a refusal, it has only the elements that could not be created.
    pub(crate) output: String,
    /// The file afterwards.
    pub(crate) document: String,
}

/// A temporary directory with a CIB file.
pub(crate) struct Reference {
    folder: PathBuf,
}

impl Reference {
    pub(crate) fn new(name: &str, document: &str) -> Self {
        let folder = std::env::temp_dir().join(format!("cib-{}-{name}", std::process::id()));
        let _ = std::fs::remove_dir_all(&folder);
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join("cib.xml"), document).unwrap();
        Self { folder }
    }

    /// Executes a request. Returns `None` if the tool was killed by a signal.
    pub(crate) fn perform(&self, request: &Request) -> Option<Answer> {
        let mut command = Command::new("cibadmin");
        command.env("CIB_file", self.folder.join("cib.xml")).env_remove("CIB_user");
        command.args(arguments(request)).arg("--force");
        if let Some(input) = &request.input {
            let file = self.folder.join("input.xml");
            std::fs::write(&file, input.to_text(Form::FORMATTED)).unwrap();
            command.arg("-x").arg(file);
        }
        let output = command.output().expect("cibadmin: install pacemaker-cli-utils");
        let exit = output.status.code()?;
        let document = std::fs::read(self.folder.join("cib.xml")).unwrap();
        Some(Answer {
            exit,
            output: String::from_utf8_lossy(&output.stdout).into_owned(),
            document: String::from_utf8_lossy(&document).into_owned(),
        })
    }
}

impl Drop for Reference {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

pub(crate) fn arguments(request: &Request) -> Vec<String> {
    let operation = match request.operation {
        Operation::Query => "-Q",
        Operation::Create => "-C",
        Operation::Modify => "-M",
        Operation::Replace => "-R",
        Operation::Delete if request.options.contains(CallOptions::MULTIPLE) => "-d",
        Operation::Delete => "-D",
        Operation::Erase => "-E",
        Operation::Upgrade => "-u",
        Operation::Bump => "-B",
        Operation::ApplyPatch => "-P",
        other => panic!("{other:?} is no operation of cibadmin"),
    };
    let mut arguments = vec![operation.to_owned()];
    if let Some(section) = &request.section {
        let option = if request.options.contains(CallOptions::XPATH) { "-A" } else { "-o" };
        arguments.extend([option.to_owned(), section.clone()]);
    }
    let switches = [
        (CallOptions::CAN_CREATE, "-c"),
        (CallOptions::NO_CHILDREN, "-n"),
        (CallOptions::XPATH_ADDRESS, "-e"),
    ];
    for (option, switch) in switches {
        if request.options.contains(option) {
            arguments.push(switch.to_owned());
        }
    }
    arguments
}

/// The text that `cibadmin` prints for a reply.
pub(crate) fn printed(answer: &Document, request: &Request) -> String {
    if !request.options.contains(CallOptions::XPATH_ADDRESS) {
        return answer.to_text(Form::FORMATTED.escaped(ha_xml::Escaping::Legacy));
    }
    let root = answer.root();
    let paths: Vec<_> = if root.is("xpath-query") { root.elements().collect() } else { vec![root] };
    paths.into_iter().filter_map(|path| Some(format!("{}\n", path.xml_id()?))).collect()
}
