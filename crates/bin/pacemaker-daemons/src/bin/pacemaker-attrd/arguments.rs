//! The command line.

use cli_help::Opt;
use pcmk_daemon::{LOGFILE_OPTION, Program};

/// The long name of `-s`.
pub(crate) const STAND_ALONE: &str = "stand-alone";

pub(crate) const PROGRAM: Program = Program {
    name: crate::DAEMON,
    purpose: "The attribute manager shares transient node attributes among the nodes and\n\
              writes them to the CIB.",
    options: &[
        Opt::new(STAND_ALONE, 's', "Run without the CIB, as the invoking user (for testing)"),
        LOGFILE_OPTION,
    ],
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
        assert_eq!(parsed("attrd"), Some(Invocation::Serve(Arguments::default())));
        let Some(Invocation::Serve(args)) = parsed("attrd -sVV -l /a --logfile=/b") else {
            panic!("the daemon does not run")
        };
        assert_eq!((args.has(STAND_ALONE), args.logs.verbosity), (true, 2));
        assert_eq!(args.logs.log_files, ["/a", "/b"]);
        assert_eq!(parsed("attrd -$"), Some(Invocation::Print(pcmk_daemon::version(), None)));
        assert_eq!(parsed("attrd --help"), Some(Invocation::Print(PROGRAM.help(), None)));
        assert!(parsed("attrd metadata").is_none() && parsed("attrd --bogus").is_none());
    }
}
