//! Finds the blocks of a PEM file.
//!
//! The reader of `rustls` wants each marker on a line of its own, and skips encrypted keys. This
//! reader ignores the layout, which `cat`, YAML and environment variables tend to change.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::file_error::Problem;

const LABEL_BYTES_MAX: usize = 40;

pub(crate) struct Block {
    /// Only capital letters, digits and spaces, so that a message can show it.
    pub(crate) label: String,
    /// Cipher and initialization vector of a key in OpenSSL's traditional encryption.
    pub(crate) dek_info: Option<String>,
    pub(crate) der: Vec<u8>,
}

/// Returns no block if the text is not PEM. Text between the blocks is ignored.
pub(crate) fn blocks(text: &str) -> Result<Vec<Block>, Problem> {
    // JSON and `.env` files spell line ends out.
    let text = text.replace("\\r", "\n").replace("\\n", "\n");
    let blocks = text.split("-----BEGIN ").skip(1);
    blocks.map(|rest| block(rest).ok_or(Problem::Damaged("a PEM block"))).collect()
}

fn block(after_begin: &str) -> Option<Block> {
    let (label, rest) = after_begin.split_once("-----")?;
    let is_plain = |byte: u8| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b' ';
    if label.len() > LABEL_BYTES_MAX || !label.bytes().all(is_plain) {
        return None;
    }
    let (body, _) = rest.split_once(&format!("-----END {label}-----"))?;
    let mut dek_info = None;
    let mut encoded = String::new();
    for line in body.split(['\r', '\n']) {
        match line.trim().split_once(':') {
            Some(("DEK-Info", value)) => dek_info = Some(value.trim().to_owned()),
            Some(_) => {}
            None => encoded.extend(line.split_whitespace()),
        }
    }
    Some(Block { label: label.to_owned(), dek_info, der: STANDARD.decode(encoded).ok()? })
}

#[cfg(feature = "issuing")]
pub(crate) fn certificate(der: &[u8]) -> String {
    let lines: Vec<_> = der.chunks(48).map(|line| STANDARD.encode(line)).collect();
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", lines.join("\n"))
}
