//! The command line.

use cli_help::Opt;
use pcmk_daemon::{Arguments, LOGFILE_OPTION, PrintCommand, Program};
use pcmk_types::options::Daemon;

pub(crate) const PROGRAM: Program = Program {
    name: crate::fenced::DAEMON,
    purpose: "The fencer runs fence agents and reports the results to the cluster.",
    options: &[
        Opt::new("stand-alone", 's', "Serve local clients without Corosync or a CIB (for testing)"),
        Opt::new("stand-alone-w-cpg", 'c', "Connect to Corosync, but not to the CIB (for testing)"),
        LOGFILE_OPTION,
    ],
    commands: &[PrintCommand {
        name: "metadata",
        help: "the parameters common to all fence devices, as XML",
        text: || Daemon::Fencer.metadata_at(pcmk_daemon::initial_feature_set()),
    }],
    single_operand: false,
};

/// The options that select what the fencer connects to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RunOptions {
    pub(crate) stand_alone: bool,
    pub(crate) without_cib: bool,
}

impl RunOptions {
    pub(crate) fn new(args: &Arguments) -> Self {
        Self { stand_alone: args.has("stand-alone"), without_cib: args.has("stand-alone-w-cpg") }
    }
}

#[cfg(test)]
mod tests {
    use pcmk_daemon::Invocation;

    use super::*;

    fn parsed(line: &str) -> Option<Invocation> {
        PROGRAM.parse(["fenced"].into_iter().chain(line.split_whitespace())).ok()
    }

    fn served(line: &str) -> Arguments {
        let Some(Invocation::Serve(args)) = parsed(line) else { panic!("{line}: does not run") };
        args
    }

    #[test]
    fn options_are_those_of_the_reference() {
        for (line, stand_alone, without_cib) in
            [("", false, false), ("-s", true, false), ("--stand-alone-w-cpg", false, true)]
        {
            assert_eq!(
                RunOptions::new(&served(line)),
                RunOptions { stand_alone, without_cib },
                "{line}"
            );
        }
        let logs = served("-s -VV -l /a").logs;
        assert_eq!((logs.verbosity, logs.log_files), (2, vec!["/a".to_owned()]));
        assert_eq!(
            parsed("metadata"),
            Some(Invocation::Print(
                Daemon::Fencer.metadata_at(pcmk_daemon::initial_feature_set()),
                None
            ))
        );
        assert_eq!(parsed("-?"), Some(Invocation::Print(PROGRAM.help(), None)));
        assert!(parsed("--bogus").is_none() && parsed("file").is_none());
    }
}
