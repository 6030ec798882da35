//! Extended regular expressions of POSIX.
//!
//! Patterns of administrators (`crm_attribute --pattern`, location constraints,
//! fencing topology) mean what the C library makes of them: the leftmost and
//! longest match, classes like `[[:digit:]]`, the locale's letters. So it is the
//! C library that is asked.

#![allow(unsafe_code)] // the C library's interface

use std::ffi::CString;
use std::mem::MaybeUninit;

use libc::{REG_EXTENDED, REG_ICASE, regcomp, regerror, regex_t, regexec, regfree, regmatch_t};
use rules::{Groups, Patterns};

mod limits;

/// Rules can refer to the whole match and nine groups, as `%0` to `%9`.
const GROUPS: usize = 10;

/// The C library's matcher, for cores that take one as a parameter.
#[derive(Clone, Copy, Debug)]
pub struct Extended;

impl Patterns for Extended {
    fn captures(&self, pattern: &str, names: &[&str]) -> Result<Vec<Option<Groups>>, String> {
        let regex = Regex::new(pattern, false)?;
        let most = limits::MOST_TEXT_WITH_REFERENCE;
        if regex.has_reference && names.iter().any(|name| name.len() > most) {
            return Err(format!("a back-reference cannot be matched in more than {most} bytes"));
        }
        Ok(names.iter().map(|name| regex.captures(name)).collect())
    }
}

/// An expression, ready to be matched.
pub struct Regex {
    compiled: Box<regex_t>,
    has_reference: bool,
}

impl Regex {
    /// Reads an expression.
    ///
    /// # Errors
    /// What is wrong with it, in the C library's words.
    pub fn new(pattern: &str, ignore_case: bool) -> Result<Self, String> {
        let has_reference = limits::check(pattern)?;
        let text = CString::new(pattern).map_err(|_| "contains a NUL byte".to_owned())?;
        let flags = REG_EXTENDED | if ignore_case { REG_ICASE } else { 0 };
        let mut compiled: Box<MaybeUninit<regex_t>> = Box::new(MaybeUninit::zeroed());
        // SAFETY: regcomp() writes the structure and reads the text up to its end.
        let code = unsafe { regcomp(compiled.as_mut_ptr(), text.as_ptr(), flags) };
        if code != 0 {
            return Err(why(code, &compiled));
        }
        // SAFETY: regcomp() succeeded, so all of it was written.
        Ok(Self { compiled: unsafe { compiled.assume_init() }, has_reference })
    }

    /// Whether it matches anywhere in the text. One with a zero byte ends there,
    /// as in C.
    pub fn matches(&self, text: &str) -> bool {
        let text = c_string(text);
        // SAFETY: the expression is compiled, no place for parts is asked for.
        unsafe {
            regexec(&raw const *self.compiled, text.as_ptr(), 0, std::ptr::null_mut(), 0) == 0
        }
    }

    /// The leftmost longest match and its first nine groups.
    fn captures(&self, text: &str) -> Option<Groups> {
        let text = c_string(text);
        let mut found = [regmatch_t { rm_so: -1, rm_eo: -1 }; GROUPS];
        // SAFETY: the expression is compiled, and regexec() writes at most GROUPS entries.
        let code = unsafe {
            regexec(&raw const *self.compiled, text.as_ptr(), GROUPS, found.as_mut_ptr(), 0)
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
        // SAFETY: compiled once, freed once.
        unsafe { regfree(&raw mut *self.compiled) }
    }
}

impl std::fmt::Debug for Regex {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Regex")
    }
}

fn why(code: i32, compiled: &MaybeUninit<regex_t>) -> String {
    let mut text = [0u8; 200];
    // SAFETY: regerror() writes no more than the length given, with a zero byte.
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
        let found = Extended.captures("^(web|webdb)(x)?", &["webdb1", "db"]).unwrap();
        assert_eq!(found[0].as_ref().unwrap()[..3], [Some(0..5), Some(0..5), None]);
        assert_eq!(found[1], None);
        assert!(Extended.captures("(", &[]).is_err());
        assert!(
            Extended.captures(r"(a)\1", &[&"a".repeat(129)]).is_err_and(|why| why.contains("128"))
        );
    }

    #[test]
    fn mistakes_are_told_and_hostile_ones_refused() {
        for pattern in ["[", "(a", "a\0"] {
            let why = Regex::new(pattern, false).map(drop);
            assert!(why.is_err_and(|why| !why.is_empty()), "{pattern}");
        }
        for pattern in
            ["x".repeat(20_000), "((((a{200}){200}){200}){200})".into(), "a{0,65000}".into()]
        {
            assert!(Regex::new(&pattern, false).is_err());
        }
    }
}
