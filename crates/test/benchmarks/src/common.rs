//! Helpers that several benchmarks of XML and the CIB share.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use nix::time::{ClockId, clock_gettime};

/// The CPU time of this process, which other load on the machine hardly affects.
pub(crate) fn cpu_time() -> Duration {
    let now = clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).expect("Linux has this clock");
    Duration::from(now)
}

/// Prints a Markdown row for a document of `size` bytes. `theirs` is upstream's value.
pub(crate) fn print_row(size: usize, what: &str, ours: f64, theirs: Option<f64>, unit: &str) {
    let (theirs, ratio) = match theirs {
        Some(theirs) => (format!("{theirs:.0} {unit}"), format!("{:.1}", theirs / ours)),
        None => ("-".to_owned(), "-".to_owned()),
    };
    println!("| {:.2} MB | {what} | {ours:.1} {unit} | {theirs} | {ratio} |", size as f64 / 1e6);
}

/// Compiles a C program that uses libxml2 and `libraries`. Returns `None` if that fails.
pub(crate) fn compile_reference(
    directory: &Path,
    source_text: &str,
    libraries: &[&str],
) -> Option<PathBuf> {
    let (source, program) = (directory.join("reference.c"), directory.join("reference"));
    std::fs::write(&source, source_text).expect("a writable directory");
    let mut cc = Command::new("cc");
    cc.args(["-O2", "-I/usr/include/libxml2", "-o"]).args([&program, &source]);
    let status = cc.args(libraries).arg("-lxml2").status();
    status.is_ok_and(|status| status.success()).then_some(program)
}

/// A CIB of about `kb` kilobytes that has only Dummy resources, named `r1` and up.
pub(crate) fn dummy_cib(kb: u64) -> String {
    let mut cib = String::from(
        "<cib crm_feature_set=\"3.16.1\" validate-with=\"pacemaker-3.9\" epoch=\"1\" num_updates=\"0\" \
         admin_epoch=\"0\"><configuration><crm_config/><nodes/><resources>",
    );
    let mut number = 0;
    while u64::try_from(cib.len()).is_ok_and(|len| len < kb * 1000) {
        number += 1;
        cib += &format!(
            "<primitive id=\"r{number}\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\">\
             <meta_attributes id=\"r{number}-m\"><nvpair id=\"r{number}-m-p\" name=\"priority\" \
             value=\"1\"/></meta_attributes></primitive>"
        );
    }
    cib + "</resources><constraints/></configuration></cib>"
}
