//! Logins and rights on the HTTP port.

use std::time::Duration;

use thalweg_broker::base::ByteSize;
use thalweg_broker::config::{AccessMode, TlsMode};
use thalweg_harness::within;
use thalweg_protocol::access::{Acl, Operation, Pattern};
use thalweg_protocol::native::AccessChange;
use thalweg_test::internal::security::Secured;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::wire::{admin_client, connect_tls, token, with_issuer};

/// `admin:the password of the admin`
const ADMIN: &str = "Basic YWRtaW46dGhlIHBhc3N3b3JkIG9mIHRoZSBhZG1pbg==";
/// `admin:wrong`
const WRONG: &str = "Basic YWRtaW46d3Jvbmc=";

/// The whole response.
async fn get(broker: &Secured, path: &str, header: Option<&str>, user: Option<&str>) -> String {
    let address = broker.broker().http_address().unwrap().to_string();
    let mut stream = connect_tls(broker, &address, user).await;
    let header = header.map(|value| format!("authorization: {value}\r\n")).unwrap_or_default();
    let request = format!("GET {path} HTTP/1.1\r\nhost: test\r\nconnection: close\r\n{header}\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    stream.flush().await.unwrap();
    let mut response = String::new();
    within(stream.read_to_string(&mut response)).await.unwrap();
    response
}

async fn status(broker: &Secured, path: &str, header: Option<&str>, user: Option<&str>) -> u16 {
    get(broker, path, header, user).await.split(' ').nth(1).unwrap().parse().unwrap()
}

#[tokio::test]
async fn only_health_is_answered_without_a_login() {
    let broker = Secured::started(TlsMode::Required, AccessMode::Enforce);
    for header in [None, Some(WRONG), Some("Basic !"), Some("Bearer a"), Some("Digest a")] {
        for path in ["/metrics", "/can-stop", "/other", "/healthz/../metrics"] {
            assert_eq!(status(&broker, path, header, None).await, 401, "{path} {header:?}");
        }
        assert_eq!(status(&broker, "/healthz", header, None).await, 200);
        assert!(get(&broker, "/readyz", header, None).await.ends_with("ready\n"));
    }
    assert!(get(&broker, "/metrics", None, None).await.contains("www-authenticate: Basic"));
    assert!(get(&broker, "/metrics", Some(ADMIN), None).await.contains("thalweg_logins_total"));
}

#[tokio::test]
async fn metrics_need_the_right_to_describe_the_cluster() {
    let (broker, signer) = with_issuer(AccessMode::Enforce);
    let bearer = format!("Bearer {}", token(&signer, "alice", Duration::from_hours(1)));
    let both = async || {
        let by_token = status(&broker, "/metrics", Some(&bearer), None).await;
        [by_token, status(&broker, "/metrics", None, Some("alice")).await]
    };
    assert_eq!(both().await, [403, 403]);
    let acl = Acl::allow("alice", Operation::Describe, Pattern::cluster());
    admin_client(&broker).admin().alter_access(vec![AccessChange::AddAcl(acl)]).await.unwrap();
    assert_eq!(both().await, [200, 200]);
}

#[tokio::test]
async fn open_metrics_exempts_only_the_metrics() {
    let mut broker = Secured::new(TlsMode::Required, AccessMode::Enforce);
    broker.config.access.open_metrics = true;
    broker.start().unwrap();
    assert_eq!(status(&broker, "/metrics", None, None).await, 200);
    assert_eq!(status(&broker, "/can-stop", None, None).await, 401);
}

#[tokio::test]
async fn report_mode_records_an_anonymous_scrape() {
    let broker = Secured::started(TlsMode::Required, AccessMode::Report);
    assert_eq!(status(&broker, "/metrics", None, None).await, 200);
    broker.audited(&[("outcome", "would_deny"), ("request", "GET /metrics")]).await;
    assert_eq!(status(&broker, "/metrics", Some(WRONG), None).await, 401);
}

#[tokio::test]
async fn health_check_is_no_way_around_mutual_tls() {
    let broker = with_full_disk(TlsMode::Mutual);
    assert!(get(&broker, "/readyz", Some(ADMIN), Some("alice")).await.contains("read-only"));
    assert!(get(&broker, "/readyz", Some(ADMIN), None).await.ends_with("ready\n"));
}

fn with_full_disk(tls: TlsMode) -> Secured {
    let mut broker = Secured::started(tls, AccessMode::Enforce);
    broker.stop();
    broker.config.storage.free_bytes_min = ByteSize::gib(1 << 20);
    broker.start().unwrap();
    broker
}

#[tokio::test]
async fn reasons_for_not_being_ready_need_the_right() {
    let broker = with_full_disk(TlsMode::Required);
    for path in ["/readyz", "/readyz?format=json"] {
        let shown = get(&broker, path, Some(ADMIN), None).await;
        assert!(shown.contains("read-only"), "{shown}");
        for (header, user) in [(None, None), (Some(WRONG), None), (None, Some("alice"))] {
            let hidden = get(&broker, path, header, user).await;
            assert!(!hidden.contains("read-only"), "{hidden}");
            assert_eq!(hidden.lines().next(), shown.lines().next());
        }
    }
}
