//! Lists of targets in a device's parameters and in an agent's output.

use std::collections::BTreeMap;

/// The limit of targets that are read from one list. Further targets are ignored.
const MAX_TARGETS: usize = 100_000;

/// The entries of a list that is separated by semicolons or white space.
pub fn split_entries(list: &str) -> impl Iterator<Item = &str> {
    list.split(|c: char| c == ';' || c.is_ascii_whitespace()).filter(|entry| !entry.is_empty())
}

/// Parses `pcmk_host_map` into ports by lowercase node name. An entry is `name:port` or
/// `name=port`, and a backslash escapes a separator.
pub fn parse_host_map(text: &str) -> BTreeMap<String, String> {
    let mut map = BTreeMap::new();
    let (mut name, mut part) = (None::<String>, String::new());
    let mut chars = text.chars().chain([';']);
    while let Some(c) = chars.next() {
        match c {
            '\\' => part.extend(chars.next()),
            '=' | ':' => {
                let before = std::mem::take(&mut part);
                if !before.is_empty() {
                    name = Some(before);
                }
            }
            ';' | ' ' | '\t' | '\n' | '\r' => {
                let port = std::mem::take(&mut part);
                if let Some(name) = name.take() {
                    map.insert(name.to_ascii_lowercase(), port);
                }
            }
            other => part.push(other),
        }
    }
    map
}

/// The names in `pcmk_host_list`, which are separated by white space, commas, semicolons or a
/// literal `\n`. A name ends before the first character that a host name cannot have.
pub fn parse_host_list(text: &str) -> Vec<String> {
    host_names(text).take(MAX_TARGETS).map(str::to_owned).collect()
}

/// The targets in the output of an agent's `list` action, without error messages and without the
/// power states that some agents print beside the names.
///
/// Source: `stonith__parse_targets()` of Pacemaker 2.1.9.
pub fn parse_targets(text: &str) -> Vec<String> {
    let lines = text.split('\n').flat_map(|line| line.split("\\n"));
    lines
        .filter(|line| !line.contains("invalid") && !line.contains("variable"))
        .flat_map(host_names)
        .filter(|word| !word.eq_ignore_ascii_case("on") && !word.eq_ignore_ascii_case("off"))
        .take(MAX_TARGETS)
        .map(str::to_owned)
        .collect()
}

fn host_names(text: &str) -> impl Iterator<Item = &str> {
    let is_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.');
    let host_names = text.split("\\n").flat_map(split_entries).flat_map(|entry| entry.split(','));
    host_names
        .map(move |word| &word[..word.find(|c| !is_name(c)).unwrap_or(word.len())])
        .filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_read_as_people_and_agents_write_them() {
        assert_eq!(parse_targets("n1 n2,n3;n4\\nn5\n n6"), ["n1", "n2", "n3", "n4", "n5", "n6"]);
        assert_eq!(
            parse_targets("n1,on\nn2,OFF\nParse error: Ignoring unknown variable x\n"),
            ["n1", "n2"]
        );
        assert_eq!(parse_targets("\n;;, \t"), [""; 0]);
        assert_eq!(parse_targets("a/b [c]"), ["a"]);
    }
}
