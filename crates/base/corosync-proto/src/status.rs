//! The result codes of Corosync's services and libraries.

use std::fmt;

macro_rules! statuses {
    ($($(#[$meta:meta])* $variant:ident = $code:literal $name:literal,)+) => {
        numbered_enum! {
            /// `cs_error_t` of `corosync/corotypes.h`.
            pub enum Status {
                $($(#[$meta])* $variant = $code,)+
            }
        }

        impl Status {
            /// The name that Corosync's tools print.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }
        }
    };
}

statuses! {
    Ok = 1 "CS_OK",
    /// The connection has failed, a reply is malformed, or a CPG iteration handle is unknown.
    Library = 2 "CS_ERR_LIBRARY",
    Version = 3 "CS_ERR_VERSION",
    Init = 4 "CS_ERR_INIT",
    Timeout = 5 "CS_ERR_TIMEOUT",
    /// The request may succeed later, for example after the synchronization.
    TryAgain = 6 "CS_ERR_TRY_AGAIN",
    InvalidParam = 7 "CS_ERR_INVALID_PARAM",
    /// The reply would exceed the size limit.
    NoMemory = 8 "CS_ERR_NO_MEMORY",
    /// The connection has no such iterator, tracker or buffer.
    BadHandle = 9 "CS_ERR_BAD_HANDLE",
    /// A client has vetoed the shutdown, or a conflicting operation is pending.
    Busy = 10 "CS_ERR_BUSY",
    /// The operation is not permitted, for example because the key is read-only.
    Access = 11 "CS_ERR_ACCESS",
    NotExist = 12 "CS_ERR_NOT_EXIST",
    /// cmap also returns this for a key that is too short or has an invalid character.
    NameTooLong = 13 "CS_ERR_NAME_TOO_LONG",
    Exist = 14 "CS_ERR_EXIST",
    NoSpace = 15 "CS_ERR_NO_SPACE",
    /// The group changed while a fragmented message was being sent, or a signal arrived.
    Interrupt = 16 "CS_ERR_INTERRUPT",
    /// The node is unknown.
    NameNotFound = 17 "CS_ERR_NAME_NOT_FOUND",
    /// A limit on open handles or buffers has been reached.
    NoResources = 18 "CS_ERR_NO_RESOURCES",
    NotSupported = 19 "CS_ERR_NOT_SUPPORTED",
    BadOperation = 20 "CS_ERR_BAD_OPERATION",
    FailedOperation = 21 "CS_ERR_FAILED_OPERATION",
    /// The message is invalid. For a quorum device's poll, it names another ring.
    MessageError = 22 "CS_ERR_MESSAGE_ERROR",
    QueueFull = 23 "CS_ERR_QUEUE_FULL",
    QueueNotAvailable = 24 "CS_ERR_QUEUE_NOT_AVAILABLE",
    BadFlags = 25 "CS_ERR_BAD_FLAGS",
    TooBig = 26 "CS_ERR_TOO_BIG",
    /// The iteration has no more entries.
    NoSections = 27 "CS_ERR_NO_SECTIONS",
    ContextNotFound = 28 "CS_ERR_CONTEXT_NOT_FOUND",
    TooManyGroups = 30 "CS_ERR_TOO_MANY_GROUPS",
    Security = 100 "CS_ERR_SECURITY",
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
