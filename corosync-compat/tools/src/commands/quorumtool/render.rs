//! Formats the three sections of the output: quorum, votes and members.

use corosync_client::{InfoFlags, LocalTime, NodeInfo, QuorumStatus};
use pcmk_types::time::{month_abbreviation, weekday_abbreviation};

use super::Style;

/// The data of the section "Quorum information".
pub(super) struct Header<'a> {
    pub(super) time: Option<LocalTime>,
    pub(super) provider: &'a [u8],
    pub(super) local: u32,
    /// The ring's representative, which is known only with votequorum.
    pub(super) representative: Option<u32>,
    pub(super) view: &'a QuorumStatus,
}

/// A row of the membership table.
pub(super) struct Member {
    pub(super) node: u32,
    /// Present only with votequorum.
    pub(super) info: Option<NodeInfo>,
    pub(super) name: Vec<u8>,
}

impl Member {
    pub(super) fn new(node: u32) -> Self {
        Self { node, info: None, name: Vec::new() }
    }
}

pub(super) fn status(style: &Style, status: &Header<'_>) -> Vec<u8> {
    let QuorumStatus { quorate, ring_seq, members } = status.view;
    let mut text = String::from("Quorum information\n------------------\n");
    text += &format!("Date:             {}\n", status.time.map(date).unwrap_or_default());
    let mut out = text.into_bytes();
    out.extend_from_slice(&[b"Quorum provider:  ", status.provider, b"\n"].concat());
    let local = if style.hexadecimal {
        format!("0x{:08x}", status.local)
    } else {
        status.local.to_string()
    };
    let ring = match status.representative {
        Some(node) => format!("{node:x}.{ring_seq:x}"),
        None => format!("{ring_seq:x}"),
    };
    let rest = format!(
        "Nodes:            {}\nNode ID:          {local}\nRing ID:          {ring}\n\
         Quorate:          {}\n",
        members.len(),
        if *quorate { "Yes" } else { "No" },
    );
    out.extend_from_slice(rest.as_bytes());
    out
}

/// Formats a time as ctime(3) does.
fn date(time: LocalTime) -> String {
    let LocalTime { weekday, month, day, hour, minute, second, year } = time;
    let weekday = weekday_abbreviation(weekday.into());
    let month = month_abbreviation(u32::from(month) + 1);
    format!("{weekday} {month} {day:>2} {hour:02}:{minute:02}:{second:02} {year}")
}

pub(super) fn votes(info: &NodeInfo) -> String {
    const FLAGS: [(InfoFlags, &str); 7] = [
        (InfoFlags::TWO_NODE, "2Node "),
        (InfoFlags::QUORATE, "Quorate "),
        (InfoFlags::WAIT_FOR_ALL, "WaitForAll "),
        (InfoFlags::LAST_MAN_STANDING, "LastManStanding "),
        (InfoFlags::AUTO_TIE_BREAKER, "AutoTieBreaker "),
        (InfoFlags::ALLOW_DOWNSCALE, "AllowDownscale "),
        (InfoFlags::DEVICE_REGISTERED, "Qdevice "),
    ];
    let blocked = if info.flags.contains(InfoFlags::QUORATE) { " " } else { "Activity blocked" };
    let set = FLAGS.iter().filter(|(flag, _)| info.flags.contains(*flag));
    let flags: String = set.map(|(_, name)| *name).collect();
    let NodeInfo { expected_votes, highest_expected, total_votes, quorum, .. } = info;
    format!(
        "\nVotequorum information\n----------------------\n\
         Expected votes:   {expected_votes}\nHighest expected: {highest_expected}\n\
         Total votes:      {total_votes}\nQuorum:           {quorum} {blocked}\n\
         Flags:            {flags}\n"
    )
}

/// The data of the section "Membership information".
pub(super) struct MemberList<'a> {
    /// In the order to print.
    pub(super) members: &'a [Member],
    /// The node information from which the quorum device's row is taken.
    pub(super) device: Option<&'a NodeInfo>,
    /// The local node ID.
    pub(super) local: u32,
    /// Whether votequorum is the provider.
    pub(super) has_votes: bool,
}

pub(super) fn members(style: &Style, list: &MemberList<'_>) -> Vec<u8> {
    let MemberList { members, device, local, has_votes } = *list;
    let is_registered = |info: &NodeInfo| info.flags.contains(InfoFlags::DEVICE_REGISTERED);
    let with_device = members.iter().filter_map(|m| m.info.as_ref()).any(is_registered);
    let with_column = with_device || style.always_devices;
    let mut out = b"\nMembership information\n----------------------\n".to_vec();
    let mut header = padded("Nodeid");
    if has_votes {
        header += &padded("Votes");
        header += &if with_column { padded("Qdevice") } else { String::new() };
    }
    out.extend_from_slice(format!("{header}Name\n").as_bytes());
    for member in members {
        let mut line = node_id(style, member.node);
        if let Some(info) = &member.info {
            line += &padded(&info.votes.to_string());
            line += &if with_column { padded(&device_state(info.flags)) } else { String::new() };
        }
        out.extend_from_slice(line.as_bytes());
        out.extend_from_slice(&member.name);
        out.extend_from_slice(if member.node == local { b" (local)\n" } else { b"\n" });
    }
    let own = members.iter().find(|m| m.node == local).and_then(|m| m.info.as_ref());
    if let Some(device) = device.filter(|_| with_device) {
        let counts = own.is_some_and(|own| own.flags.contains(InfoFlags::DEVICE_CAST_VOTE));
        out.extend_from_slice(&device_line(style, device, counts));
    }
    out
}

/// The quorum device's row. While its votes do not count, the row shows 0 and has them in
/// parentheses.
fn device_line(style: &Style, device: &NodeInfo, counts: bool) -> Vec<u8> {
    let votes = device.device_votes;
    let shown = if counts { votes } else { 0 };
    let start = format!("{}{}           ", node_id(style, 0), padded(&shown.to_string()));
    let end = if counts { "\n".into() } else { format!(" (votes {votes})\n") };
    [start.as_bytes(), &device.device_name, end.as_bytes()].concat()
}

/// The Qdevice column: A for alive, V for voting and MW for master wins, each negated with N. NR
/// means not registered.
fn device_state(flags: InfoFlags) -> String {
    if !flags.contains(InfoFlags::DEVICE_REGISTERED) {
        return "NR".into();
    }
    let pick =
        |flag, yes: &'static str, no: &'static str| if flags.contains(flag) { yes } else { no };
    let text = [
        pick(InfoFlags::DEVICE_ALIVE, "A", "NA"),
        pick(InfoFlags::DEVICE_CAST_VOTE, "V", "NV"),
        pick(InfoFlags::DEVICE_MASTER_WINS, "MW", "NMW"),
    ]
    .join(",");
    // Upstream's buffer holds only nine characters.
    text.chars().take(9).collect()
}

fn node_id(style: &Style, node: u32) -> String {
    if style.hexadecimal { format!("0x{node:08x} ") } else { padded(&node.to_string()) }
}

fn padded(text: &str) -> String {
    format!("{text:>10} ")
}

#[cfg(test)]
mod tests;
