//! Sorts the content of a key file into certificates, keys and revocation lists.
//!
//! The format is told from the content, never from the suffix: Java has written PKCS#12 into files
//! named `.jks` since release 9.

use x509_parser::parse_x509_crl;

use crate::certificate::Certificate;
use crate::der::{BIT_STRING, CONTEXT_0, Element, INTEGER, OCTET_STRING, OID, SEQUENCE};
use crate::encryption::{decrypt_pkcs8, decrypt_traditional, read_key_store};
use crate::file_error::{FileError, Problem};
use crate::java_store::{self, is_java_store};
use crate::key_file::KeyFile;
use crate::pem::{self, Block};

const JCEKS_MAGIC: [u8; 4] = [0xce; 4];

#[derive(Default)]
pub(crate) struct Contents {
    pub(crate) certificates: Vec<Certificate>,
    /// Revocation lists, in DER.
    pub(crate) crls: Vec<Vec<u8>>,
    keys: Vec<StoredKey>,
    /// The labels of the PEM blocks of other kinds.
    others: Vec<String>,
}

/// Stays encrypted until it is needed, so that reading only certificates needs no password.
enum StoredKey {
    Plain(Vec<u8>),
    Pkcs8(Vec<u8>),
    Traditional {
        dek_info: String,
        encrypted: Vec<u8>,
    },
    /// A key in a JKS file, whose cipher is not supported.
    Java,
}

impl Contents {
    pub(crate) fn parse(file: &KeyFile, password: Option<&str>) -> Result<Self, FileError> {
        let mut contents = Self::default();
        contents.add_file(file, password).map_err(|problem| problem.of(file.name()))?;
        Ok(contents)
    }

    /// The private keys in DER, as PKCS#1, PKCS#8 or SEC1. There is at least one key.
    pub(crate) fn keys(&self, password: Option<&str>) -> Result<Vec<Vec<u8>>, Problem> {
        if self.keys.is_empty() {
            return Err(self.missing("private key"));
        }
        let decrypt = |key: &StoredKey| match key {
            StoredKey::Plain(der) => Ok(der.clone()),
            StoredKey::Pkcs8(der) => decrypt_pkcs8(der, password),
            StoredKey::Traditional { dek_info, encrypted } => {
                decrypt_traditional(dek_info, encrypted, password)
            }
            StoredKey::Java => Err(Problem::JavaKeyStore),
        };
        self.keys.iter().map(decrypt).collect()
    }

    /// Says what the file has instead, which usually shows that two paths were swapped.
    pub(crate) fn missing(&self, wanted: &'static str) -> Problem {
        let known = [
            ("certificate", self.certificates.len()),
            ("private key", self.keys.len()),
            ("revocation list", self.crls.len()),
        ];
        let known = known.into_iter().filter(|(_, count)| *count > 0).map(|(kind, _)| kind.into());
        let found = known.chain(self.others.iter().cloned()).take(5).collect();
        Problem::Missing { wanted, found }
    }

    fn add_file(&mut self, file: &KeyFile, password: Option<&str>) -> Result<(), Problem> {
        if file.content().starts_with(&JCEKS_MAGIC) {
            return Err(Problem::JavaKeyStore);
        }
        if is_java_store(file.content()) {
            let store = java_store::parse(file.content()).ok_or(Problem::Damaged("an entry"))?;
            self.keys.extend(store.has_key.then_some(StoredKey::Java));
            return store.certificates.into_iter().try_for_each(|der| self.add_certificate(der));
        }
        if is_key_store(file.content()) {
            let blocks = read_key_store(file.content(), password)?;
            return blocks.into_iter().try_for_each(|block| self.add_block(block));
        }
        let text = file.text();
        if text.trim().is_empty() {
            return Err(Problem::Empty);
        }
        let mut blocks = pem::blocks(&text)?;
        if blocks.is_empty() {
            blocks = der_blocks(file.content()).ok_or(Problem::UnknownFormat)?;
        }
        blocks.into_iter().try_for_each(|block| self.add_block(block))
    }

    fn add_block(&mut self, Block { label, dek_info, der }: Block) -> Result<(), Problem> {
        match label.as_str() {
            "CERTIFICATE" | "X509 CERTIFICATE" => self.add_certificate(&der)?,
            "PKCS7" => {
                let bundle = pkcs7_certificates(&der).ok_or(Problem::Damaged("a PKCS#7 bundle"))?;
                bundle.children().try_for_each(|element| self.add_certificate(element.whole))?;
            }
            "X509 CRL" => self.crls.push(der),
            "ENCRYPTED PRIVATE KEY" => self.keys.push(StoredKey::Pkcs8(der)),
            "PRIVATE KEY" | "RSA PRIVATE KEY" | "EC PRIVATE KEY" => {
                self.keys.push(match dek_info {
                    Some(dek_info) => StoredKey::Traditional { dek_info, encrypted: der },
                    None => StoredKey::Plain(der),
                });
            }
            _ => self.others.push(label),
        }
        Ok(())
    }

    fn add_certificate(&mut self, der: &[u8]) -> Result<(), Problem> {
        self.certificates.push(Certificate::parse(der).ok_or(Problem::Damaged("a certificate"))?);
        Ok(())
    }
}

/// Looks for version 3 at the start of a sequence, whose length may be indefinite or too great.
fn is_key_store(bytes: &[u8]) -> bool {
    let [SEQUENCE, length, rest @ ..] = bytes else { return false };
    let content = rest.get(usize::from(length.saturating_sub(0x80))..);
    content.is_some_and(|content| content.starts_with(&[INTEGER, 1, 3, SEQUENCE]))
}

/// Gives each element of a binary file the label that it would have in PEM.
fn der_blocks(mut bytes: &[u8]) -> Option<Vec<Block>> {
    let mut blocks = Vec::new();
    while !bytes.trim_ascii().is_empty() {
        let element = Element::first(bytes).filter(|element| element.tag == SEQUENCE)?;
        let tags: Vec<u8> = element.children().map(|child| child.tag).take(3).collect();
        let label = match tags[..] {
            [SEQUENCE, SEQUENCE, BIT_STRING] if parse_x509_crl(element.whole).is_ok() => "X509 CRL",
            [SEQUENCE, SEQUENCE, BIT_STRING] => "CERTIFICATE",
            [SEQUENCE, OCTET_STRING] => "ENCRYPTED PRIVATE KEY",
            [SEQUENCE, BIT_STRING] => "PUBLIC KEY",
            [INTEGER, ..] => "PRIVATE KEY",
            [OID, CONTEXT_0] => "PKCS7",
            _ => return None,
        };
        blocks.push(Block { label: label.into(), dek_info: None, der: element.whole.to_vec() });
        bytes = bytes.get(element.whole.len()..)?;
    }
    Some(blocks)
}

/// The set of certificates in a `.p7b` file, the form in which Windows exports a chain.
fn pkcs7_certificates(der: &[u8]) -> Option<Element<'_>> {
    let signed_data = Element::first(der)?.children().nth(1)?.children().next()?;
    signed_data.children().find(|field| field.tag == CONTEXT_0)
}
