//! Parses a command line as GLib's option parser does, which most of Pacemaker's tools use.
//!
//! Options and operands may appear in any order. A value follows as `--long=value`, `--long value`,
//! `-lvalue` or `-l value`. Short options may share a dash, and `--` ends the options.

pub(crate) use cli_help::Opt;

/// A command line, split into options and operands.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ParsedArgs {
    /// The long name and the value of each option, in order. An absent value is empty.
    pub(crate) options: Vec<(&'static str, String)>,
    pub(crate) operands: Vec<String>,
    /// How each of `options` was written, such as `-t` or `--timeout`.
    pub(crate) spellings: Vec<String>,
}

impl ParsedArgs {
    pub(crate) fn has(&self, long: &str) -> bool {
        self.options.iter().any(|(name, _)| *name == long)
    }

    /// How the last occurrence of an option was written, for error messages.
    pub(crate) fn spelling(&self, long: &str) -> &str {
        let at = self.options.iter().rposition(|(name, _)| *name == long);
        at.and_then(|at| self.spellings.get(at)).map_or("", String::as_str)
    }

    /// The value of the last occurrence of an option.
    pub(crate) fn value(&self, long: &str) -> Option<&str> {
        let given = self.options.iter().rev().find(|(name, _)| *name == long);
        given.map(|(_, value)| value.as_str())
    }

    /// The values of all occurrences of an option, in order.
    pub(crate) fn values<'a>(&'a self, long: &'a str) -> impl Iterator<Item = &'a str> {
        let matching = self.options.iter().filter(move |(name, _)| *name == long);
        matching.map(|(_, value)| value.as_str())
    }

    /// How often `-V` was given.
    pub(crate) fn verbosity(&self) -> usize {
        self.values("verbose").count()
    }
}

/// An invalid command line. Each variant contains the option as it was written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ArgumentError {
    #[error("Unknown option {0}")]
    UnknownOption(String),
    #[error("Missing argument for {0}")]
    MissingValue(String),
}

/// Parses the arguments after the program's name. If several options in `tables` have the same name
/// or letter, the first one is used.
pub(crate) fn parse(args: &[String], tables: &[&[Opt]]) -> Result<ParsedArgs, ArgumentError> {
    let mut parsed = ParsedArgs::default();
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        if arg == "--" {
            parsed.operands.extend(args.cloned());
            break;
        }
        if let Some(long) = arg.strip_prefix("--") {
            let (name, value) = match long.split_once('=') {
                Some((name, value)) => (name, Some(value.to_string())),
                None => (long, None),
            };
            let opt = find(tables, |opt| opt.long == name);
            let opt = opt.ok_or_else(|| ArgumentError::UnknownOption(arg.clone()))?;
            let value = take_value(opt, value, &mut args, &format!("--{name}"))?;
            parsed.options.push((opt.long, value));
            parsed.spellings.push(format!("--{name}"));
        } else if arg.len() > 1 && arg.starts_with('-') {
            parse_short_options(&arg[1..], tables, &mut args, &mut parsed)?;
        } else {
            parsed.operands.push(arg.clone());
        }
    }
    Ok(parsed)
}

fn parse_short_options<'a>(
    letters: &str,
    tables: &[&[Opt]],
    args: &mut (impl Iterator<Item = &'a String> + Clone),
    parsed: &mut ParsedArgs,
) -> Result<(), ArgumentError> {
    let mut rest = letters.chars();
    while let Some(letter) = rest.next() {
        let opt = find(tables, |opt| opt.short == Some(letter));
        let opt = opt.ok_or_else(|| ArgumentError::UnknownOption(format!("-{letter}")))?;
        parsed.spellings.push(format!("-{letter}"));
        if opt.value.is_none() {
            parsed.options.push((opt.long, String::new()));
            continue;
        }
        let attached = rest.as_str();
        let value = (!attached.is_empty()).then(|| attached.to_string());
        let value = take_value(opt, value, args, &format!("-{letter}"))?;
        parsed.options.push((opt.long, value));
        break;
    }
    Ok(())
}

fn find(tables: &[&[Opt]], matches: impl Fn(&Opt) -> bool) -> Option<Opt> {
    tables.iter().flat_map(|group| group.iter()).find(|opt| matches(opt)).copied()
}

/// Returns the attached value, or else consumes the next argument. An optional value is not taken
/// from an argument that starts with a dash. A value that is attached to a flag is ignored.
fn take_value<'a>(
    opt: Opt,
    value: Option<String>,
    args: &mut (impl Iterator<Item = &'a String> + Clone),
    spelling: &str,
) -> Result<String, ArgumentError> {
    if opt.value.is_none() {
        return Ok(String::new());
    }
    let is_optional = opt.value.is_some_and(|name| name.starts_with('['));
    if value.is_none() && is_optional {
        let next = args.clone().next().filter(|next| !next.starts_with('-'));
        return Ok(next.and_then(|_| args.next()).cloned().unwrap_or_default());
    }
    let value = value.or_else(|| args.next().cloned());
    value.ok_or_else(|| ArgumentError::MissingValue(spelling.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: &[Opt] = &[
        Opt { long: "name", short: Some('n'), value: None, help: "" },
        Opt { long: "list", short: Some('l'), value: None, help: "" },
        Opt { long: "node", short: Some('N'), value: Some("NODE"), help: "" },
    ];

    fn parsed(line: &str) -> Result<ParsedArgs, ArgumentError> {
        let args: Vec<String> = line.split_whitespace().map(str::to_string).collect();
        parse(&args, &[KNOWN])
    }

    #[test]
    fn options_and_arguments_in_any_order() {
        let result = parsed("a -ln --node=x b -Ny -N z -- -q").expect("well formed");
        let options = ["list", "name", "node", "node", "node"];
        assert_eq!(result.options.iter().map(|(name, _)| *name).collect::<Vec<_>>(), options);
        assert_eq!((result.value("node"), result.spelling("node")), (Some("z"), "-N"));
        assert_eq!(result.operands, ["a", "b", "-q"]);
        assert!(parsed("--name=5").expect("ignored").has("name"));
    }

    #[test]
    fn errors_name_the_option() {
        let refused = |line| parsed(line).expect_err("refused").to_string();
        assert_eq!(refused("--nope"), "Unknown option --nope");
        assert_eq!(refused("-n5"), "Unknown option -5");
        assert_eq!(refused("-N"), "Missing argument for -N");
        assert_eq!(refused("--node"), "Missing argument for --node");
    }
}
