//! Wraps a text to the terminal's width, and renders the rows that fit on the screen.

const CURSOR_HOME: &str = "\x1b[H";
/// Erases a row. This precedes the row's text, because erasing to the end of the line after a full
/// row would also erase its last character.
const ERASE_ROW: &str = "\x1b[2K";
const ERASE_BELOW: &str = "\r\n\x1b[J";
const REVERSE: &str = "\x1b[7m";
const PLAIN: &str = "\x1b[0m";
/// The smallest screen on which the last row shows the scroll position.
const MIN_ROWS_FOR_POSITION: usize = 4;

/// Splits a text into rows, and wraps the lines that are too wide.
pub(super) fn wrap_text(text: &str, columns: usize) -> Vec<String> {
    text.lines().flat_map(|line| wrap_line(line, columns.max(1))).collect()
}

/// Wraps one line. A tab advances to the next multiple of eight, but not past the end of the row.
fn wrap_line(line: &str, columns: usize) -> Vec<String> {
    let mut rows = vec![String::new()];
    let mut column = 0;
    for c in line.chars() {
        let (shown, times, width) = match c {
            '\t' => {
                let room = if column < columns { columns - column } else { columns };
                let spaces = (8 - column % columns % 8).min(room);
                (' ', spaces, spaces)
            }
            // Text from agents and administrators must not be able to send escape sequences.
            c if c.is_control() => ('?', 1, 1),
            c => (c, 1, width(c)),
        };
        if column + width > columns && column > 0 {
            rows.push(String::new());
            column = 0;
        }
        if let Some(row) = rows.last_mut() {
            row.extend(std::iter::repeat_n(shown, times));
        }
        column += width;
    }
    rows
}

/// The number of columns that a character occupies: two for East Asian scripts and emoji, and none
/// for combining and other zero-width characters.
fn width(c: char) -> usize {
    match u32::from(c) {
        0x300..=0x36f | 0x200b..=0x200f | 0xfe00..=0xfe0f => 0,
        0x1100..=0x115f
        | 0x2e80..=0xa4cf
        | 0xac00..=0xd7a3
        | 0xf900..=0xfaff
        | 0xfe30..=0xfe6f
        | 0xff00..=0xff60
        | 0x1f300..=0x1faff
        | 0x20000..=0x3fffd => 2,
        _ => 1,
    }
}

/// The output that draws the rows from `top` on. `top` is reduced so that the screen stays filled.
/// If not all rows fit, the last one shows the position.
pub(super) fn render_page(
    lines: &[String],
    top: &mut usize,
    columns: usize,
    rows: usize,
) -> String {
    let shows_position = lines.len() > rows && rows >= MIN_ROWS_FOR_POSITION;
    let room = if shows_position { rows - 1 } else { rows };
    *top = (*top).min(lines.len().saturating_sub(room));
    let shown: Vec<String> =
        lines.iter().skip(*top).take(room).map(|line| format!("{ERASE_ROW}{line}")).collect();
    let mut screen = format!("{CURSOR_HOME}{}", shown.join("\r\n"));
    if shows_position {
        let last = (*top + room).min(lines.len());
        let position = format!("lines {}-{last} of {}", *top + 1, lines.len());
        let position: String = position.chars().take(columns).collect();
        screen.push_str(&format!("\r\n{ERASE_ROW}{REVERSE}{position}{PLAIN}"));
    } else if shown.len() < rows {
        screen.push_str(ERASE_BELOW);
    }
    screen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_terminal_shows_what_fits() {
        let text: String = (1..=9).map(|n| format!("line {n}\n")).collect();
        let text = wrap_text(&text, 80);
        let mut top = 0;
        assert_eq!(render_page(&text, &mut top, 80, 9).matches("line ").count(), 9);
        let small = render_page(&text, &mut top, 6, 4);
        assert_eq!(small.matches("line ").count(), 3, "{small}");
        assert!(small.ends_with(&format!("{REVERSE}lines {PLAIN}")), "{small}");
        top = usize::MAX;
        assert!(render_page(&text, &mut top, 80, 5).contains("lines 6-9 of 9"));
        assert_eq!(top, 5);
        top = 0;
        assert_eq!(render_page(&text, &mut top, 80, 1), format!("{CURSOR_HOME}{ERASE_ROW}line 1"));
        assert_eq!(render_page(&[], &mut top, 80, 1), format!("{CURSOR_HOME}{ERASE_BELOW}"));
    }

    #[test]
    fn long_lines_wrap() {
        assert_eq!(wrap_text("abcde\n\nf", 2), ["ab", "cd", "e", "", "f"]);
        assert_eq!(wrap_text("a\tb", 9), ["a       b"]);
        assert_eq!(wrap_text("a\tb", 5), ["a    ", "b"]);
        assert_eq!(wrap_text("\t\tb", 3), ["   ", "   ", "b"]);
        assert_eq!(wrap_text("a\tb", 1), ["a", " ", "b"]);
        assert_eq!(wrap_text("\u{65e5}\u{672c}", 3), ["\u{65e5}", "\u{672c}"]);
        assert_eq!(wrap_text("\u{65e5}", 1), ["\u{65e5}"]);
        assert_eq!(wrap_text("ab", 0), ["a", "b"]);
    }

    #[test]
    fn control_characters_are_replaced() {
        assert_eq!(wrap_text("a\x1b[2J\u{9b}", 80), ["a?[2J?"]);
    }
}
