//! Clients of the local daemons. The CIB manager's client is in `cib_source`.
//!
//! Source: `lib/common/ipc_{controld,attrd,pacemakerd}.c` of Pacemaker 2.1.5.

pub(crate) mod attrd;
pub(crate) mod controller;
pub(crate) mod fencer;
pub(crate) mod pacemakerd;
pub(crate) mod request;

use std::time::Duration;

use pcmk_client::ipc::Error;
use pcmk_client::ipc::message;
use pcmk_types::codes::ReturnCode;

use crate::errno::{EAGAIN, ECONNREFUSED, ECONNRESET, ENOTCONN};

/// How long to wait for a daemon to acknowledge or answer a request.
const IPC_TIMEOUT: Duration = Duration::from_secs(30);

/// The return code for a failure to connect.
fn connect_error_code(error: &Error) -> ReturnCode {
    match error {
        Error::Connection(qb_ipc::Error::Refused(number)) => ReturnCode(number.abs()),
        Error::Connection(qb_ipc::Error::Again) => EAGAIN,
        Error::Connection(qb_ipc::Error::Disconnected(_)) => ECONNREFUSED,
        Error::Connection(qb_ipc::Error::Reset) => ECONNRESET,
        Error::Connection(_) | Error::Message(_) | Error::NoClusterUser(_) => ENOTCONN,
    }
}

/// The return code for a failure to send or receive on an established connection.
fn request_error_code(error: &Error) -> ReturnCode {
    match error {
        Error::Connection(qb_ipc::Error::Again) => EAGAIN,
        Error::Connection(_) | Error::Message(_) | Error::NoClusterUser(_) => ENOTCONN,
    }
}
