//! Just enough DER to tell the formats of key files apart, and to move a key into another wrapper.

use x509_parser::asn1_rs::{Any, FromDer};

pub(crate) const INTEGER: u8 = 0x02;
pub(crate) const BIT_STRING: u8 = 0x03;
pub(crate) const OCTET_STRING: u8 = 0x04;
pub(crate) const OID: u8 = 0x06;
pub(crate) const SEQUENCE: u8 = 0x30;
pub(crate) const CONTEXT_0: u8 = 0xa0;
pub(crate) const CONTEXT_1: u8 = 0xa1;

/// A tag, a length and the content.
#[derive(Clone, Copy)]
pub(crate) struct Element<'a> {
    pub(crate) tag: u8,
    pub(crate) content: &'a [u8],
    /// The content with tag and length.
    pub(crate) whole: &'a [u8],
}

impl<'a> Element<'a> {
    /// The element at the start of `bytes`.
    pub(crate) fn first(bytes: &'a [u8]) -> Option<Self> {
        let (rest, any) = Any::from_der(bytes).ok()?;
        let whole = bytes.get(..bytes.len() - rest.len())?;
        Some(Self { tag: *whole.first()?, content: any.data, whole })
    }

    /// The elements within this element, up to the first damaged element.
    pub(crate) fn children(self) -> impl Iterator<Item = Self> {
        let mut rest = self.content;
        std::iter::from_fn(move || {
            let child = Self::first(rest)?;
            rest = rest.get(child.whole.len()..)?;
            Some(child)
        })
    }
}

/// Encodes an element whose content is the concatenation of `parts`.
pub(crate) fn encode(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let mut encoded = vec![tag];
    if let Ok(short @ 0..0x80) = u8::try_from(content.len()) {
        encoded.push(short);
    } else {
        let digits = content.len().to_be_bytes().into_iter().skip_while(|digit| *digit == 0);
        // The long form of a length: 0x80 plus the number of its bytes, and then those bytes.
        encoded.push(digits.clone().fold(0x80, |count, _| count + 1));
        encoded.extend(digits);
    }
    encoded.extend(content);
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_of_each_size_are_read_back() {
        for length in [0, 1, 127, 128, 255, 256, 65_535, 65_536] {
            let content = vec![7; length];
            let encoded = encode(OCTET_STRING, &[&content]);
            let element = Element::first(&encoded).unwrap();
            assert_eq!((element.content, element.whole), (&content[..], &encoded[..]));
        }
    }
}
