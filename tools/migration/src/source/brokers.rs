//! The brokers of the source: their addresses, and idle connections to them.

use std::collections::{BTreeMap, HashMap};
use std::slice;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use thalweg_base::config::Address;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::BrokerId;
use thalweg_protocol::kafka::metadata::MetadataResponse;

use super::error::{SourceError, SourceErrorKind, check};
use super::options::SourceOptions;
use super::requests::{ReadOnly, metadata};
use super::session::Session;

/// Further connections to a broker are closed after their request.
const IDLE_SESSIONS_MAX: usize = 4;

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
    idle: HashMap<Address, Vec<Session>>,
}

impl Brokers {
    /// Learns the cluster id and the brokers from the first address that answers.
    pub(super) async fn connect(options: SourceOptions) -> Result<Self, SourceError> {
        let (preferred, session) = first_session(&options).await?;
        let cluster_id = session.cluster_id().to_owned();
        let idle = HashMap::from([(preferred.clone(), vec![session])]);
        let state = Mutex::new(State { advertised: BTreeMap::new(), preferred, idle });
        let brokers = Self { options, cluster_id, state };
        brokers.metadata(Some(&[])).await?;
        Ok(brokers)
    }

    pub(super) fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// Describes these topics, or all topics, and learns the present brokers.
    pub(super) async fn metadata(
        &self,
        topics: Option<&[String]>,
    ) -> Result<MetadataResponse, SourceError> {
        let response = self.call_any(&metadata(topics)).await?;
        check(response.error_code, "list the brokers", "Describe on the cluster")?;
        let advertised = response.brokers.iter().filter_map(|broker| {
            Some((broker.node_id, Address::new(&broker.host, u16::try_from(broker.port).ok()?)))
        });
        let advertised: BTreeMap<_, _> = advertised.collect();
        // A broker that is starting knows neither brokers nor topics yet.
        if advertised.is_empty() {
            let message = "the source lists no broker; it may be starting";
            return Err(SourceError::new(SourceErrorKind::Unavailable, message));
        }
        let mut state = self.state();
        let bootstrap = &self.options.bootstrap;
        state.idle.retain(|it, _| bootstrap.contains(it) || advertised.values().any(|a| a == it));
        state.advertised = advertised;
        Ok(response)
    }

    /// Opens a connection that belongs to the caller.
    pub(super) async fn open(&self, broker: BrokerId) -> Result<Session, SourceError> {
        self.open_at(&self.address(broker)?).await
    }

    /// Calls the first broker that answers.
    pub(super) async fn call_any<R: ReadOnly>(
        &self,
        request: &R,
    ) -> Result<R::Response, SourceError> {
        let mut first_error = None;
        for address in self.candidates() {
            match self.call_at(&address, slice::from_ref(request)).await {
                Ok(mut responses) => {
                    self.state().preferred = address;
                    return Ok(responses.remove(0));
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
        self.call_at(&self.address(broker)?, requests).await
    }

    async fn call_at<R: ReadOnly>(
        &self,
        address: &Address,
        requests: &[R],
    ) -> Result<Vec<R::Response>, SourceError> {
        let idle = self.state().idle.get_mut(address).and_then(Vec::pop);
        if let Some(session) = idle {
            match self.call_on(session, requests).await {
                // Brokers close idle connections.
                Err(error) if error.kind == SourceErrorKind::Connection => {
                    self.state().idle.remove(address);
                }
                result => return result,
            }
        }
        self.call_on(self.open_at(address).await?, requests).await
    }

    /// Keeps the connection unless it has failed.
    async fn call_on<R: ReadOnly>(
        &self,
        mut session: Session,
        requests: &[R],
    ) -> Result<Vec<R::Response>, SourceError> {
        let connection = session.ready(Duration::ZERO).await?;
        let responses = match connection.version::<R>() {
            Ok(_) => Ok(connection.call_each(requests).await?),
            Err(unsupported) => Err(unsupported),
        };
        let address = connection.address().clone();
        let mut state = self.state();
        let idle = state.idle.entry(address).or_default();
        if idle.len() < IDLE_SESSIONS_MAX {
            idle.push(session);
        }
        responses
    }

    /// Checks the cluster id, because a cut-over often points the old name at the new cluster.
    async fn open_at(&self, address: &Address) -> Result<Session, SourceError> {
        let session = Box::pin(Session::open(address, &self.options)).await?;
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
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn first_session(options: &SourceOptions) -> Result<(Address, Session), SourceError> {
    let mut first_error = None;
    for address in &options.bootstrap {
        match Box::pin(Session::open(address, options)).await {
            Ok(session) => return Ok((address.clone(), session)),
            Err(error) if error.is_retriable() => first_error = first_error.or(Some(error)),
            Err(error) => return Err(error),
        }
    }
    Err(first_error.expect("the options have an address"))
}
