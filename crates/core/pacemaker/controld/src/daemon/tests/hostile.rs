//! Random invalid messages in every state, daemon failures and clock jumps. The controller must not
//! panic, loop, or start a resource that waits for a fencing. If it survives, it must still work as
//! DC, and exit on request.

use sansio::Rng;
use sansio::edge::{Channel, Frame, Input};

use super::kit::{Kit, UUID, fence, join_confirm, join_request, message, plan, start};
use super::rules::{START, fenced, fencing, last_call, notice};
use crate::fsm::{Signal, State};

const TASKS: [&str; 27] = [
    "vote",
    "no-vote",
    "noop",
    "hello",
    "join_offer",
    "join_ack_nack",
    "join_announce",
    "join_request",
    "join_confirm",
    "req_shutdown",
    "throttle",
    "remote_state",
    "clear_failcount",
    "lrm_delete",
    "lrm_fail",
    "lrm_refresh",
    "probe_again",
    "ping",
    "node-info",
    "list-nodes",
    "rm_node_cache",
    "maintenance_nodes",
    "lrm_invoke",
    "pe_calc",
    "do_shutdown",
    "",
    "nonsense",
];
const SYSTEMS: [&str; 9] =
    ["dc", "dcib", "crmd", "tengine", "pengine", "lrmd", "cib", "", "5ad5-somebody"];
const NUMBERS: [&str; 7] = ["0", "1", "2", "-1", "99999999999999999999", "x", ""];

fn pick<T: Copy>(rng: &mut Rng, all: &[T]) -> T {
    *rng.pick(all).expect("there are some")
}

/// A random payload, which may or may not suit the message.
fn data(rng: &mut Rng) -> String {
    let (number, other) = (pick(rng, &NUMBERS), pick(rng, &NUMBERS));
    // The keys include that of the pending fencing.
    let key = pick(rng, &["1:50:0", "2:50:0", "1:49:0", "-1:-1:0", "1:50", ":::"]);
    let op = format!(
        "<lrm_rsc_op id=\"a\" operation_key=\"web_start_0\" transition-key=\"{key}:{UUID}\" \
         call-id=\"{number}\" rc-code=\"{other}\" op-status=\"{number}\"/>"
    );
    match rng.below(8) {
        0 => String::new(),
        1 => format!("<generation_tuple admin_epoch=\"{number}\" epoch=\"{other}\"/>"),
        2 => format!("<node_state id=\"{number}\" uname=\"n2\" in_ccm=\"{other}\"/>"),
        3 => plan(1, &start(7, 2, "")),
        4 => format!("<rsc_op id=\"{number}\" operation=\"{other}\" mode=\"cib\"/>"),
        5 => format!(
            "<node_state id=\"2\"><lrm><lrm_resources><lrm_resource>{op}</lrm_resource></lrm_resources></lrm></node_state>"
        ),
        6 => op,
        _ => "<nodes><node id=\"n9\" node_state=\"member\"/></nodes>".into(),
    }
}

fn random_message(rng: &mut Rng, kit: &Kit) -> String {
    let round = kit.core.round.id();
    let join = pick(rng, &[round, round - 1, round + 1, i32::MAX, -1]).to_string();
    match rng.below(10) {
        0 => join_request(&join, "9\" epoch=\"9\" num_updates=\"x"),
        1 => join_confirm(3, &join),
        _ => {
            let (to, from) = (pick(rng, &SYSTEMS), pick(rng, &SYSTEMS));
            let host = pick(rng, &["n1", "n2", "n9", ""]);
            let (answer, level) =
                (pick(rng, &["true", "x"]), pick(rng, &["3.19.6", "3.16.1", "x"]));
            let head = format!(
                "crm_sys_to=\"{to}\" crm_sys_from=\"{from}\" crm_host_to=\"{host}\" \
                 join_id=\"{join}\" join_ack_nack=\"{answer}\" crm_feature_set=\"{level}\" \
                 id=\"{}\" uname=\"n3\" election-id=\"{}\" election-owner=\"{}\"",
                pick(rng, &NUMBERS),
                pick(rng, &NUMBERS),
                pick(rng, &NUMBERS)
            );
            message(pick(rng, &TASKS), &head, &data(rng))
        }
    }
}

/// Corrupts some bytes, or truncates the text.
fn spoilt(rng: &mut Rng, text: &str) -> String {
    let mut bytes = text.as_bytes().to_vec();
    for _ in 0..rng.range(1, 6) {
        let at = usize::try_from(rng.below(bytes.len() as u64)).expect("short");
        bytes[at] = pick(rng, b"<>\"/ a0\x01=&");
    }
    if rng.chance(300) {
        bytes.truncate(bytes.len() / 2);
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// A random CIB diff notification, which may or may not be relevant.
fn diff_notification(rng: &mut Rng) -> String {
    let path = pick(
        rng,
        &[
            "/cib",
            "/cib/configuration/resources",
            "/cib/status",
            "/cib/status/node_state[@id='2']/lrm[@id='2']/lrm_resources",
            "/cib/status/node_state[@id='3']/transient_attributes[@id='3']",
            "/cib/status/node_state[@id='",
            "",
        ],
    );
    let operation = pick(rng, &["create", "modify", "delete", "move", "nonsense"]);
    format!(
        "<notify t=\"cib_notify\" subt=\"{}\" cib_rc=\"{}\" cib_clientname=\"{}\"><cib_update_result>\
         <diff><change operation=\"{operation}\" path=\"{path}\">{}</change></diff>\
         </cib_update_result></notify>",
        pick(rng, &["cib_diff_notify", "cib_refresh_notify"]),
        pick(rng, &["0", "-1", "x"]),
        pick(rng, &["crmd", "cibadmin", ""]),
        data(rng)
    )
}

fn noise(rng: &mut Rng, kit: &mut Kit) {
    let node = pick(rng, &[1, 2, 2, 3, 3, 4, 0]);
    let service = pick(rng, &["cib_shm", "lrmd", "stonith-ng", "pengine", "attrd"]);
    match rng.below(20) {
        0..8 => {
            let text = random_message(rng, kit);
            kit.receive(node, &text);
        }
        8..10 => {
            let text = random_message(rng, kit);
            let text = spoilt(rng, &text);
            kit.receive(node, &text);
        }
        10 => kit.event("cib_shm", &diff_notification(rng)),
        11 => {
            let (call, rc) = (rng.below(60), pick(rng, &[0, -62, -205]));
            let text = data(rng);
            kit.event(
                "cib_shm",
                &format!("<r cib_callid=\"{call}\" cib_rc=\"{rc}\"><cib_calldata>{text}</cib_calldata></r>"),
            );
        }
        12 => {
            let text = data(rng);
            kit.send_graph(&text);
        }
        13 => {
            let text = pick(
                rng,
                &[fenced(1, 1), fenced(99, 0), notice("n9", 0), notice("", 0)].each_ref(),
            )
            .clone();
            kit.event("stonith-ng", &text);
        }
        14 => {
            if let Some(conn) = kit.conn(service) {
                let length = rng.below(60);
                let byte = |_| u8::try_from(rng.below(256)).expect("a byte");
                let body: Vec<u8> = (0..length).map(byte).collect();
                let channel = pick(rng, &[Channel::Response, Channel::Event]);
                let frame = Frame { channel, id: 1, error: 0, body };
                kit.input(Input::Frame { conn, frame });
            }
        }
        15 => kit.disconnect(pick(rng, &["pengine", "stonith-ng", "attrd"])),
        16 => kit.lose_node(pick(rng, &[2, 3])),
        17 => kit.add_node(pick(rng, &[2, 3])),
        18 => {
            let day = 86_400_000_000_000;
            kit.now.wall.0 += pick(rng, &[day, -day, 400 * day, -4000 * day]);
        }
        _ => kit.advance(rng.below(12)),
    }
}

/// A controller in the state with this number.
fn kit(state: u64) -> Kit {
    let mut kit = match state {
        0 => Kit::starting(),
        1 | 2 => Kit::new(),
        3 => Kit::member(),
        4 | 5 => fencing(),
        _ => Kit::idle_dc(),
    };
    match state {
        2 => kit.core.fsm.raise(Signal::Elect("somebody wants it".into())),
        5 => {
            kit.receive(
                3,
                &message("join_announce", "crm_sys_to=\"dc\" crm_sys_from=\"crmd\"", ""),
            );
        }
        6 => {
            kit.silent.insert(3);
            kit.win_election();
        }
        7 => {
            kit.scheduler_hangs = true;
            kit.plan("");
        }
        8 => kit.core.fsm.raise(Signal::Shutdown),
        9 => {
            kit.cib_hangs = true;
            kit.core.fsm.raise(Signal::Stop);
        }
        _ => {}
    }
    kit.run();
    kit
}

/// Ends all faults, and checks that the controller becomes DC and executes a transition.
fn assert_recovers_as_dc(seed: u64, kit: &mut Kit) {
    kit.silent.clear();
    kit.graphs.clear();
    kit.scheduler_hangs = false;
    kit.release_cib_replies();
    (1..=3).for_each(|node| kit.add_node(node));
    kit.core.on_view(true, 1_000_000);
    kit.advance(5);
    (1..100).for_each(|call| kit.event("stonith-ng", &fenced(call, 1)));
    kit.advance(200);
    if kit.exit.is_some() {
        return;
    }
    kit.win_election();
    kit.advance(200);
    assert_eq!(kit.state(), State::Idle, "seed {seed}");
    let before = kit.count("peer", &START);
    kit.plan(&plan(7000, &(fence("") + &start(2, 2, "1"))));
    kit.event("stonith-ng", &fenced(last_call(kit), 0));
    assert_eq!(kit.count("peer", &START), before + 1, "seed {seed}");
}

#[test]
fn nothing_hostile_does_harm_in_any_state() {
    let seeds = option_env!("CONTROLLER_SEEDS").and_then(|text| text.parse().ok()).unwrap_or(60);
    let mut lived = 0;
    for seed in 0..seeds {
        let mut rng = Rng::new(seed);
        let mut kit = kit(seed % 10);
        for _ in 0..rng.range(5, 60) {
            noise(&mut rng, &mut kit);
            // The fencer never confirms the requested fencing of node 3.
            let starts = kit.count("peer", &["lrm_invoke", "operation=\"start\"", "\"web2\""]);
            assert_eq!(starts, 0, "seed {seed}");
            if kit.exit.is_some() {
                break;
            }
        }
        if matches!(kit.state(), State::Stopping(_)) && kit.exit.is_none() {
            kit.advance(60);
            assert!(kit.exit.is_some(), "seed {seed} does not end");
        }
        if kit.exit.is_none() && seed % 10 != 0 {
            assert_recovers_as_dc(seed, &mut kit);
            lived += 1;
        }
    }
    assert!(lived * 3 > seeds, "only {lived} of {seeds} lived to the end");
}
