//! Finds and describes lines that are not UTF-8 text.

/// Describes a line that is not UTF-8 text, with what to do, to follow the words "line 3 is".
pub fn problem(line: &[u8]) -> &'static str {
    if is_binary(line) {
        "binary data, not UTF-8 text: save a spreadsheet as CSV, unpack compressed data, as with \
         `gzip -d`, or convert UTF-16 without a byte-order mark with iconv"
    } else {
        "not UTF-8 text: save the file as UTF-8, or convert it, as with \
         `iconv -f WINDOWS-1252 -t UTF-8`"
    }
}

/// Whether a line has control bytes that text in no 8-bit encoding has.
pub(super) fn is_binary(line: &[u8]) -> bool {
    line.iter().any(|byte| *byte < b' ' && !matches!(byte, b'\t' | b'\n' | b'\r' | 0x0C | 0x1B))
}

/// Whether bytes are not what a text file in UTF-8 holds.
pub fn is_odd(bytes: &[u8]) -> bool {
    bytes.contains(&0) || std::str::from_utf8(bytes).is_err()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cause_of_invalid_text_is_named() {
        for (line, expected) in [
            (&b"gr\xF6\xDFe"[..], "WINDOWS-1252"),
            (b"\xCF\xF0\xE8\xE2\xE5\xF2", "save the file as UTF-8"),
            (b"i\0d\0", "UTF-16"),
            (b"PK\x03\x04\x14\0\x06\0", "spreadsheet"),
            (b"\xD0\xCF\x11\xE0\xA1\xB1\x1A\xE1\0", "spreadsheet"),
            (b"\x1F\x8B\x08\0", "gzip -d"),
        ] {
            assert!(is_odd(line) && problem(line).contains(expected), "{line:?}");
        }
        assert!(!is_odd("größe".as_bytes()));
    }
}
