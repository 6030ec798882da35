//! `corosync-quorumtool`: quorum, votes and members.

mod names;
mod render;

use std::time::SystemTime;

use cli_help::{Opt, section};
use corosync_client::{
    Cfg, Cmap, CsError, InfoFlags, Lookup, NodeInfo, Quorum, QuorumStatus, Votequorum,
};

use crate::getopt::{Found, Options, check_dropped};
use crate::numbers::parse_integer;
use crate::output::{Exit, eprint, fail, flush, print};
use render::{Header, Member, MemberList};

const SUMMARY: &str = "\
Show the cluster's quorum, votes and members, or change the votes.
The commands -e, -v and -f require the votequorum provider.
";

const COMMANDS: &[Opt] = &[
    Opt::letter_only('s', "Show quorum, votes and members (default)"),
    Opt::letter_only('m', "Show quorum, votes and members again at every change"),
    Opt::letter_only('l', "List the members"),
    Opt::letter_only('e', "Set the cluster's expected votes").takes("VOTES"),
    Opt::letter_only('v', "Set the votes of this node, or of the node given with -n")
        .takes("VOTES"),
    Opt::letter_only('f', "Forcibly unregister this node's quorum device, which can cost quorum"),
    Opt::letter_only('V', "Print the version and exit"),
    Opt::letter_only('h', "Print this help and exit"),
];

const OPTIONS: &[Opt] = &[
    Opt::letter_only('n', "Select the node whose votes -v sets").takes("NODEID"),
    Opt::letter_only('a', "Show all names or addresses of each node"),
    Opt::letter_only('i', "Show IP addresses instead of names"),
    Opt::letter_only('H', "Show node IDs in hexadecimal"),
    Opt::letter_only('o', "Sort members by a (ring order, the default), i (node ID) or n (name)")
        .takes("ORDER"),
    Opt::letter_only('p', "Show the Qdevice column even if no quorum device is registered"),
];

/// The upstream version whose output the tool follows.
const VERSION: &str = "3.1.7";

/// The only quorum provider that exists.
const VOTEQUORUM: &[u8] = b"corosync_votequorum";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Command {
    Status,
    Monitor,
    Members,
    SetVotes(u32),
    SetExpected(u32),
    UnregisterDevice,
}

/// The order in which members are listed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SortOrder {
    Ring,
    Id,
    Name,
}

/// The output options.
struct Style {
    hexadecimal: bool,
    lookup: Lookup,
    all_addresses: bool,
    always_devices: bool,
    order: SortOrder,
}

struct Args {
    command: Command,
    node: Option<u32>,
    style: Style,
}

pub fn main(arguments: Vec<Vec<u8>>) -> Exit {
    let done = parse(arguments).and_then(|args| {
        let mut services = Services::open()?;
        run(&args, &mut services)
    });
    done.err().unwrap_or(Exit::Success)
}

fn parse(arguments: Vec<Vec<u8>>) -> Result<Args, Exit> {
    let style = Style {
        hexadecimal: false,
        lookup: Lookup::Name,
        all_addresses: false,
        always_devices: false,
        order: SortOrder::Ring,
    };
    let mut args = Args { command: Command::Status, node: None, style };
    let mut commands = Vec::new();
    let mut options = Options::new(&[COMMANDS, OPTIONS], arguments);
    while let Some(found) = options.next() {
        let Found::Option(letter, value) = found else {
            print_help(options.program());
            return Err(Exit::Failure);
        };
        let mut select = |command| commands.push((letter, command));
        match letter {
            's' => select(Command::Status),
            'm' => select(Command::Monitor),
            'l' => select(Command::Members),
            'f' => select(Command::UnregisterDevice),
            'e' => {
                let error_message =
                    "New expected votes value was not valid, try a positive number\n";
                select(Command::SetExpected(parse_number(
                    &value,
                    1,
                    i32::MAX.into(),
                    error_message,
                )?));
            }
            'v' => {
                let error_message =
                    "New votes value was not valid, try a positive number or zero\n";
                select(Command::SetVotes(parse_number(&value, 0, i32::MAX.into(), error_message)?));
            }
            'n' => {
                let error_message = "The nodeid was not valid, try a positive number\n";
                args.node = Some(parse_number(&value, 1, u32::MAX.into(), error_message)?);
            }
            'a' => args.style.all_addresses = true,
            'i' => args.style.lookup = Lookup::Number,
            'H' => args.style.hexadecimal = true,
            'p' => args.style.always_devices = true,
            'o' => args.style.order = parse_order(&value)?,
            'V' => {
                print(format!("corosync-quorumtool version: {VERSION}\n"));
                return Err(Exit::Success);
            }
            _ => {
                print_help(options.program());
                return Err(Exit::Success);
            }
        }
    }
    check_dropped(&commands, |command| {
        matches!(
            command,
            Command::SetVotes(_) | Command::SetExpected(_) | Command::UnregisterDevice
        )
    })?;
    args.command = commands.pop().map_or(Command::Status, |(_, command)| command);
    Ok(args)
}

fn print_help(program: &[u8]) {
    print([b"Usage: ", program, b" [COMMAND] [OPTION...]\n\n"].concat());
    print(SUMMARY);
    print(section("Commands", COMMANDS));
    print(section("Options", OPTIONS));
}

fn parse_number(text: &[u8], min: i64, max: i64, error_message: &str) -> Result<u32, Exit> {
    let found = parse_integer(text, min, max).and_then(|number| u32::try_from(number).ok());
    found.ok_or_else(|| fail(error_message))
}

fn parse_order(text: &[u8]) -> Result<SortOrder, Exit> {
    match text {
        b"a" => Ok(SortOrder::Ring),
        b"i" => Ok(SortOrder::Id),
        b"n" => Ok(SortOrder::Name),
        _ => Err(fail(
            "Invalid ordering option. valid orders are a(address), i(node ID) or n(name)\n",
        )),
    }
}

/// The connections that every command needs.
struct Services {
    cmap: Cmap,
    quorum: Quorum,
    cfg: Cfg,
    /// Present if votequorum is the provider.
    votequorum: Option<Votequorum>,
    /// The local node ID. It is 0 without votequorum.
    local: u32,
}

impl Services {
    fn open() -> Result<Self, Exit> {
        let cmap = Cmap::open().map_err(|_| fail("Cannot initialize CMAP service\n"))?;
        let quorum = Quorum::open().map_err(|_| fail("Cannot initialize QUORUM service\n"))?;
        let cfg = Cfg::open().map_err(|_| fail("Cannot initialise CFG service\n"))?;
        let mut services = Self { cmap, quorum, cfg, votequorum: None, local: 0 };
        if services.provider().as_deref() == Some(VOTEQUORUM) {
            let votequorum =
                Votequorum::open().map_err(|_| fail("Cannot initialise VOTEQUORUM service\n"))?;
            services.votequorum = Some(votequorum);
            services.local = services
                .cmap
                .get_u32(b"runtime.votequorum.this_node_id")
                .map_err(|_| fail("Unable to retrieve this_node_id\n"))?;
        }
        Ok(services)
    }

    /// The provider, if one is configured.
    fn provider(&mut self) -> Option<Vec<u8>> {
        if !self.quorum.has_provider() {
            return None;
        }
        self.cmap.get_text(b"quorum.provider").ok()
    }

    fn votequorum(&mut self, error_message: &str) -> Result<&mut Votequorum, Exit> {
        self.votequorum.as_mut().ok_or_else(|| fail(error_message))
    }
}

fn run(args: &Args, services: &mut Services) -> Result<(), Exit> {
    match args.command {
        Command::Status => show_status(&args.style, services),
        Command::Monitor => monitor(&args.style, services),
        Command::Members => show_members(&args.style, services),
        Command::SetVotes(votes) => set_votes(args.node, votes, services),
        Command::SetExpected(votes) => services
            .votequorum("You cannot change expected votes, corosync is not using votequorum\n")?
            .set_expected(votes)
            .map_err(|e| fail(format!("Unable to set expected votes: {e}\n"))),
        Command::UnregisterDevice => unregister_device(services),
    }
}

fn set_votes(node: Option<u32>, votes: u32, services: &mut Services) -> Result<(), Exit> {
    let node = node.unwrap_or(services.local);
    services
        .votequorum("You cannot change node votes, corosync is not using votequorum\n")?
        .set_votes(node, votes)
        .map_err(|e| fail(format!("Unable to set votes {votes} for nodeid: {node}: {e}\n")))
}

fn unregister_device(services: &mut Services) -> Result<(), Exit> {
    let local = services.local;
    let votequorum = services
        .votequorum("You cannot unregister quorum device, corosync is not using votequorum\n")?;
    let info = votequorum
        .info(local)
        .map_err(|e| fail(format!("Unable to get quorum device info: {e}\n")))?;
    if !info.flags.contains(InfoFlags::DEVICE_REGISTERED) {
        return Ok(());
    }
    votequorum
        .unregister_device(&info.device_name)
        .map_err(|e| fail(format!("Unable to unregister quorum device: {e}\n")))
}

/// Returns a function that reports the failure of the given step.
fn report_failure(what: &'static str) -> impl Fn(CsError) -> Exit {
    move |e| fail(format!("Unable to {what}: {e}\n"))
}

const START: &str = "start quorum status tracking";
const START_VOTES: &str = "start votequorum status tracking";
const DISPATCH: &str = "dispatch quorum status";
const DISPATCH_VOTES: &str = "dispatch votequorum status";

/// Unwraps the result of waiting for a notification.
fn wait<T>(next: Result<Option<T>, CsError>, what: &'static str) -> Result<T, Exit> {
    let notification = next.map_err(report_failure(what))?;
    // There is no timeout, so the wait cannot end without a notification or an error.
    notification.ok_or_else(|| report_failure(what)(CsError::TRY_AGAIN))
}

fn show_status(style: &Style, services: &mut Services) -> Result<(), Exit> {
    let is_quorate =
        services.quorum.is_quorate().map_err(report_failure("get cluster quorate status"))?;
    services.quorum.track_current().map_err(report_failure(START))?;
    let view = wait(services.quorum.next_status(None), DISPATCH)?;
    if services.quorum.track_stop().is_err() {
        // Upstream's message has the result of the previous step, which succeeded.
        eprint("Unable to stop quorum status tracking: success\n");
    }
    let mut representative = 0;
    if let Some(votequorum) = &mut services.votequorum {
        votequorum.track_current().map_err(report_failure(START_VOTES))?;
        representative = wait(votequorum.next_ring(None), DISPATCH_VOTES)?.rep.0;
    } else if services.provider().is_none() {
        // Without any provider, upstream still calls votequorum, on a handle that it never opened.
        // Scripts recognize this case by that failure.
        return Err(report_failure(START_VOTES)(CsError::BAD_HANDLE));
    }
    let view = QuorumStatus { quorate: is_quorate, ..view };
    show(style, services, &view, representative)?;
    if is_quorate { Ok(()) } else { Err(Exit::NotQuorate) }
}

fn monitor(style: &Style, services: &mut Services) -> Result<(), Exit> {
    if !services.quorum.has_provider() {
        print("\nQuorum is not configured - cannot monitor\n");
        return show_status(style, services);
    }
    services.quorum.track_changes().map_err(report_failure(START))?;
    if let Some(votequorum) = &mut services.votequorum {
        votequorum.track_changes().map_err(report_failure(START_VOTES))?;
    }
    let (mut representative, mut ring_seq) = (0, None);
    loop {
        let view = wait(services.quorum.next_status(None), DISPATCH)?;
        // Quorum can change without a new ring, as when a quorum device is lost.
        while let Some(votequorum) = &mut services.votequorum
            && ring_seq < Some(view.ring_seq)
        {
            let ring = wait(votequorum.next_ring(None), DISPATCH_VOTES)?;
            (representative, ring_seq) = (ring.rep.0, Some(ring.seq));
        }
        let shown = show(style, services, &view, representative);
        print("\n");
        shown.inspect_err(|_| eprint("Unable to display quorum data\n"))?;
        if flush().is_err() {
            return Ok(());
        }
    }
}

/// Prints quorum, votes and members.
fn show(
    style: &Style,
    services: &mut Services,
    view: &QuorumStatus,
    representative: u32,
) -> Result<(), Exit> {
    let provider = services.provider().unwrap_or_else(|| b"Not configured".to_vec());
    let representative = services.votequorum.is_some().then_some(representative);
    let local = services.local;
    let seconds =
        SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |d| d.as_secs());
    let status = Header {
        time: corosync_client::local_time(seconds.cast_signed()),
        provider: &provider,
        local,
        representative,
        view,
    };
    print(render::status(style, &status));
    let Some(votequorum) = &mut services.votequorum else { return Ok(()) };
    let info = votequorum.info(local);
    match &info {
        Ok(info) => print(render::votes(info)),
        Err(CsError::NOT_EXIST) => print(render::votes(&NodeInfo::default())),
        Err(e) => eprint(format!("Unable to get node info: {e}\n")),
    }
    print_members(style, services, view);
    match info {
        Ok(_) => Ok(()),
        Err(_) => Err(Exit::Failure),
    }
}

fn show_members(style: &Style, services: &mut Services) -> Result<(), Exit> {
    services.quorum.track_current().map_err(report_failure(START))?;
    let view = wait(services.quorum.next_status(None), DISPATCH)?;
    print_members(style, services, &view);
    Ok(())
}

fn print_members(style: &Style, services: &mut Services, view: &QuorumStatus) {
    let mut members: Vec<Member> = view.members.iter().map(|node| Member::new(*node)).collect();
    if let Some(votequorum) = &mut services.votequorum {
        for member in &mut members {
            match votequorum.info(member.node) {
                Ok(info) => member.info = Some(info),
                Err(_) => {
                    print(format!("Unable to get node {} info\n", member.node));
                    member.info = Some(NodeInfo::default());
                }
            }
        }
    }
    for member in &mut members {
        member.name = names::name(style, &mut services.cmap, &mut services.cfg, member.node);
    }
    // The quorum device's line uses the information of the first member in ring order.
    let device = members.first().and_then(|first| first.info.clone());
    match style.order {
        SortOrder::Ring => {}
        // Upstream compares node IDs as signed numbers.
        SortOrder::Id => members.sort_by_key(|member| member.node.cast_signed()),
        SortOrder::Name => members.sort_by(|a, b| a.name.cmp(&b.name)),
    }
    let list = MemberList {
        members: &members,
        device: device.as_ref(),
        local: services.local,
        has_votes: services.votequorum.is_some(),
    };
    print(render::members(style, &list));
}
