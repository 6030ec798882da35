//! The abbreviation of the local time zone.

#![allow(unsafe_code)] // the C library owns the time zone database

use std::ffi::CStr;
use std::mem::MaybeUninit;

/// The abbreviation of the local time zone, such as `CET`, at a time in seconds since 1970.
pub(crate) fn zone_name(epoch_s: i64) -> Option<String> {
    let mut local = MaybeUninit::<libc::tm>::zeroed();
    // SAFETY: both pointers are valid for the call, and all-zero bytes are a valid `tm` should
    // localtime_r fail.
    let name = unsafe {
        libc::localtime_r(&epoch_s, local.as_mut_ptr());
        local.assume_init().tm_zone
    };
    if name.is_null() {
        return None;
    }
    // SAFETY: a non-null `tm_zone` points to a C string that glibc never frees.
    unsafe { CStr::from_ptr(name) }.to_str().ok().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    #[test]
    fn the_name_is_the_one_that_date_prints() {
        let date = Command::new("date").args(["-d", "@1700000000", "+%Z"]).output().unwrap();
        let expected = String::from_utf8(date.stdout).unwrap();
        assert_eq!(super::zone_name(1_700_000_000).as_deref(), Some(expected.trim()));
    }
}
