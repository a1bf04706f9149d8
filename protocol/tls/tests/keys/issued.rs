//! The certificates that a CA of ours issues.

use std::process::Command;

use thalweg_tls::issuing::{Authority, IssueError, always};
use thalweg_tls::{Cause, ClientVerifier, KeyFile, Problem};

use crate::support::{file, now, trust, visit};

fn authority() -> Authority {
    Authority::new("test", always()).unwrap()
}

#[test]
fn broker_certificate_has_each_host_once() {
    let hosts = ["A.example.", "a.example", "*.b.example", "10.0.0.1", "[::1]", "my_host"];
    let identity = authority().issue_broker(&hosts, always()).unwrap().identity().unwrap();
    let certificate = identity.certificate();
    assert_eq!(certificate.names(), ["a.example", "*.b.example", "10.0.0.1", "::1", "my_host"]);
    assert!(certificate.covers("x.b.example") && !certificate.covers("b.example"));
    assert_eq!(identity.expires(), always().end);
}

#[test]
fn invalid_hosts_names_and_dates() {
    let authority = authority();
    for host in ["", "a:9092", "a b", "*", "../a", "bücher.example", "1.2.3"] {
        let error = authority.issue_broker(&["a", host], always()).unwrap_err();
        assert_eq!(error, IssueError::InvalidHost(host.into()));
    }
    assert_eq!(authority.issue_broker(&[], always()).unwrap_err(), IssueError::NoHost);
    let long = "u".repeat(65);
    assert_eq!(authority.issue_client(&long, always()).unwrap_err(), IssueError::InvalidName(long));
    assert_eq!(authority.issue_client("u", now()..now()).unwrap_err(), IssueError::InvalidDates);
}

#[test]
fn stored_ca_issues_further_certificates() {
    let first = authority();
    let listed = format!("{}{}", authority().pem().certificate, first.pem().certificate);
    let listed = KeyFile::new("ca.pem", listed);
    let key = KeyFile::new("ca.key", &*first.pem().key);
    let issue = |by: Authority| by.issue_broker(&["localhost"], always()).unwrap().identity();
    let server = issue(Authority::parse(&listed, &key).unwrap()).unwrap();
    assert_eq!(visit(&server, &first.trust()), Ok(()));

    let server = issue(Authority::parse(&file("root.pem"), &file("root.key")).unwrap()).unwrap();
    assert_eq!(visit(&server, &trust("root.pem")), Ok(()));

    let problem = |certificate, key| Authority::parse(certificate, key).unwrap_err().problem;
    let leaf = file("ec.pem");
    let leaf_key = file("ec.key");
    assert!(matches!(problem(&listed, &leaf_key), Problem::WrongKey { .. }));
    assert_eq!(problem(&leaf, &leaf_key), Problem::NoAuthority);
}

#[test]
fn revocation_hits_only_the_listed_certificate() {
    let authority = authority();
    let issue = || authority.issue_client("billing", always()).unwrap().identity().unwrap();
    let old = issue();
    let new = issue();
    assert_eq!(old.certificate().common_name(), Some("billing"));
    let list = KeyFile::new("crl", authority.revoke(&[old.certificate()], always()).unwrap());
    let verifier = ClientVerifier::new(&authority.trust(), Some(&list)).unwrap();
    assert_eq!(verifier.verify(old.chain(), now()).unwrap_err().cause(), Cause::Revoked);
    assert_eq!(verifier.verify(new.chain(), now()), Ok(()));
}

#[test]
fn client_chain_has_a_limit() {
    let authority = authority();
    let client = authority.issue_client("billing", always()).unwrap().identity().unwrap();
    let verifier = ClientVerifier::new(&authority.trust(), None).unwrap();
    let verify = |length| verifier.verify(&vec![client.chain()[0].clone(); length], now());
    assert_eq!(verify(17), Ok(()));
    assert!(verify(18).unwrap_err().to_string().contains("only its chain"));
}

#[test]
#[ignore = "needs openssl"]
fn strict_openssl_accepts_the_certificates() {
    let authority = authority();
    let folder = tempfile::tempdir().unwrap();
    let write = |name, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
    write("ca.pem", &authority.pem().certificate);
    write("crl.pem", &authority.revoke(&[], always()).unwrap());
    write("broker.pem", &authority.issue_broker(&["a", "::1"], always()).unwrap().certificate);
    write("user.pem", &authority.issue_client("Zoë", always()).unwrap().certificate);
    let strict = "verify -x509_strict -auth_level 3 -CAfile ca.pem -CRLfile crl.pem -crl_check";
    for (arguments, is_valid) in [
        ("-purpose sslserver -verify_hostname a -verify_ip ::1 broker.pem", true),
        ("-purpose sslclient broker.pem user.pem", true),
        ("-purpose sslserver user.pem", false),
    ] {
        let arguments = strict.split(' ').chain(arguments.split(' '));
        let output = Command::new("openssl").args(arguments).current_dir(&folder).output().unwrap();
        assert_eq!(output.status.success(), is_valid, "{output:?}");
    }
}
