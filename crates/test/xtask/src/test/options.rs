//! The command line of `cargo xtask test`.

use super::areas;
use super::selection::Scope;
use crate::run::Failure;

const USAGE: &str =
    "usage: cargo xtask test [--long [AREA]] [--only TIER[,TIER]] [--list] [--no-setup]";

/// The parsed options.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Options {
    pub(super) scope: Scope,
    pub(super) list: bool,
    pub(super) no_setup: bool,
    only: Vec<String>,
}

impl Options {
    /// Reads the arguments; `tiers` are the names that `--only` accepts.
    pub(super) fn parse(args: &[String], tiers: &[&str]) -> Result<Self, Failure> {
        let mut options = Self::default();
        let mut args = args.iter().map(String::as_str).peekable();
        while let Some(arg) = args.next() {
            let (flag, attached) = arg.split_once('=').map_or((arg, None), |(a, b)| (a, Some(b)));
            let mut value = || attached.or_else(|| args.next_if(|next| !next.starts_with('-')));
            match flag {
                "--list" if attached.is_none() => options.list = true,
                "--no-setup" if attached.is_none() => options.no_setup = true,
                "--long" => options.scope = Scope::Long(areas::patterns(value().unwrap_or(""))),
                "--only" => {
                    let names = value().ok_or_else(|| Failure::new(USAGE))?;
                    options.only.extend(names.split(',').map(str::to_owned));
                }
                _ => return Err(Failure::new(USAGE)),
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
    fn unknown_tiers_and_options_are_refused() {
        assert!(parse("--only units").unwrap_err().0.contains("units"));
        assert!(parse("--only").is_err());
        assert!(parse("unit").is_err());
    }
}
