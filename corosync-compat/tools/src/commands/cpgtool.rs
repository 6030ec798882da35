//! `corosync-cpgtool`: process groups and their members.

use cli_help::{Opt, section};
use corosync_client::{Cfg, Cpg, CsError, IterationEntry, IterationScope};

use crate::getopt::{Found, Options};
use crate::output::{Exit, eprint, escape, print};

const USAGE: &str = "\
Usage: corosync-cpgtool [-d CHARACTER] [-e] [-n]

List the cluster's closed process groups (CPG) and their members.
";

const OPTIONS: &[Opt] = &[
    Opt::letter_only('d', "Print one line per member, with CHARACTER between the fields")
        .takes("CHARACTER"),
    Opt::letter_only('e', "Print group names as raw bytes, without escaping"),
    Opt::letter_only('n', "Print only the group names"),
    Opt::letter_only('h', "Print this help and exit"),
];

#[derive(Default)]
struct Args {
    delimiter: Option<u8>,
    raw: bool,
    names_only: bool,
}

pub fn main(arguments: Vec<Vec<u8>>) -> Exit {
    match parse(arguments) {
        Ok(args) => run(&args),
        Err(exit) => exit,
    }
}

fn parse(arguments: Vec<Vec<u8>>) -> Result<Args, Exit> {
    let mut args = Args::default();
    let mut options = Options::new(&[OPTIONS], arguments);
    while let Some(found) = options.next() {
        match found {
            Found::Option('d', text) => args.delimiter = text.first().copied().or(args.delimiter),
            Found::Option('n', _) => args.names_only = true,
            Found::Option('e', _) => args.raw = true,
            Found::Option('h', _) => {
                print(USAGE);
                print(section("Options", OPTIONS));
                return Err(Exit::Success);
            }
            Found::Option(..) | Found::Invalid => return Err(Exit::Failure),
        }
    }
    Ok(args)
}

fn run(args: &Args) -> Exit {
    let mut cpg = match Cpg::open() {
        Ok(cpg) => cpg,
        Err(e) => {
            eprint(format!("Could not initialize corosync cpg API error {}\n", e.code()));
            return Exit::Failure;
        }
    };
    let mut cfg = match Cfg::open() {
        Ok(cfg) => cfg,
        Err(e) => {
            eprint(format!("Could not initialize corosync configuration API error {}\n", e.code()));
            return Exit::Failure;
        }
    };
    let scope = if args.names_only { IterationScope::Names } else { IterationScope::All };
    let handle = match cpg.begin_iteration(scope) {
        Ok(handle) => handle,
        Err(e) => {
            eprint(format!("Cannot initialize cpg iterator error {}\n", e.code()));
            return Exit::Failure;
        }
    };
    let end = if args.names_only {
        print_names(args, &mut cpg, handle);
        CsError::NO_SECTIONS
    } else {
        print_members(args, &mut cpg, handle, &mut cfg)
    };
    if end != CsError::NO_SECTIONS {
        eprint(format!("cpg iteration error {}\n", end.code()));
        return Exit::Failure;
    }
    // If this fails, the daemon frees the iterator when the connection closes.
    let _ = cpg.end_iteration(handle);
    Exit::Success
}

fn print_names(args: &Args, cpg: &mut Cpg, handle: u64) {
    while let Ok(member) = cpg.iterate(handle) {
        print(name_of(args, member.group.bytes()));
        print([args.delimiter.unwrap_or(b'\n')]);
    }
    if args.delimiter.is_some() {
        print("\n");
    }
}

/// Returns the error that ended the iteration, which is normally `NO_SECTIONS`.
fn print_members(args: &Args, cpg: &mut Cpg, handle: u64, cfg: &mut Cfg) -> CsError {
    match args.delimiter {
        Some(d) => print([b"GRP_NAME", &[d][..], b"PID", &[d], b"NODEID\n"].concat()),
        None => print(format!("Group Name\t{:>10}\t{:>10}\n", "PID", "Node ID")),
    }
    let mut group = Vec::new();
    loop {
        let member = match cpg.iterate(handle) {
            Ok(member) => member,
            Err(end) => return end,
        };
        match args.delimiter {
            Some(d) => print(delimited(args, &member, d)),
            None => {
                if member.group.bytes() != group {
                    print(name_of(args, member.group.bytes()));
                    print("\n");
                    group = member.group.bytes().to_vec();
                }
                let (pid, node) = (member.pid, member.node.0);
                print(format!(
                    "\t\t{pid:>10}\t{node:>10} ({})\n",
                    super::addresses(cfg, node).unwrap_or_default()
                ));
            }
        }
    }
}

fn delimited(args: &Args, member: &IterationEntry, delimiter: u8) -> Vec<u8> {
    let mut line = name_of(args, member.group.bytes());
    for number in [member.pid, member.node.0] {
        line.push(delimiter);
        line.extend_from_slice(number.to_string().as_bytes());
    }
    line.push(b'\n');
    line
}

fn name_of(args: &Args, group: &[u8]) -> Vec<u8> {
    let mut name = Vec::new();
    match args.raw {
        true => name.extend_from_slice(group),
        false => escape(group, &mut name),
    }
    name
}
