//! `corosync-keygen`: writes a key of random bytes.

use std::fs::{File, OpenOptions, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;

use cli_help::{Opt, section};

use crate::getopt::{Found, Options};
use crate::numbers::parse_integer;
use crate::output::{Exit, eprint, flush, print, system_text};

const USAGE: &str = "\
Usage: corosync-keygen [-k FILE] [-r FILE] [-s BYTES]

Generate the key that authenticates and encrypts a cluster's traffic.
";

/// The error for an ambiguous abbreviation lists the long names in this order, as upstream does.
const OPTIONS: &[Opt] = &[
    Opt::new("key-file", 'k', "Write the key to FILE (default: /etc/corosync/authkey)")
        .takes("FILE"),
    Opt::new("less-secure", 'l', "Accepted for compatibility; has no effect"),
    Opt::new("random-file", 'r', "Read random bytes from FILE (default: /dev/urandom)")
        .takes("FILE"),
    Opt::new("size", 's', "Set the key's length, from 128 to 4096 bytes (default: 256)")
        .takes("BYTES"),
    Opt::new("help", 'h', "Print this help and exit"),
];

/// The minimum, maximum and default size of a key, in bytes.
const MIN_KEY_LEN: i64 = 128;
const MAX_KEY_LEN: i64 = 4096;
const DEFAULT_KEY_LEN: usize = 256;

struct Args {
    key_file: Vec<u8>,
    random_file: Vec<u8>,
    size: usize,
}

pub fn main(arguments: Vec<Vec<u8>>) -> Exit {
    let program = arguments.first().cloned().unwrap_or_default();
    match parse(arguments) {
        Ok(args) => run(&args, super::base_name(&program)),
        Err(exit) => exit,
    }
}

fn parse(arguments: Vec<Vec<u8>>) -> Result<Args, Exit> {
    let mut args = Args {
        key_file: b"/etc/corosync/authkey".to_vec(),
        random_file: b"/dev/urandom".to_vec(),
        size: DEFAULT_KEY_LEN,
    };
    let mut options = Options::new(&[OPTIONS], arguments);
    while let Some(found) = options.next() {
        match found {
            Found::Option('k', file) => args.key_file = file,
            Found::Option('r', file) => args.random_file = file,
            Found::Option('s', size) => args.size = parse_size(&options, &size)?,
            Found::Option('l', _) => {}
            Found::Option('h', _) => {
                print(USAGE);
                print(section("Options", OPTIONS));
                return Err(Exit::Success);
            }
            Found::Option(..) | Found::Invalid => {
                print("Error parsing command line options.\n");
                return Err(Exit::Failure);
            }
        }
    }
    Ok(args)
}

fn parse_size(options: &Options, text: &[u8]) -> Result<usize, Exit> {
    let size =
        parse_integer(text, MIN_KEY_LEN, MAX_KEY_LEN).and_then(|size| usize::try_from(size).ok());
    size.ok_or_else(|| {
        let mut line = super::base_name(options.program()).to_vec();
        line.extend_from_slice(
            format!(": Unsupported key size (supported <{MIN_KEY_LEN},{MAX_KEY_LEN}>)\n\n")
                .as_bytes(),
        );
        eprint(line);
        Exit::Failure
    })
}

fn run(args: &Args, program: &[u8]) -> Exit {
    print("Corosync Cluster Engine Authentication key generator.\n");
    match read_random(args).and_then(|key| write_key(&args.key_file, &key)) {
        Ok(()) => Exit::Success,
        Err(StepError { status, action, source }) => {
            eprint(
                [program, b": ".as_slice(), &action, b": ", system_text(&source).as_bytes(), b"\n"]
                    .concat(),
            );
            Exit::Step(status)
        }
    }
}

/// A failed step, with its exit status, its description and the system's error.
struct StepError {
    status: u8,
    action: Vec<u8>,
    source: io::Error,
}

impl StepError {
    fn at(status: u8, action: impl Into<Vec<u8>>) -> impl FnOnce(io::Error) -> Self {
        move |source| Self { status, action: action.into(), source }
    }
}

fn read_random(args: &Args) -> Result<Vec<u8>, StepError> {
    let bits = args.size * 8;
    print(format!("Gathering {bits} bits for key from "));
    print(&args.random_file);
    print(".\n");
    let mut random = File::open(path(&args.random_file))
        .map_err(StepError::at(1, "Failed to open random source"))?;
    if args.random_file == b"/dev/random" {
        print("Press keys on your keyboard to generate entropy.\n");
    }
    let mut key = vec![0; args.size];
    let mut len = 0;
    while len < key.len() {
        match random.read(&mut key[len..]) {
            // Upstream would prompt for keystrokes forever.
            Ok(0) => {
                let source = io::Error::other(format!("it contains only {len} bytes"));
                return Err(StepError::at(1, "Could not read the random source")(source));
            }
            Ok(more) => len += more,
            Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
            Err(e) => return Err(StepError::at(1, "Could not read /dev/random")(e)),
        }
        if len < key.len() {
            let bits = (key.len() - len) * 8;
            print(format!(
                "Press keys on your keyboard to generate entropy ({bits} bits still needed).\n"
            ));
            // Show the prompt before the next read blocks.
            let _ = flush();
        }
    }
    Ok(key)
}

fn write_key(name: &[u8], key: &[u8]) -> Result<(), StepError> {
    let could_not = |action: &str| [b"Could not ", action.as_bytes(), b" ", name].concat();
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    let mut file = options.open(path(name)).map_err(StepError::at(2, could_not("create")))?;
    file.set_permissions(Permissions::from_mode(0o400))
        .map_err(StepError::at(3, "Failed to set key file permissions to 0400"))?;
    print("Writing corosync key to ");
    print(name);
    print(".\n");
    file.write_all(key).map_err(StepError::at(4, could_not("write")))?;
    file.sync_all().or_else(ignore_unsupported).map_err(StepError::at(5, could_not("close")))
}

/// Devices and pipes cannot be synced, which is not an error.
fn ignore_unsupported(error: io::Error) -> io::Result<()> {
    match error.kind() {
        io::ErrorKind::InvalidInput | io::ErrorKind::Unsupported => Ok(()),
        _ => Err(error),
    }
}

fn path(name: &[u8]) -> &Path {
    Path::new(std::ffi::OsStr::from_bytes(name))
}
