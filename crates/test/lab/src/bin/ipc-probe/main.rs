//! A client and a fake server for Pacemaker's IPC, for tests and manual use:
//!
//! ```text
//! ipc-probe ask cib_ro '<cib_command .../>' ...     # responses, one a line
//! ipc-probe serve cib_rw ANSWER                      # answers of a CIB manager
//! ```
//!
//! The client prints one line for each response. The server imitates the CIB manager: it accepts
//! every registration, and answers every other request with the content of the file ANSWER. It
//! prints one line for each request.

mod server;

use std::process::ExitCode;
use std::time::Duration;

use host::{Config, InitialCore};

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = args.iter().map(String::as_str).collect();
    match words.as_slice() {
        ["ask", service, texts @ ..] => match send_requests(service, texts) {
            Ok(()) => ExitCode::SUCCESS,
            Err(why) => {
                eprintln!("ipc-probe: {service}: {why}");
                ExitCode::FAILURE
            }
        },
        ["serve", service, answer] => serve(service, answer),
        _ => {
            eprintln!("ipc-probe ask SERVICE TEXT... | serve SERVICE ANSWER");
            ExitCode::FAILURE
        }
    }
}

fn send_requests(service: &str, texts: &[&str]) -> Result<(), pcmk_client::ipc::Error> {
    let mut client = pcmk_client::ipc::Client::connect(service)?;
    for text in texts {
        let answer = client.request(text.as_bytes(), Some(Duration::from_secs(10)))?;
        let flags = answer.flags.0;
        println!("{} {flags:#x} {}", answer.id, String::from_utf8_lossy(&answer.text));
    }
    Ok(())
}

fn serve(name: &str, answer: &str) -> ExitCode {
    let mut config = Config::new("ipc-probe");
    let service = pcmk_client::ipc::server_config(name);
    let answer = std::fs::read_to_string(answer).map_err(|why| format!("{answer}: {why}"));
    match (service, answer) {
        (Ok((service, rule)), Ok(answer)) => {
            config.services = vec![host::Service { config: service, rule, waits_for_ready: false }];
            host::run(config, |now, _| {
                let seed = u64::try_from(now.wall.0).unwrap_or(0);
                Ok(InitialCore {
                    core: server::FakeCibServer::new(&answer, seed),
                    setup: Vec::new(),
                })
            })
        }
        (service, answer) => {
            let why =
                service.err().map(|error| error.to_string()).or(answer.err()).unwrap_or_default();
            eprintln!("ipc-probe: {why}");
            ExitCode::FAILURE
        }
    }
}
