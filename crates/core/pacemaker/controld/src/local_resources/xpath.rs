//! [LRM-9] Quotes names from messages for use in XPath expressions.

/// The text as an XPath string literal, or `None` if it contains both kinds of quotes, which
/// XPath cannot escape.
pub(crate) fn quoted(text: &str) -> Option<String> {
    let quote = ['\'', '"'].into_iter().find(|quote| !text.contains(*quote))?;
    Some(format!("{quote}{text}{quote}"))
}
