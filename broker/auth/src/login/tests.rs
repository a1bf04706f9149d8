use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use thalweg_cluster::{AccessEdit, Image};
use thalweg_config::{BrokerConfig, LoginMethod, Logins};
use thalweg_metrics::Metrics;
use thalweg_protocol::TimestampMs;
use thalweg_protocol::access::ScramHash;
use thalweg_runtime::{Clock, ManualClock, Tasks};
use thalweg_sasl::{ClientLogin, Mechanism, derive_credential, derive_salted_like};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::backoff::Backoff;
use super::*;
use crate::audit::{Audit, AuditCapture};
use crate::identity::Principal;
use crate::options::AuthOptions;
use crate::reload::Reloader;

const HASH: ScramHash = ScramHash::Sha256;

/// Shorter than the time for which PLAIN remembers a password.
const KEPT: Duration = Duration::from_secs(30);

fn login_context(logins: &[LoginMethod]) -> LoginContext {
    LoginContext {
        address: IpAddr::from([192, 0, 2, 1]),
        client_id: "test".into(),
        logins: logins.iter().copied().collect::<Logins>(),
        is_encrypted: true,
        is_confidential: true,
        is_within_process: false,
        certificate_user: None,
    }
}

/// A broker whose user `alice` has the password `secret`, for one hash.
struct Broker {
    authenticator: Arc<Authenticator>,
    images: watch::Sender<Arc<Image>>,
    audit: AuditCapture,
    clock: Arc<ManualClock>,
}

impl Broker {
    fn new() -> Self {
        let config = Arc::new(BrokerConfig::default());
        let clock = Arc::new(ManualClock::new(TimestampMs::new(0)));
        let options = AuthOptions {
            metrics: Arc::clone(&Metrics::new(&config).security),
            config,
            clock: clock.clone(),
            tasks: Tasks::new(|_| {}),
            runtime: Handle::current(),
            stop: CancellationToken::new(),
        };
        let (audit, capture) = Audit::capturing();
        let reloader = Reloader::new(audit.clone(), Arc::clone(&options.metrics));
        let authenticator = Arc::new(Authenticator::start(&options, &reloader, audit).unwrap());
        let broker =
            Self { authenticator, images: watch::Sender::default(), audit: capture, clock };
        broker.set_password("alice", "secret");
        broker
    }

    fn set_password(&self, user: &str, password: &str) {
        let credential = derive_credential(HASH, password);
        let edit = AccessEdit::SetCredential { user: user.to_owned(), credential };
        self.images.send_modify(|image| *image = Arc::new(image.with_access(&[edit]).unwrap()));
    }

    /// Gives `alice` a new password, and keeps the former one for [`KEPT`].
    fn rotate(&self, password: &str) {
        self.images.send_modify(|image| {
            let present = image.access().user("alice").unwrap().credential(HASH).unwrap();
            let now = self.clock.wall();
            let edit = AccessEdit::RotateCredentials {
                user: "alice".to_owned(),
                credentials: vec![derive_salted_like(present, password)],
                now,
                until: now.plus(KEPT.as_millis().try_into().unwrap()),
            };
            *image = Arc::new(image.with_access(&[edit]).unwrap());
        });
    }

    fn begin(&self, mechanism: Mechanism) -> Attempt {
        let login_context = login_context(LoginMethod::ALL);
        let images = self.images.subscribe();
        Attempt::begin(&self.authenticator, &login_context, images, mechanism.name(), None).unwrap()
    }

    /// The number of tokens that the broker has accepted, and the result.
    async fn log_in(
        &self,
        client: (ClientLogin, Vec<u8>),
    ) -> (u32, Result<LoginSession, LoginError>) {
        let (mut client, mut token) = client;
        let mut attempt = self.begin(client.mechanism());
        let mut accepted = 0;
        loop {
            match attempt.step(&token).await {
                Ok(LoginStep { session: Some(session), .. }) => return (accepted + 1, Ok(session)),
                Ok(step) => token = client.step(&step.token).unwrap().unwrap(),
                Err(error) => return (accepted, Err(error)),
            }
            accepted += 1;
        }
    }
}

#[test]
fn secrets_need_a_confidential_connection() {
    let exposed = LoginContext { is_confidential: false, ..login_context(LoginMethod::ALL) };
    assert_eq!(exposed.mechanisms(), ["SCRAM-SHA-512", "SCRAM-SHA-256"]);
    for mechanism in [Mechanism::Plain, Mechanism::OAuthBearer] {
        assert_eq!(exposed.choose(mechanism.name()), Err(LoginError::Cleartext(mechanism)));
        assert_eq!(login_context(LoginMethod::ALL).choose(mechanism.name()), Ok(mechanism));
    }
    let refused =
        login_context(&[LoginMethod::Plain]).choose("SCRAM-SHA-512").unwrap_err().to_string();
    assert!(refused.ends_with(r#"set sasl.mechanism to one of ["PLAIN"]"#), "{refused}");
}

#[test]
fn certificate_counts_only_where_the_listener_allows_it() {
    let principal = |logins: &[LoginMethod], user: Option<&str>| {
        let certificate_user = user.map(str::to_owned);
        LoginContext { certificate_user, ..login_context(logins) }.implicit_principal()
    };
    assert_eq!(principal(LoginMethod::ALL, Some("alice")), Ok(Principal::User("alice".into())));
    assert_eq!(principal(LoginMethod::ALL, None), Ok(Principal::Anonymous));
    assert_eq!(principal(&[LoginMethod::Anonymous], Some("alice")), Ok(Principal::Anonymous));
    assert_eq!(principal(&[LoginMethod::Plain], Some("alice")), Err(LoginError::Required));
    assert_eq!(principal(&[LoginMethod::Certificate], None), Err(LoginError::Required));
    for reserved in ["admin", "ANONYMOUS", "*", ""] {
        assert_eq!(principal(LoginMethod::ALL, Some(reserved)), Err(LoginError::CertificateName));
    }
}

#[tokio::test]
async fn only_the_audit_log_tells_why_a_password_fails() {
    let broker = Broker::new();
    for (client, accepted) in [
        (ClientLogin::scram(HASH, "alice", "canary"), 1),
        (ClientLogin::scram(HASH, "canary", "secret"), 1),
        (ClientLogin::scram(ScramHash::Sha512, "alice", "secret"), 1),
        (ClientLogin::plain("admin", "canary"), 0),
    ] {
        let (count, result) = broker.log_in(client).await;
        assert_eq!((count, result.unwrap_err()), (accepted, LoginError::Password));
    }
    let lines = broker.audit.lines();
    let causes: Vec<_> = lines.iter().map(|line| line["detail"].as_str().unwrap()).collect();
    let one_hash = "the user has a password only for SCRAM-SHA-256";
    assert_eq!(causes, ["wrong password", "unknown user", one_hash, "unknown user"]);
    assert!(!format!("{lines:?}").contains("canary"));
}

#[tokio::test]
async fn password_that_changes_during_a_login_is_refused() {
    let broker = Broker::new();
    let (mut client, first) = ClientLogin::scram(HASH, "alice", "secret");
    let mut attempt = broker.begin(client.mechanism());
    let challenge = attempt.step(&first).await.unwrap().token;
    broker.set_password("alice", "new");
    let proof = client.step(&challenge).unwrap().unwrap();
    assert_eq!(attempt.step(&proof).await.unwrap_err(), LoginError::Password);
    assert_eq!(attempt.step(&proof).await.unwrap_err(), LoginError::OutOfTurn);
}

#[tokio::test]
async fn changed_password_ends_session_and_is_not_remembered() {
    let broker = Broker::new();
    let plain = |password| broker.log_in(ClientLogin::plain("alice", password));
    let session = plain("secret").await.1.unwrap();
    assert!(plain("other").await.1.is_err());
    let images = broker.images.subscribe();
    let watches = Arc::new(thalweg_cluster::ImageWatches::default());
    let mut following = Box::pin(Arc::clone(&watches).follow(images.clone()));
    let mut revoked = Box::pin(broker.authenticator.revoked(&session, images, &watches));
    broker.set_password("bob", "other");
    assert!(following.as_mut().now_or_never().is_none());
    assert!(revoked.as_mut().now_or_never().is_none());
    broker.set_password("alice", "new");
    assert!(revoked.now_or_never().is_some(), "before the change is announced");
    assert!(plain("secret").await.1.is_err());
}

#[tokio::test]
async fn former_password_works_until_its_end() {
    let broker = Broker::new();
    broker.rotate("new");
    let is_former = async |password| {
        let scram = broker.log_in(ClientLogin::scram(HASH, "alice", password)).await.1;
        let plain = broker.log_in(ClientLogin::plain("alice", password)).await.1;
        [scram, plain].map(|session| session.ok().map(|it| it.uses_former_password()))
    };
    // The second round finds both passwords of PLAIN remembered.
    for _ in 0..2 {
        assert_eq!(is_former("secret").await, [Some(true); 2]);
        assert_eq!(is_former("new").await, [Some(false); 2]);
    }
    assert_eq!(is_former("other").await, [None; 2]);
    assert!(broker.audit.lines().iter().any(|line| line["detail"] == "former password"));
    broker.clock.advance(KEPT);
    assert_eq!(is_former("secret").await, [None; 2]);
    assert_eq!(is_former("new").await, [Some(false); 2]);
}

/// The challenge stays the same, so a client that has cached its salted password is not disturbed.
#[tokio::test]
async fn rotation_during_a_login_admits_both_passwords() {
    for password in ["secret", "new"] {
        let broker = Broker::new();
        let (mut client, first) = ClientLogin::scram(HASH, "alice", password);
        let mut attempt = broker.begin(client.mechanism());
        let challenge = attempt.step(&first).await.unwrap().token;
        broker.rotate("new");
        let proof = client.step(&challenge).unwrap().unwrap();
        let LoginStep { token, session } = attempt.step(&proof).await.unwrap();
        assert_eq!(session.unwrap().uses_former_password(), password == "secret");
        assert_eq!(client.step(&token), Ok(None), "the broker has signed with the same password");
    }
}

#[tokio::test(start_paused = true)]
async fn open_session_is_flagged_and_ends_with_the_former_password() {
    let broker = Broker::new();
    let session = broker.log_in(ClientLogin::scram(HASH, "alice", "secret")).await.1.unwrap();
    let flag = session.former_password();
    let watches = Arc::new(thalweg_cluster::ImageWatches::default());
    let images = broker.images.subscribe();
    let mut revoked = Box::pin(broker.authenticator.revoked(&session, images, &watches));
    assert!(revoked.as_mut().now_or_never().is_none() && !flag.is_set());
    for (password, is_former) in [("new", true), ("secret", false), ("new", true)] {
        broker.rotate(password);
        tokio::time::timeout(KEPT * 2, revoked.as_mut()).await.unwrap_err();
        assert_eq!(flag.is_set(), is_former);
    }
    broker.clock.advance(KEPT);
    tokio::time::timeout(KEPT / 2, revoked).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn only_failures_slow_down_and_only_their_address() {
    let metrics = Metrics::new(&BrokerConfig::default());
    let backoff = Backoff::new(Handle::current(), Arc::clone(&metrics.security));
    let address = |text: &str| text.parse::<IpAddr>().unwrap();
    let start = Instant::now();
    for _ in 0..100 {
        backoff.turn(address("2001:db8::1")).await.succeeded();
    }
    assert_eq!(start.elapsed(), Duration::ZERO);
    for host in 0..60 {
        drop(backoff.turn(address(&format!("2001:db8::{host}"))).await);
    }
    assert_eq!(start.elapsed().as_secs(), 2);
    assert!(backoff.turn(address("2001:db8::1")).now_or_never().is_none());
    assert!(backoff.turn(address("2001:db8:0:1::1")).now_or_never().is_some());
}
