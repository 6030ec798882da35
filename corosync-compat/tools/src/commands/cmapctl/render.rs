//! Formats a key and its value.

use corosync_client::Value;

use crate::numbers::fixed;
use crate::output::escape;

/// The output options.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Style {
    /// `-b`: print the contents of binary values.
    pub(super) binary: bool,
    /// `-q`: print only the value.
    pub(super) quiet: bool,
}

/// Formats the line `key (type) = value`, including the newline.
pub(super) fn line(style: Style, key: &[u8], value: &Value) -> Vec<u8> {
    let mut line = Vec::new();
    if !style.quiet {
        line.extend_from_slice(&[key, b" ("].concat());
    }
    if let Value::Binary(bytes) = value {
        // This fragment of the type is printed even in quiet mode.
        line.extend_from_slice(b"bin)");
        if style.binary {
            line.extend_from_slice(b" = ");
            escape(bytes, &mut line);
        }
    } else {
        if !style.quiet {
            line.extend_from_slice(format!("{}) = ", value.value_type().short_name()).as_bytes());
        }
        line.extend_from_slice(&text(value));
    }
    line.push(b'\n');
    line
}

fn text(value: &Value) -> Vec<u8> {
    match value {
        Value::Float(v) => fixed(f64::from(*v)).into(),
        Value::Double(v) => fixed(*v).into(),
        Value::Text(v) | Value::Binary(v) => v.clone(),
        integer => integer.to_string().into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(binary: bool, quiet: bool, value: &Value) -> String {
        String::from_utf8(line(Style { binary, quiet }, b"a.key", value)).unwrap()
    }

    #[test]
    fn lines_name_key_type_and_value() {
        assert_eq!(shown(false, false, &Value::I8(-5)), "a.key (i8) = -5\n");
        assert_eq!(shown(false, false, &Value::Double(0.5)), "a.key (dbl) = 0.500000\n");
        assert_eq!(shown(false, false, &Value::Text(b"x y".to_vec())), "a.key (str) = x y\n");
        assert_eq!(shown(false, true, &Value::U64(u64::MAX)), "18446744073709551615\n");
    }

    #[test]
    fn binary_values_show_their_bytes_on_demand() {
        let value = Value::Binary(vec![b'a', 0, b'\\']);
        assert_eq!(shown(false, false, &value), "a.key (bin)\n");
        assert_eq!(shown(true, false, &value), "a.key (bin) = a\\x00\\\\\n");
        assert_eq!(shown(true, true, &value), "bin) = a\\x00\\\\\n");
    }
}
