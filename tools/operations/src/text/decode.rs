//! Detects encoding and compression from the first bytes of a file.

use std::io::{self, Cursor, Read};

use bytes::Bytes;
use flate2::read::MultiGzDecoder;

use super::encoding::unmarked_utf16;
use super::utf16::{ByteOrder, Utf16};

/// How to read a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// Plain UTF-8 or ASCII.
    Plain,
    Utf16(ByteOrder),
    Gzip,
    /// Not supported, with advice for the user.
    Other(&'static str),
}

/// The first bytes of files that are not plain text, of which the longest match counts. A
/// byte-order mark is removed.
const BEGINNINGS: &[(&[u8], Kind)] = &[
    (b"\xEF\xBB\xBF", Kind::Plain),
    (b"\xFF\xFE", Kind::Utf16(ByteOrder::Little)),
    (b"\xFE\xFF", Kind::Utf16(ByteOrder::Big)),
    (b"\xFF\xFE\0\0", Kind::Other("it is UTF-32 text: save it as UTF-8")),
    (b"\0\0\xFE\xFF", Kind::Other("it is UTF-32 text: save it as UTF-8")),
    (b"\x1F\x8B", Kind::Gzip),
    (b"\x28\xB5\x2F\xFD", Kind::Other("it is compressed: decompress it with zstd -d")),
    (b"\xFD7zXZ\0", Kind::Other("it is compressed: decompress it with xz -d")),
    (b"BZh91AY&SY", Kind::Other("it is compressed: decompress it with bzip2 -d")),
    (b"7z\xBC\xAF\x27\x1C", Kind::Other("it is compressed: unpack it with 7z x")),
    (b"\x04\x22\x4D\x18", Kind::Other("it is compressed: decompress it with lz4 -d")),
    (b"\x89PNG\r\n\x1A\n", Kind::Other("it is an image (PNG), not text")),
    (b"\xFF\xD8\xFF", Kind::Other("it is an image (JPEG), not text")),
    (b"\x7FELF", Kind::Other("it is a program, not text")),
    (b"SQLite format 3\0", Kind::Other("it is an SQLite database: save its rows as text")),
    (b"PAR1\x15", Kind::Other("it is a Parquet file: save its rows as text")),
    (b"Obj\x01", Kind::Other("it is an Avro file: save its records as text")),
    (b"%PDF-", Kind::Other("it is a PDF document: save its text instead")),
    (b"{\\rtf", Kind::Other("it is formatted text (RTF): save it as plain text")),
    (
        b"\xD0\xCF\x11\xE0\xA1\xB1\x1A\xE1",
        Kind::Other("it is a document of Excel or Word: save it as text"),
    ),
    (
        b"PK\x03\x04",
        Kind::Other("it is a ZIP archive or a spreadsheet: unpack it, or save it as text"),
    ),
];

/// The size of the first read.
const HEAD_BYTES: usize = 4096;

/// The number of bytes that identify UTF-16 without a byte-order mark: ASCII letters, each with a
/// zero byte.
const UNMARKED_BYTES: usize = 4;

/// The text of a file in UTF-8, without its byte-order mark. Invalid UTF-8 passes through
/// unchanged.
///
/// Reads only as far as necessary, so that text typed on a terminal arrives at once.
pub fn decoded(mut source: Box<dyn Read + Send>) -> io::Result<Box<dyn Read + Send>> {
    let mut head = Vec::new();
    while may_go_on(&head) {
        let mut piece = [0; HEAD_BYTES];
        match source.read(&mut piece) {
            Ok(0) => {
                // On a terminal the next read would wait for another Ctrl-D.
                source = Box::new(io::empty());
                break;
            }
            Ok(read) => head.extend_from_slice(piece.get(..read).unwrap_or_default()),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    let (mark, kind) = kind_of(&head);
    let mut head = Cursor::new(head);
    if kind != Kind::Gzip {
        head.set_position(mark.len() as u64);
    }
    let whole = head.chain(source);
    match kind {
        Kind::Plain => Ok(Box::new(whole)),
        Kind::Utf16(order) => Ok(Box::new(Utf16::new(whole, order))),
        Kind::Gzip => decoded(Box::new(MultiGzDecoder::new(whole))),
        Kind::Other(problem) => Err(io::Error::new(io::ErrorKind::InvalidData, problem)),
    }
}

/// Like [`decoded`], for bytes in memory. Compressed text is refused, because its size has no
/// bound.
pub fn decoded_bytes(bytes: &Bytes) -> io::Result<Bytes> {
    let (mark, kind) = kind_of(bytes.get(..HEAD_BYTES).unwrap_or(bytes));
    let rest = bytes.slice(mark.len()..);
    let problem = match kind {
        Kind::Plain => return Ok(rest),
        Kind::Utf16(order) => {
            let mut text = Vec::new();
            Utf16::new(&*rest, order).read_to_end(&mut text)?;
            return Ok(text.into());
        }
        Kind::Gzip => "it is compressed: decompress it with gzip -d",
        Kind::Other(problem) => problem,
    };
    Err(io::Error::new(io::ErrorKind::InvalidData, problem))
}

/// Whether further bytes could change the detected kind.
fn may_go_on(head: &[u8]) -> bool {
    let is_part = |beginning: &[u8]| beginning.len() > head.len() && beginning.starts_with(head);
    BEGINNINGS.iter().any(|(beginning, _)| is_part(beginning))
        // An empty line is passed on at once.
        || (head.len() == 1 && head != b"\n")
        || (head.len() < UNMARKED_BYTES && head.contains(&0))
}

/// The advice for UTF-16 without a mark in other than Latin letters. It is not converted: a program
/// might publish such bytes on purpose.
const fn unmarked(order: ByteOrder) -> &'static str {
    match order {
        ByteOrder::Little => {
            "it is UTF-16 text without a byte-order mark: convert it with `iconv -f UTF-16LE -t UTF-8`"
        }
        ByteOrder::Big => {
            "it is UTF-16 text without a byte-order mark: convert it with `iconv -f UTF-16BE -t UTF-8`"
        }
    }
}

fn kind_of(head: &[u8]) -> (&'static [u8], Kind) {
    let known = BEGINNINGS.iter().filter(|(beginning, _)| head.starts_with(beginning));
    if let Some((beginning, kind)) = known.max_by_key(|(beginning, _)| beginning.len()) {
        return (beginning, *kind);
    }
    let is_letter = |byte: &u8| byte.is_ascii_graphic() || *byte == b' ';
    match head {
        [one, 0, two, 0, ..] if is_letter(one) && is_letter(two) => {
            (b"", Kind::Utf16(ByteOrder::Little))
        }
        [0, one, 0, two, ..] if is_letter(one) && is_letter(two) => {
            (b"", Kind::Utf16(ByteOrder::Big))
        }
        _ => (b"", unmarked_utf16(head).map_or(Kind::Plain, |order| Kind::Other(unmarked(order)))),
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    /// Returns a few bytes at a time.
    struct Slow(Vec<u8>, usize);

    impl Read for Slow {
        fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
            let count = self.1.min(self.0.len()).min(target.len());
            target[..count].copy_from_slice(&self.0[..count]);
            self.0.drain(..count);
            Ok(count)
        }
    }

    fn read(bytes: &[u8], step: usize) -> io::Result<Vec<u8>> {
        let mut text = Vec::new();
        decoded(Box::new(Slow(bytes.to_vec(), step)))?.read_to_end(&mut text)?;
        Ok(text)
    }

    fn utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(to_bytes).collect()
    }

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(bytes).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn text_is_the_same_however_it_was_saved() {
        let text = "{\"id\":\"größe 🌋\"}\nzwei\n";
        let marked = format!("\u{FEFF}{text}");
        let (one, other) = text.as_bytes().split_at(9);
        let members = [gzip(one), gzip(other)].concat();
        let saved = [
            text.as_bytes().to_vec(),
            marked.as_bytes().to_vec(),
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
            utf16(text, u16::to_le_bytes),
            utf16(text, u16::to_be_bytes),
            gzip(text.as_bytes()),
            gzip(&utf16(&marked, u16::to_le_bytes)),
            members,
        ];
        for (place, bytes) in saved.iter().enumerate() {
            for step in [1, 2, 3, 100] {
                assert_eq!(
                    read(bytes, step).unwrap(),
                    text.as_bytes(),
                    "form {place}, step {step}"
                );
            }
        }
    }

    #[test]
    fn end_of_typed_input_is_read_once() {
        /// Returns one text, then the end, and then more text, as a terminal does.
        struct Terminal(Vec<&'static [u8]>);
        impl Read for Terminal {
            fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
                self.0.remove(0).read(target)
            }
        }
        for typed in ["", "a", "P"] {
            let terminal = Terminal(vec![typed.as_bytes(), b"", b"more", b""]);
            let mut text = String::new();
            let mut decoded = decoded(Box::new(terminal)).unwrap();
            decoded.read_to_string(&mut text).unwrap();
            assert_eq!(text, typed);
        }
    }

    #[test]
    fn short_and_binary_files_stay_as_they_are() {
        for bytes in [
            &b""[..],
            b"a",
            b"\xEF\xBB",
            b"B",
            b"BZhang",
            b"PAR1",
            b"a\0",
            b"\0",
            b"\xFF\x00\xFE\n",
            b"a\0\0b",
        ] {
            assert_eq!(read(bytes, 1).unwrap(), bytes);
        }
    }

    #[test]
    fn what_is_no_text_is_named() {
        let cases: [(&[u8], &str); 13] = [
            (b"BZh91AY&SYrest", "bzip2 -d"),
            (b"\x89PNG\r\n\x1A\nrest", "image"),
            (b"PAR1\x15\x04\x15", "Parquet"),
            (b"\x1F\x04\x40\x04\x0A\x00", "iconv -f UTF-16LE"),
            (b"\x04\x1F\x04\x40\x00\x0A", "iconv -f UTF-16BE"),
            (b"PK\x03\x04rest", "spreadsheet"),
            (b"\x28\xB5\x2F\xFDrest", "zstd -d"),
            (b"\xD0\xCF\x11\xE0\xA1\xB1\x1A\xE1rest", "Excel"),
            (b"{\\rtf1\\ansi text}", "plain text"),
            (b"\xFF\xFE\0\0a\0\0\0", "UTF-32"),
            (b"\xFF\xFEa\0b", "ends within a character"),
            (b"\xFF\xFE\x00\xDCa\0", "half a character"),
            (b"\x1F\x8Brest", "unexpected end of file"),
        ];
        for (bytes, expected) in cases {
            let error = read(bytes, 100).unwrap_err().to_string();
            assert!(error.contains(expected), "{bytes:?}: {error}");
        }
    }
}
