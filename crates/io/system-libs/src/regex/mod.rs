//! POSIX extended regular expressions, from the C library.
//!
//! Administrators' patterns (`crm_attribute --pattern`, location constraints, fencing topology)
//! must mean the same as in Pacemaker: the leftmost longest match, classes such as `[[:digit:]]`,
//! and the locale's letters. This module therefore calls `regcomp` and `regexec` too.

#![allow(unsafe_code, reason = "regcomp and regexec are C functions")]

use std::ffi::CString;
use std::mem::MaybeUninit;

use libc::{REG_EXTENDED, REG_ICASE, regcomp, regerror, regex_t, regexec, regfree, regmatch_t};
use rules::{CaptureGroups, PatternError, RegexMatcher};

mod empty_paths;
mod limits;

/// Rules can refer to the whole match and nine groups, as `%0` to `%9`.
const MAX_GROUPS: usize = 10;

/// The C library's matcher, for cores that take one as a parameter.
#[derive(Clone, Copy, Debug)]
pub struct PosixMatcher;

impl RegexMatcher for PosixMatcher {
    fn captures(
        &self,
        pattern: &str,
        names: &[&str],
    ) -> Result<Vec<Option<CaptureGroups>>, PatternError> {
        let regex = Regex::new(pattern, false)?;
        let limit = limits::MAX_TEXT_WITH_REFERENCE;
        if regex.has_reference && names.iter().any(|name| name.len() > limit) {
            return Err(PatternError::NameTooLong { limit });
        }
        Ok(names.iter().map(|name| regex.captures(name)).collect())
    }
}

/// A compiled regular expression.
pub struct Regex {
    compiled: Box<regex_t>,
    has_reference: bool,
}

impl Regex {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// If the pattern is invalid or exceeds a limit.
    pub fn new(pattern: &str, ignore_case: bool) -> Result<Self, PatternError> {
        let has_reference = limits::check(pattern)?;
        let text = CString::new(pattern).map_err(|_| PatternError::Nul)?;
        let flags = REG_EXTENDED | if ignore_case { REG_ICASE } else { 0 };
        let mut compiled: Box<MaybeUninit<regex_t>> = Box::new(MaybeUninit::zeroed());
        // SAFETY: regcomp() writes the structure, and reads the pattern up to its terminating NUL.
        let code = unsafe { regcomp(compiled.as_mut_ptr(), text.as_ptr(), flags) };
        if code != 0 {
            return Err(PatternError::Syntax(error_message(code, &compiled)));
        }
        // SAFETY: regcomp() succeeded, so the whole structure is initialized.
        Ok(Self { compiled: unsafe { compiled.assume_init() }, has_reference })
    }

    /// Whether the expression matches anywhere in the text. As in C, the text ends at its first
    /// NUL.
    pub fn matches(&self, text: &str) -> bool {
        let text = c_string(text);
        // SAFETY: the expression is compiled, and no submatches are requested, so the null array is
        // not written.
        unsafe {
            regexec(&raw const *self.compiled, text.as_ptr(), 0, std::ptr::null_mut(), 0) == 0
        }
    }

    /// The leftmost longest match and its first nine groups.
    fn captures(&self, text: &str) -> Option<CaptureGroups> {
        let text = c_string(text);
        let mut found = [regmatch_t { rm_so: -1, rm_eo: -1 }; MAX_GROUPS];
        // SAFETY: the expression is compiled, and regexec() writes at most MAX_GROUPS entries.
        let code = unsafe {
            regexec(&raw const *self.compiled, text.as_ptr(), MAX_GROUPS, found.as_mut_ptr(), 0)
        };
        let range = |group: &regmatch_t| {
            Some(usize::try_from(group.rm_so).ok()?..usize::try_from(group.rm_eo).ok()?)
        };
        (code == 0).then(|| found.iter().map(range).collect())
    }
}

fn c_string(text: &str) -> CString {
    let end = text.find('\0').unwrap_or(text.len());
    CString::new(&text[..end]).expect("cut at the first zero byte")
}

impl Drop for Regex {
    fn drop(&mut self) {
        // SAFETY: the expression was compiled once, and is freed only here.
        unsafe { regfree(&raw mut *self.compiled) }
    }
}

impl std::fmt::Debug for Regex {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Regex")
    }
}

fn error_message(code: i32, compiled: &MaybeUninit<regex_t>) -> String {
    let mut text = [0u8; 200];
    // SAFETY: regerror() writes at most the given length, including the terminating NUL.
    unsafe { regerror(code, compiled.as_ptr(), text.as_mut_ptr().cast(), text.len()) };
    let end = text.iter().position(|byte| *byte == 0).unwrap_or(text.len());
    String::from_utf8_lossy(&text[..end]).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(pattern: &str, text: &str) -> bool {
        Regex::new(pattern, false).expect("well formed").matches(text)
    }

    #[test]
    fn expressions_of_posix() {
        assert!(matches("^fail-count-", "fail-count-a#monitor_10000"));
        assert!(!matches("^fail-count-$", "fail-count-a"));
        assert!(matches("[[:digit:]]+$", "node-12"));
        assert!(matches("a(b|c){2,3}d", "abcbd") && !matches("a(b|c){2,3}d", "abd"));
        assert!(matches("", "anything") && matches("", ""));
        assert!(!matches("A", "a") && Regex::new("A", true).expect("well formed").matches("a"));
        assert!(matches("^ab$", "ab\0c"));
    }

    #[test]
    fn the_longest_alternative_is_captured() {
        let found = PosixMatcher.captures("^(web|webdb)(x)?", &["webdb1", "db"]).unwrap();
        assert_eq!(found[0].as_ref().unwrap()[..3], [Some(0..5), Some(0..5), None]);
        assert_eq!(found[1], None);
        assert!(PosixMatcher.captures("(", &[]).is_err());
        assert!(
            PosixMatcher
                .captures(r"(a)\1", &[&"a".repeat(129)])
                .is_err_and(|error| error.to_string().contains("128"))
        );
    }

    #[test]
    fn invalid_and_costly_patterns_are_rejected() {
        for pattern in ["[", "(a", "a\0"] {
            let result = Regex::new(pattern, false).map(drop);
            assert!(result.is_err_and(|error| !error.to_string().is_empty()), "{pattern}");
        }
        for pattern in
            ["x".repeat(20_000), "((((a{200}){200}){200}){200})".into(), "a{0,65000}".into()]
        {
            assert!(Regex::new(&pattern, false).is_err());
        }
    }
}
