//! The hub's control socket. A request is one line of tab-separated words. The reply is a line with
//! `ok` or `error`, followed by text until the connection closes.

use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::sync::Arc;
use std::thread;

use sansio::observe::PowerCause;
use scenario::PowerMode;

use super::Hub;
use crate::layout::RunDir;

/// Opens the control socket, and serves each connection in its own thread.
pub(super) fn listen(hub: &Arc<Hub>) -> Result<(), String> {
    let path = hub.dir.hub_socket();
    let listener = UnixListener::bind(&path).map_err(|e| format!("{}: {e}", path.display()))?;
    let hub = Arc::clone(hub);
    thread::spawn(move || {
        for stream in listener.incoming().filter_map(Result::ok) {
            let hub = Arc::clone(&hub);
            thread::spawn(move || handle_connection(&hub, stream));
        }
    });
    Ok(())
}

/// Parks the main thread, which only has to keep the lab's PID 1 alive.
pub(super) fn park_forever(_hub: &Arc<Hub>) -> ! {
    loop {
        thread::park();
    }
}

/// Sends one request to a lab's hub, and returns the text of the reply.
pub(crate) fn send(dir: &RunDir, words: &[&str]) -> Result<String, String> {
    let path = dir.hub_socket();
    let failed = |e: std::io::Error| format!("lab {}: {}: {e}", dir.name(), path.display());
    let mut stream = UnixStream::connect(&path).map_err(failed)?;
    stream.write_all(format!("{}\n", words.join("\t")).as_bytes()).map_err(failed)?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).map_err(failed)?;
    match answer.split_once('\n') {
        Some(("ok", text)) => Ok(text.to_string()),
        Some(("error", text)) => Err(text.trim_end().to_string()),
        _ => Err(format!("lab {}: the hub ended", dir.name())),
    }
}

fn handle_connection(hub: &Arc<Hub>, stream: UnixStream) {
    let mut line = String::new();
    let mut reader = BufReader::new(stream);
    if reader.read_line(&mut line).is_err() {
        return;
    }
    let words: Vec<&str> = line.trim_end_matches('\n').split('\t').collect();
    let reply = match execute(hub, &words) {
        Ok(text) => format!("ok\n{text}"),
        Err(why) => format!("error\n{why}"),
    };
    let _ = reader.get_mut().write_all(reply.as_bytes());
    if words == ["down"] {
        // When PID 1 exits, the kernel kills every process of the lab.
        std::process::exit(0);
    }
}

fn execute(hub: &Arc<Hub>, words: &[&str]) -> Result<String, String> {
    let done = |result: Result<(), String>| result.map(|()| String::new());
    match words {
        ["down"] => Ok(String::new()),
        ["start", nodes] => done(hub.start_stack(&parse_nodes(nodes)?)),
        ["stop", nodes] => done(hub.stop_stack(&parse_nodes(nodes)?)),
        // Kill them simultaneously, as when a rack loses power.
        ["kill", nodes] => done(
            hub.on_each(&parse_nodes(nodes)?, |hub, n| hub.kill(n, PowerCause::Fault).map(drop)),
        ),
        ["boot", nodes] => {
            done(hub.on_each(&parse_nodes(nodes)?, |hub, n| hub.boot(n, PowerCause::Operator)))
        }
        ["upgrade", nodes] => for_each_node(nodes, |n| hub.replace_programs(n, true)),
        ["downgrade", nodes] => for_each_node(nodes, |n| hub.replace_programs(n, false)),
        ["freeze", nodes] => for_each_node(nodes, |n| hub.freeze(n)),
        ["thaw", nodes] => for_each_node(nodes, |n| hub.thaw(n)),
        ["kill-daemon", nodes, daemon] => for_each_node(nodes, |n| hub.kill_daemon(n, daemon)),
        ["ambush", nodes, victim, text] => done(hub.ambush(&parse_nodes(nodes)?, victim, text)),
        ["cut", sides @ ..] => {
            let sides =
                sides.iter().map(|side| parse_nodes(side)).collect::<Result<Vec<_>, _>>()?;
            done(hub.net().cut(&sides))
        }
        ["one-way", from, to] => done(hub.net().one_way(&parse_nodes(from)?, &parse_nodes(to)?)),
        ["reload", members] => done(hub.reload(&parse_nodes(members)?)),
        ["heal"] => done(hub.net().heal()),
        ["loss", per_mille] => done(hub.net().set_loss(parse_number(per_mille)?)),
        ["slow", ms] => done(hub.net().set_delay(Some(parse_number(ms)?.into()))),
        ["power", mode, nodes] => {
            let mode = parse_power_mode(mode)?;
            for_each_node(nodes, |n| hub.slot(n).map(|mut slot| slot.power = mode))
        }
        ["run", node, command @ ..] => hub.run_in(parse_number(node)?, command),
        ["leader", node] => hub.leader(parse_number(node)?).map(|pid| pid.to_string()),
        ["hypervisor"] => match hub.hypervisor {
            Some(hypervisor) => Ok(hypervisor.pid.to_string()),
            None => Err("only a lab of --kind libvirt has a hypervisor".into()),
        },
        ["audit"] => {
            let audit = hub.audit()?;
            Ok(format!("{}\n{}", audit.problems.join("; "), audit.table))
        }
        _ => Err(format!("no such order: {}", words.join(" "))),
    }
}

fn for_each_node(
    nodes: &str,
    mut work: impl FnMut(u32) -> Result<(), String>,
) -> Result<String, String> {
    for node in parse_nodes(nodes)? {
        work(node)?;
    }
    Ok(String::new())
}

fn parse_nodes(text: &str) -> Result<Vec<u32>, String> {
    text.split(',').filter(|word| !word.is_empty()).map(parse_number).collect()
}

fn parse_number(text: &str) -> Result<u32, String> {
    text.parse().map_err(|_| format!("\"{text}\" is no number"))
}

fn parse_power_mode(word: &str) -> Result<PowerMode, String> {
    match word {
        "ok" => Ok(PowerMode::Ok),
        "fail" => Ok(PowerMode::Fail),
        "hang" => Ok(PowerMode::Hang),
        "lie" => Ok(PowerMode::Lie),
        _ => Err(format!("\"{word}\" is no mode of the power switch")),
    }
}
