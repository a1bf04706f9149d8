use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use hyper::StatusCode;
use object_store::aws::AmazonS3Builder;
use object_store::client::HttpRequestBody;
use object_store::{CredentialProvider, RetryConfig};
use thalweg_harness::http::{Listener, Response};
use thalweg_harness::s3::S3Mock;
use thalweg_tls::connect_first;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::connector::{AllowedHosts, Connector};
use super::credentials::StoreCredentials;
use super::failure::BackendFailure;
use super::identity::IdentityService;
use super::options::StoreOptions;
use super::origin::HttpOrigin;
use super::proxy::Proxy;
use crate::store::StoreErrorKind;

#[test]
fn credentials_survive_shells_and_editors() {
    let texts = [
        "KEY=a/b+c=",
        "\u{feff}KEY=a/b+c=\r\n",
        "# comment\n\nexport KEY=\"a/b+c=\"\n",
        "[default]\n key = 'a/b+c=' # comment",
        "KEY=a/b+c= # comment",
    ];
    for text in texts {
        assert_eq!(StoreCredentials::parse(text).unwrap().get(&["KEY"]), Some("a/b+c="), "{text}");
    }
    for text in ["\nhidden", "\nKEY=\"hidden", "KEY=a\nKEY=hidden", "\nKEY=hidden\u{200b}"] {
        let problem = StoreCredentials::parse(text).err().unwrap();
        assert!(problem.starts_with("line 2") && !problem.contains("hidden"), "{problem}");
    }
}

#[test]
fn wrong_addresses_are_refused_without_a_secret() {
    for url in [
        "",
        "bucket",
        "s3://",
        "ftp://a/b",
        "s3://id:hidden@a/b",
        "az://a?hidden",
        "file://a/b",
        "s3://a//b//c",
    ] {
        let error =
            StoreOptions { url: url.to_owned(), ..StoreOptions::default() }.location().unwrap_err();
        assert!(!error.problem.contains("hidden"), "{error}");
    }
    let check = |endpoint: &str, allow_cleartext| {
        let options = StoreOptions {
            endpoint: Some(endpoint.to_owned()),
            allow_cleartext,
            ..StoreOptions::default()
        };
        options.checked_endpoint().is_ok()
    };
    assert!(
        check("http://[::1]:1", false)
            && check("https://store.invalid", false)
            && check("http://store.invalid", true)
    );
    assert!(!check("http://store.invalid", false) && !check("store.invalid:9000", true));
}

#[tokio::test]
async fn connector_contacts_only_the_store() {
    let store = S3Mock::start().unwrap();
    let other = S3Mock::start().unwrap();
    let connector = Connector::new(
        AllowedHosts::Only(vec![HttpOrigin::parse(&store.endpoint()).unwrap()]),
        None,
        None,
    );
    let request = |mock: &S3Mock| {
        hyper::Request::get(format!("{}/_requests", mock.endpoint()))
            .body(HttpRequestBody::empty())
            .unwrap()
    };
    assert_eq!(
        connector.exchange(request(&other)).await.unwrap_err().cause,
        StoreErrorKind::Forbidden
    );
    connector.exchange(request(&store)).await.unwrap();
    assert_eq!((store.connections(), other.connections()), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn dead_addresses_do_not_hide_a_live_address() {
    const SILENT: u16 = 1;
    const REFUSING: u16 = 2;
    const LIVE: u16 = 3;
    let first_of = async |ports: &[u16]| {
        let addresses = ports.iter().map(|port| SocketAddr::from(([127, 0, 0, 1], *port)));
        let connect = async |address: SocketAddr| match address.port() {
            SILENT => std::future::pending().await,
            REFUSING => Err(io::Error::from(io::ErrorKind::ConnectionRefused)),
            port => Ok(port),
        };
        let first = connect_first(addresses.collect(), connect, |_| false);
        tokio::time::timeout(Duration::from_secs(1), first).await.unwrap().unwrap()
    };
    assert_eq!(first_of(&[SILENT, REFUSING, SILENT, LIVE]).await.unwrap(), LIVE);
    let refused = first_of(&[REFUSING, REFUSING]).await.unwrap_err();
    assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
}

#[test]
fn archives_and_keys_are_named() {
    for (status, code, cause) in [
        (403, "InvalidObjectState", StoreErrorKind::Archived),
        (409, "BlobArchived", StoreErrorKind::Archived),
        (400, "KMS.DisabledException", StoreErrorKind::KeyUnusable),
        (409, "ConditionalRequestConflict", StoreErrorKind::Failed),
        (409, "BlobImmutableDueToPolicy", StoreErrorKind::Denied),
    ] {
        let body = format!("<Error><Code>{code}</Code></Error>");
        let failure =
            BackendFailure::of_response(StatusCode::from_u16(status).unwrap(), body.as_bytes());
        assert_eq!((failure.cause, failure.detail), (cause, format!("status {status} {code}")));
    }
}

#[tokio::test]
async fn tunnel_begins_right_after_the_answer_of_the_proxy() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let origin = HttpOrigin::parse("https://store.invalid").unwrap();
    let proxy = Proxy {
        address: HttpOrigin::parse(&format!("http://{address}")).unwrap(),
        store: None,
        authorization: Some("Basic abc".parse().unwrap()),
    };
    assert!(!proxy.serves(&HttpOrigin::parse("http://metadata.invalid").unwrap()));
    for (status, is_open) in [(200, true), (407, false)] {
        let mut socket = TcpStream::connect(address).await.unwrap();
        let (mut server, _) = listener.accept().await.unwrap();
        server
            .write_all(format!("HTTP/1.1 {status} A\r\nVia: b\r\n\r\nx").as_bytes())
            .await
            .unwrap();
        assert_eq!(proxy.open_tunnel(&mut socket, &origin).await.is_ok(), is_open);
        assert_eq!(socket.read_u8().await.unwrap(), b'x');
        drop(socket);
        let mut request = String::new();
        server.read_to_string(&mut request).await.unwrap();
        assert!(
            request.starts_with("CONNECT store.invalid:443 ")
                && request.contains(": Basic abc\r\n")
        );
    }
}

#[tokio::test]
async fn failures_of_the_metadata_service_name_it() {
    for (status, cause) in [
        (404, StoreErrorKind::NoIdentity),
        (400, StoreErrorKind::NoIdentity),
        (503, StoreErrorKind::IdentityDown),
    ] {
        let refuse = move |_: &_| Response::text(status, String::new());
        let service = Listener::bind().unwrap().serve(None, refuse);
        let url = format!("http://{}", service.address);
        let guard = AllowedHosts::Only(vec![HttpOrigin::parse(&url).unwrap()]);
        let store = AmazonS3Builder::new()
            .with_bucket_name("bucket")
            .with_metadata_endpoint(url)
            .with_http_connector(Connector::new(guard, None, None))
            .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() });
        let identity = IdentityService::behind(store.build().unwrap().credentials());
        let failure = BackendFailure::from(identity.get_credential().await.unwrap_err());
        assert_eq!(failure.cause, cause);
        assert_eq!(failure.detail, format!("{}: status {status}", service.address));
    }
}

#[derive(Debug)]
struct SilentProvider;

#[async_trait::async_trait]
impl CredentialProvider for SilentProvider {
    type Credential = ();

    async fn get_credential(&self) -> object_store::Result<Arc<()>> {
        std::future::pending().await
    }
}

#[tokio::test(start_paused = true)]
async fn silent_identity_service_fails_before_the_request() {
    let provider: Arc<dyn CredentialProvider<Credential = ()>> = Arc::new(SilentProvider);
    let identity = IdentityService::behind(&provider);
    let attempt = crate::StoreTimeouts::default().attempt;
    let result = tokio::time::timeout(attempt, identity.get_credential()).await.unwrap();
    assert_eq!(BackendFailure::from(result.unwrap_err()).cause, StoreErrorKind::IdentityDown);
}
