//! `pacemakerd --shutdown`: asks the running pacemakerd to shut down, and waits until it has
//! exited.

use std::process::ExitCode as Status;
use std::time::{Duration, Instant, SystemTime};

use ha_xml::{Document, EditError, Form};
use pcmk_client::ipc::Client;
use pcmk_types::codes::ExitCode;

/// How long to wait for the shutdown, which includes stopping the resources.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1800);
/// How long to wait for the acknowledgement of the request.
const ACK_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) fn shut_down() -> Status {
    let mut daemon = match Client::connect(supervisor::SERVICE) {
        Ok(daemon) => daemon,
        Err(error) => {
            eprintln!("Could not request shutdown of existing Pacemaker instance: {error}");
            return status(ExitCode::DISCONNECT);
        }
    };
    let request = match request() {
        Ok(request) => request,
        Err(error) => {
            eprintln!("Could not request shutdown: {error}");
            return status(ExitCode::SOFTWARE);
        }
    };
    if let Err(error) = daemon.request(request.as_bytes(), Some(ACK_TIMEOUT)) {
        eprintln!("Could not request shutdown of existing Pacemaker instance: {error}");
        return status(ExitCode::DISCONNECT);
    }
    let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
    loop {
        let remaining = deadline.saturating_duration_since(Instant::now());
        match daemon.next_event(Some(remaining)) {
            Ok(reply) => {
                let code = reply_status(&reply.text);
                if code != ExitCode::OK {
                    eprintln!("The shutdown request to pacemakerd failed: {}", code.text());
                    return status(code);
                }
            }
            // pacemakerd closes the connection when it exits.
            Err(_) if Instant::now() < deadline => return Status::SUCCESS,
            Err(_) => {
                eprintln!(
                    "Pacemaker is still shutting down after 30 minutes: check crm_mon for \
                     resources that have not stopped"
                );
                return status(ExitCode::TIMEOUT);
            }
        }
    }
}

fn status(code: ExitCode) -> Status {
    Status::from(code.status())
}

fn request() -> Result<String, EditError> {
    let pid = std::process::id();
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let reference = format!("quit-{pid}-{}-0", now.as_secs());
    let mut document = Document::new("create_request_adv")?;
    let root = document.root().id();
    for (name, value) in [
        ("origin", "pacemakerd"),
        ("t", "crmd"),
        ("subt", "request"),
        ("reference", &reference),
        ("crm_task", "quit"),
        ("crm_sys_to", "pacemakerd"),
        ("crm_sys_from", &format!("{pid}_pacemakerd")),
    ] {
        document.set_attr(root, name, value)?;
    }
    Ok(document.to_text(Form::default()))
}

/// The status in a reply to the `quit` request.
fn reply_status(reply: &[u8]) -> ExitCode {
    let Ok(document) = Document::parse(reply) else { return ExitCode::PROTOCOL };
    let data = document.root().elements().find(|child| child.name() == "crm_xml");
    let answer = data.and_then(|data| data.elements().next());
    let code = answer.and_then(|answer| answer.attr("op-status")?.parse().ok());
    code.map_or(ExitCode::PROTOCOL, ExitCode)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reply_status_is_parsed() {
        let reply =
            |body: &str| reply_status(format!("<r><crm_xml>{body}</crm_xml></r>").as_bytes());
        assert_eq!(reply("<shutdown op-status=\"0\"/>"), ExitCode::OK);
        assert_eq!(reply("<shutdown op-status=\"4\"/>"), ExitCode::INSUFFICIENT_PRIV);
        assert_eq!(reply(""), ExitCode::PROTOCOL);
        assert_eq!(reply_status(b"<r"), ExitCode::PROTOCOL);
    }
}
