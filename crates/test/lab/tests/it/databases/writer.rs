//! The client. It runs on the lab's switch, so it reaches both sides of a partition.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Stdio};

use super::acknowledgements::Acknowledgement;
use super::fixture::{DatabaseLab, network};

/// A running `writer.py`.
pub(super) struct Writer {
    process: Child,
    journal: PathBuf,
}

impl Writer {
    pub(super) fn start(lab: &DatabaseLab, database: &str) -> Self {
        let share = lab.inner().dir().share();
        let (script, journal) = (share.join("databases/writer.py"), share.join("acknowledged"));
        let nodes = lab.inner().spec().members.len().to_string();
        let words = ["/usr/bin/python3", script.to_str().unwrap(), database, &network(), &nodes];
        let mut command = lab.inner().command_on_switch(&words).unwrap();
        let output = File::options().create(true).append(true).open(&journal).unwrap();
        let process = command.stdin(Stdio::piped()).stdout(output).spawn().unwrap();
        Writer { process, journal }
    }

    /// Every write that has been acknowledged so far.
    pub(super) fn acknowledgements(&mut self) -> Vec<Acknowledgement> {
        assert_eq!(self.process.try_wait().unwrap(), None, "the writer has exited");
        let text = fs::read_to_string(&self.journal).unwrap();
        let complete_lines = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        complete_lines.map(Acknowledgement::parse).collect()
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        // `wait` first closes stdin, which makes the writer exit.
        let _ = self.process.wait();
    }
}
