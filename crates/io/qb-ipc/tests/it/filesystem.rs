//! Socket files instead of abstract names, as `/etc/libqb/force-filesystem-sockets` selects them.
//!
//! libqb checks that fixed path, so its programs run in a mount namespace with a private /etc and
//! /tmp.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::process::Command;

use qb_ipc::{BlockingClient, ConnectOptions, Naming, ServerConfig, allow_all};

use crate::support::{
    ECHO_ERROR, LONG, Program, Service, TRANSPORTS, TempShmDir, compiled, config, need_root,
    options, unique,
};

/// Starts a C program that uses socket files, and sees `dir` as /tmp.
fn spawn_in_namespace(program: &str, dir: &TempShmDir, args: &[&str]) -> Program {
    need_root();
    // The program is opened first, because it may be below /tmp.
    let script = "exec 9<\"$2\" && mount --make-rprivate / && mount --bind \"$1\" /tmp \
                  && mount -t tmpfs none /etc && mkdir /etc/libqb \
                  && : > /etc/libqb/force-filesystem-sockets && shift 2 \
                  && exec /proc/self/fd/9 \"$@\"";
    let mut command = Command::new("unshare");
    command.args(["-m", "sh", "-ec", script, "sh"]).arg(&dir.0).arg(compiled(program)).args(args);
    Program::spawn(&mut command)
}

fn naming(dir: &TempShmDir) -> Naming {
    Naming::Filesystem(PathBuf::from(&dir.0))
}

#[test]
fn the_c_client_finds_our_socket_file() {
    for (transport, _) in TRANSPORTS {
        let (name, dir) = (unique("path"), TempShmDir::new());
        let config = ServerConfig { naming: naming(&dir), ..config(&name, transport) };
        let service = Service::start(config, allow_all());
        let file = dir.0.join(&name).metadata().unwrap();
        assert_eq!((file.uid(), file.gid(), file.mode()), (0, 0, 0o140_777));
        let args = [name.as_str(), "20000", "echo", "200", "0", "5000"];
        let lines = spawn_in_namespace("client", &dir, &args).finish();
        assert_eq!(lines, ["connected 20000", "echoed 200", "done"]);
        let lines =
            spawn_in_namespace("client", &dir, &[&name, "20000", "events", "300", "50"]).finish();
        assert_eq!(lines[1], "events 300");
        drop(service);
        assert!(!dir.0.join(&name).exists(), "the socket file went with the service");
    }
}

#[test]
fn our_client_finds_the_c_servers_socket_file() {
    for (_, kind) in TRANSPORTS {
        let (name, dir) = (unique("path"), TempShmDir::new());
        let mut server = spawn_in_namespace("server", &dir, &[&name, kind]);
        server.expect("ready");
        assert!(BlockingClient::connect_with(&name, &options(20_000)).is_err(), "not abstract");
        let by_path = ConnectOptions { naming: naming(&dir), ..options(20_000) };
        let mut client = BlockingClient::connect_with(&name, &by_path).unwrap();
        for len in [0, 1, 5000] {
            let answer = client.request(9, &vec![5; len], LONG).unwrap();
            assert_eq!((answer.error, answer.body.len()), (ECHO_ERROR, len));
        }
    }
}
