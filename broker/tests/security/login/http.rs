//! Logins and rights on the HTTP port.

use std::time::Duration;

use thalweg_config::{AccessMode, TlsMode};
use thalweg_harness::http::{Http, HttpReply};
use thalweg_protocol::access::{Acl, Operation, Pattern};
use thalweg_protocol::native::AccessChange;
use thalweg_test::internal::security::Secured;
use thalweg_units::ByteSize;

use super::wire::{admin_client, tls_as, token, with_issuer};

/// `admin:the password of the admin`
const ADMIN: &str = "Basic YWRtaW46dGhlIHBhc3N3b3JkIG9mIHRoZSBhZG1pbg==";
/// `admin:wrong`
const WRONG: &str = "Basic YWRtaW46d3Jvbmc=";

fn get(broker: &Secured, path: &str, header: Option<&str>, user: Option<&str>) -> HttpReply {
    let address = broker.broker().http_address().unwrap().to_string();
    let mut https = Http::at(&address).header("Host", "localhost").tls(tls_as(broker, user));
    if let Some(value) = header {
        https = https.header("Authorization", value);
    }
    let reply = https.get(path);
    assert!(reply.is_complete, "aborted after {}", reply.text());
    reply
}

#[test]
fn only_health_is_answered_without_a_login() {
    let broker = Secured::started(TlsMode::Required, AccessMode::Enforce);
    for header in [None, Some(WRONG), Some("Basic !"), Some("Bearer a"), Some("Digest a")] {
        for path in ["/metrics", "/can-stop", "/other", "/healthz/../metrics"] {
            assert_eq!(get(&broker, path, header, None).status, 401, "{path} {header:?}");
        }
        assert_eq!(get(&broker, "/healthz", header, None).status, 200);
        assert!(get(&broker, "/readyz", header, None).text().ends_with("ready\n"));
    }
    let refused = get(&broker, "/metrics", None, None);
    assert!(refused.header("www-authenticate").unwrap().starts_with("Basic"));
    assert!(get(&broker, "/metrics", Some(ADMIN), None).text().contains("thalweg_logins_total"));
}

#[tokio::test]
async fn metrics_need_the_right_to_describe_the_cluster() {
    let (broker, signer) = with_issuer(AccessMode::Enforce);
    let bearer = format!("Bearer {}", token(&signer, "alice", Duration::from_hours(1)));
    let both = || {
        let by_token = get(&broker, "/metrics", Some(&bearer), None).status;
        [by_token, get(&broker, "/metrics", None, Some("alice")).status]
    };
    assert_eq!(both(), [403, 403]);
    let acl = Acl::allow("alice", Operation::Describe, Pattern::cluster());
    admin_client(&broker).admin().alter_access(vec![AccessChange::AddAcl(acl)]).await.unwrap();
    assert_eq!(both(), [200, 200]);
}

#[test]
fn open_metrics_exempts_only_the_metrics() {
    let mut broker = Secured::new(TlsMode::Required, AccessMode::Enforce);
    broker.config.access.open_metrics = true;
    broker.start().unwrap();
    assert_eq!(get(&broker, "/metrics", None, None).status, 200);
    assert_eq!(get(&broker, "/can-stop", None, None).status, 401);
}

#[tokio::test]
async fn report_mode_records_an_anonymous_scrape() {
    let broker = Secured::started(TlsMode::Required, AccessMode::Report);
    assert_eq!(get(&broker, "/metrics", None, None).status, 200);
    broker.audited(&[("outcome", "would_deny"), ("request", "GET /metrics")]).await;
    assert_eq!(get(&broker, "/metrics", Some(WRONG), None).status, 401);
}

#[test]
fn health_check_is_no_way_around_mutual_tls() {
    let broker = with_full_disk(TlsMode::Mutual);
    assert!(get(&broker, "/readyz", Some(ADMIN), Some("alice")).text().contains("read-only"));
    assert!(get(&broker, "/readyz", Some(ADMIN), None).text().ends_with("ready\n"));
}

fn with_full_disk(tls: TlsMode) -> Secured {
    let mut broker = Secured::started(tls, AccessMode::Enforce);
    broker.stop();
    broker.config.storage.free_bytes_min = Some(ByteSize::gib(1 << 20));
    broker.start().unwrap();
    broker
}

#[test]
fn reasons_for_not_being_ready_need_the_right() {
    let broker = with_full_disk(TlsMode::Required);
    for path in ["/readyz", "/readyz?format=json"] {
        let shown = get(&broker, path, Some(ADMIN), None);
        assert!(shown.text().contains("read-only"), "{}", shown.text());
        for (header, user) in [(None, None), (Some(WRONG), None), (None, Some("alice"))] {
            let hidden = get(&broker, path, header, user);
            assert!(!hidden.text().contains("read-only"), "{}", hidden.text());
            assert_eq!(hidden.status, shown.status);
        }
    }
}
