//! Converts the bytes of a file to UTF-8. A byte-order mark names the encoding, and the suffix
//! `.gz` the compression.

use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use bytes::Bytes;
use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};
use flate2::read::MultiGzDecoder;

/// The size of one read.
const READ_BYTES: usize = 128 * 1024;

/// The text of the file with this path in UTF-8, without its byte-order mark. Invalid UTF-8 passes
/// through unchanged, so that the caller can name its line.
///
/// Waits only for one read, so that text typed on a terminal arrives at once.
pub fn decoded(mut source: Box<dyn Read + Send>, path: &Path) -> io::Result<Box<dyn Read + Send>> {
    if path.extension().is_some_and(|suffix| suffix.eq_ignore_ascii_case("gz")) {
        source = Box::new(MultiGzDecoder::new(source));
    }
    let mut source = BufReader::with_capacity(READ_BYTES, source);
    let head = source.fill_buf()?;
    if head.is_empty() {
        // On a terminal the next read would wait for another Ctrl-D.
        return Ok(Box::new(io::empty()));
    }
    let (encoding, mark_bytes) = Encoding::for_bom(head).unwrap_or((UTF_8, 0));
    source.consume(mark_bytes);
    if encoding == UTF_8 {
        return Ok(Box::new(source));
    }
    let utf16 = Utf16 { source, decoder: Some(encoding.new_decoder_without_bom_handling()) };
    // The buffer always has room for a whole character, which the decoder needs.
    Ok(Box::new(BufReader::with_capacity(READ_BYTES, utf16)))
}

/// Like [`decoded`], for bytes in memory that are not compressed.
pub fn decoded_bytes(bytes: &Bytes) -> io::Result<Bytes> {
    let (encoding, mark_bytes) = Encoding::for_bom(bytes).unwrap_or((UTF_8, 0));
    let rest = bytes.slice(mark_bytes..);
    if encoding == UTF_8 {
        return Ok(rest);
    }
    let text = encoding.decode_without_bom_handling_and_without_replacement(&rest);
    Ok(text.ok_or_else(invalid_utf16)?.into_owned().into())
}

/// Streams UTF-16 as UTF-8. Unlike the reader of `encoding_rs_io`, it fails at a broken character
/// instead of replacing it.
struct Utf16<R> {
    source: R,
    /// `None` after the end of the source.
    decoder: Option<Decoder>,
}

impl<R: BufRead> Read for Utf16<R> {
    fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
        while let Some(decoder) = &mut self.decoder {
            let input = self.source.fill_buf()?;
            let is_last = input.is_empty();
            let (result, read, written) =
                decoder.decode_to_utf8_without_replacement(input, target, is_last);
            self.source.consume(read);
            if is_last {
                self.decoder = None;
            }
            if matches!(result, DecoderResult::Malformed(..)) {
                return Err(invalid_utf16());
            }
            if written > 0 {
                return Ok(written);
            }
        }
        Ok(0)
    }
}

fn invalid_utf16() -> io::Error {
    let problem = "it is not valid UTF-16: half of a character is missing";
    io::Error::new(io::ErrorKind::InvalidData, problem)
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    /// Returns one part for each read, as a pipe or a terminal does.
    struct Parts(VecDeque<Vec<u8>>);

    impl Read for Parts {
        fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
            self.0.pop_front().unwrap_or_default().as_slice().read(target)
        }
    }

    fn read(bytes: &[u8], name: &str, step: usize) -> io::Result<Vec<u8>> {
        let parts = Parts(bytes.chunks(step).map(<[u8]>::to_vec).collect());
        let mut text = Vec::new();
        decoded(Box::new(parts), Path::new(name))?.read_to_end(&mut text)?;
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
        let text = "{\"id\":\"größe 🌋\"}\r\n你好 \u{FFFD}\r\n";
        let marked = format!("\u{FEFF}{text}");
        let (one, other) = text.as_bytes().split_at(9);
        let saved = [
            ("plain.txt", text.as_bytes().to_vec()),
            ("excel.csv", marked.as_bytes().to_vec()),
            ("powershell.txt", utf16(&marked, u16::to_le_bytes)),
            ("notepad.txt", utf16(&marked, u16::to_be_bytes)),
            ("plain.gz", gzip(text.as_bytes())),
            ("POWERSHELL.GZ", gzip(&utf16(&marked, u16::to_le_bytes))),
            ("joined.gz", [gzip(one), gzip(other)].concat()),
        ];
        for (name, bytes) in saved {
            let is_compressed = bytes.starts_with(b"\x1F\x8B");
            let steps = if is_compressed { &[200][..] } else { &[3, 4, 5, 200] };
            for step in steps {
                assert_eq!(read(&bytes, name, *step).unwrap(), text.as_bytes(), "{name}, {step}");
            }
            if !is_compressed {
                assert_eq!(decoded_bytes(&bytes.into()).unwrap(), text.as_bytes(), "{name}");
            }
        }
    }

    #[test]
    fn end_of_typed_input_is_read_once() {
        for typed in ["", "a"] {
            let terminal = Parts([typed, "", "more"].map(Vec::from).into());
            let text = decoded(Box::new(terminal), Path::new("-")).unwrap();
            assert_eq!(io::read_to_string(text).unwrap(), typed);
        }
    }

    #[test]
    fn bytes_without_a_mark_stay_as_they_are() {
        for bytes in [&b""[..], b"\xEF\xBB", b"a\0b\0", b"gr\xF6\xDFe", b"\x1F\x8B\x08\0"] {
            assert_eq!(read(bytes, "a.txt", 100).unwrap(), bytes);
        }
    }

    #[test]
    fn broken_files_are_refused_and_never_repaired() {
        for bytes in [&b"\xFF\xFEa\0b"[..], b"\xFF\xFE\x00\xDCa\0", b"\xFE\xFF\0a\xD8\x3C"] {
            let streamed = read(bytes, "a.txt", 100).unwrap_err();
            let whole = decoded_bytes(&Bytes::from_static(bytes)).unwrap_err();
            for error in [streamed, whole] {
                assert!(error.to_string().contains("not valid UTF-16"), "{bytes:?}: {error}");
            }
        }
        let error = read(b"text that is not compressed", "a.gz", 100).unwrap_err();
        assert!(error.to_string().contains("gzip"), "{error}");
    }
}
