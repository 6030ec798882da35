use super::*;

const OPTIONS: &[Opt] = &[
    Opt::new("query", 'Q', ""),
    Opt::new("scope", 'o', "").takes("S"),
    Opt::new("show", 'S', "").takes("[HOW]"),
    Opt::new("sync", 's', ""),
];

fn parser(line: &str) -> Getopt {
    let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    Getopt::from_text(&[OPTIONS], &arguments)
}

fn options(line: &str) -> Vec<(&'static str, Option<String>)> {
    parser(line).map(Result::unwrap).map(|found| (found.opt.long, found.text())).collect()
}

fn errors(line: &str) -> Vec<String> {
    parser(line).map(|result| result.unwrap_err().to_string()).collect()
}

#[test]
fn options_in_all_forms() {
    let x = || Some("x".to_owned());
    assert_eq!(options("-Qox --qu"), [("query", None), ("scope", x()), ("query", None)]);
    assert_eq!(options("-o x --scope x --sc=x"), [("scope", x()), ("scope", x()), ("scope", x())]);
    assert_eq!(options("-S x -Sx --show=x"), [("show", None), ("show", x()), ("show", x())]);
    let letters: Vec<bool> = parser("-Q --query").map(|found| found.unwrap().is_letter).collect();
    assert_eq!(letters, [true, false]);
}

#[test]
fn operands_are_collected_from_anywhere() {
    let mut getopt = parser("a -Q b -- -Q");
    assert_eq!(getopt.by_ref().count(), 1);
    assert_eq!(getopt.text_operands(), ["a", "b", "-Q"]);
}

#[test]
fn an_argument_stays_current_until_its_last_letter() {
    for (line, expected) in [("-Qs 1", Some("-Qs")), ("-Q 1", Some("1")), ("--query", None)] {
        let mut getopt = parser(line);
        assert!(matches!(getopt.next(), Some(Ok(_))));
        assert_eq!(getopt.peek_text().as_deref(), expected, "{line}");
    }
}

#[test]
fn the_help_shows_which_values_are_optional() {
    let shown: Vec<Opt> = OPTIONS.iter().map(|opt| Opt { help: "Text", ..*opt }).collect();
    let help = crate::section("Options", &shown);
    assert!(help.starts_with("\nOptions:\n  -Q, --query  "), "{help}");
    assert!(help.contains("-o, --scope=S  ") && help.contains("-S, --show[=HOW]  "), "{help}");
}

#[test]
fn errors_have_the_messages_of_glibc() {
    for (line, message) in [
        ("--nope", "unrecognized option '--nope'"),
        ("-x", "invalid option -- 'x'"),
        ("-o", "option requires an argument -- 'o'"),
        ("--sco", "option '--scope' requires an argument"),
        ("--query=1", "option '--query' doesn't allow an argument"),
        ("--s", "option '--s' is ambiguous; possibilities: '--scope' '--show' '--sync'"),
    ] {
        assert_eq!(errors(line), [message], "{line}");
    }
}

#[test]
fn a_letter_is_a_character_in_text_and_a_byte_otherwise() {
    assert_eq!(errors("-éx"), ["invalid option -- 'é'", "invalid option -- 'x'"]);
    let bytes = Getopt::new(&[OPTIONS], vec!["-é".into()]);
    let messages: Vec<Vec<u8>> = bytes.map(|result| result.unwrap_err().message()).collect();
    assert_eq!(messages, [b"invalid option -- '\xc3'", b"invalid option -- '\xa9'"]);
}
