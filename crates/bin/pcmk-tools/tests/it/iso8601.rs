//! Compares `iso8601` with Debian's, on random inputs in several time zones.

use std::os::unix::process::CommandExt;
use std::process::Command;

use sansio::Rng;

/// 2.1.5 misreads half-hour zones west of UTC, so none is listed; `pcmk_types::time` tests them.
const ZONES: [&str; 5] =
    ["UTC", "Europe/Berlin", "America/Sao_Paulo", "Asia/Kathmandu", "Pacific/Auckland"];
const MODIFIERS: [&str; 9] = ["", "-s", "-S", "-L", "-O", "-W", "-LO", "-WL", "-sS"];

/// Runs one implementation, and returns its stdout, stderr and exit status.
fn run_tool(program: &str, zone: &str, args: &[String]) -> (String, String, Option<i32>) {
    let output = Command::new(program).arg0("iso8601").env("TZ", zone).args(args).output();
    let output = output.unwrap_or_else(|error| panic!("{program}: {error}"));
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    (text(&output.stdout), text(&output.stderr), output.status.code())
}

/// The clock may advance between the two runs, so a difference is retried.
#[track_caller]
fn same(zone: &str, args: &[String]) {
    for attempt in 0.. {
        let ours = run_tool(env!("CARGO_BIN_EXE_pcmk-tools"), zone, args);
        let theirs = run_tool("/usr/sbin/iso8601", zone, args);
        if ours == theirs {
            return;
        }
        assert!(attempt < 3, "TZ={zone} iso8601 {args:?}\nours {ours:?}\ntheirs {theirs:?}");
    }
}

fn strings(args: &[&str]) -> Vec<String> {
    args.iter().map(ToString::to_string).collect()
}

struct InputGenerator(Rng);

impl InputGenerator {
    fn pick<'a>(&mut self, items: &[&'a str]) -> &'a str {
        self.0.pick(items).copied().unwrap_or_default()
    }

    fn number(&mut self, low: u64, high: u64) -> u64 {
        self.0.range(low, high)
    }

    fn date(&mut self) -> String {
        let year = match self.number(0, 9) {
            0 => self.number(1, 99),
            1 => self.number(1900, 1904),
            2 => self.number(9990, 10_010),
            _ => self.number(1970, 2040),
        };
        let (month, day) = (self.number(1, 12), self.number(1, 31));
        match self.number(0, 7) {
            0 | 1 => format!("{year:04}-{month:02}-{day:02}"),
            2 => format!("{:04}{month:02}{day:02}", year % 10_000),
            3 | 4 => format!("{year:04}-{:03}", self.number(1, 366)),
            5 | 6 => format!("{year:04}-W{:02}-{}", self.number(1, 53), self.number(1, 7)),
            _ => format!("{year}-{month}-{day}"),
        }
    }

    fn time(&mut self) -> String {
        let (hour, minute, second) = (self.number(0, 24), self.number(0, 59), self.number(0, 59));
        match self.number(0, 6) {
            0 => format!("{hour:02}"),
            1 => format!("{hour:02}:{minute:02}"),
            2 => format!("{hour:02}{minute:02}"),
            3 => format!("{hour:02}{minute:02}{second:02}"),
            4 => "24:00:00".to_string(),
            _ => format!("{hour:02}:{minute:02}:{second:02}"),
        }
    }

    fn offset(&mut self) -> String {
        let sign = self.pick(&["+", "-", "+", "-", ""]);
        match self.number(0, 5) {
            0 => "Z".to_string(),
            1 => " Z".to_string(),
            2 => String::new(),
            3 => format!(" {sign}{:02}", self.number(0, 14)),
            4 => format!(" {sign}{:02}{:02}", self.number(0, 14), self.pick(&["00", "30", "45"])),
            _ => format!(" {sign}{:02}:{}", self.number(0, 14), self.pick(&["00", "30", "45"])),
        }
    }

    fn moment(&mut self) -> String {
        match self.number(0, 9) {
            0 => self.pick(&["epoch", "EPOCH", "epoch/x", "Epoch 5", "now"]).to_string(),
            1 => format!("T{}{}", self.time(), self.offset()),
            2 | 3 => self.date(),
            _ => {
                let between = self.pick(&["T", " "]);
                format!("{}{between}{}{}", self.date(), self.time(), self.offset())
            }
        }
    }

    fn duration(&mut self) -> String {
        let mut text = String::from("P");
        for unit in ["Y", "M", "W", "D", "T", "H", "M", "S"] {
            if unit == "T" {
                text.push_str(self.pick(&["T", "T", "T", ""]));
            } else if self.number(0, 3) == 0 {
                let sign = self.pick(&["", "", "", "", "-", "+", "."]);
                let most = if unit == "Y" { 40 } else { 400 };
                text.push_str(&format!("{sign}{}{unit}", self.number(0, most)));
            }
        }
        text
    }

    /// Replaces, removes or inserts one character.
    fn damaged(&mut self, text: &str) -> String {
        let mut chars: Vec<char> = text.chars().collect();
        let at = usize::try_from(self.number(0, chars.len() as u64)).unwrap_or(0);
        let with = self.pick(&["0", "9", "-", ":", "T", "Z", " ", "+", "W", "P", "x", "/", "M"]);
        let with = with.chars().next().unwrap_or('0');
        match self.number(0, 2) {
            0 if at < chars.len() => chars[at] = with,
            1 if at < chars.len() => {
                chars.remove(at);
            }
            _ => chars.insert(at, with),
        }
        chars.into_iter().collect()
    }

    fn perhaps_damaged(&mut self, text: String) -> String {
        if self.number(0, 4) == 0 { self.damaged(&text) } else { text }
    }
}

/// Whether a sign directly follows a time of day. 2.1.5 ignores such an offset (6a5d557775).
fn has_attached_offset(text: &str) -> bool {
    text.match_indices(['+', '-']).any(|(at, _)| {
        let before = text[..at].trim_end_matches(|c: char| c.is_ascii_digit() || ":.,".contains(c));
        let time = &text[before.len()..at];
        time.contains(':') || (!time.is_empty() && before.ends_with(['T', ' ']))
    })
}

#[test]
#[ignore = "long: runs Debian's programs hundreds of times"]
fn inputs_from_a_seed() {
    let seed = std::env::var("ISO8601_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(1);
    let count = std::env::var("ISO8601_COUNT").ok().and_then(|count| count.parse().ok());
    let mut texts = InputGenerator(Rng::new(seed));
    for _ in 0..count.unwrap_or(400) {
        let zone = texts.pick(&ZONES);
        let mut args = strings(&[texts.pick(&MODIFIERS)]);
        args.retain(|arg| !arg.is_empty());
        let (moment, duration) = (texts.moment(), texts.duration());
        match texts.number(0, 4) {
            0 => args.push(format!("--date={}", texts.perhaps_damaged(moment))),
            1 => args.push(format!("--duration={}", texts.perhaps_damaged(duration))),
            2 => args.extend([format!("--date={moment}"), format!("--duration={duration}")]),
            _ => {
                let end = texts.moment();
                let period = match texts.number(0, 3) {
                    0 => format!("{moment}/{duration}"),
                    1 => format!("{duration}/{moment}"),
                    2 => duration,
                    _ => format!("{moment}/{end}"),
                };
                args.extend(["-p".to_string(), texts.perhaps_damaged(period)]);
            }
        }
        if !args.iter().any(|arg| has_attached_offset(arg)) {
            same(zone, &args);
        }
    }
}

#[test]
fn command_lines() {
    for line in [
        "",
        "-n",
        "--now -L",
        "-d now -O",
        "-d NOW",
        "-n -d 2024-01-01",
        "-d 2024-01-01 -n",
        "-d2024-01-01",
        "-d 2024-01-01 -E",
        "-d 2024-12-31 -D P1Y1M",
        "-d 2024-12-31 -D P1Y",
        "-d 2024-12-31 -D P1Y-1M",
        "-d 2024-03-00",
        "-d 2024-W00-1",
        "-d 2024-000",
        "-d -5-01-01",
        "-d 0000-040",
        "-d 0000-040 -S",
        "-d 0000-040 -s",
        "-D P0D",
        "-D PT",
        "-D P.5Y,5M",
        "-D P1Y -E nothing",
        "-p P1D",
        "-p 2024-01-01",
        "-p P1D/P1D",
        "-d 2024-01-01 -D nonsense -p P1D",
        "-d nonsense -D P1D",
        "foo",
        "-5",
        "--nope",
        "--date",
        "-n5",
    ] {
        let args: Vec<&str> = line.split_whitespace().collect();
        same("Europe/Berlin", &strings(&args));
    }
    let shown = "2024-02-29 12:30:00z";
    for (date, expected) in [("2024-02-29 12:30:00Z", shown), ("2024-02-29 13:30 +01", shown)] {
        same("UTC", &strings(&["-d", date, "-E", expected]));
        same("UTC", &strings(&["-d", date, "-D", "PT1S", "-E", expected]));
        same("UTC", &strings(&["-d", date, "-D", "PT0S", "-L", "-E", expected]));
    }
    same("UTC", &strings(&["-d", ""]));
    same("UTC", &strings(&["-d", "--date"]));
}

#[test]
fn output_as_xml() {
    let args = strings(&["-d", "2024-01-01", "-D", "P1D", "-p", "P1D/epoch", "--output-as=xml"]);
    let (shown, _, status) = run_tool(env!("CARGO_BIN_EXE_pcmk-tools"), "UTC", &args);
    let expected = r#"  <date>2024-01-01 00:00:00Z</date>
  <duration> 1 day </duration>
  <period>
    <start>1969-12-31 00:00:00Z</start>
    <end>1970-01-01 00:00:00Z</end>
  </period>
  <duration_ends>2024-01-02 00:00:00Z</duration_ends>
  <status code="0" message="OK"/>
"#;
    assert!(shown.contains(expected), "{shown}");
    assert_eq!(status, Some(0));
}
