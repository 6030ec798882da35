//! The command line.

use std::path::PathBuf;

use cli_help::Opt;
use pcmk_daemon::{Arguments, PrintCommand, Program};
use pcmk_types::options::Daemon;

/// The default directory of the CIB's files.
pub(crate) const CIB_ROOT: &str = "/var/lib/pacemaker/cib";

const OPTIONS: &[Opt] = &[
    Opt::new(
        "stand-alone",
        's',
        "Serve the local CIB without Corosync, and do not write changes to disk (for testing)",
    ),
    Opt::new("disk-writes", 'w', "Write changes to disk even with --stand-alone"),
    Opt::new("cib-root", 'r', "Keep the CIB files in DIR (default: /var/lib/pacemaker/cib)")
        .takes("DIR"),
    Opt::long_only(
        "settle",
        "Apply the journal to cib.xml in DIR and exit (default: the --cib-root directory)",
    )
    .takes("[DIR]"),
    Opt::new("quiet", 'q', ""),
];

/// The daemon's options and commands.
pub(crate) const PROGRAM: Program = Program {
    name: crate::based::DAEMON,
    purpose: "The CIB manager stores the cluster's configuration and status and replicates\n\
              them to all nodes.",
    options: OPTIONS,
    commands: &[PrintCommand {
        name: "metadata",
        help: "the CIB manager's cluster options, as XML",
        text: || Daemon::CibManager.metadata_at(pcmk_daemon::initial_feature_set()),
    }],
    single_operand: false,
};

/// The options of a daemon that serves clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ServeOptions {
    pub(crate) stand_alone: bool,
    pub(crate) disk_writes: bool,
    pub(crate) root: PathBuf,
    pub(crate) verbose: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    /// Apply the journal in this directory to `cib.xml`, and exit.
    Settle(PathBuf),
    Serve(ServeOptions),
}

impl Command {
    pub(crate) fn new(args: &Arguments) -> Self {
        let root = args.value("cib-root").map_or_else(|| PathBuf::from(CIB_ROOT), PathBuf::from);
        if args.has("settle") {
            return Self::Settle(args.value("settle").map_or(root, PathBuf::from));
        }
        let stand_alone = args.has("stand-alone");
        let disk_writes = args.has("disk-writes") || !stand_alone;
        Self::Serve(ServeOptions { stand_alone, disk_writes, root, verbose: args.logs.verbosity })
    }
}

#[cfg(test)]
mod tests {
    use pcmk_daemon::Invocation;

    use super::*;

    fn parsed(line: &str) -> Option<Invocation> {
        PROGRAM.parse(["based"].into_iter().chain(line.split_whitespace())).ok()
    }

    fn command(line: &str) -> Command {
        let Some(Invocation::Serve(args)) = parsed(line) else { panic!("{line}: does not run") };
        Command::new(&args)
    }

    #[test]
    fn options_are_those_of_the_reference() {
        let run = |stand_alone, disk_writes, root: &str, verbose| {
            Command::Serve(ServeOptions { stand_alone, disk_writes, root: root.into(), verbose })
        };
        assert_eq!(command(""), run(false, true, CIB_ROOT, 0));
        assert_eq!(command("-s -r /x -qQ"), run(true, false, "/x", 0));
        assert_eq!(command("-sw --cib-root=/x -VV"), run(true, true, "/x", 2));
        assert_eq!(command("-ws"), run(true, true, CIB_ROOT, 0));
        let metadata = Some(Invocation::Print(
            Daemon::CibManager.metadata_at(pcmk_daemon::initial_feature_set()),
            None,
        ));
        assert_eq!(parsed("metadata"), metadata);
        assert_eq!(parsed("-V METADATA"), metadata);
        assert_eq!(parsed("-?"), Some(Invocation::Print(PROGRAM.help(), None)));
        assert_eq!(command("--settle"), Command::Settle(CIB_ROOT.into()));
        assert_eq!(command("--settle -r /x"), Command::Settle("/x".into()));
        assert_eq!(command("--settle=/y -r /x"), Command::Settle("/y".into()));
        assert!(parsed("--bogus").is_none() && parsed("file").is_none());
    }
}
