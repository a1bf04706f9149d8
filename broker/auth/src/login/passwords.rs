//! Checks the passwords of PLAIN and of HTTP's Basic, which the broker has to salt itself.
//!
//! A check takes milliseconds, so few run at once, and none on a worker thread. The number of
//! waiting checks is bounded by that of the connections before their login.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ring::hmac;
use thalweg_base::{Clock, Monotonic, run_blocking};
use thalweg_foundation::MutexExt;
use thalweg_metrics::{SecurityMetrics, UnderWay};
use thalweg_protocol::access::ScramCredential;
use thalweg_sasl::{random_bytes, verify_password};
use tokio::sync::Semaphore;

/// The threads that a flood of logins can keep busy.
const CHECKS_AT_ONCE: usize = 2;

/// The time for which a correct password is not salted again. HTTP sends it with each request.
const REMEMBERED_FOR: Duration = Duration::from_mins(1);

pub(super) struct Passwords {
    threads: Arc<Semaphore>,
    /// By user. Only users that exist get an entry.
    remembered: Mutex<HashMap<String, Remembered>>,
    /// Passwords are remembered only as their HMAC with this random key.
    key: hmac::Key,
    clock: Arc<dyn Clock>,
    metrics: Arc<SecurityMetrics>,
}

struct Remembered {
    password: hmac::Tag,
    credential: ScramCredential,
    until: Monotonic,
}

impl Passwords {
    pub(super) fn new(clock: Arc<dyn Clock>, metrics: Arc<SecurityMetrics>) -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &random_bytes::<32>());
        let threads = Arc::new(Semaphore::new(CHECKS_AT_ONCE));
        Self { threads, remembered: Mutex::default(), key, clock, metrics }
    }

    /// The first of the user's `credentials` that the password fits.
    pub(super) async fn check(
        &self,
        user: &str,
        password: &str,
        credentials: Vec<ScramCredential>,
    ) -> Option<ScramCredential> {
        if let Some(credential) = self.recall(user, password).filter(|it| credentials.contains(it))
        {
            return Some(credential);
        }
        let _under_way = UnderWay::new(&self.metrics.password_checks);
        let thread = Arc::clone(&self.threads).acquire_owned().await.ok()?;
        let owned = password.to_owned();
        let credential = run_blocking(move || {
            // Held here, because the work goes on when the client disconnects.
            let _thread = thread;
            credentials.into_iter().find(|credential| verify_password(credential, &owned))
        })
        .await?;
        self.remember(user, password, credential.clone());
        Some(credential)
    }

    fn recall(&self, user: &str, password: &str) -> Option<ScramCredential> {
        let all = self.remembered.locked();
        let remembered = all.get(user).filter(|it| self.clock.now() < it.until)?;
        hmac::verify(&self.key, password.as_bytes(), remembered.password.as_ref()).ok()?;
        Some(remembered.credential.clone())
    }

    fn remember(&self, user: &str, password: &str, credential: ScramCredential) {
        let now = self.clock.now();
        let password = hmac::sign(&self.key, password.as_bytes());
        let mut all = self.remembered.locked();
        all.retain(|_, remembered| now < remembered.until);
        all.insert(
            user.to_owned(),
            Remembered { password, credential, until: now.plus(REMEMBERED_FOR) },
        );
    }
}
