//! The brokers of the source: their addresses, and idle connections to them.
//!
//! A broker that has lost its controller keeps serving outdated metadata. So `metadata` asks a few
//! brokers and takes the most recent response, and `views` returns the response of every broker.

use std::collections::{BTreeMap, HashMap};
use std::slice;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use thalweg_config::Address;
use thalweg_protocol::BrokerId;
use thalweg_protocol::kafka::metadata::MetadataResponse;
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::defects::{Defect, planted};
use tokio::time::{Instant, timeout_at};

use super::error::{SourceError, SourceErrorKind, check};
use super::options::SourceOptions;
use super::requests::{Calls, ErasedCalls, ReadOnly, metadata};
use super::session::SourceSession;
use super::views::{BrokerView, advertised, most_recent};

/// Further connections to a broker are closed after their request.
const IDLE_SESSIONS_MAX: usize = 4;

/// The most addresses that `metadata` asks at first. It asks the others only if all these fail.
const ASKED_FIRST_MAX: usize = 4;

/// The wait for further responses after the first: in `metadata`, and in `views`.
const GRACE: Duration = Duration::from_secs(2);
const VIEWS_GRACE: Duration = Duration::from_secs(5);

/// The time for which an address that has not answered is passed over, if others answer.
const SILENCE: Duration = Duration::from_secs(20);

#[derive(Debug)]
pub(super) struct Brokers {
    options: SourceOptions,
    cluster_id: String,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    advertised: BTreeMap<BrokerId, Address>,
    /// The address that has last answered a request for any broker.
    preferred: Address,
    idle: HashMap<Address, Vec<SourceSession>>,
    /// The addresses that have not answered, with the time of the attempt.
    silent: HashMap<Address, Instant>,
}

impl Brokers {
    /// Learns the cluster id and the brokers from the first address that answers.
    pub(super) async fn connect(options: SourceOptions) -> Result<Self, SourceError> {
        let (preferred, session) = first_session(&options).await?;
        let cluster_id = session.cluster_id().to_owned();
        let idle = HashMap::from([(preferred.clone(), vec![session])]);
        let state = Mutex::new(State {
            advertised: BTreeMap::new(),
            preferred,
            idle,
            silent: HashMap::new(),
        });
        let brokers = Self { options, cluster_id, state };
        brokers.metadata(Some(&[])).await?;
        Ok(brokers)
    }

    pub(super) fn has_login(&self) -> bool {
        self.options.has_login()
    }

    pub(super) fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// Describes these topics, or all topics, and learns the present brokers. Asks several brokers,
    /// and takes the most recent response, because a broker without its controller keeps answering.
    pub(super) async fn metadata(
        &self,
        topics: Option<&[String]>,
    ) -> Result<MetadataResponse, SourceError> {
        let (silent, mut first): (Vec<_>, Vec<_>) =
            self.candidates().into_iter().partition(|address| self.is_silent(address));
        let others = [first.split_off(first.len().min(ASKED_FIRST_MAX)), silent].concat();
        let mut responses = match self.ask_each(first, topics, GRACE).await {
            Err(error) if error.is_retriable() && !others.is_empty() => {
                self.ask_each(others, topics, GRACE).await?
            }
            responses => responses?,
        };
        let chosen = most_recent(&responses).expect("there is a response");
        let (preferred, response) = responses.swap_remove(chosen);
        let advertised = advertised(&response);
        let mut state = self.state();
        let bootstrap = &self.options.bootstrap;
        state.idle.retain(|address, _| {
            bootstrap.contains(address) || advertised.values().any(|other| other == address)
        });
        state.advertised = advertised;
        state.preferred = preferred;
        Ok(response)
    }

    /// The views of all brokers that answer, also of those that only `--from` still names.
    pub(super) async fn views(&self, topics: &[String]) -> Vec<BrokerView> {
        // If this fails, the brokers that are known so far are asked.
        drop(self.metadata(Some(&[])).await);
        let advertised = self.state().advertised.clone();
        let mut addresses = self.candidates();
        addresses.retain(|address| {
            !self.is_silent(address) || advertised.values().any(|other| other == address)
        });
        let responses =
            self.ask_each(addresses, Some(topics), VIEWS_GRACE).await.unwrap_or_default();
        responses.iter().map(|(address, response)| BrokerView::of(address, response)).collect()
    }

    /// Returns at least one response. They are in the order of the addresses.
    async fn ask_each(
        &self,
        addresses: Vec<Address>,
        topics: Option<&[String]>,
        grace: Duration,
    ) -> Result<Vec<(Address, MetadataResponse)>, SourceError> {
        let mut calls = FuturesUnordered::new();
        for (index, address) in addresses.iter().enumerate() {
            calls.push(Box::pin(async move { (index, self.metadata_at(address, topics).await) }));
        }
        let mut results = BTreeMap::new();
        let mut deadline = None;
        while let Some((index, result)) = match deadline {
            Some(deadline) => timeout_at(deadline, calls.next()).await.unwrap_or(None),
            None => calls.next().await,
        } {
            deadline = deadline.or(result.is_ok().then(|| Instant::now() + grace));
            results.insert(index, result);
        }
        let mut state = self.state();
        state.silent.retain(|_, since| since.elapsed() < SILENCE);
        let mut responses = Vec::new();
        let mut first_error = None;
        for (index, address) in addresses.iter().enumerate() {
            match results.remove(&index) {
                Some(Ok(response)) => {
                    state.silent.remove(address);
                    responses.push((address.clone(), response));
                }
                failed => {
                    state.silent.insert(address.clone(), Instant::now());
                    first_error = first_error.or(failed.and_then(Result::err));
                }
            }
        }
        if responses.is_empty() {
            let none = || {
                SourceError::new(SourceErrorKind::Unavailable, "no broker of the source answers")
            };
            return Err(first_error.unwrap_or_else(none));
        }
        Ok(responses)
    }

    async fn metadata_at(
        &self,
        address: &Address,
        topics: Option<&[String]>,
    ) -> Result<MetadataResponse, SourceError> {
        let requests = [metadata(topics)];
        let mut calls = Calls::new(&requests);
        self.exchange_at(address, &mut calls).await?;
        let response = calls.responses.remove(0);
        check(response.error_code, "list the brokers", "Describe on the cluster")?;
        // A broker that is starting knows neither brokers nor topics yet.
        if advertised(&response).is_empty() {
            let message = "the source lists no broker; it may be starting";
            return Err(SourceError::new(SourceErrorKind::Unavailable, message));
        }
        Ok(response)
    }

    fn is_silent(&self, address: &Address) -> bool {
        self.state().silent.get(address).is_some_and(|since| since.elapsed() < SILENCE)
    }

    /// Opens a connection that belongs to the caller.
    pub(super) async fn open(&self, broker: BrokerId) -> Result<SourceSession, SourceError> {
        self.open_at(&self.address(broker)?).await
    }

    /// Calls the first broker that answers.
    pub(super) async fn call_any<R: ReadOnly>(
        &self,
        request: &R,
    ) -> Result<R::Response, SourceError> {
        let mut calls = Calls::new(slice::from_ref(request));
        self.exchange_with_any(&mut calls).await?;
        Ok(calls.responses.remove(0))
    }

    async fn exchange_with_any(&self, calls: &mut dyn ErasedCalls) -> Result<(), SourceError> {
        let mut first_error = None;
        for address in self.candidates() {
            match self.exchange_at(&address, calls).await {
                Ok(()) => {
                    self.state().preferred = address;
                    return Ok(());
                }
                Err(error) if error.is_retriable() => first_error = first_error.or(Some(error)),
                Err(error) => return Err(error),
            }
        }
        Err(first_error.expect("the preferred address is a candidate"))
    }

    pub(super) async fn call<R: ReadOnly>(
        &self,
        broker: BrokerId,
        request: &R,
    ) -> Result<R::Response, SourceError> {
        Ok(self.call_each(broker, slice::from_ref(request)).await?.remove(0))
    }

    /// Returns one response for each request.
    pub(super) async fn call_each<R: ReadOnly>(
        &self,
        broker: BrokerId,
        requests: &[R],
    ) -> Result<Vec<R::Response>, SourceError> {
        if requests.is_empty() {
            return Ok(Vec::new());
        }
        let mut calls = Calls::new(requests);
        self.exchange_at(&self.address(broker)?, &mut calls).await?;
        Ok(calls.responses)
    }

    /// Uses an idle connection, or else a new connection.
    fn exchange_at<'a>(
        &'a self,
        address: &'a Address,
        calls: &'a mut dyn ErasedCalls,
    ) -> BoxFuture<'a, Result<(), SourceError>> {
        Box::pin(async move {
            let idle = self.state().idle.get_mut(address).and_then(Vec::pop);
            if let Some(session) = idle {
                match self.exchange_on(session, calls).await {
                    // Brokers close idle connections.
                    Err(error) if error.kind == SourceErrorKind::Connection => {
                        self.state().idle.remove(address);
                    }
                    result => return result,
                }
            }
            let session = self.open_at(address).await?;
            self.exchange_on(session, calls).await
        })
    }

    /// Keeps the connection unless it has failed.
    async fn exchange_on(
        &self,
        mut session: SourceSession,
        calls: &mut dyn ErasedCalls,
    ) -> Result<(), SourceError> {
        let connection = session.ready(Duration::ZERO).await?;
        let version = connection.common_version(calls.versions());
        if let Ok(version) = version {
            connection.exchange(version, calls, Duration::ZERO).await?;
        }
        let address = connection.address().clone();
        let mut state = self.state();
        let idle = state.idle.entry(address).or_default();
        if idle.len() < IDLE_SESSIONS_MAX {
            idle.push(session);
        }
        version.map(drop)
    }

    /// Checks the cluster id, because a cut-over often points the old name at the new cluster.
    async fn open_at(&self, address: &Address) -> Result<SourceSession, SourceError> {
        let session = SourceSession::open(address, &self.options).await?;
        if planted(Defect::TrustSourceAddress) {
            return Ok(session);
        }
        if session.cluster_id() == self.cluster_id {
            return Ok(session);
        }
        let message = format!(
            "{address} now belongs to the cluster {}, and not to the source {}; if the name has \
             moved, use an address that still leads to the source",
            session.cluster_id().escape_debug(),
            self.cluster_id.escape_debug(),
        );
        Err(SourceError::new(SourceErrorKind::OtherCluster, message))
    }

    fn address(&self, broker: BrokerId) -> Result<Address, SourceError> {
        self.state().advertised.get(&broker).cloned().ok_or_else(|| {
            let message = format!("the source's broker {broker} is offline");
            SourceError::new(SourceErrorKind::Unavailable, message)
        })
    }

    /// Each known address once, the preferred address first.
    fn candidates(&self) -> Vec<Address> {
        let state = self.state();
        let mut candidates = vec![state.preferred.clone()];
        for address in state.advertised.values().chain(&self.options.bootstrap) {
            if !candidates.contains(address) {
                candidates.push(address.clone());
            }
        }
        candidates
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.locked()
    }
}

async fn first_session(options: &SourceOptions) -> Result<(Address, SourceSession), SourceError> {
    let mut first_error = None;
    for address in &options.bootstrap {
        match SourceSession::open(address, options).await {
            Ok(session) => return Ok((address.clone(), session)),
            Err(error) if error.is_retriable() => first_error = first_error.or(Some(error)),
            Err(error) => return Err(error),
        }
    }
    Err(first_error.expect("the options have an address"))
}
