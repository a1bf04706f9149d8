//! Shows the bytes of keys and headers to people: as text, as an integer, or in hex.
//!
//! Nothing in a record says which of these a producer meant, so an integer is always labelled.

use crate::values::printable;

/// Bytes that Kafka's `IntegerSerializer` or `LongSerializer` may have written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Integer {
    pub value: i64,
    /// `int32` or `int64`.
    pub type_name: &'static str,
}

/// The bytes, if they are meant as text. Small integers and short binary messages are valid UTF-8
/// by accident, and their control characters give them away.
pub fn text(bytes: &[u8]) -> Option<&str> {
    let is_odd = |byte: &u8| byte.is_ascii_control() && !b"\t\n\r\x1b".contains(byte);
    // Four or eight bytes may be an integer, so each of them is checked. Otherwise the first byte
    // decides.
    let checked = if matches!(bytes.len(), 4 | 8) { bytes.len() } else { 1 };
    str::from_utf8(bytes).ok().filter(|_| !bytes.iter().take(checked).any(is_odd))
}

/// Four or eight bytes that are no text, as a signed big-endian number.
pub fn integer(bytes: &[u8]) -> Option<Integer> {
    let (value, type_name) = match bytes.try_into() {
        Ok(bytes) => (i32::from_be_bytes(bytes).into(), "int32"),
        Err(_) => (i64::from_be_bytes(bytes.try_into().ok()?), "int64"),
    };
    text(bytes).is_none().then_some(Integer { value, type_name })
}

/// Formats bytes as `00 ff 1b`.
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().join(" ")
}

/// One line for a terminal: `order-17`, `17 (int32, hex 00 00 00 11)` or `hex ff 00`.
pub fn readable(bytes: &[u8]) -> String {
    match (text(bytes), integer(bytes)) {
        (Some(text), _) => printable(text),
        (_, Some(Integer { value, type_name })) => {
            format!("{value} ({type_name}, hex {})", hex(bytes))
        }
        _ => format!("hex {}", hex(bytes)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_are_text_an_integer_or_hex() {
        let cases: [(&[u8], &str); 10] = [
            (b"", ""),
            (b"1234", "1234"),
            ("Zoë\n".as_bytes(), r"Zoë\n"),
            (b"8=FIX\x019=5", r"8=FIX\u{1}9=5"),
            (&10_i32.to_be_bytes(), "10 (int32, hex 00 00 00 0a)"),
            (&(-2_i32).to_be_bytes(), "-2 (int32, hex ff ff ff fe)"),
            (b"AB\x01C", "1094844739 (int32, hex 41 42 01 43)"),
            (&4711_i64.to_be_bytes(), "4711 (int64, hex 00 00 00 00 00 00 12 67)"),
            (b"\x08\x07", "hex 08 07"),
            (b"a\xffb", "hex 61 ff 62"),
        ];
        for (bytes, expected) in cases {
            assert_eq!(readable(bytes), expected);
        }
    }
}
