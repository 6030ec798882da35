//! Compares `crm_error` with Debian's.

use crate::{OURS, run, same};

/// The return codes that 2.1.9 has and 2.1.5 lacks.
const NEWER: std::ops::RangeInclusive<i32> = -1039..=-1034;

/// Operands with every known code and many unknown or malformed ones.
fn numbers() -> Vec<String> {
    let ranges = (-1060..=-990).filter(|number| !NEWER.contains(number)).chain(-260..=330);
    let odd = ["2147483647", "2147483648", "-2147483648", "-2147483649", "99999999999999999999"];
    let odd = odd.into_iter().chain(["", "x", "1x", "0x10", " 7", "+7", "a b", "it's", "q\"<&>"]);
    ranges.map(|number| number.to_string()).chain(odd.map(str::to_string)).collect()
}

#[test]
fn every_number_in_every_form() {
    let numbers = numbers();
    let numbers: Vec<&str> = numbers.iter().map(String::as_str).collect();
    for kind in [&[][..], &["-X"], &["--exit"], &["-r"], &["--rc"], &["-X", "-r"], &["-rX"]] {
        for name in [&[][..], &["-n"], &["--name=5"], &["-V"], &["-nV"]] {
            for form in
                [&[][..], &["--output-as=text"], &["--output-as", "xml"], &["--output-as=none"]]
            {
                same("crm_error", &[kind, name, form, &["--"], &numbers].concat());
                same_list(&[form, kind, &["-l"], name].concat());
            }
        }
    }
}

/// Compares a list with that of 2.1.5, apart from the newer return codes.
fn same_list(args: &[&str]) {
    let [ours, theirs] = [OURS, "/usr/sbin/crm_error"].map(|tool| run(tool, "crm_error", args));
    let is_older = |line: &&str| !NEWER.clone().any(|number| line.contains(&number.to_string()));
    let listed = String::from_utf8_lossy(&ours.stdout);
    let listed: String = listed.split_inclusive('\n').filter(is_older).collect();
    assert_eq!(listed, String::from_utf8_lossy(&theirs.stdout), "{args:?}");
    assert_eq!((ours.status, ours.stderr), (theirs.status, theirs.stderr), "{args:?}");
}

#[test]
fn the_return_codes_of_2_1_9_are_known() {
    let printed = |args| String::from_utf8(run(OURS, "crm_error", args).stdout).expect("text");
    assert_eq!(printed(&["-n", "-r", "--", "-1034"][..]), "pcmk_rc_disabled - Disabled\n");
    let list = printed(&["-r", "-l"][..]);
    let numbers = list.lines().take(7).filter_map(|line| line.split(':').next()?.parse().ok());
    assert_eq!(numbers.collect::<Vec<i32>>(), (-1039..=-1033).collect::<Vec<_>>());
}

#[test]
fn command_lines_good_and_bad() {
    for line in [
        "",
        "--",
        "-l 3",
        "3 -n",
        "5 6 7",
        "-nl",
        "-ln 3",
        "--list --name",
        "-V -V 3",
        "--nope",
        "-q",
        "-n5",
        "-5",
        "--output-as",
        "--output-to",
        "--exi",
        "--output-as=json 3",
        "--output-as=html",
        "--output-as=xml --nope",
        "--output-to=/nonexistent/x 3",
        "--output-as=xml --output-to=/nonexistent/x 3",
        "--output-to=- 3",
        "--text-fancy 3",
        "--output-as=xml --text-fancy 3",
        "--output-as=xml 3 -- -4",
    ] {
        let args: Vec<&str> = line.split_whitespace().collect();
        same("crm_error", &args);
    }
    same("crm_error", &["--output-as=xml", "a 'b", "c \"d"]);
}

#[test]
fn output_goes_to_a_file() {
    let folder = std::env::temp_dir().join(format!("crm_error-{}", std::process::id()));
    std::fs::create_dir(&folder).expect("a folder");
    let file = folder.join("out");
    let to = format!("--output-to={}", file.display());
    let mut written = Vec::new();
    for program in [env!("CARGO_BIN_EXE_pcmk-tools"), "/usr/sbin/crm_error"] {
        use std::os::unix::process::CommandExt;
        let mut command = std::process::Command::new(program);
        let status = command.arg0("crm_error").args([&to, "--output-as=xml", "-n", "3"]).status();
        assert!(status.expect("it runs").success());
        written.push(std::fs::read_to_string(&file).expect("written"));
    }
    std::fs::remove_dir_all(&folder).expect("removed");
    assert_eq!(written[0], written[1]);
}
