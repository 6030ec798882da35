//! `corosync-cmapctl`: shows, changes and tracks cmap keys.

mod load;
mod render;
mod set;
mod track;

use std::time::Duration;

use cli_help::{Opt, section};
use corosync_client::{Cmap, CsError, Map, Track, Type, Value};

use crate::getopt::{Found, Options};
use crate::output::{Exit, eprint, fail, flush, print};
pub use load::{Directive, parse as parse_directive};
use render::Style;

const USAGE: &str = "\
Usage: corosync-cmapctl [-b] [-q] [-m MAP] [PREFIX...]
       corosync-cmapctl [-b] [-q] [-m MAP] -g KEY... | -t KEY... | -T PREFIX...
       corosync-cmapctl -s KEY TYPE VALUE | -d KEY... | -D PREFIX...
       corosync-cmapctl -p FILE | -C GROUP

Show and change the keys of the local corosync daemon. Without a command, list
the keys that start with one of the prefixes, or all keys.

TYPE is i8, u8, i16, u16, i32, u32, i64, u64, flt, dbl, str or bin. For bin,
VALUE is a file name, or - for standard input.
";

const COMMANDS: &[Opt] = &[
    Opt::letter_only('g', "Print the given keys"),
    Opt::letter_only('s', "Set a key; the arguments are KEY TYPE VALUE"),
    Opt::letter_only('d', "Delete the given keys"),
    Opt::letter_only('D', "Delete all keys that start with one of the given prefixes"),
    Opt::letter_only('t', "Print each change of the given keys, until you enter q"),
    Opt::letter_only('T', "Print each change of keys with the given prefixes, until you enter q"),
    Opt::letter_only(
        'p',
        "Apply the lines of FILE: KEY TYPE VALUE sets a key, ^KEY deletes one, and ^^PREFIX \
         deletes by prefix",
    )
    .takes("FILE"),
    Opt::letter_only('C', "Reset a group of statistics: knet, ipc, totem, schedmiss or all")
        .takes("GROUP"),
    Opt::letter_only('h', "Print this help and exit"),
];

const OPTIONS: &[Opt] = &[
    Opt::letter_only('m', "Select the map: icmap (default) or stats").takes("MAP"),
    Opt::letter_only('b', "Print the contents of binary values"),
    Opt::letter_only('q', "Print only values, without key names and types"),
];

/// A request that gets `CS_ERR_TRY_AGAIN` is retried this many times, a second apart.
const MAX_RETRIES: u32 = 10;

#[derive(Clone, Debug, PartialEq, Eq)]
enum Action {
    List,
    Get,
    Set,
    Delete,
    DeletePrefix,
    Track(Track),
    Load(Vec<u8>),
    ClearStatistics(Vec<u8>),
}

#[derive(Debug, PartialEq, Eq)]
struct Args {
    action: Action,
    map: Map,
    style: Style,
    operands: Vec<Vec<u8>>,
}

pub fn main(arguments: Vec<Vec<u8>>) -> Exit {
    let done = parse(arguments).and_then(|args| {
        let mut cmap = open(args.map)?;
        run(&args, &mut cmap)
    });
    done.err().unwrap_or(Exit::Success)
}

/// The error message for a failed request about a key.
fn key_error(what: &str, key: &[u8], error: CsError) -> Vec<u8> {
    [what.as_bytes(), key, format!(". Error {error}\n").as_bytes()].concat()
}

fn parse(arguments: Vec<Vec<u8>>) -> Result<Args, Exit> {
    let mut action = Action::List;
    let mut style = Style::default();
    let mut map = Map::Icmap;
    let mut is_map_set = false;
    let mut options = Options::new(&[COMMANDS, OPTIONS], arguments);
    while let Some(found) = options.next() {
        let Found::Option(letter, value) = found else { return Err(Exit::Failure) };
        match letter {
            'b' => style.binary = true,
            'q' => style.quiet = true,
            'g' => action = Action::Get,
            's' => action = Action::Set,
            'd' => action = Action::Delete,
            'D' => action = Action::DeletePrefix,
            't' => action = Action::Track(Track::Key),
            'T' => action = Action::Track(Track::Prefix),
            'p' => action = Action::Load(value),
            'C' => {
                action = Action::ClearStatistics(parse_statistics(value)?);
                map = Map::Stats;
            }
            'm' => match parse_map(&value) {
                Some(named) => (map, is_map_set) = (named, true),
                // An invalid name is ignored after a valid one.
                None if is_map_set => {}
                None => {
                    return Err(fail("invalid map name, must be 'default', 'icmap' or 'stats'\n"));
                }
            },
            _ => {
                print(USAGE);
                print(section("Commands", COMMANDS));
                print(section("Options", OPTIONS));
                return Err(Exit::Success);
            }
        }
    }
    let operands = options.operands();
    let needs_none = matches!(action, Action::List | Action::Load(_) | Action::ClearStatistics(_));
    if operands.is_empty() && !needs_none {
        return Err(fail("Expected key after options\n"));
    }
    Ok(Args { action, map, style, operands })
}

fn parse_map(name: &[u8]) -> Option<Map> {
    match name {
        b"icmap" | b"default" => Some(Map::Icmap),
        b"stats" => Some(Map::Stats),
        _ => None,
    }
}

fn parse_statistics(name: Vec<u8>) -> Result<Vec<u8>, Exit> {
    match name.as_slice() {
        b"knet" | b"totem" | b"ipc" | b"schedmiss" | b"all" => Ok(name),
        _ => Err(fail("argument to -C should be 'knet', 'totem', 'ipc', 'schedmiss' or 'all'\n")),
    }
}

fn open(map: Map) -> Result<Cmap, Exit> {
    with_retries(|| Cmap::open_map(map))
        .map_err(|e| fail(format!("Failed to initialize the cmap API. Error {e}\n")))
}

/// Retries a request while it fails with `CS_ERR_TRY_AGAIN`, up to [`MAX_RETRIES`] times.
fn with_retries<T>(mut request: impl FnMut() -> Result<T, CsError>) -> Result<T, CsError> {
    for _ in 0..MAX_RETRIES {
        match request() {
            Err(CsError::TRY_AGAIN) => {}
            result => return result,
        }
        // Show the output so far before waiting.
        let _ = flush();
        std::thread::sleep(Duration::from_secs(1));
    }
    request()
}

fn run(args: &Args, cmap: &mut Cmap) -> Result<(), Exit> {
    let operands = args.operands.as_slice();
    match &args.action {
        Action::List => list(args, cmap),
        Action::Get => operands.iter().try_for_each(|key| get(args, cmap, key)),
        Action::Set => match operands {
            [key, type_name, value, ..] => set::set(cmap, key, type_name, value),
            _ => Err(fail("At least 3 parameters are expected for set\n")),
        },
        Action::Delete => operands.iter().try_for_each(|key| {
            cmap.delete(key).map_err(|e| fail(key_error("Can't delete key ", key, e)))
        }),
        Action::DeletePrefix => {
            let mut deletions = Deletions::default();
            operands.iter().try_for_each(|prefix| deletions.delete_prefix(cmap, prefix))?;
            deletions.result()
        }
        Action::Track(track) => track::track(args.style, cmap, *track, operands),
        Action::Load(file) => load::load(cmap, file),
        Action::ClearStatistics(what) => {
            // Upstream ignores the result too.
            let _ = cmap.set(&[b"stats.clear.".as_slice(), what].concat(), &Value::U32(1));
            Ok(())
        }
    }
}

/// Fails if no prefix matches any key.
fn list(args: &Args, cmap: &mut Cmap) -> Result<(), Exit> {
    let everything = [Vec::new()];
    let prefixes = if args.operands.is_empty() { &everything[..] } else { &args.operands };
    let mut unmatched = 0;
    for prefix in prefixes {
        let mut found = false;
        for_each_key(cmap, prefix, |cmap, key, len, value_type| {
            found = true;
            show(args.style, cmap, key, len, value_type);
        })?;
        unmatched += usize::from(!found);
    }
    if unmatched == prefixes.len() { Err(Exit::Failure) } else { Ok(()) }
}

/// Calls `visit` for each key that begins with `prefix`.
fn for_each_key(
    cmap: &mut Cmap,
    prefix: &[u8],
    mut visit: impl FnMut(&mut Cmap, &[u8], u64, Option<Type>),
) -> Result<(), Exit> {
    let handle = cmap
        .begin_iteration(prefix)
        .map_err(|e| fail(format!("Failed to initialize iteration. Error {e}\n")))?;
    while let Ok(entry) = cmap.iterate(handle) {
        visit(cmap, &entry.key, entry.value_len, entry.value_type);
    }
    // If this fails, the daemon frees the iterator when the connection closes.
    let _ = cmap.end_iteration(handle);
    Ok(())
}

fn get(args: &Args, cmap: &mut Cmap, key: &[u8]) -> Result<(), Exit> {
    let (value_type, len) =
        cmap.describe(key).map_err(|e| fail(key_error("Can't get key ", key, e)))?;
    show(args.style, cmap, key, len, value_type);
    Ok(())
}

/// Prints a key, and gets its value only if that is shown.
fn show(style: Style, cmap: &mut Cmap, key: &[u8], len: u64, value_type: Option<Type>) {
    if value_type == Some(Type::Binary) && !style.binary {
        print(render::line(style, key, &Value::Binary(Vec::new())));
        return;
    }
    let len = if value_type == Some(Type::Binary) { len } else { len.max(16) };
    match with_retries(|| cmap.get_sized(key, len)) {
        Ok(value) => print(render::line(style, key, &value)),
        Err(e) => eprint(key_error("Can't get value of ", key, e)),
    }
}

/// A series of deletions. A key that cannot be deleted is reported, and does not stop the others.
#[derive(Default)]
struct Deletions {
    has_kept_key: bool,
}

impl Deletions {
    fn delete(&mut self, cmap: &mut Cmap, key: &[u8]) {
        if let Err(e) = cmap.delete(key) {
            eprint(key_error("Can't delete key ", key, e));
            self.has_kept_key |= e != CsError::NOT_EXIST;
        }
    }

    fn delete_prefix(&mut self, cmap: &mut Cmap, prefix: &[u8]) -> Result<(), Exit> {
        for_each_key(cmap, prefix, |cmap, key, _, _| self.delete(cmap, key))
    }

    fn result(self) -> Result<(), Exit> {
        if self.has_kept_key { Err(Exit::Failure) } else { Ok(()) }
    }
}
