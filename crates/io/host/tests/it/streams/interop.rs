//! GnuTLS's own client and server as peers. They take keys in hexadecimal.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, Command, Stdio};

use super::*;

/// With TLS 1.2, a server would choose the certificate suites that the tools otherwise offer.
const VERSIONS: [&str; 2] = ["NORMAL:+DHE-PSK:+PSK", "NORMAL:-VERS-TLS1.3:-KX-ALL:+DHE-PSK:+PSK"];

/// A tool that is killed on drop.
struct Tool(Child);

impl Tool {
    fn start(program: &str, arguments: &[&str]) -> Self {
        let mut command = Command::new(program);
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        Self(command.spawn().expect("install the package gnutls-bin"))
    }
}

impl Drop for Tool {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn gnutls_cli_talks_to_a_listener() {
    let frame = include_bytes!("../../../../../../tests/fuzz/corpus/remote_frame/big");
    for priorities in VERSIONS {
        let server = Node::new(KEY, &[]).listen(Security::Psk);
        let (port, key) = (server.port.number.to_string(), "07".repeat(KEY.len()));
        let options = ["--pskusername=lrmd", "--logfile=/dev/null", "127.0.0.1"];
        let values = ["--port", &port, "--pskkey", &key, "--priority", priorities];
        let mut tool = Tool::start("gnutls-cli", &[&values[..], &options].concat());
        let conn = server.incoming();
        tool.0.stdin.as_mut().unwrap().write_all(frame).unwrap();
        assert_eq!(server.daemon.receive(), format!("frame {conn} Event 7 15"));
        server.daemon.send(&format!("event {conn} 1 3"));
        let mut received = [0; 44];
        tool.0.stdout.as_mut().unwrap().read_exact(&mut received).unwrap();
        assert_eq!(&received[40..], b"bbb\0");
    }
}

#[test]
fn a_daemon_dials_gnutls_serv() {
    // The tool listens on all addresses, which here are those of loopback.
    enter_private_network();
    for (port, priorities) in [3121, 3122].into_iter().zip(VERSIONS) {
        let client = Node::new(KEY, &[]);
        let keys = client.scratch.at("keys");
        std::fs::write(&keys, format!("lrmd:{}\n", "07".repeat(KEY.len()))).unwrap();
        let arguments =
            ["--port", &port.to_string(), "--pskpasswd", &keys, "--priority", priorities];
        let mut tool = Tool::start("gnutls-serv", &arguments);
        let mut lines = BufReader::new(tool.0.stderr.as_mut().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap().contains("done")));
        assert_eq!(client.dial(1, port, Security::Psk), "dialed 1");
        std::fs::write(client.scratch.at("key"), &KEY[1..]).unwrap();
        assert_has(&client.dial(2, port, Security::Psk), &["dial-failed 2 Rejected"]);
    }
}
