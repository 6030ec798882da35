//! The acknowledgement that a client receives if its request has no other response [IPC-3].

use pcmk_types::codes::ExitCode;

use crate::ipc::codec::Flags;

/// Builds an acknowledgement, or returns `None` if the request's flags do not ask for a response.
/// `tag` is `ack` or an element specific to the service, `function` names the acknowledging code,
/// and `protocol` is the service's protocol version.
pub fn acknowledgement(
    flags: Flags,
    tag: &str,
    function: &str,
    protocol: Option<&str>,
    status: ExitCode,
) -> Option<String> {
    if !flags.contains(Flags::CLIENT_RESPONSE) {
        return None;
    }
    let protocol = protocol.map(|version| format!(" ipc-protocol-version=\"{version}\""));
    let protocol = protocol.unwrap_or_default();
    // Upstream puts a source line number in `line`. No client reads it.
    Some(format!("<{tag} function=\"{function}\" line=\"0\" status=\"{}\"{protocol}/>", status.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_request_that_expects_a_response_is_acknowledged() {
        let ack = |flags, protocol| acknowledgement(flags, "ack", "based", protocol, ExitCode::OK);
        assert_eq!(ack(Flags::NONE, None), None);
        let text = "<ack function=\"based\" line=\"0\" status=\"0\"/>";
        assert_eq!(ack(Flags::CLIENT_RESPONSE, None).as_deref(), Some(text));
        let text = "<ack function=\"based\" line=\"0\" status=\"0\" ipc-protocol-version=\"5.1\"/>";
        assert_eq!(ack(Flags::CLIENT_RESPONSE, Some("5.1")).as_deref(), Some(text));
    }
}
