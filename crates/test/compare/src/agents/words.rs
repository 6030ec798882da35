//! Splits a line of a test case into words.

/// Splits at spaces outside of quotes. A backslash followed by `n` becomes a newline.
pub(crate) fn words(line: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    for c in line.chars() {
        match (quote, c) {
            (Some(open), c) if c == open => quote = None,
            (None, '\'' | '"') => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (None, ' ') => words.extend(word.take()),
            (_, c) => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    words.into_iter().map(|word| word.replace("\\n", "\n")).collect()
}

/// Parses words of the form `NAME=VALUE`.
pub(crate) fn pairs(words: &[String]) -> Vec<(String, String)> {
    let pair = |word: &String| {
        let (name, value) = word.split_once('=').expect("NAME=VALUE");
        (name.to_owned(), value.to_owned())
    };
    words.iter().map(pair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_hold_words_together() {
        assert_eq!(words("a 'b c'  d=\"e \\nf\" ''"), ["a", "b c", "d=e \nf", ""]);
        assert_eq!(pairs(&words("a=b 'c=d e'"))[1], ("c".to_owned(), "d e".to_owned()));
    }
}
