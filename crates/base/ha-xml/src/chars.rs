//! Character classes of XML 1.0 (fifth edition), as libxml2 applies them.

/// Whether XML allows this character anywhere in a document.
pub(crate) fn is_xml_char(c: char) -> bool {
    !matches!(c, '\0'..='\u{8}' | '\u{b}' | '\u{c}' | '\u{e}'..='\u{1f}' | '\u{fffe}' | '\u{ffff}')
}

/// The first character that XML does not allow, with its byte offset.
pub(crate) fn first_bad_char(text: &str) -> Option<(usize, char)> {
    if is_all_plain(text) {
        return None;
    }
    // Only control characters and those from U+F000 on (lead byte 0xEF) can be invalid. Testing
    // whole chunks without branches lets the compiler vectorize the loop.
    let suspect = |b: u8| ((b < 0x20) & (b != b'\t') & (b != b'\n') & (b != b'\r')) | (b == 0xef);
    let chunk_is_suspect = |chunk: &[u8]| chunk.iter().fold(false, |any, &b| any | suspect(b));
    if !text.as_bytes().chunks(256).any(chunk_is_suspect) {
        return None;
    }
    text.char_indices().find(|(_, c)| !is_xml_char(*c))
}

pub(crate) fn is_name(text: &str) -> bool {
    let mut chars = text.chars();
    chars.next().is_some_and(is_name_start)
        && (ascii_name_len(text.as_bytes()) == text.len() || chars.all(is_name_char))
}

/// The number of leading bytes that are ASCII name characters.
#[inline]
pub(crate) fn ascii_name_len(bytes: &[u8]) -> usize {
    static IS_NAME: [bool; 256] = {
        let (mut table, mut byte) = ([false; 256], 0u8);
        while byte.is_ascii() {
            table[byte as usize] = is_name_char(byte as char);
            byte += 1;
        }
        table
    };
    bytes.iter().position(|byte| !IS_NAME[usize::from(*byte)]).unwrap_or(bytes.len())
}

pub(crate) const fn is_name_start(c: char) -> bool {
    matches!(c,
        ':' | '_' | 'A'..='Z' | 'a'..='z'
        | '\u{c0}'..='\u{d6}' | '\u{d8}'..='\u{f6}' | '\u{f8}'..='\u{2ff}'
        | '\u{370}'..='\u{37d}' | '\u{37f}'..='\u{1fff}' | '\u{200c}'..='\u{200d}'
        | '\u{2070}'..='\u{218f}' | '\u{2c00}'..='\u{2fef}' | '\u{3001}'..='\u{d7ff}'
        | '\u{f900}'..='\u{fdcf}' | '\u{fdf0}'..='\u{fffd}' | '\u{10000}'..='\u{effff}')
}

pub(crate) const fn is_name_char(c: char) -> bool {
    is_name_start(c)
        || matches!(c,
            '-' | '.' | '0'..='9' | '\u{b7}' | '\u{300}'..='\u{36f}' | '\u{203f}'..='\u{2040}')
}

pub(crate) fn is_space(b: u8) -> bool {
    matches!(b, b' ' | b'\t' | b'\n' | b'\r')
}

pub(crate) fn is_blank(text: &str) -> bool {
    text.bytes().all(is_space)
}

/// Whether the byte is "plain": printable ASCII that no Pacemaker version escapes in an attribute
/// value.
#[inline]
pub(crate) fn is_plain(b: u8) -> bool {
    IS_PLAIN[usize::from(b)]
}

#[inline]
pub(crate) fn is_all_plain(text: &str) -> bool {
    plain_prefix_len(text.as_bytes()) == text.len()
}

/// The number of leading bytes for which [`is_plain`] holds.
#[inline]
pub(crate) fn plain_prefix_len(bytes: &[u8]) -> usize {
    const ONES: u64 = u64::MAX / 255;
    let (words, rest) = bytes.as_chunks::<8>();
    for (index, word) in words.iter().enumerate() {
        // Each term sets the top bit of a byte that is not plain. A carry can set further bits, but
        // only in later bytes.
        let word = u64::from_le_bytes(*word);
        let equals = |byte: u8, ignored_bits: u64| {
            ((word | (ONES * ignored_bits)) ^ (ONES * u64::from(byte))).wrapping_sub(ONES)
        };
        let unprintable = word | word.wrapping_add(ONES) | word.wrapping_sub(ONES * 0x20);
        // `"` differs from `&` in one bit, as `<` does from `>`.
        let markup = equals(b'&', 4) | equals(b'>', 2) | equals(b'\'', 0);
        let found = (unprintable | markup) & (ONES * 0x80);
        if found != 0 {
            return index * 8 + found.trailing_zeros() as usize / 8;
        }
    }
    words.len() * 8 + rest.iter().take_while(|byte| is_plain(**byte)).count()
}

static IS_PLAIN: [bool; 256] = plain_table();

const fn plain_table() -> [bool; 256] {
    let mut table = [false; 256];
    let mut b = 0x20u8;
    while b < 0x7f {
        table[b as usize] = !matches!(b, b'<' | b'>' | b'&' | b'"' | b'\'');
        b += 1;
    }
    table
}
