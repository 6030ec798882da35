//! `crm_simulate`: predicts the cluster's actions, and the status that results from them.
//!
//! The behaviour is that of Pacemaker 2.1.9. The simulation itself is in [`planner::simulation`].
//! This module parses the options, reads and saves the files, and prints the results.

mod args;
mod clock;
mod error;
mod inject;
mod input;
mod options;
mod printer;
mod profile;
mod sections;
mod simulate;
mod transcript;
mod validate;

use pcmk_types::codes::ExitCode;

use self::args::{Args, Command, Source};
use self::printer::Printer;
pub(crate) use self::validate::{InvalidCib, upgrade_and_validate, upgrade_queried};
use crate::print::print_error;
use crate::tool::{Invocation, Tool};

pub(crate) fn run(argv0: &str, argv: &[String]) -> ExitCode {
    let tool = Tool {
        argv0,
        name: "crm_simulate",
        operands: "",
        summary: "predict the cluster's actions without executing them",
        verbose_help: "Print errors found in the CIB, and number the actions in the DOT graph; \
                       repeat for more",
        groups: options::GROUPS,
        options: options::OPTIONS,
    };
    let Invocation { parsed, mut output } = match tool.start(argv) {
        Ok(started) => started,
        Err(code) => return code,
    };
    let args = match Args::parse(&parsed) {
        Ok(args) => args,
        Err(error) => return output.finish(tool.fail(ExitCode::USAGE, &error.to_string())),
    };
    choose_page_size(&args.source);
    let mut printer = Printer::new(&mut output, &args);
    let result = match args.command {
        Command::Simulate => simulate::run(&args, printer),
        Command::Profile { directory } => {
            profile::run(directory, &args, &mut printer);
            Ok(())
        }
    };
    if let Err(error) = result {
        print_error(&format!("{error}\n"));
        return output.finish(error.exit_code());
    }
    output.finish(ExitCode::OK)
}

/// Disables transparent huge pages unless the input is a large file. The allocator requests pages
/// of 2 MiB, which avoid thousands of page faults for a large cluster, but would double the memory
/// use for a small one.
fn choose_page_size(source: &Source) {
    let is_large = |path| std::fs::metadata(path).is_ok_and(|file| file.len() > 2 << 20);
    if !matches!(source, Source::File(path) if is_large(path)) {
        let _ = nix::sys::prctl::set_thp_disable(true);
    }
}
