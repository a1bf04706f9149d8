//! A change of the key files never locks clients out, and a start warns of a certificate that
//! would.

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};
use serde_json::Value;
use thalweg_config::{AccessMode, Address, TlsMode};
use thalweg_harness::{CapturedLog, until, until_async};
use thalweg_protocol::native::Purpose;
use thalweg_test::internal::security::Secured;
use thalweg_tls::KeyFile;
use thalweg_tls::issuing::{Authority, always};

use crate::security::sockets::{HOST, connect_tls};

/// A CA that other CAs can certify.
struct Ca {
    params: CertificateParams,
    key: KeyPair,
    /// Has its self-signed certificate.
    authority: Authority,
}

impl Ca {
    fn new(name: &str) -> Self {
        let mut params = CertificateParams::default();
        let key = KeyPair::generate().unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let own = KeyFile::new(name, params.self_signed(&key).unwrap().pem());
        let authority = Authority::parse(&own, &KeyFile::new(name, key.serialize_pem())).unwrap();
        Self { params, key, authority }
    }

    fn root(&self) -> String {
        self.authority.pem().certificate.clone()
    }

    fn certified_by(&self, issuer: &Self, until_year: i32) -> String {
        let mut params = self.params.clone();
        params.not_after = date_time_ymd(until_year, 1, 1);
        let issuer = Issuer::from_params(&issuer.params, &issuer.key);
        params.signed_by(&self.key, &issuer).unwrap().pem()
    }

    /// A key with its certificate.
    fn leaf(&self, host: &str) -> String {
        let pem = self.authority.issue_broker(&[host], always()).unwrap();
        pem.key + &pem.certificate
    }
}

const VALID: i32 = 2119;
const EXPIRED: i32 = 2021;

fn prepared(mode: TlsMode, cas: &str, certificate: &str) -> Secured {
    let secured = Secured::new(mode, AccessMode::Open);
    secured.write("ca.pem", cas);
    secured.write("broker.pem", certificate);
    secured
}

fn address(secured: &Secured) -> Address {
    secured.address().parse().unwrap()
}

async fn is_trusted(secured: &Secured, ca: &Ca) -> bool {
    connect_tls(&address(secured), &ca.authority, None).await.is_ok()
}

/// Waits until the reload of `resource` is refused for `cause`.
async fn refused(secured: &Secured, resource: &str, cause: &str) {
    let has = |line: &Value, name: &str, part| line[name].as_str().unwrap().contains(part);
    let is_refusal = |line: &Value| {
        line["outcome"] == "reload_failed"
            && has(line, "resource", resource)
            && has(line, "detail", cause)
    };
    let find = || secured.audit().into_iter().find(is_refusal).ok_or_else(|| secured.audit());
    until(cause, find).await;
}

#[tokio::test]
async fn worse_certificate_is_refused_with_its_cause() {
    let [root, middle, foreign] = ["root", "middle", "foreign"].map(Ca::new);
    let chain = middle.certified_by(&root, VALID);
    let mut secured = prepared(TlsMode::Required, &root.root(), &(middle.leaf(HOST) + &chain));
    secured.start().unwrap();
    for (renewal, cause) in [
        (middle.leaf(HOST), "ends at the issuer CN=middle"),
        (foreign.leaf(HOST), "ends at the issuer CN=foreign"),
        (middle.leaf("other.example") + &chain, "not for the advertised host 127.0.0.1"),
        (middle.leaf(HOST) + &middle.certified_by(&root, EXPIRED), "CN=middle expired"),
    ] {
        secured.write("broker.pem", &renewal);
        refused(&secured, &secured.address(), cause).await;
        refused(&secured, "calls to other brokers", cause).await;
        assert!(is_trusted(&secured, &root).await, "{cause}");
    }
}

#[tokio::test]
async fn lost_chain_is_refused_if_verifying_cannot_show_it() {
    let [root, middle] = ["root", "middle"].map(Ca::new);
    let chain = middle.certified_by(&root, VALID);
    for has_ca_file in [true, false] {
        let cas = root.root() + &chain;
        let mut secured = prepared(TlsMode::Required, &cas, &(middle.leaf(HOST) + &chain));
        secured.config.tls.ca_file.take_if(|_| !has_ca_file);
        secured.start().unwrap();
        secured.write("broker.pem", &middle.leaf(HOST));
        refused(&secured, &secured.address(), "lacks the certificate of the intermediate CA").await;
        assert!(is_trusted(&secured, &root).await);
    }
}

#[tokio::test]
async fn other_issuer_is_refused_without_a_ca_file() {
    let [root, middle, next, foreign] = ["root", "middle", "next", "foreign"].map(Ca::new);
    let chain = middle.certified_by(&root, VALID);
    let mut secured = prepared(TlsMode::Required, &root.root(), &(middle.leaf(HOST) + &chain));
    secured.config.tls.ca_file = None;
    secured.start().unwrap();
    for (renewal, cause) in [
        (next.leaf(HOST), "the intermediate CA CN=next"),
        (next.leaf(HOST) + &next.certified_by(&foreign, VALID), "unknown issuer CN=foreign"),
    ] {
        secured.write("broker.pem", &renewal);
        refused(&secured, &secured.address(), cause).await;
        assert!(is_trusted(&secured, &root).await, "{cause}");
    }
    secured.write("broker.pem", &(next.leaf(HOST) + &next.certified_by(&root, VALID)));
    until_async("the new certificate", async || is_trusted(&secured, &next).await).await;
}

#[tokio::test]
async fn ca_is_rotated_and_steps_out_of_order_wait() {
    let [old, new] = ["old", "new"].map(Ca::new);
    let mut secured = prepared(TlsMode::Required, &old.root(), &old.leaf(HOST));
    secured.start().unwrap();
    secured.write("ca.pem", &new.root());
    refused(&secured, "calls to other brokers", "ends at the issuer CN=old").await;
    secured.write("ca.pem", &old.root());
    secured.write("broker.pem", &new.leaf(HOST));
    refused(&secured, &secured.address(), "ends at the issuer CN=new").await;

    secured.write("ca.pem", &(old.root() + &new.root()));
    until_async("the new certificate", async || is_trusted(&secured, &new).await).await;
    let resource = "the key files for calls to other brokers";
    let is_reload = |line: &Value| line["outcome"] == "reloaded" && line["resource"] == resource;
    let reloads = || secured.audit().into_iter().filter(is_reload).count();
    until("calls have both CAs", || reloads() == 1).await;
    secured.write("ca.pem", &new.root());
    until("calls have only the new CA", || reloads() == 2).await;
}

#[tokio::test]
async fn calls_keep_a_certificate_that_serves_as_a_client() {
    let [servers, clients] = ["servers", "clients"].map(Ca::new);
    let cas = servers.root() + &clients.root();
    let mut secured = prepared(TlsMode::Mutual, &cas, &clients.leaf(HOST));
    secured.config.tls.client_ca_file = Some(secured.write("clients.pem", &clients.root()));
    secured.start().unwrap();
    secured.write("broker.pem", &servers.leaf(HOST));
    refused(&secured, "calls to other brokers", "tls.client_ca_file").await;
}

#[tokio::test]
async fn refused_certificate_delays_no_revocation() {
    let mut secured = Secured::new(TlsMode::Mutual, AccessMode::Open);
    let list = secured.authority.revoke(&[], always()).unwrap();
    secured.config.tls.crl_file = Some(secured.write("crl.pem", &list));
    secured.start().unwrap();
    let ca = &secured.authority;
    let bob = ca.issue_client("bob", always()).unwrap();
    let mut raw = connect_tls(&address(&secured), ca, Some(&bob)).await.unwrap();
    raw.handshake(Purpose::Control).await.unwrap().unwrap();
    secured.write("broker.pem", &Ca::new("foreign").leaf(HOST));
    refused(&secured, &secured.address(), "CN=foreign").await;
    secured
        .write("crl.pem", &ca.revoke(&[bob.identity().unwrap().certificate()], always()).unwrap());
    raw.closed().await;
}

#[tokio::test]
async fn start_warns_of_problems_and_a_renewal_may_keep_them() {
    let log = CapturedLog::of_process();
    let [root, first, second] = ["root", "first", "second"].map(Ca::new);
    let mut secured = prepared(TlsMode::Required, &root.root(), &first.leaf("other.example"));
    secured.start().unwrap();
    let file = secured.path("broker.pem").display().to_string();
    for cause in ["not for the advertised host", "ends at the issuer CN=first"] {
        assert!(log.has_line(&["WARN", &file, cause]), "{cause}");
    }
    secured.write("broker.pem", &second.leaf(HOST));
    until_async("the new certificate", async || is_trusted(&secured, &second).await).await;
}

#[tokio::test]
async fn expired_cross_certificate_is_left_out() {
    let log = CapturedLog::of_process();
    let [former, root, middle] = ["former", "root", "middle"].map(Ca::new);
    let chain = middle.certified_by(&root, VALID) + &root.certified_by(&former, EXPIRED);
    let mut secured = prepared(TlsMode::Required, &former.root(), &(middle.leaf(HOST) + &chain));
    assert!(secured.start().unwrap_err().to_string().contains("CN=root expired"));
    secured.write("ca.pem", &root.root());
    secured.start().unwrap();
    assert!(is_trusted(&secured, &root).await);
    assert!(log.has_line(&["WARN", secured.path("broker.pem").to_str().unwrap(), "is not sent"]));
}
