//! Parses a type and a value from the command line, and sets a key.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use corosync_client::{Cmap, CsError, Type, Value};

use super::key_error;
use crate::numbers::{scan_float, scan_float32, scan_i64, scan_u64};
use crate::output::{Exit, fail, system_text};

/// Sets `key` to `text`, parsed as the type named `type_name`.
pub(super) fn set(cmap: &mut Cmap, key: &[u8], type_name: &[u8], text: &[u8]) -> Result<(), Exit> {
    let has_name = |it: &Type| it.short_name().as_bytes() == type_name;
    let Some(value_type) = Type::ALL.into_iter().find(has_name) else {
        return Err(fail([b"Unknown type ", type_name, b"\n"].concat()));
    };
    let value = match value_type {
        Type::Binary => read_binary(text)?,
        _ => parse(value_type, text)?,
    };
    // Upstream's library rejects an empty binary value.
    let result = match &value {
        Value::Binary(bytes) if bytes.is_empty() => Err(CsError::INVALID_PARAM),
        _ => cmap.set(key, &value),
    };
    result.map_err(|e| fail(key_error("Failed to set key ", key, e)))
}

fn parse(value_type: Type, text: &[u8]) -> Result<Value, Exit> {
    let name = value_type.short_name();
    let invalid = |what: &str| fail([text, b" is not valid ", what.as_bytes(), b"\n"].concat());
    let not_a_number = || invalid(&format!("{name} type value"));
    let out_of_range = |_| invalid(&format!("{name} integer"));
    let signed = || scan_i64(text).ok_or_else(not_a_number);
    let unsigned = || scan_u64(text).ok_or_else(not_a_number);
    Ok(match value_type {
        Type::I8 => Value::I8(signed()?.try_into().map_err(out_of_range)?),
        Type::I16 => Value::I16(signed()?.try_into().map_err(out_of_range)?),
        Type::I32 => Value::I32(signed()?.try_into().map_err(out_of_range)?),
        Type::I64 => Value::I64(signed()?),
        Type::U8 => Value::U8(unsigned()?.try_into().map_err(out_of_range)?),
        Type::U16 => Value::U16(unsigned()?.try_into().map_err(out_of_range)?),
        Type::U32 => Value::U32(unsigned()?.try_into().map_err(out_of_range)?),
        Type::U64 => Value::U64(unsigned()?),
        Type::Float => Value::Float(scan_float32(text).ok_or_else(not_a_number)?),
        Type::Double => Value::Double(scan_float(text).ok_or_else(not_a_number)?),
        Type::Text | Type::Binary => Value::Text(text.into()),
    })
}

/// Reads a file, or stdin for `-`. As upstream does, it treats a read error as the end of the
/// input.
fn read_binary(name: &[u8]) -> Result<Value, Exit> {
    let mut bytes = Vec::new();
    let _ = if name == b"-" {
        io::stdin().read_to_end(&mut bytes)
    } else {
        let mut file = File::open(Path::new(std::ffi::OsStr::from_bytes(name)))
            .map_err(|e| fail(format!("Can't open input file: {}\n", system_text(&e))))?;
        file.read_to_end(&mut bytes)
    };
    Ok(Value::Binary(bytes))
}
