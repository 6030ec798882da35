//! The command line of `benchmarks cluster`, `attributes` and `failover`.

use std::error::Error;
use std::path::PathBuf;
use std::time::Duration;

use lab::Mix;

/// Both stacks use Debian's tools, because these benchmarks do not measure the tools.
const DEFAULT_MIX: &str = "ours,all:tools=reference";

#[derive(Clone, Debug)]
pub(super) struct Options {
    /// The tree of Systole's programs.
    pub(super) dist: PathBuf,
    /// How often each stack is measured.
    pub(super) rounds: u32,
    /// The stack that is compared with Debian's.
    pub(super) mix: Mix,
    /// How long the idle cost is measured.
    pub(super) idle: Duration,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum UsageError {
    #[error("{0} is no option of this command; lab help lists them")]
    UnknownOption(String),
    #[error("{0} wants a value")]
    MissingValue(String),
    #[error("\"{0}\" is no number")]
    InvalidNumber(String),
    #[error("\"{0}\" is one word too many; lab help says what fits")]
    ExtraOperand(String),
    #[error("--mix makes sense once here")]
    RepeatedMix,
    #[error("lab bench --dist DIR: our programs are wanted")]
    MissingDist,
    #[error(
        "there is no benchmark \"{0}\"; use attributes, failover, max-pause, remote, scale or no name"
    )]
    UnknownBenchmark(String),
}

impl Options {
    /// Also returns the name of the benchmark, which may appear anywhere among the options.
    pub(super) fn parse(args: &[String]) -> Result<(Option<&str>, Self), Box<dyn Error>> {
        let (mut name, mut dist, mut mix) = (None, None, None);
        let (mut rounds, mut idle_s) = (5, 30);
        let mut args = args.iter();
        while let Some(arg) = args.next() {
            let mut value = || args.next().ok_or_else(|| UsageError::MissingValue(arg.clone()));
            match arg.as_str() {
                "--dist" => dist = Some(std::path::absolute(value()?)?),
                "--rounds" => rounds = number(value()?)?,
                "--idle" => idle_s = number(value()?)?,
                "--mix" if mix.is_some() => return Err(UsageError::RepeatedMix.into()),
                "--mix" => mix = Some(Mix::parse(value()?)?),
                _ if arg.starts_with('-') => {
                    return Err(UsageError::UnknownOption(arg.clone()).into());
                }
                _ if name.is_some() => return Err(UsageError::ExtraOperand(arg.clone()).into()),
                operand => name = Some(operand),
            }
        }
        let mix = mix.map_or_else(|| Mix::parse(DEFAULT_MIX), Ok)?;
        let dist = dist.ok_or(UsageError::MissingDist)?;
        Ok((name, Self { dist, rounds, mix, idle: Duration::from_secs(idle_s.into()) }))
    }
}

fn number(text: &str) -> Result<u32, UsageError> {
    text.parse().map_err(|_| UsageError::InvalidNumber(text.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(String::from).collect()
    }

    #[test]
    fn the_name_may_follow_options_and_the_rest_has_defaults() {
        let args = words("--rounds 7 attributes --dist /tree");
        let (name, options) = Options::parse(&args).unwrap();
        assert_eq!((name, options.rounds, options.idle.as_secs()), (Some("attributes"), 7, 30));
        assert_eq!(options.mix, Mix::parse(DEFAULT_MIX).unwrap());
    }

    #[test]
    fn usage_errors_are_named() {
        for (line, expected) in [
            ("failover", "--dist DIR"),
            ("--idle", "--idle wants a value"),
            ("--rounds x", "\"x\" is no number"),
            ("--keep", "--keep is no option"),
            ("failover attributes", "one word too many"),
            ("--mix ours --mix reference", "--mix makes sense once"),
        ] {
            let error = Options::parse(&words(line)).unwrap_err().to_string();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }
}
