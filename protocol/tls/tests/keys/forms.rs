//! Every form of a key file gives an identity or a trust with which a handshake succeeds.

use thalweg_tls::{Certificate, Identity, KeyFile, Problem, Trust};

use crate::support::{PASSWORD, bytes, file, folder, identity, trust, visit};

#[track_caller]
fn check(certificates: &str, key: &str, password: Option<&str>) {
    let identity = identity(certificates, key, password).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(identity.chain().len(), 2, "{certificates}: a leaf and an intermediate");
    assert_eq!(visit(&identity, &trust("root.pem")), Ok(()), "{certificates} {key}");
}

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}

#[test]
fn each_kind_of_key() {
    for kind in ["rsa", "ec", "p384", "ed25519"] {
        check(&format!("{kind}.pem+cas.pem"), &format!("{kind}.key"), None);
    }
}

#[test]
fn plain_keys_in_each_encoding() {
    for key in ["rsa-pkcs1.key", "rsa-pkcs1.der"] {
        check("rsa.pem+cas.pem", key, None);
    }
    for key in ["ec-sec1.key", "ec-sec1.der", "ec-pkcs8.der", "ec-no-public.key"] {
        check("ec.pem+cas.pem", key, None);
        check("ec.pem+cas.pem", key, PASSWORD);
    }
}

#[test]
fn encrypted_pkcs8_keys() {
    for key in ["aes256.key", "aes256.der", "des3-sha1.key", "scrypt.der", "pbe-sha1-3des.key"] {
        check("ec.pem+cas.pem", &format!("ec-{key}"), PASSWORD);
    }
}

#[test]
fn keys_in_traditional_encryption() {
    check("rsa.pem+cas.pem", "rsa-traditional-des3.key", PASSWORD);
    for bits in [128, 192, 256] {
        check("ec.pem+cas.pem", &format!("ec-traditional-aes{bits}.key"), PASSWORD);
    }
}

#[test]
fn key_stores_of_openssl() {
    for store in ["openssl.p12", "openssl-legacy.p12", "openssl-unpacked.pem"] {
        check(store, "", PASSWORD);
    }
    for store in ["openssl-empty-password.p12", "openssl-plain.p12"] {
        check(store, "", None);
        check(store, "", PASSWORD);
    }
}

#[test]
fn pkcs12_with_the_suffix_jks() {
    check("keytool-rsa.jks", "", PASSWORD);
}

#[test]
fn ec_key_store_of_keytool() {
    check("keytool-ec.p12", "", PASSWORD);
}

#[test]
#[ignore = "slow: derives keys in 250,000 rounds"]
fn key_store_of_java_8() {
    check("keytool-legacy.p12", "", PASSWORD);
}

#[test]
fn key_and_chain_in_any_order() {
    let mut parts = ["ec.key", "ec.pem", "intermediate.pem", "root.pem", "rsa.pem", "ec.pem"];
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..30 {
        random.shuffle(&mut parts);
        check(&parts.join("+"), "", None);
    }
}

#[test]
fn chains_in_pkcs7_and_der() {
    check("chain.p7b", "ec.key", None);
    check("chain-der.p7b", "ec.key", None);
    let identity = identity("root.der+ec.der", "ec.key", None).unwrap();
    assert_eq!(visit(&identity, &trust("intermediate.pem")), Ok(()));
}

#[test]
fn trust_in_each_form() {
    let server = identity("ec.pem+cas.pem", "ec.key", None).unwrap();
    let stores = ["openssl-trust.p12", "keytool-trust.p12", "openssl.p12", "trust.jks", "real.jks"];
    for form in ["root.der", "cas.pem", "chain.p7b", "pinned.pem+root.pem"].iter().chain(&stores) {
        assert_eq!(visit(&server, &trust(form)), Ok(()), "{form}");
    }
    assert!(Trust::parse(&file("ec-aes256.key+root.pem"), None).is_ok());
    assert!(Trust::parse(&file("trust.jks"), None).is_ok());
}

#[test]
fn text_as_editors_and_other_tools_leave_it() {
    let clean = String::from_utf8(bytes("ec.pem+cas.pem+ec.key")).unwrap();
    let windows = format!("\u{feff}{}", clean.replace('\n', "\r\n"));
    let variants = [
        ("BOM and CR LF", windows.clone().into_bytes()),
        ("UTF-16", utf16(&windows, u16::to_le_bytes)),
        ("UTF-16, big-endian", utf16(&windows, u16::to_be_bytes)),
        ("CR", clean.replace('\n', "\r").into_bytes()),
        ("indented", clean.replace('\n', " \n\t  ").into_bytes()),
        ("one line", clean.replace('\n', " ").into_bytes()),
        ("escaped line ends", clean.replace('\n', "\\r\\n").into_bytes()),
        ("no final line ends", clean.replace("-\n-", "--").trim_end().into()),
        ("BOMs of joined files", clean.replace("-----BEGIN", "\u{feff}-----BEGIN").into_bytes()),
        ("Latin-1 before", [b"0 subject: M\xfcller\n", clean.as_bytes()].concat()),
    ];
    let expected = Identity::parse(&KeyFile::new("clean", clean), None, None).unwrap();
    for (name, content) in variants {
        let identity = Identity::parse(&KeyFile::new(name, content), None, None);
        assert_eq!(identity.unwrap().chain(), expected.chain(), "{name}");
    }
}

#[test]
fn password_files() {
    let password = |content: &[u8]| KeyFile::new("f", content).password().map_err(|e| e.problem);
    let marked = "\u{feff} sé cret \r\n";
    for content in [" sé cret ", " sé cret \n\n", marked] {
        assert_eq!(password(content.as_bytes()).unwrap(), " sé cret ");
    }
    assert_eq!(password(&utf16(marked, u16::to_le_bytes)).unwrap(), " sé cret ");
    assert_eq!(password(&utf16("secret", u16::to_le_bytes)), Err(Problem::NotOneLine));
    assert_eq!(password(b"\n").unwrap(), "");
    assert_eq!(password(b"user\nsecret\n"), Err(Problem::NotOneLine));
    assert_eq!(password(b"s\xe9cret"), Err(Problem::NotOneLine));
}

#[test]
fn files_are_read_from_their_paths() {
    let temporary = tempfile::tempdir().unwrap();
    let password = temporary.path().join("password");
    std::fs::write(&password, "secret\r\n").unwrap();
    let certificate = folder().join("ec.pem");
    let key = folder().join("ec-aes256.der");
    let identity = Identity::read(&certificate, Some(&key), Some(&password)).unwrap();
    assert_eq!(identity.certificate().names(), ["localhost", "127.0.0.1"]);
    assert!(Trust::read(&folder().join("openssl-trust.p12"), Some(&password)).is_ok());
}

fn certificate(name: &str) -> Certificate {
    identity(name, "ec.key", None).unwrap().certificate().clone()
}

#[test]
fn subject_is_written_as_java_writes_it() {
    let odd = certificate("odd-name.pem");
    // The result of `getSubjectX500Principal().getName()` in Java 17.
    let java = r#"1.2.840.113549.1.9.1=#160d61406578616d706c652e6f7267,CN=\ billing\ ,OU=a+UID=7,O=Müller\, Söhne \+ \"Co\" \<a\=b\>\;\#,C=DE,DC=org"#;
    assert_eq!((odd.subject(), odd.common_name()), (java, Some(" billing ")));
}

#[test]
fn two_common_names_name_no_user() {
    let two = certificate("two-names.pem");
    assert_eq!((two.subject(), two.common_name()), ("CN=admin,CN=billing", None));
}
