//! Acknowledgements: what a client that waits gets where there is nothing else
//! to say.

use pcmk_types::codes::ExitCode;

use crate::ipc::codec::Flags;

/// The text of an acknowledgement, if the request's flags ask for a response.
/// `tag` is `ack` or the service's own element, `by` names who acknowledges,
/// `protocol` the service's version of its protocol.
pub fn acknowledgement(
    flags: Flags,
    tag: &str,
    by: &str,
    protocol: Option<&str>,
    status: ExitCode,
) -> Option<String> {
    if !flags.has(Flags::CLIENT_RESPONSE) {
        return None;
    }
    let protocol = protocol.map(|version| format!(" ipc-protocol-version=\"{version}\""));
    let protocol = protocol.unwrap_or_default();
    // The reference names the line of its source as well; tools do not look.
    Some(format!("<{tag} function=\"{by}\" line=\"0\" status=\"{}\"{protocol}/>", status.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_who_waits_is_answered() {
        let ack = |flags, protocol| acknowledgement(flags, "ack", "based", protocol, ExitCode::OK);
        assert_eq!(ack(Flags::NONE, None), None);
        let text = "<ack function=\"based\" line=\"0\" status=\"0\"/>";
        assert_eq!(ack(Flags::CLIENT_RESPONSE, None).as_deref(), Some(text));
        let text = "<ack function=\"based\" line=\"0\" status=\"0\" ipc-protocol-version=\"5.1\"/>";
        assert_eq!(ack(Flags::CLIENT_RESPONSE, Some("5.1")).as_deref(), Some(text));
    }
}
