//! Compares `crm_rule` with Debian's, on random configurations.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use sansio::Rng;

/// Runs one implementation, and returns its stdout, stderr and exit status.
fn run_tool(program: &str, args: &[&str], input: &str) -> (String, String, Option<i32>) {
    let mut command = Command::new(program);
    command.arg0("crm_rule").args(args).env("TZ", "Europe/Berlin");
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap_or_else(|error| panic!("{program}: {error}"));
    let mut stdin = child.stdin.take().expect("piped");
    // A tool that rejects its command line does not read its input.
    let _ = stdin.write_all(input.as_bytes());
    drop(stdin);
    let output = child.wait_with_output().expect("it ends");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (text(&output.stdout), text(&output.stderr), output.status.code())
}

#[track_caller]
fn same(args: &[&str], input: &str) {
    let ours = run_tool(env!("CARGO_BIN_EXE_pcmk-tools"), args, input);
    let (out, err, code) = run_tool("/usr/sbin/crm_rule", args, input);
    // 2.1.5 has a stray newline after the message for input that it cannot parse.
    let err = if err.contains("Couldn't parse") { err.replace("\n\n", "\n") } else { err };
    let theirs = (out.replace("\n</error>", "</error>"), err, code);
    assert_eq!(ours, theirs, "crm_rule {args:?}\n{input}");
}

fn cib(rules: &str) -> String {
    let open = r#"<cib admin_epoch="0" epoch="1" num_updates="0" validate-with="pacemaker-3.9"><configuration><crm_config/><nodes/><resources/><constraints>"#;
    format!("{open}{rules}</constraints></configuration><status/></cib>")
}

fn constraint(id: usize, conditions: &str) -> String {
    format!(
        r#"<rsc_location id="l{id}" rsc="r"><rule id="rule{id}" score="1">{conditions}</rule></rsc_location>"#
    )
}

/// Generates random rule conditions.
struct Conditions(Rng);

impl Conditions {
    fn pick<'a>(&mut self, items: &[&'a str]) -> &'a str {
        self.0.pick(items).copied().unwrap_or_default()
    }

    fn date_time(&mut self) -> String {
        let (year, month, day) =
            (self.0.range(2019, 2025), self.0.range(1, 12), self.0.range(1, 28));
        match self.0.range(0, 5) {
            0 => format!("{year}-{:03}", self.0.range(1, 365)),
            1 => format!("{year}-W{:02}-{}", self.0.range(1, 52), self.0.range(1, 7)),
            2 => format!("{year}-{month:02}-{day:02} {:02}:00:00Z", self.0.range(0, 23)),
            3 => format!("{year}-{month:02}-{day:02}T{:02}:30 +05:30", self.0.range(0, 23)),
            4 => self.pick(&["nonsense", "2022-06-15", "2022-06-15 12:30:00Z"]).to_string(),
            _ => format!("{year}{month:02}{day:02}T{:02}00", self.0.range(0, 23)),
        }
    }

    fn range(&mut self, low: u64, high: u64) -> String {
        let (from, to) = (self.0.range(low, high), self.0.range(low, high));
        match self.0.range(0, 3) {
            0 => from.to_string(),
            1 => format!("{from}-"),
            2 => format!("-{to}"),
            _ => format!("{}-{}", from.min(to), from.max(to)),
        }
    }

    fn date_spec(&mut self) -> String {
        let fields = [
            ("years", 2020, 2024),
            ("months", 1, 12),
            ("monthdays", 1, 31),
            ("hours", 0, 23),
            ("minutes", 0, 59),
            ("seconds", 0, 59),
            ("yeardays", 1, 366),
            ("weekyears", 2020, 2024),
            ("weeks", 1, 53),
            ("weekdays", 1, 7),
            ("moon", 0, 7),
        ];
        let mut text = String::from(r#"<date_spec id="s""#);
        for (name, low, high) in fields {
            let often = match name {
                "years" => 900,
                "moon" => 50,
                _ => 150,
            };
            if self.0.chance(often) {
                text.push_str(&format!(r#" {name}="{}""#, self.range(low, high)));
            }
        }
        text + "/>"
    }

    fn duration(&mut self) -> String {
        let mut text = String::from(r#"<duration id="u""#);
        for name in ["years", "months", "weeks", "days", "hours", "minutes", "seconds"] {
            if self.0.chance(300) {
                text.push_str(&format!(r#" {name}="{}""#, self.0.range(0, 20)));
            }
        }
        text + "/>"
    }

    fn date_expression(&mut self) -> String {
        let operation = self.pick(&["in_range", "gt", "lt", "date_spec", "date_spec", "IN_RANGE"]);
        let mut text = format!(r#"<date_expression id="d" operation="{operation}""#);
        if self.0.chance(700) {
            text.push_str(&format!(r#" start="{}""#, self.date_time()));
        }
        // 2.1.5 computes an end from a duration even where the schema requires an explicit one.
        if operation == "lt" || self.0.chance(500) {
            text.push_str(&format!(r#" end="{}""#, self.date_time()));
        }
        text.push('>');
        if operation == "date_spec" {
            text.push_str(&self.date_spec());
        } else if operation.eq_ignore_ascii_case("in_range") && self.0.chance(500) {
            text.push_str(&self.duration());
        }
        text + "</date_expression>"
    }

    fn rule(&mut self) -> String {
        let date = self.date_expression();
        match self.0.range(0, 9) {
            0 => r#"<expression id="e" attribute="a" operation="defined"/>"#.to_string(),
            1 => format!("{date}{}", self.date_expression()),
            2 => format!(r#"<rule id="inner" boolean-op="or">{date}</rule>"#),
            _ => date,
        }
    }
}

#[test]
fn configurations_from_a_seed() {
    let number = |name| std::env::var(name).ok().and_then(|text| text.parse().ok());
    let seed = number("CRM_RULE_SEED").unwrap_or(1);
    let mut conditions = Conditions(Rng::new(seed));
    for _ in 0..number("CRM_RULE_COUNT").unwrap_or(40) {
        let rules: Vec<String> = (0..25).map(|id| constraint(id, &conditions.rule())).collect();
        let cib = cib(&rules.concat());
        let names: Vec<String> = (0..25).map(|id| format!("--rule=rule{id}")).collect();
        let mut args: Vec<&str> = names.iter().map(String::as_str).collect();
        let date =
            conditions.pick(&["2022-06-15 12:30:00Z", "2022-166", "2021-W53-7 23:59:59 -11:00"]);
        args.extend(["-c", "-X", "-", "--date", date]);
        if conditions.0.chance(300) {
            args.push("--output-as=xml");
        }
        same(&args, &cib);
    }
}

#[test]
fn command_lines() {
    let good = constraint(1, r#"<date_expression id="d" operation="gt" start="2020-01-01"/>"#);
    let past = constraint(2, r#"<date_expression id="e" operation="lt" end="2020-01-01"/>"#);
    let odd = constraint(3, r#"<expression id="x" attribute="a" operation="defined"/>"#);
    let twice = good.replace("l1", "l4").replace(r#""d""#, r#""f""#);
    let input = cib(&[good, past, odd].concat());
    for line in [
        "",
        "-c",
        "-r rule1",
        "--check --rule=rule1 -X -",
        "-cr rule1 -X -",
        "-c -r rule2 -r rule1 -X -",
        "-c -r rule1 -r rule2 -X -",
        "-c -r rule1 -r rule3 -X -",
        "-c -r rule3 -r nothing -X -",
        "-c -r nothing -X -",
        "-c -r rule1 -X - -d 2019-001",
        "-c -r rule1 -X - -d nonsense",
        "-c -r rule1 -X garbage",
        "-c -r rule1 -X garbage --output-as=xml",
        "-c -r rule3 -r rule1 -X - --output-as=xml",
        "-c --output-as=xml",
        "-c -r rule1 -X - --output-as=none",
        "-c -r rule1 -X - --output-as=odd",
        "--nope",
        "-c -r",
        "-c -r rule1 -X - more",
    ] {
        let args: Vec<&str> = line.split_whitespace().collect();
        same(&args, &input);
    }
    let file = std::env::temp_dir().join(format!("crm_rule-{}.xml", std::process::id()));
    std::fs::write(
        &file,
        r#"<cib validate-with="none" epoch="1" num_updates="0" admin_epoch="0"/>"#,
    )
    .expect("written");
    for (file, line) in [(Some(&file), "-c -r rule1"), (None, "-c -r rule1 --output-as=xml")] {
        let nowhere = "/nonexistent/cib.xml".into();
        let args: Vec<&str> = line.split_whitespace().collect();
        let of = |program: &str| {
            let mut command = Command::new(program);
            let command = command.arg0("crm_rule").args(&args);
            let output = command.env("CIB_file", file.unwrap_or(&nowhere)).output();
            let output = output.unwrap_or_else(|error| panic!("{program}: {error}"));
            (String::from_utf8_lossy(&output.stdout).into_owned(), output.status.code())
        };
        let ours = of(env!("CARGO_BIN_EXE_pcmk-tools"));
        assert_eq!(ours, of("/usr/sbin/crm_rule"), "{file:?} {line}");
    }
    std::fs::remove_file(&file).expect("removed");
    same(&["-c", "-r", "rule1", "-X", &input], "");
    same(&["-c", "-r", "rule1", "-X", "-"], "garbage");
    same(&["-c", "-r", "rule1", "-X", "-"], &cib(&format!("{twice}{twice}")));
}
