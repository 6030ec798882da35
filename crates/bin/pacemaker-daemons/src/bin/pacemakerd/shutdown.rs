//! `pacemakerd --shutdown`: asks the Pacemaker of this machine to end, and waits
//! until it has.

use std::process::ExitCode as Status;
use std::time::{Duration, Instant, SystemTime};

use ha_xml::{Document, EditError, Form};
use pcmk_client::ipc::Client;
use pcmk_types::codes::ExitCode;

/// How long resources have to stop.
const PATIENCE: Duration = Duration::from_secs(1800);
/// How long a daemon that answers may take.
const ANSWER: Duration = Duration::from_secs(30);

/// Asks, waits, and says how it went.
pub(crate) fn shut_down() -> Status {
    let mut daemon = match Client::connect(supervisor::SERVICE) {
        Ok(daemon) => daemon,
        Err(why) => {
            eprintln!("Could not request shutdown of existing Pacemaker instance: {why}");
            return status(ExitCode::DISCONNECT);
        }
    };
    let request = match request() {
        Ok(request) => request,
        Err(why) => {
            eprintln!("Could not request shutdown: {why}");
            return status(ExitCode::SOFTWARE);
        }
    };
    if let Err(why) = daemon.request(request.as_bytes(), Some(ANSWER)) {
        eprintln!("Could not request shutdown of existing Pacemaker instance: {why}");
        return status(ExitCode::DISCONNECT);
    }
    let end = Instant::now() + PATIENCE;
    loop {
        let left = end.saturating_duration_since(Instant::now());
        match daemon.event(Some(left)) {
            Ok(reply) => {
                let refusal = refusal(&reply.text);
                if refusal != ExitCode::OK {
                    eprintln!("The shutdown request to pacemakerd failed: {}", refusal.text());
                    return status(refusal);
                }
            }
            Err(_) if Instant::now() < end => return Status::SUCCESS,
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

/// What the reply says: OK, or why not.
fn refusal(reply: &[u8]) -> ExitCode {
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
    fn a_refusal_is_told_from_consent() {
        let reply = |body: &str| refusal(format!("<r><crm_xml>{body}</crm_xml></r>").as_bytes());
        assert_eq!(reply("<shutdown op-status=\"0\"/>"), ExitCode::OK);
        assert_eq!(reply("<shutdown op-status=\"4\"/>"), ExitCode::INSUFFICIENT_PRIV);
        assert_eq!(reply(""), ExitCode::PROTOCOL);
        assert_eq!(refusal(b"<r"), ExitCode::PROTOCOL);
    }
}
