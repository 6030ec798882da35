//! Command lines as GLib's option parser reads them, which Pacemaker's tools
//! use: options and other arguments in any order, `--long=value` and `--long
//! value`, short options together, `--` before arguments that look like options.

pub(crate) use cli_help::Opt;

/// A command line taken apart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Parsed {
    /// Options by their long names with their values, in the order given.
    pub(crate) options: Vec<(&'static str, String)>,
    /// The other arguments.
    pub(crate) rest: Vec<String>,
    /// Options as they were written, with their dashes, in the same order.
    pub(crate) written: Vec<String>,
}

impl Parsed {
    /// Whether an option was given.
    pub(crate) fn has(&self, long: &str) -> bool {
        self.options.iter().any(|(name, _)| *name == long)
    }

    /// How an option was written: `-t` or `--timeout`.
    pub(crate) fn spelling(&self, long: &str) -> &str {
        let at = self.options.iter().rposition(|(name, _)| *name == long);
        at.and_then(|at| self.written.get(at)).map_or("", String::as_str)
    }

    /// The value of an option; the last one counts.
    pub(crate) fn value(&self, long: &str) -> Option<&str> {
        let given = self.options.iter().rev().find(|(name, _)| *name == long);
        given.map(|(_, value)| value.as_str())
    }
}

/// Takes a command line apart.
///
/// # Errors
/// An option that nobody knows, or one whose value is missing.
pub(crate) fn parse(args: &[String], known: &[&[Opt]]) -> Result<Parsed, String> {
    let mut parsed = Parsed::default();
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        if arg == "--" {
            parsed.rest.extend(args.cloned());
            break;
        }
        if let Some(long) = arg.strip_prefix("--") {
            let (name, value) = match long.split_once('=') {
                Some((name, value)) => (name, Some(value.to_string())),
                None => (long, None),
            };
            let opt = find(known, |opt| opt.long == name);
            let opt = opt.ok_or_else(|| format!("Unknown option --{long}"))?;
            let value = take_value(opt, value, &mut args, &format!("--{name}"))?;
            parsed.options.push((opt.long, value));
            parsed.written.push(format!("--{name}"));
        } else if arg.len() > 1 && arg.starts_with('-') {
            letters(&arg[1..], known, &mut args, &mut parsed)?;
        } else {
            parsed.rest.push(arg.clone());
        }
    }
    Ok(parsed)
}

fn letters<'a>(
    letters: &str,
    known: &[&[Opt]],
    args: &mut (impl Iterator<Item = &'a String> + Clone),
    parsed: &mut Parsed,
) -> Result<(), String> {
    let mut rest = letters.chars();
    while let Some(letter) = rest.next() {
        let opt = find(known, |opt| opt.short == Some(letter));
        let opt = opt.ok_or_else(|| format!("Unknown option -{letter}"))?;
        parsed.written.push(format!("-{letter}"));
        if opt.value.is_none() {
            parsed.options.push((opt.long, String::new()));
            continue;
        }
        let behind = rest.as_str();
        let value = (!behind.is_empty()).then(|| behind.to_string());
        let value = take_value(opt, value, args, &format!("-{letter}"))?;
        parsed.options.push((opt.long, value));
        break;
    }
    Ok(())
}

fn find(known: &[&[Opt]], wanted: impl Fn(&Opt) -> bool) -> Option<Opt> {
    known.iter().flat_map(|group| group.iter()).find(|opt| wanted(opt)).copied()
}

/// The value given with an option, or the next argument. A value for an option
/// that takes none is ignored.
fn take_value<'a>(
    opt: Opt,
    value: Option<String>,
    args: &mut (impl Iterator<Item = &'a String> + Clone),
    given: &str,
) -> Result<String, String> {
    if opt.value.is_none() {
        return Ok(String::new());
    }
    let may_miss = opt.value.is_some_and(|name| name.starts_with('['));
    if value.is_none() && may_miss {
        let next = args.clone().next().filter(|next| !next.starts_with('-'));
        return Ok(next.and_then(|_| args.next()).cloned().unwrap_or_default());
    }
    value.or_else(|| args.next().cloned()).ok_or_else(|| format!("Missing argument for {given}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: &[Opt] = &[
        Opt { long: "name", short: Some('n'), value: None, help: "" },
        Opt { long: "list", short: Some('l'), value: None, help: "" },
        Opt { long: "node", short: Some('N'), value: Some("NODE"), help: "" },
    ];

    fn parsed(line: &str) -> Result<Parsed, String> {
        let args: Vec<String> = line.split_whitespace().map(str::to_string).collect();
        parse(&args, &[KNOWN])
    }

    #[test]
    fn options_and_arguments_in_any_order() {
        let given = parsed("a -ln --node=x b -Ny -N z -- -q").expect("well formed");
        let options = ["list", "name", "node", "node", "node"];
        assert_eq!(given.options.iter().map(|(name, _)| *name).collect::<Vec<_>>(), options);
        assert_eq!((given.value("node"), given.spelling("node")), (Some("z"), "-N"));
        assert_eq!(given.rest, ["a", "b", "-q"]);
        assert!(parsed("--name=5").expect("ignored").has("name"));
    }

    #[test]
    fn mistakes_name_the_option() {
        let refused = |line| parsed(line).expect_err("refused");
        assert_eq!(refused("--nope"), "Unknown option --nope");
        assert_eq!(refused("-n5"), "Unknown option -5");
        assert_eq!(refused("-N"), "Missing argument for -N");
        assert_eq!(refused("--node"), "Missing argument for --node");
    }
}
