//! Command lines as GNU getopt reads them, which `cibadmin` and `crm_shadow` of
//! Pacemaker 2.1.5 use: options and arguments in any order, long options also
//! shortened, values that may be left out, and its messages.

/// Whether an option has a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Value {
    /// None.
    No,
    /// Always: the rest of the letters, or the next argument.
    Needed(&'static str),
    /// Perhaps, in the same argument.
    Perhaps(&'static str),
}

/// An option.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Opt {
    pub(crate) long: &'static str,
    pub(crate) short: Option<char>,
    pub(crate) value: Value,
    /// One line for the help; an option without is not shown.
    pub(crate) help: &'static str,
}

/// What a command line says, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Said {
    /// An option, by its long name.
    Option {
        name: &'static str,
        value: Option<String>,
        /// What stands behind it.
        next: Option<String>,
        /// It was given as one letter.
        as_letter: bool,
    },
    /// Something that is wrong: the message.
    Mistake(String),
}

/// A command line taken apart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Line {
    /// Options and mistakes in the order given; whoever acts on one may never
    /// come to the next.
    pub(crate) said: Vec<Said>,
    /// The other arguments.
    pub(crate) rest: Vec<String>,
}

/// Takes a command line apart. `called` begins the messages.
pub(crate) fn parse(called: &str, args: &[String], known: &[Opt]) -> Line {
    let mut parser = Parser { called, args, at: 0, known, line: Line::default() };
    parser.run();
    parser.line
}

struct Parser<'a> {
    called: &'a str,
    args: &'a [String],
    /// The argument behind the one that is read.
    at: usize,
    known: &'a [Opt],
    line: Line,
}

impl Parser<'_> {
    fn run(&mut self) {
        while let Some(arg) = self.args.get(self.at) {
            self.at += 1;
            if arg == "--" {
                self.line.rest.extend_from_slice(&self.args[self.at..]);
                return;
            }
            if let Some(long) = arg.strip_prefix("--") {
                self.long(long);
            } else if arg.len() > 1 && arg.starts_with('-') {
                self.letters(arg);
            } else {
                self.line.rest.push(arg.clone());
            }
        }
    }

    fn long(&mut self, given: &str) {
        let (name, value) = match given.split_once('=') {
            Some((name, value)) => (name, Some(value.to_string())),
            None => (given, None),
        };
        let Some(opt) = self.named(name, given) else { return };
        let long = opt.long;
        let value = match (opt.value, value) {
            (Value::No, Some(_)) => {
                return self.mistake(&format!("option '--{long}' doesn't allow an argument"));
            }
            (Value::Needed(_), None) => match self.args.get(self.at) {
                Some(next) => {
                    self.at += 1;
                    Some(next.clone())
                }
                None => return self.mistake(&format!("option '--{long}' requires an argument")),
            },
            (_, value) => value,
        };
        let next = self.args.get(self.at).cloned();
        self.line.said.push(Said::Option { name: long, value, next, as_letter: false });
    }

    /// The option of a name or of the beginning of just one.
    fn named(&mut self, name: &str, given: &str) -> Option<Opt> {
        if let Some(exact) = self.known.iter().find(|opt| opt.long == name) {
            return Some(*exact);
        }
        let begun: Vec<Opt> =
            self.known.iter().filter(|opt| opt.long.starts_with(name)).copied().collect();
        match begun.as_slice() {
            [one] => return Some(*one),
            [] => self.mistake(&format!("unrecognized option '--{given}'")),
            several => {
                let names: String =
                    several.iter().map(|opt| format!(" '--{}'", opt.long)).collect();
                self.mistake(&format!("option '--{given}' is ambiguous; possibilities:{names}"));
            }
        }
        None
    }

    fn letters(&mut self, arg: &str) {
        let mut rest = arg[1..].chars();
        while let Some(letter) = rest.next() {
            let Some(opt) = self.known.iter().find(|opt| opt.short == Some(letter)).copied() else {
                self.mistake(&format!("invalid option -- '{letter}'"));
                continue;
            };
            let behind = rest.as_str();
            let attached = (!behind.is_empty()).then(|| behind.to_string());
            let value = match opt.value {
                Value::No => None,
                Value::Perhaps(_) => attached.clone(),
                Value::Needed(_) => match attached.clone() {
                    Some(value) => Some(value),
                    None => match self.args.get(self.at) {
                        Some(next) => {
                            self.at += 1;
                            Some(next.clone())
                        }
                        None => {
                            self.mistake(&format!("option requires an argument -- '{letter}'"));
                            return;
                        }
                    },
                },
            };
            let whole = opt.value != Value::No || behind.is_empty();
            // Among letters the argument that is read is still the next.
            let next = if whole { self.args.get(self.at).cloned() } else { Some(arg.to_string()) };
            self.line.said.push(Said::Option { name: opt.long, value, next, as_letter: true });
            if opt.value != Value::No {
                return;
            }
        }
    }

    fn mistake(&mut self, what: &str) {
        self.line.said.push(Said::Mistake(format!("{}: {what}", self.called)));
    }
}

/// Formats a titled group of options for a help text, as [`cli_help::section`] does.
pub(crate) fn section(title: &str, options: &[Opt]) -> String {
    let convert = |opt: &Opt| {
        let value: Option<&'static str> = match opt.value {
            Value::No => None,
            Value::Needed(name) => Some(name),
            // The table needs a static text, and a process prints its help only once.
            Value::Perhaps(name) => Some(&*format!("[{name}]").leak()),
        };
        cli_help::Opt { long: opt.long, short: opt.short, value, help: opt.help }
    };
    cli_help::section(title, &options.iter().map(convert).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: &[Opt] = &[
        Opt { long: "query", short: Some('Q'), value: Value::No, help: "" },
        Opt { long: "scope", short: Some('o'), value: Value::Needed("S"), help: "" },
        Opt { long: "show", short: Some('S'), value: Value::Perhaps("HOW"), help: "" },
        Opt { long: "sync", short: Some('s'), value: Value::No, help: "" },
    ];

    fn parsed(line: &str) -> Line {
        let args: Vec<String> = line.split_whitespace().map(str::to_string).collect();
        parse("tool", &args, KNOWN)
    }

    fn names(line: &str) -> Vec<(&'static str, Option<String>)> {
        let said = parsed(line).said.into_iter();
        said.map(|said| match said {
            Said::Option { name, value, .. } => (name, value),
            Said::Mistake(what) => ("mistake", Some(what)),
        })
        .collect()
    }

    #[test]
    fn options_in_all_forms() {
        let x = || Some("x".to_string());
        assert_eq!(names("-Qox --qu"), [("query", None), ("scope", x()), ("query", None)]);
        assert_eq!(
            names("-o x --scope x --sc=x"),
            [("scope", x()), ("scope", x()), ("scope", x())]
        );
        assert_eq!(names("-S x -Sx --show=x"), [("show", None), ("show", x()), ("show", x())]);
        assert_eq!(parsed("a -Q b -- -Q").rest, ["a", "b", "-Q"]);
        let Said::Option { next, .. } = &parsed("-Qs 1").said[0] else { panic!() };
        assert_eq!(next.as_deref(), Some("-Qs"));
        let Said::Option { next, .. } = &parsed("-Q 1").said[0] else { panic!() };
        assert_eq!(next.as_deref(), Some("1"));
    }

    #[test]
    fn the_help_shows_which_values_are_optional() {
        let shown: Vec<Opt> = KNOWN.iter().map(|opt| Opt { help: "Text", ..*opt }).collect();
        let help = section("Options", &shown);
        assert!(help.starts_with("\nOptions:\n  -Q, --query  "), "{help}");
        assert!(help.contains("-o, --scope=S  ") && help.contains("-S, --show[=HOW]  "), "{help}");
    }

    #[test]
    fn mistakes_are_told_as_getopt_tells_them() {
        for (line, what) in [
            ("--nope", "unrecognized option '--nope'"),
            ("-x", "invalid option -- 'x'"),
            ("-o", "option requires an argument -- 'o'"),
            ("--sco", "option '--scope' requires an argument"),
            ("--query=1", "option '--query' doesn't allow an argument"),
            ("--s", "option '--s' is ambiguous; possibilities: '--scope' '--show' '--sync'"),
        ] {
            assert_eq!(parsed(line).said, [Said::Mistake(format!("tool: {what}"))], "{line}");
        }
    }
}
