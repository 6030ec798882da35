//! Recognizes values that must not be logged or shown.

/// A name that contains one of these is taken to name a secret.
const SECRET_PARTS: [&str; 7] =
    ["passw", "passphrase", "passcode", "secret", "token", "credential", "community"];
/// So is a name with a word that ends in one of these.
const SECRET_ENDINGS: [&str; 6] = ["pass", "pw", "pwd", "pswd", "psk", "key"];

/// Whether the name of a parameter, or its value, suggests a secret.
pub fn is_secret(parameter: Option<&str>, value: &str) -> bool {
    parameter.is_some_and(names_secret) || embeds_secret(value)
}

fn names_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let mut words = name.split(|c: char| !c.is_ascii_alphabetic());
    SECRET_PARTS.iter().any(|part| name.contains(part))
        || words.any(|word| SECRET_ENDINGS.iter().any(|ending| word.ends_with(ending)))
}

/// Whether a value holds something like `password=x`, `--password x` or `https://user:x@host`.
fn embeds_secret(value: &str) -> bool {
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    let mut names =
        value.rsplit('=').skip(1).filter_map(|text| text.rsplit(|c| !is_name(c)).next());
    let mut authorities = value.split("://").skip(1).filter_map(|rest| rest.split('/').next());
    let mut options = value.split_whitespace().filter(|word| word.starts_with("--"));
    names.any(names_secret)
        || options.any(|option| option.split('=').next().is_some_and(names_secret))
        || authorities.any(|text| text.rsplit_once('@').is_some_and(|(user, _)| user.contains(':')))
}
