//! Reads the certificates of a JKS file, Java's own key store. Only its keys are encrypted.
//!
//! The digest at the end is not checked: it needs the password, which Java does not demand for a
//! trust store either.

const MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];
const VERSION: usize = 2;

// The tags of entries.
const KEY: usize = 1;
const TRUSTED_CERTIFICATE: usize = 2;

pub(crate) struct JavaStore<'a> {
    /// In DER.
    pub(crate) certificates: Vec<&'a [u8]>,
    pub(crate) has_key: bool,
}

pub(crate) fn is_java_store(bytes: &[u8]) -> bool {
    bytes.starts_with(&MAGIC)
}

/// Returns `None` if the file is damaged.
pub(crate) fn parse(bytes: &[u8]) -> Option<JavaStore<'_>> {
    let mut fields = Fields(bytes.strip_prefix(&MAGIC)?);
    let mut store = JavaStore { certificates: Vec::new(), has_key: false };
    fields.number(4).filter(|version| *version == VERSION)?;
    for _ in 0..fields.number(4)? {
        let tag = fields.number(4)?;
        let _alias = fields.sized(2)?;
        let _time = fields.take(8)?;
        let certificates = match tag {
            KEY => {
                store.has_key = true;
                let _encrypted = fields.sized(4)?;
                fields.number(4)?
            }
            TRUSTED_CERTIFICATE => 1,
            _ => return None,
        };
        for _ in 0..certificates {
            let _type = fields.sized(2)?;
            store.certificates.push(fields.sized(4)?);
        }
    }
    Some(store)
}

/// The unread bytes.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn take(&mut self, bytes: usize) -> Option<&'a [u8]> {
        self.0.split_off(..bytes)
    }

    /// A big-endian number of up to four bytes.
    fn number(&mut self, bytes: usize) -> Option<usize> {
        Some(self.take(bytes)?.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)))
    }

    /// Bytes behind their length.
    fn sized(&mut self, length_bytes: usize) -> Option<&'a [u8]> {
        let length = self.number(length_bytes)?;
        self.take(length)
    }
}
