//! The command line of `cargo xtask test`.

use super::selection::Scope;
use super::{ARGUMENTS, areas, groups};
use crate::run::Failure;

/// The parsed options.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Options {
    pub(super) scope: Scope,
    pub(super) list: bool,
    pub(super) no_setup: bool,
    /// Whether a required test that cannot run fails, as it does in CI.
    pub(super) strict: bool,
    only: Vec<String>,
}

impl Options {
    /// Reads the arguments; `tiers` are the names that `--only` accepts.
    pub(super) fn parse(args: &[String], tiers: &[&str]) -> Result<Self, Failure> {
        let usage = || Failure(format!("usage: cargo xtask test {ARGUMENTS}"));
        let mut options = Self::default();
        let mut args = args.iter().map(String::as_str).peekable();
        while let Some(arg) = args.next() {
            let (flag, attached) = arg.split_once('=').map_or((arg, None), |(a, b)| (a, Some(b)));
            let mut value = || attached.or_else(|| args.next_if(|next| !next.starts_with('-')));
            match flag {
                "--list" if attached.is_none() => options.list = true,
                "--no-setup" if attached.is_none() => options.no_setup = true,
                "--long" => options.scope = Scope::Long(areas::patterns(value().unwrap_or(""))),
                "--strict" if attached.is_none() => options.strict = true,
                "--group" => {
                    let name = value().ok_or_else(usage)?;
                    let group = groups::names().find(|group| *group == name).ok_or_else(|| {
                        Failure(format!("unknown group {name:?}; --list shows the groups"))
                    })?;
                    options.scope = Scope::Group(group);
                }
                "--only" => {
                    let names = value().ok_or_else(usage)?;
                    options.only.extend(names.split(',').map(str::to_owned));
                }
                _ => return Err(usage()),
            }
        }
        match options.only.iter().find(|name| !tiers.contains(&name.as_str())) {
            Some(name) => Err(Failure(format!("unknown tier {name:?}; --list shows the tiers"))),
            None => Ok(options),
        }
    }

    pub(super) fn wants(&self, tier: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|name| name == tier)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Options, Failure> {
        let args: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        Options::parse(&args, &["check", "unit", "dist", "lab"])
    }

    #[test]
    fn tiers_are_chosen_by_name() {
        let chosen = parse("--only unit,lab --only=dist --no-setup").unwrap();
        assert_eq!(chosen.only, ["unit", "lab", "dist"]);
        assert!(chosen.no_setup && chosen.wants("dist") && !chosen.wants("check"));
        assert!(parse("").unwrap().wants("check"));
    }

    #[test]
    fn long_takes_an_optional_area() {
        let everything = Scope::Long(vec![String::new()]);
        assert_eq!(parse("").unwrap().scope, Scope::Quick);
        assert_eq!(parse("--long").unwrap().scope, everything);
        assert_eq!(parse("--long --only lab").unwrap().scope, everything);
        assert_eq!(parse("--long cib").unwrap().scope, Scope::Long(areas::patterns("cib")));
        assert_eq!(parse("--long=cib").unwrap(), parse("--long cib").unwrap());
    }

    #[test]
    fn a_group_must_exist() {
        assert_eq!(parse("--strict --group soak").unwrap().scope, Scope::Group("soak"));
        assert!(parse("--group soaks").unwrap_err().0.contains("soaks"));
    }

    #[test]
    fn unknown_tiers_and_options_are_refused() {
        assert!(parse("--only units").unwrap_err().0.contains("units"));
        assert!(parse("--only").is_err());
        assert!(parse("unit").is_err());
    }
}
