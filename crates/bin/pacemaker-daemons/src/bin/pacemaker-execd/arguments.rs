//! The command line.

use pcmk_daemon::{LOGFILE_OPTION, Program};

pub(crate) const PROGRAM: Program = Program {
    name: crate::DAEMON,
    purpose: "The executor runs resource agents and alert agents on this node.",
    options: &[LOGFILE_OPTION],
    commands: &[],
    single_operand: false,
};

#[cfg(test)]
mod tests {
    use pcmk_daemon::{Arguments, Invocation};

    use super::*;

    #[test]
    fn options_are_those_of_the_reference() {
        let parsed = |line: &str| PROGRAM.parse(line.split(' ')).ok();
        assert_eq!(parsed("execd"), Some(Invocation::Serve(Arguments::default())));
        let Some(Invocation::Serve(args)) = parsed("execd -VV -l /a --logfile=/b") else {
            panic!("the daemon does not run")
        };
        assert_eq!(args.logs.verbosity, 2);
        assert_eq!(args.logs.log_files, ["/a", "/b"]);
        assert_eq!(parsed("execd -?"), Some(Invocation::Print(PROGRAM.help(), None)));
        assert_eq!(
            parsed("execd --version"),
            Some(Invocation::Print(pcmk_daemon::version(), None))
        );
        assert!(parsed("execd --bogus").is_none() && parsed("execd file").is_none());
    }
}
