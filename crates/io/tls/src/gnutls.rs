//! Bindings to GnuTLS, which is loaded at first use.
//!
//! A [`Session`] reads from and writes to memory, never a socket. The signatures and constants
//! are those of `gnutls/gnutls.h`, and are fixed for the soname `libgnutls.so.30`.
#![allow(unsafe_code, reason = "GnuTLS is a C library")]

mod x509;

use std::collections::{BTreeMap, VecDeque};
use std::ffi::{CStr, CString, c_char, c_int, c_uint, c_void};
use std::io::Read;
use std::ptr::null_mut;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use nix::errno::Errno;
use zeroize::Zeroizing;

use crate::credentials::{Method, UserKeys};
use crate::settings::DEFAULT_DH_BITS;
use crate::{Error, Role, Settings};

const LIBRARY: &CStr = c"libgnutls.so.30";
const IDENTITY: &str = "lrmd";

const SERVER: c_uint = 1;
const CLIENT: c_uint = 1 << 1;
const NONBLOCK: c_uint = 1 << 3;
const NO_TICKETS: c_uint = 1 << 10;
const CRD_CERTIFICATE: c_int = 1;
const CRD_ANON: c_int = 2;
const CRD_PSK: c_int = 4;
const SHUT_WR: c_int = 1;
const SEC_PARAM_MEDIUM: c_int = 35;
const E_FATAL_ALERT_RECEIVED: c_int = -12;
const E_AGAIN: c_int = -28;
const E_INSUFFICIENT_CREDENTIALS: c_int = -32;
const E_INVALID_REQUEST: c_int = -50;
const E_CERTIFICATE_VERIFICATION: c_int = -348;

/// A pointer to one of the library's opaque objects.
type Handle = *mut c_void;

#[repr(C)]
struct Datum {
    data: *mut u8,
    size: c_uint,
}

type Push = unsafe extern "C" fn(Handle, *const u8, usize) -> isize;
type Pull = unsafe extern "C" fn(Handle, *mut u8, usize) -> isize;
type PullTimeout = unsafe extern "C" fn(Handle, c_uint) -> c_int;
type ServerKey = unsafe extern "C" fn(Handle, *const c_char, *mut Datum) -> c_int;
type ClientKey = unsafe extern "C" fn(Handle, *mut *mut u8, *mut Datum) -> c_int;
type Malloc = unsafe extern "C" fn(usize) -> *mut u8;
type Free = unsafe extern "C" fn(*mut u8);

/// Declares the table of functions. Each symbol is the field's name with the prefix `gnutls_`.
macro_rules! library {
    ($($name:ident($($argument:ty),*) $(-> $result:ty)?;)*) => {
        struct Library {
            malloc: Malloc,
            free: Free,
            $($name: unsafe extern "C" fn($($argument),*) $(-> $result)?,)*
        }

        fn load(file: &CStr) -> Result<Library, Error> {
            // SAFETY: the names end with NUL, and each symbol is given the type that the header
            // declares; gnutls_malloc and gnutls_free are variables that hold pointers. The library
            // initializes itself when loaded and is never unloaded, so the pointers stay valid.
            unsafe {
                let handle = check_dl_result(libc::dlopen(file.as_ptr(), libc::RTLD_NOW))?;
                let symbol = |name: &str| check_dl_result(libc::dlsym(handle, name.as_ptr().cast()));
                Ok(Library {
                    malloc: *symbol("gnutls_malloc\0")?.cast::<Malloc>(),
                    free: *symbol("gnutls_free\0")?.cast::<Free>(),
                    $($name: std::mem::transmute::<
                        Handle,
                        unsafe extern "C" fn($($argument),*) $(-> $result)?,
                    >(symbol(concat!("gnutls_", stringify!($name), "\0"))?),)*
                })
            }
        }
    };
}

library! {
    init(*mut Handle, c_uint) -> c_int;
    deinit(Handle);
    strerror(c_int) -> *const c_char;
    priority_set_direct(Handle, *const c_char, *mut *const c_char) -> c_int;
    credentials_set(Handle, c_int, Handle) -> c_int;
    auth_get_type(Handle) -> c_int;
    transport_set_ptr(Handle, Handle);
    transport_get_ptr(Handle) -> Handle;
    transport_set_push_function(Handle, Push);
    transport_set_pull_function(Handle, Pull);
    transport_set_pull_timeout_function(Handle, PullTimeout);
    handshake(Handle) -> c_int;
    handshake_set_timeout(Handle, c_uint);
    record_send(Handle, *const u8, usize) -> isize;
    record_recv(Handle, *mut u8, usize) -> isize;
    bye(Handle, c_int) -> c_int;
    alert_get(Handle) -> c_int;
    alert_get_name(c_int) -> *const c_char;
    alert_send_appropriate(Handle, c_int) -> c_int;
    dh_set_prime_bits(Handle, c_uint);
    dh_params_init(*mut Handle) -> c_int;
    dh_params_deinit(Handle);
    dh_params_generate2(Handle, c_uint) -> c_int;
    psk_allocate_client_credentials(*mut Handle) -> c_int;
    psk_allocate_server_credentials(*mut Handle) -> c_int;
    psk_free_client_credentials(Handle);
    psk_free_server_credentials(Handle);
    psk_set_client_credentials_function(Handle, ClientKey);
    psk_set_server_credentials_function(Handle, ServerKey);
    psk_set_server_dh_params(Handle, Handle);
    psk_set_server_known_dh_params(Handle, c_int) -> c_int;
    anon_allocate_client_credentials(*mut Handle) -> c_int;
    anon_allocate_server_credentials(*mut Handle) -> c_int;
    anon_free_client_credentials(Handle);
    anon_free_server_credentials(Handle);
    anon_set_server_dh_params(Handle, Handle);
    anon_set_server_known_dh_params(Handle, c_int) -> c_int;
    certificate_allocate_credentials(*mut Handle) -> c_int;
    certificate_free_credentials(Handle);
    certificate_get_crt_raw(Handle, c_uint, c_uint, *mut Datum) -> c_int;
    certificate_server_set_request(Handle, c_int);
    certificate_set_known_dh_params(Handle, c_int) -> c_int;
    certificate_set_x509_crl_file(Handle, *const c_char, c_int) -> c_int;
    certificate_set_x509_key_file2(
        Handle, *const c_char, *const c_char, c_int, *const c_char, c_uint
    ) -> c_int;
    certificate_set_x509_trust_file(Handle, *const c_char, c_int) -> c_int;
    certificate_verification_status_print(c_uint, c_int, *mut Datum, c_uint) -> c_int;
    session_get_verify_cert_status(Handle) -> c_uint;
    session_set_verify_cert(Handle, *const c_char, c_uint);
    x509_crt_init(*mut Handle) -> c_int;
    x509_crt_deinit(Handle);
    x509_crt_import(Handle, *const Datum, c_int) -> c_int;
    x509_crt_get_expiration_time(Handle) -> libc::time_t;
}

static LOADED: OnceLock<Library> = OnceLock::new();

/// Loads the library once. A failure is not cached, so that installing the library needs no
/// restart.
fn library() -> Result<&'static Library, Error> {
    if let Some(library) = LOADED.get() {
        return Ok(library);
    }
    let library = load(LIBRARY)?;
    Ok(LOADED.get_or_init(|| library))
}

/// Checks a result of `dlopen` or `dlsym`.
fn check_dl_result(pointer: Handle) -> Result<Handle, Error> {
    if pointer.is_null() {
        // SAFETY: dlerror returns null or a string that is valid until this thread's next call.
        return Err(Error::Library(unsafe { text(libc::dlerror()) }));
    }
    Ok(pointer)
}

/// # Safety
/// `pointer` is null or points to a C string.
unsafe fn text(pointer: *const c_char) -> String {
    if pointer.is_null() {
        return "unknown error".into();
    }
    // SAFETY: the caller guarantees a C string.
    unsafe { CStr::from_ptr(pointer) }.to_string_lossy().trim_end_matches('.').to_owned()
}

/// A GnuTLS error code, which is negative.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Code(c_int);

fn check(result: c_int) -> Result<(), Code> {
    if result < 0 { Err(Code(result)) } else { Ok(()) }
}

fn check_size(result: isize) -> Result<usize, Code> {
    usize::try_from(result).map_err(|_| Code(c_int::try_from(result).unwrap_or(c_int::MIN)))
}

/// What a session shares with its callbacks.
#[derive(Default)]
pub(crate) struct Transport {
    /// Bytes from the peer that the library has not read yet.
    pub(crate) incoming: VecDeque<u8>,
    /// Bytes for the peer.
    pub(crate) outgoing: Vec<u8>,
    /// The pre-shared key, until the handshake is complete.
    pub(crate) key: Option<Zeroizing<Vec<u8>>>,
    /// The name under which a client presents that key, if it is not the cluster's.
    pub(crate) identity: Option<String>,
    /// A server's keys by identity, instead of `key`.
    pub(crate) user_keys: UserKeys,
}

impl Transport {
    pub(crate) fn clear_keys(&mut self) {
        self.key = None;
        self.user_keys.clear();
    }
}

/// One end of a TLS connection.
pub(crate) struct Session {
    library: &'static Library,
    handle: Handle,
    /// The credentials and the function that frees them. They must outlive `handle`.
    credentials: Option<(Handle, unsafe extern "C" fn(Handle))>,
    credentials_type: c_int,
    /// When the local certificate expires, in seconds since 1970.
    expires_at: Option<i64>,
    /// The library holds a pointer to this, which an `Arc` keeps valid when the session moves.
    transport: Arc<Mutex<Transport>>,
}

// SAFETY: GnuTLS lets a session move between threads if only one uses it at a time. The session
// owns its objects, and is not Sync.
unsafe impl Send for Session {}

impl Session {
    /// Creates a session with the credentials of `method`. This may block, because it loads the
    /// library and may generate Diffie-Hellman parameters.
    pub(crate) fn new(role: Role, method: Method<'_>, settings: &Settings) -> Result<Self, Error> {
        let mut session = Self {
            library: library()?,
            handle: null_mut(),
            credentials: None,
            credentials_type: match method {
                Method::Certificates(_) => CRD_CERTIFICATE,
                Method::ClusterKey | Method::UserKey(_) => CRD_PSK,
                Method::Anonymous => CRD_ANON,
            },
            expires_at: None,
            transport: Arc::default(),
        };
        let priorities = format!("{}{}", settings.priorities, method.key_exchanges());
        let ready = session.init(role, &priorities).and_then(|()| match (method, role) {
            (Method::Certificates(_), _) => Ok(()),
            (_, Role::Client) => session.set_client_credentials(settings.dh_min_bits),
            (_, Role::Server) => session.set_server_credentials(settings.server_dh_bits()),
        });
        ready.map_err(|code| Error::Settings { priorities, reason: session.describe(code) })?;
        if let Method::Certificates(files) = method {
            session.expires_at = session.set_certificates(role, files)?;
        }
        Ok(session)
    }

    pub(crate) fn expires_at(&self) -> Option<i64> {
        self.expires_at
    }

    pub(crate) fn transport(&self) -> MutexGuard<'_, Transport> {
        self.transport.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether the handshake is complete. A failure queues an alert for the peer.
    pub(crate) fn handshake(&mut self) -> Result<bool, Code> {
        let (library, handle) = (self.library, self.handle);
        // SAFETY: the session is initialized, and `transport` is not locked.
        let result = self.retry_while_progressing(|| check(unsafe { (library.handshake)(handle) }));
        match result {
            Ok(None) => Ok(false),
            // Reject a peer that used another kind of authentication than this session, even if the
            // priority string allows that kind.
            // SAFETY: the session is initialized.
            Ok(Some(())) if unsafe { (library.auth_get_type)(handle) } != self.credentials_type => {
                Err(Code(E_INSUFFICIENT_CREDENTIALS))
            }
            Ok(Some(())) => Ok(true),
            Err(code) => {
                // SAFETY: the session is initialized, and `transport` is not locked.
                unsafe { (library.alert_send_appropriate)(handle, code.0) };
                Err(code)
            }
        }
    }

    /// Decrypts into `buffer`. `None`: more input is needed. `Some(0)`: the peer has closed.
    pub(crate) fn read(&mut self, buffer: &mut [u8]) -> Result<Option<usize>, Code> {
        let (receive, handle) = (self.library.record_recv, self.handle);
        self.retry_while_progressing(|| {
            // SAFETY: the session is initialized, and at most `buffer.len()` bytes are written.
            check_size(unsafe { receive(handle, buffer.as_mut_ptr(), buffer.len()) })
        })
    }

    /// Encrypts the start of `bytes` as one record, and returns how many of the bytes it consumed.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> Result<usize, Code> {
        // SAFETY: the session is initialized, and at most `bytes.len()` bytes are read.
        check_size(unsafe { (self.library.record_send)(self.handle, bytes.as_ptr(), bytes.len()) })
    }

    /// Queues the alert that ends the session. It does not wait for the peer's.
    pub(crate) fn close(&mut self) {
        // SAFETY: the session is initialized, and `transport` is not locked.
        unsafe { (self.library.bye)(self.handle, SHUT_WR) };
    }

    pub(crate) fn describe(&self, code: Code) -> String {
        let library = self.library;
        if code.0 == E_CERTIFICATE_VERIFICATION
            && let Some(reason) = self.verification_failure()
        {
            return reason;
        }
        // SAFETY: both functions return null or a static string, and only an initialized session
        // can have received an alert.
        unsafe {
            if code.0 == E_FATAL_ALERT_RECEIVED {
                let alert = text((library.alert_get_name)((library.alert_get)(self.handle)));
                return format!("the peer reports: {alert}");
            }
            text((library.strerror)(code.0))
        }
    }

    /// Repeats a call that returns `E_AGAIN` as long as it consumes input, and returns `None` once
    /// it needs more. The library also returns `E_AGAIN` after a message that carries no data, such
    /// as a session ticket.
    fn retry_while_progressing<T>(
        &self,
        mut call: impl FnMut() -> Result<T, Code>,
    ) -> Result<Option<T>, Code> {
        loop {
            let before = self.transport().incoming.len();
            match call() {
                Err(Code(E_AGAIN)) if self.transport().incoming.len() < before => {}
                Err(Code(E_AGAIN)) => return Ok(None),
                result => return result.map(Some),
            }
        }
    }

    fn init(&mut self, role: Role, priorities: &str) -> Result<(), Code> {
        let library = self.library;
        let priorities = CString::new(priorities).map_err(|_| Code(E_INVALID_REQUEST))?;
        let end = if role == Role::Server { SERVER } else { CLIENT };
        let mut handle = null_mut();
        // SAFETY: the handle is used only after a successful init. `transport` outlives it, and
        // the callbacks expect that type. The priority string is parsed during the call.
        unsafe {
            check((library.init)(&raw mut handle, end | NONBLOCK | NO_TICKETS))?;
            self.handle = handle;
            (library.transport_set_ptr)(handle, Arc::as_ptr(&self.transport).cast_mut().cast());
            (library.transport_set_push_function)(handle, push);
            (library.transport_set_pull_function)(handle, pull);
            (library.transport_set_pull_timeout_function)(handle, pull_timeout);
            (library.handshake_set_timeout)(handle, 0);
            check((library.priority_set_direct)(handle, priorities.as_ptr(), null_mut()))
        }
    }

    fn set_client_credentials(&mut self, dh_min_bits: Option<u32>) -> Result<(), Code> {
        let library = self.library;
        let mut credentials = null_mut();
        // SAFETY: the session is initialized. The credentials are used only after their
        // allocation succeeded, and only with the functions of their own type.
        unsafe {
            if self.credentials_type == CRD_PSK {
                check((library.psk_allocate_client_credentials)(&raw mut credentials))?;
                self.credentials = Some((credentials, library.psk_free_client_credentials));
                (library.psk_set_client_credentials_function)(credentials, client_key);
            } else {
                check((library.anon_allocate_client_credentials)(&raw mut credentials))?;
                self.credentials = Some((credentials, library.anon_free_client_credentials));
            }
            if let Some(bits) = dh_min_bits {
                (library.dh_set_prime_bits)(self.handle, bits);
            }
            check((library.credentials_set)(self.handle, self.credentials_type, credentials))
        }
    }

    fn set_server_credentials(&mut self, dh_bits: u32) -> Result<(), Code> {
        let library = self.library;
        let mut credentials = null_mut();
        // SAFETY: as for a client. Generated parameters are never changed or freed.
        unsafe {
            let (set_known, set_generated) = if self.credentials_type == CRD_PSK {
                check((library.psk_allocate_server_credentials)(&raw mut credentials))?;
                self.credentials = Some((credentials, library.psk_free_server_credentials));
                (library.psk_set_server_credentials_function)(credentials, server_key);
                (library.psk_set_server_known_dh_params, library.psk_set_server_dh_params)
            } else {
                check((library.anon_allocate_server_credentials)(&raw mut credentials))?;
                self.credentials = Some((credentials, library.anon_free_server_credentials));
                (library.anon_set_server_known_dh_params, library.anon_set_server_dh_params)
            };
            // The standard group of the default size saves generating a prime at startup.
            if dh_bits == DEFAULT_DH_BITS {
                check(set_known(credentials, SEC_PARAM_MEDIUM))?;
            } else {
                set_generated(credentials, generated_dh_params(library, dh_bits)?);
            }
            check((library.credentials_set)(self.handle, self.credentials_type, credentials))
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        // SAFETY: both objects are owned and freed once, the session before its credentials.
        unsafe {
            if !self.handle.is_null() {
                (self.library.deinit)(self.handle);
            }
            if let Some((credentials, free)) = self.credentials {
                free(credentials);
            }
        }
    }
}

/// Diffie-Hellman parameters of this size, generated once in each process.
fn generated_dh_params(library: &Library, bits: u32) -> Result<Handle, Code> {
    static GENERATED: Mutex<BTreeMap<u32, usize>> = Mutex::new(BTreeMap::new());
    let mut generated = GENERATED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(address) = generated.get(&bits) {
        return Ok(std::ptr::with_exposed_provenance_mut(*address));
    }
    let mut params = null_mut();
    // SAFETY: the parameters are used only after a successful init, and not after deinit.
    unsafe {
        check((library.dh_params_init)(&raw mut params))?;
        check((library.dh_params_generate2)(params, bits))
            .inspect_err(|_| (library.dh_params_deinit)(params))?;
    }
    generated.insert(bits, params.expose_provenance());
    Ok(params)
}

/// # Safety
/// `pointer` is the transport pointer of a session that outlives the guard.
unsafe fn lock<'a>(pointer: Handle) -> MutexGuard<'a, Transport> {
    // SAFETY: `Session::init` set the pointer from a value of this type.
    let transport = unsafe { &*pointer.cast::<Mutex<Transport>>() };
    transport.lock().unwrap_or_else(PoisonError::into_inner)
}

unsafe extern "C" fn push(transport: Handle, bytes: *const u8, size: usize) -> isize {
    if size > 0 {
        // SAFETY: the library passes the transport pointer and `size` readable bytes.
        unsafe { lock(transport).outgoing.extend(std::slice::from_raw_parts(bytes, size)) };
    }
    size.cast_signed()
}

unsafe extern "C" fn pull(transport: Handle, buffer: *mut u8, size: usize) -> isize {
    // SAFETY: the library passes the transport pointer.
    let mut transport = unsafe { lock(transport) };
    let size = size.min(transport.incoming.len());
    if size == 0 {
        drop(transport);
        Errno::EAGAIN.set();
        return -1;
    }
    // SAFETY: the buffer has room for `size` bytes, which are initialized before they are borrowed.
    let buffer = unsafe {
        buffer.write_bytes(0, size);
        std::slice::from_raw_parts_mut(buffer, size)
    };
    transport.incoming.read(buffer).map_or(-1, usize::cast_signed)
}

/// Replaces the default, which would treat the transport pointer as a file descriptor.
unsafe extern "C" fn pull_timeout(transport: Handle, _timeout_ms: c_uint) -> c_int {
    // SAFETY: the library passes the transport pointer.
    c_int::from(!unsafe { lock(transport) }.incoming.is_empty())
}

/// Supplies a user's key, or the cluster's key whatever identity the client names.
unsafe extern "C" fn server_key(session: Handle, name: *const c_char, key: *mut Datum) -> c_int {
    let Some(library) = LOADED.get() else { return -1 };
    // SAFETY: the library passes a session that `Session::init` set up.
    let transport = unsafe { lock((library.transport_get_ptr)(session)) };
    // SAFETY: the library passes the identity as a C string.
    let name = (!name.is_null()).then(|| unsafe { CStr::from_ptr(name) }.to_str().ok()).flatten();
    let found = transport.key.as_ref().or_else(|| transport.user_keys.get(name?));
    let Some(copy) = found.and_then(|key| copy_for(library, key)) else { return -1 };
    // SAFETY: the library passes a datum to fill in, and then wipes and frees its data.
    unsafe { key.write(copy) };
    0
}

unsafe extern "C" fn client_key(session: Handle, name: *mut *mut u8, key: *mut Datum) -> c_int {
    let Some(library) = LOADED.get() else { return -1 };
    // SAFETY: the library passes a session that `Session::init` set up.
    let identity = unsafe { lock((library.transport_get_ptr)(session)) }.identity.clone();
    let identity = format!("{}\0", identity.as_deref().unwrap_or(IDENTITY));
    let Some(identity) = copy_for(library, identity.as_bytes()) else { return -1 };
    // SAFETY: the library passes a place for the name, which it frees, and the other arguments
    // are those of the server's callback.
    unsafe {
        name.write(identity.data);
        server_key(session, std::ptr::null(), key)
    }
}

/// Copies bytes into memory that the library may free.
fn copy_for(library: &Library, bytes: &[u8]) -> Option<Datum> {
    let size = c_uint::try_from(bytes.len()).ok()?;
    // SAFETY: the new allocation is checked for null and has room for all the bytes.
    unsafe {
        let data = std::ptr::NonNull::new((library.malloc)(bytes.len()))?.as_ptr();
        data.copy_from_nonoverlapping(bytes.as_ptr(), bytes.len());
        Some(Datum { data, size })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_library_is_named() {
        let message = load(c"libgnutls-absent.so.30").err().unwrap().to_string();
        assert!(message.contains("libgnutls-absent.so.30") && message.contains("install"));
    }

    #[test]
    fn another_library_is_refused() {
        assert!(load(c"libc.so.6").err().unwrap().to_string().contains("gnutls_malloc"));
    }
}
