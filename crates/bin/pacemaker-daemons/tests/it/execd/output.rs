//! How the output of a failing agent is logged and reported.

use compare::execd::ExecdSession;

use crate::execd::sandbox::{OURS, isolated, log_with};

#[test]
fn error_output_is_logged() {
    isolated(|| {
        let mut talk = ExecdSession::start(OURS);
        talk.run("register r ocf:testing:bad\nawait 1\nexec r start how=fails\nawait 1");
        let log = log_with("exited with status 1 (no disk)");
        let line = log.lines().find(|line| line.ends_with("] error output [ first\tline ]"));
        assert!(line.is_some_and(|line| line.contains("info: r_start_0[")), "{log}");
    });
}

#[test]
fn the_log_and_the_result_have_the_end_of_a_long_output() {
    isolated(|| {
        let mut talk = ExecdSession::start(OURS);
        let transcript =
            talk.run("register r ocf:testing:bad\nawait 1\nexec r start how=verbose\nawait 1");
        // 512 KiB of the 1,288,895 bytes, and the note about the cut.
        assert!(transcript.contains("rsc_output=\"524332 bytes\""), "{transcript}");
        let log = log_with("error output [ 200000 ]");
        assert!(log.contains("has 1288895 bytes; only the last 100 lines are logged"), "{log}");
        assert_eq!(log.matches("error output [ ").count(), 100);
    });
}
