//! The command line.

use std::path::PathBuf;
use std::time::Duration;

use super::ring::{NODES, Programs};

/// The measurements that `--only` can select.
const PARTS: [&str; 4] = ["load", "formation", "membership", "idle"];

/// Printed for `--help` and after a usage error.
pub(super) const USAGE: &str = "\
usage: cargo xtask bench corosync [OPTIONS]
   or: benchmarks corosync --lab PROGRAM --dist DIR --client FILE [OPTIONS]
  --quick          two rounds of short windows, five seconds idle
  --transport NAME knet (default), udpu or udp
  --rounds N       rounds of the loads (default 5)
  --window S       seconds of each load's window (default 2)
  --changes N      cold starts, and membership changes of each kind (default 10)
  --idle S         seconds of idleness (default 60)
  --sizes N,N,...  their bytes (default 64,1024,16384,262144,1000000)
  --writers N,...  how many nodes send (default 1,3)
  --pings N        messages of each measurement of latency (default 5000)
  --senders-only   nodes that do not send have no client that receives
  --stack NAME     loads of corosync or of ours alone
  --only PART,...  load, formation, membership, idle (default all)";

pub(super) struct Options {
    pub(super) programs: Programs,
    pub(super) rounds: u32,
    pub(super) window: Duration,
    pub(super) pings: u32,
    pub(super) changes: u32,
    pub(super) idle: Duration,
    pub(super) sizes: Vec<usize>,
    pub(super) writers: Vec<u32>,
    /// Whether a client on every node receives.
    pub(super) all_receive: bool,
    stack: Option<String>,
    only: Vec<String>,
}

impl Options {
    pub(super) fn parse(words: &[String]) -> Result<Self, String> {
        let mut options = Self {
            programs: Programs {
                lab: PathBuf::new(),
                dist: PathBuf::new(),
                load: PathBuf::new(),
                transport: "knet".into(),
            },
            rounds: 5,
            window: Duration::from_secs(2),
            pings: 5000,
            changes: 10,
            idle: Duration::from_secs(60),
            sizes: vec![64, 1 << 10, 16 << 10, 256 << 10, 1_000_000],
            writers: vec![1, NODES],
            all_receive: true,
            stack: None,
            only: PARTS.map(str::to_owned).to_vec(),
        };
        let mut words = words.iter();
        while let Some(word) = words.next() {
            options.parse_option(word, &mut words)?;
        }
        let programs = &options.programs;
        let paths = [&programs.lab, &programs.dist, &programs.load];
        if paths.into_iter().any(|path| path.as_os_str().is_empty()) {
            return Err(USAGE.into());
        }
        Ok(options)
    }

    fn parse_option<'a>(
        &mut self,
        word: &str,
        rest: &mut impl Iterator<Item = &'a String>,
    ) -> Result<(), String> {
        let mut value = || rest.next().ok_or_else(|| format!("{word} wants a value\n{USAGE}"));
        match word {
            "--lab" => self.programs.lab = value()?.into(),
            "--dist" => self.programs.dist = value()?.into(),
            "--client" => self.programs.load = value()?.into(),
            "--transport" => self.programs.transport.clone_from(value()?),
            "--rounds" => self.rounds = number(word, value()?)?,
            "--window" => self.window = Duration::from_secs(number(word, value()?)?),
            "--changes" => self.changes = number(word, value()?)?,
            "--idle" => self.idle = Duration::from_secs(number(word, value()?)?),
            "--sizes" => {
                self.sizes =
                    value()?.split(',').map(|size| number(word, size)).collect::<Result<_, _>>()?;
            }
            "--writers" => {
                self.writers = value()?
                    .split(',')
                    .map(|count| number(word, count))
                    .collect::<Result<_, _>>()?;
            }
            "--pings" => self.pings = number(word, value()?)?,
            "--stack" => self.stack = Some(value()?.clone()),
            "--only" => self.only = value()?.split(',').map(part).collect::<Result<_, _>>()?,
            "--senders-only" => self.all_receive = false,
            // The tables are always Markdown.
            "--markdown" => {}
            "--quick" => self.make_quick(),
            _ => return Err(format!("\"{word}\"\n{USAGE}")),
        }
        Ok(())
    }

    fn make_quick(&mut self) {
        self.rounds = 2;
        self.window = Duration::from_secs(1);
        self.pings = 1000;
        self.changes = 2;
        self.idle = Duration::from_secs(5);
    }

    /// Whether the loads of this stack are measured.
    pub(super) fn measures(&self, stack: &str) -> bool {
        self.stack.as_ref().is_none_or(|only| only == stack)
    }

    /// Whether a part is measured.
    pub(super) fn wants(&self, part: &str) -> bool {
        self.only.iter().any(|only| only == part)
    }
}

fn number<T: std::str::FromStr>(word: &str, text: &str) -> Result<T, String> {
    text.parse().map_err(|_| format!("{word}: \"{text}\" is no number\n{USAGE}"))
}

fn part(word: &str) -> Result<String, String> {
    match PARTS.contains(&word) {
        true => Ok(word.to_owned()),
        false => Err(format!("--only: \"{word}\"\n{USAGE}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> Result<Options, String> {
        let all = format!("--lab a --dist b --client c {line}");
        Options::parse(&all.split_whitespace().map(String::from).collect::<Vec<_>>())
    }

    #[test]
    fn options_are_read_in_order() {
        let options = parsed("--quick --rounds 7 --sizes 1,2 --only idle").unwrap();
        assert_eq!((options.rounds, options.sizes, options.pings), (7, vec![1, 2], 1000));
        assert!(parsed("--only idle").unwrap().wants("idle"));
        assert!(!parsed("--only idle").unwrap().wants("load"));
    }

    #[test]
    fn invalid_options_are_refused() {
        for line in ["--only x", "--rounds", "--rounds x", "word"] {
            assert!(parsed(line).err().unwrap().contains("usage"), "{line}");
        }
        assert!(Options::parse(&[]).err().unwrap().contains("usage"));
    }
}
