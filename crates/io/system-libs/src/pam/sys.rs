//! Bindings to Linux-PAM. The signatures and constants are those of `security/pam_appl.h`, and
//! are fixed for the soname `libpam.so.0`.
#![allow(unsafe_code, reason = "PAM is a C library")]

use std::ffi::{CStr, c_char, c_int, c_void};
use std::fs::File;
use std::io;
use std::mem::transmute;
use std::os::fd::{AsFd, AsRawFd};
use std::ptr::{null, null_mut};

use crate::pam::LoginError;

const SUCCESS: c_int = 0;
const BUF_ERR: c_int = 5;
const CONV_ERR: c_int = 19;
const ITEM_USER: c_int = 2;
const ITEM_RHOST: c_int = 4;
const PROMPT_ECHO_OFF: c_int = 1;
const PROMPT_ECHO_ON: c_int = 2;
const MAX_MESSAGES: usize = 32;
/// `PAM_SILENT` and `PAM_DISALLOW_NULL_AUTHTOK`.
const FLAGS: c_int = 0x8000 | 0x0001;

type Handle = *mut c_void;

#[repr(C)]
struct Message {
    style: c_int,
    text: *const c_char,
}

#[repr(C)]
struct Response {
    text: *mut c_char,
    code: c_int,
}

#[repr(C)]
struct Conversation {
    respond:
        unsafe extern "C" fn(c_int, *const *const Message, *mut *mut Response, Handle) -> c_int,
    password: *const c_char,
}

type Start =
    unsafe extern "C" fn(*const c_char, *const c_char, *const Conversation, *mut Handle) -> c_int;
type Step = unsafe extern "C" fn(Handle, c_int) -> c_int;
type GetItem = unsafe extern "C" fn(Handle, c_int, *mut *const c_void) -> c_int;
type SetItem = unsafe extern "C" fn(Handle, c_int, *const c_void) -> c_int;
type Describe = unsafe extern "C" fn(Handle, c_int) -> *const c_char;

struct Library {
    start: Start,
    authenticate: Step,
    acct_mgmt: Step,
    end: Step,
    get_item: GetItem,
    set_item: SetItem,
    strerror: Describe,
}

/// Redirects standard output and standard error to `/dev/null`, because a module may print the
/// password. Returns the original standard output, which is closed on exec.
///
/// # Errors
/// The system's error.
pub fn silence_output() -> io::Result<File> {
    let original = io::stdout().as_fd().try_clone_to_owned()?;
    let null = File::options().write(true).open("/dev/null")?;
    for target in [libc::STDOUT_FILENO, libc::STDERR_FILENO] {
        // SAFETY: both descriptors are open, and the target stays open.
        if unsafe { libc::dup2(null.as_raw_fd(), target) } < 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(original.into())
}

pub(crate) fn check(
    service: &CStr,
    user: &CStr,
    password: &CStr,
    address: &CStr,
) -> Result<(), LoginError> {
    let library = load()?;
    let conversation = Conversation { respond, password: password.as_ptr() };
    let mut handle = null_mut();
    // SAFETY: the strings and the conversation outlive the handle, which is used only between a
    // successful pam_start and pam_end. pam_strerror ignores its handle.
    unsafe {
        let describe = |code| text((library.strerror)(null_mut(), code));
        let mut code = (library.start)(
            service.as_ptr(),
            user.as_ptr(),
            &raw const conversation,
            &raw mut handle,
        );
        if code != SUCCESS {
            return Err(LoginError::Start(describe(code)));
        }
        code = (library.set_item)(handle, ITEM_RHOST, address.as_ptr().cast());
        if code != SUCCESS {
            (library.end)(handle, code);
            return Err(LoginError::Start(describe(code)));
        }
        let mut run = |step: Step| {
            code = step(handle, FLAGS);
            if code == SUCCESS { Ok(()) } else { Err(describe(code)) }
        };
        let verdict = run(library.authenticate)
            .map_err(LoginError::Password)
            .and_then(|()| run(library.acct_mgmt).map_err(LoginError::Account));
        let mut name = null();
        let is_same_user = (library.get_item)(handle, ITEM_USER, &raw mut name) == SUCCESS
            && !name.is_null()
            && CStr::from_ptr(name.cast()) == user;
        (library.end)(handle, code);
        verdict.and(if is_same_user { Ok(()) } else { Err(LoginError::OtherUser) })
    }
}

fn load() -> Result<Library, LoginError> {
    // SAFETY: each symbol is given the type that the header declares, and the library is never
    // unloaded. It is global, because some modules do not link against it themselves.
    unsafe {
        let linked = |pointer: Handle| match pointer.is_null() {
            true => Err(LoginError::Library(text(libc::dlerror()))),
            false => Ok(pointer),
        };
        let mode = libc::RTLD_NOW | libc::RTLD_GLOBAL;
        let library = linked(libc::dlopen(c"libpam.so.0".as_ptr(), mode))?;
        let symbol = |name: &CStr| linked(libc::dlsym(library, name.as_ptr()));
        Ok(Library {
            start: transmute::<Handle, Start>(symbol(c"pam_start")?),
            authenticate: transmute::<Handle, Step>(symbol(c"pam_authenticate")?),
            acct_mgmt: transmute::<Handle, Step>(symbol(c"pam_acct_mgmt")?),
            end: transmute::<Handle, Step>(symbol(c"pam_end")?),
            get_item: transmute::<Handle, GetItem>(symbol(c"pam_get_item")?),
            set_item: transmute::<Handle, SetItem>(symbol(c"pam_set_item")?),
            strerror: transmute::<Handle, Describe>(symbol(c"pam_strerror")?),
        })
    }
}

/// Answers every prompt with the password, and ignores other messages.
///
/// # Safety
/// The arguments are as `pam_conv(3)` describes them, and `password` is a C string.
unsafe extern "C" fn respond(
    count: c_int,
    messages: *const *const Message,
    responses: *mut *mut Response,
    password: Handle,
) -> c_int {
    let count = usize::try_from(count).unwrap_or(0);
    if !(1..=MAX_MESSAGES).contains(&count) || messages.is_null() || responses.is_null() {
        return CONV_ERR;
    }
    // SAFETY: `messages` has `count` valid entries. PAM frees the array and its strings with
    // free(), and treats a null string as a missing response.
    unsafe {
        let array = libc::calloc(count, size_of::<Response>()).cast::<Response>();
        if array.is_null() {
            return BUF_ERR;
        }
        for index in 0..count {
            if matches!((**messages.add(index)).style, PROMPT_ECHO_OFF | PROMPT_ECHO_ON) {
                (*array.add(index)).text = libc::strdup(password.cast());
            }
        }
        *responses = array;
    }
    SUCCESS
}

/// # Safety
/// `pointer` is null or points to a C string.
unsafe fn text(pointer: *const c_char) -> String {
    if pointer.is_null() {
        return "unknown error".into();
    }
    // SAFETY: the caller guarantees a C string.
    unsafe { CStr::from_ptr(pointer) }.to_string_lossy().into_owned()
}
