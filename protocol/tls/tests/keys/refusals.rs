//! An unusable file gets a message with its name, the cause and the remedy.

use std::path::Path;

use thalweg_tls::{
    ClientCertificates, ClientVerifier, FileError, Identity, KeyFile, Problem, Trust, server_config,
};

use crate::support::{PASSWORD, YEAR, bytes, file, folder, identity, now, trust};

#[track_caller]
fn check<T: std::fmt::Debug>(result: Result<T, FileError>, file: &str, expected: &str) {
    let message = result.unwrap_err().to_string();
    assert!(message.starts_with(&format!("cannot use {file}: ")), "{message}");
    assert!(message.contains(expected), "{message}");
}

#[test]
fn java_key_store_gets_the_command_that_converts_it() {
    let command = "`keytool -importkeystore -srckeystore real.jks -destkeystore real.jks.p12 \
                   -deststoretype PKCS12`";
    check(identity("real.jks", "", PASSWORD), "real.jks", command);
    let spaced = KeyFile::new("Bob's store", bytes("real.jceks"));
    check(Trust::parse(&spaced, None), "Bob's store", r"-srckeystore 'Bob'\''s store' ");
}

#[test]
fn missing_and_wrong_passwords() {
    let keys =
        ["ec-aes256.der", "ec-pbe-sha1-3des.key", "ec-traditional-aes256.key", "openssl.p12"];
    for key in keys {
        let problem = |password| identity("ec.pem", key, password).unwrap_err().problem;
        assert_eq!(problem(None), Problem::PasswordNeeded, "{key}");
        assert_eq!(problem(Some("other")), Problem::WrongPassword, "{key}");
        assert_eq!(problem(Some("other ")), Problem::WrongPasswordWithSpace, "{key}");
    }
}

#[test]
fn wrong_password_with_valid_padding_is_still_wrong() {
    for key in ["ec-aes256.der", "ec-traditional-aes128.key"] {
        for number in 0..600 {
            let error = identity("ec.der", key, Some(&number.to_string())).unwrap_err();
            assert_eq!(error.problem, Problem::WrongPassword, "{key} {number}");
        }
    }
}

#[test]
fn rare_ciphers_get_the_command_that_converts_them() {
    for key in ["ec-pbe-md5-des.key", "ec-traditional-camellia128.key"] {
        check(identity("ec.pem", key, PASSWORD), key, "`openssl pkey ");
    }
    check(identity("openssl-rc4.p12", "", PASSWORD), "openssl-rc4.p12", "`openssl pkcs12 ");
}

#[test]
fn key_of_another_certificate() {
    let expected = "belongs to no certificate in p384.pem";
    for key in ["rsa.key", "ec.key", "ec-no-public.key"] {
        check(identity("p384.pem", key, None), key, expected);
    }
    check(identity("root.pem", "ec-no-public.key", None), "ec-no-public.key", "belongs to no");
}

#[test]
fn several_keys() {
    let both = "ec.pem+ec.key+rsa.pem+rsa.key";
    check(identity(both, "", None), both, "several certificates (CN=ec; CN=rsa)");
    check(identity("keytool-two-keys.p12", "", PASSWORD), "keytool-two-keys.p12", "CN=second");
}

#[test]
fn unsupported_keys() {
    check(identity("cas.pem+p521.pem", "p521.key", None), "p521.key", "P-521 is not supported");
    check(identity("rsa-1024.pem", "rsa-1024.key", None), "rsa-1024.key", "RSA key of 1024 bits");
}

#[test]
fn certificates_that_no_peer_accepts() {
    check(identity("version-1.pem", "ec.key", None), "version-1.pem", "X.509 version 1");
    check(identity("root.pem", "root.key", None), "root.pem", "that of a CA");
}

#[test]
fn certificates_that_suit_only_clients() {
    let serve =
        |name| server_config(&identity(name, "ec.key", None).unwrap(), ClientCertificates::Ignored);
    check(serve("no-names.pem"), "no-names.pem", "no subject alternative name");
    check(serve("client-only.pem"), "client-only.pem", "lacks serverAuth");
}

#[test]
fn dates() {
    let identity = identity("ec.pem", "ec.key", None).unwrap();
    assert_eq!(identity.check_dates(now()), Ok(()));
    check(identity.check_dates(now() + 100 * YEAR), "ec.pem", "CN=ec expired at 21");
    check(identity.check_dates(now() - 90 * YEAR), "ec.pem", "is not valid before 20");
}

#[test]
fn files_of_the_wrong_kind() {
    check(identity("ec.key", "ec.pem", None), "ec.key", "no certificate, only: private key");
    check(identity("ec.pem", "", None), "ec.pem", "no private key, only: certificate");
    check(identity("request.pem", "ec.key", None), "request.pem", "only: CERTIFICATE REQUEST");
    check(Trust::parse(&file("ec.pem"), None), "ec.pem", "neither the certificate of a CA");
    let with_list = |name| ClientVerifier::new(&trust("root.pem"), Some(&file(name)));
    check(with_list("root.pem"), "root.pem", "no revocation list");
    check(with_list("version-1.crl"), "version-1.crl", "sets `crlnumber`");
}

#[test]
fn empty_foreign_and_truncated_files() {
    let parse = |content: &[u8]| Identity::parse(&KeyFile::new("f", content), None, PASSWORD);
    check(parse(b"\xef\xbb\xbf\r\n"), "f", "it is empty");
    check(parse(b"ssl.keystore.type=PEM"), "f", "neither PEM");
    let whole = bytes("ec.key+ec.pem+intermediate.pem");
    check(parse(&whole[..whole.len() - 40]), "f", "a PEM block in it is damaged");
    check(parse(&bytes("openssl.p12")[..900]), "f", "is damaged");
}

#[test]
fn paths_that_are_no_key_files() {
    check(KeyFile::read(Path::new("absent.pem")), "absent.pem", "No such file");
    check(KeyFile::read(&folder()), folder().to_str().unwrap(), "directory");
    check(KeyFile::read(Path::new("/dev/zero")), "/dev/zero", "too large");
}

#[test]
fn debug_output_has_no_secret() {
    assert_eq!(format!("{:?}", KeyFile::new("f", "secret")), r#"KeyFile { name: "f", .. }"#);
    let identity = identity("ec.pem", "ec.key", None).unwrap();
    assert_eq!(format!("{identity:?}"), r#"Identity { chain: [Certificate("CN=ec")], .. }"#);
}
