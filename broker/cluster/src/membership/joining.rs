//! Joins a cluster: copies the controller's metadata, registers, and copies until the registration
//! is included.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_problems::Readiness;
use thalweg_protocol::{BrokerEpoch, BrokerId, ClusterId};
use thalweg_runtime::transport::PeerError;
use thalweg_runtime::{Clock, Monotonic, Outage};

use crate::controller::Registration;
use crate::handle::MetadataHandle;
use crate::log::metadata_log::{MetadataLog, MetadataLogError, MetadataPosition};
use crate::log::observer::{Observer, ObserverStep};
use crate::metadata::entry_id::{EntryId, MetadataIndex};
use crate::metadata::image::Image;
use crate::migration::MigrationError;
use crate::peers::{ClusterReply, ControllerCallFailure, ControllerLink};
use crate::registering::{Registering, RegisteringStep};

/// Why a broker could not join the cluster. Nothing was deleted.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// No broker that could accept it answered in time.
    #[error(
        "cannot join the cluster: {problem}; tried for {within:?}. Check that a broker runs at an address of `--join`, and \
         that this machine reaches it"
    )]
    NoAnswer {
        /// The last problem.
        problem: String,
        /// The duration of the attempts.
        within: Duration,
    },
    /// The other brokers do not accept this one.
    #[error("cannot join the cluster: {0}")]
    Peer(PeerError),
    /// The disks of this broker belong to another cluster.
    #[error(
        "this broker's data belongs to cluster {own}, the brokers that it should join to cluster {found}: start it with \
         the addresses of its own cluster, or with an empty data folder"
    )]
    OtherCluster {
        own: ClusterId,
        /// The cluster that answered.
        found: ClusterId,
    },
    /// The controller rejects the registration.
    #[error("the cluster does not accept this broker: {0}")]
    Rejected(ControllerCallFailure),
    /// The copy of the metadata cannot be stored.
    #[error(transparent)]
    Log(#[from] MetadataLogError),
}

/// Options for joining.
#[derive(Debug)]
pub struct JoinOptions<'a> {
    pub controller: &'a dyn ControllerLink,
    pub clock: &'a dyn Clock,
    /// The time without a response after which the attempt ends; `None` retries forever.
    pub timeout: Option<Duration>,
    /// Receives the reason for which the start is waiting.
    pub readiness: &'a Readiness,
}

/// Joins the cluster. Afterwards the log's image includes the registration. Returns the broker's id
/// and epoch.
///
/// Blocks during syncs of `log`. `registration` contains the cluster of the disks, or none.
pub fn join_cluster<'a>(
    log: &'a mut dyn MetadataLog,
    mut registration: Registration,
    options: &'a JoinOptions<'_>,
) -> BoxFuture<'a, Result<(BrokerId, BrokerEpoch), JoinError>> {
    Box::pin(async move {
        let mut attempts = Attempts::new(options);
        copy_until(log, options, &mut attempts, |log, last| log.last().index >= last).await?;
        let image = log.image();
        if registration.cluster == ClusterId::NONE {
            registration.cluster = image.cluster();
        } else if registration.cluster != image.cluster() {
            return Err(JoinError::OtherCluster {
                own: registration.cluster,
                found: image.cluster(),
            });
        }
        wait_for_migration(log, options, &mut attempts).await?;
        let incarnation = registration.incarnation;
        let registering = Registering::new(registration, &log.image());
        let (broker, epoch) = register(registering, options, &mut attempts).await?;
        let includes = |log: &dyn MetadataLog, _| {
            log.image().broker(broker).is_some_and(|known| known.incarnation == incarnation)
        };
        copy_until(log, options, &mut attempts, includes).await?;
        Ok((broker, epoch))
    })
}

/// Waits until a controller offers its metadata.
pub fn find_controller<'a>(options: &'a JoinOptions<'_>) -> BoxFuture<'a, Result<(), JoinError>> {
    Box::pin(async move {
        let mut attempts = Attempts::new(options);
        let mut observer = Observer::new(MetadataPosition::After { last: EntryId::NONE });
        loop {
            let (call, timeout) = observer.fetch(Duration::ZERO);
            let answer = options.controller.call(call, timeout).await;
            if let Err(error) = &answer {
                refuse_final(error)?;
            }
            let ObserverStep::Retry { after, problem } = observer.answered(answer) else {
                return Ok(());
            };
            attempts.failed(problem)?;
            tokio::time::sleep(after).await;
        }
    })
}

/// Registers a voter, whose metadata thread runs already, with the controller that the voters
/// elect: maybe itself. Returns once its image includes the registration.
pub fn register_voter<'a>(
    metadata: &'a MetadataHandle,
    registration: Registration,
    options: &'a JoinOptions<'_>,
) -> BoxFuture<'a, Result<(BrokerId, BrokerEpoch), JoinError>> {
    Box::pin(async move {
        let incarnation = registration.incarnation;
        let registering = Registering::new(registration, &metadata.image());
        let (broker, epoch) = register(registering, options, &mut Attempts::new(options)).await?;
        let is_registered = |image: &Arc<Image>| {
            image.broker(broker).is_some_and(|known| known.incarnation == incarnation)
        };
        // The channel closes only when the broker shuts down.
        drop(metadata.subscribe().wait_for(is_registered).await);
        Ok((broker, epoch))
    })
}

/// Copies the controller's log until it is migrated. A controller of this release migrates it when
/// it registers its own start, but a controller of an earlier release would let this broker serve.
async fn wait_for_migration(
    log: &mut dyn MetadataLog,
    options: &JoinOptions<'_>,
    attempts: &mut Attempts<'_>,
) -> Result<(), JoinError> {
    let outage = Outage::default();
    while let Some(found) = log.image().unmigrated_version() {
        let reason = MigrationError::MixedReleases { found, broker: "the controller".to_owned() };
        if outage.failed() {
            tracing::warn!("{reason}");
        }
        options.readiness.not_ready("start", reason.to_string());
        tokio::time::sleep(Registering::PAUSE).await;
        copy_until(log, options, attempts, |log, last| log.last().index >= last).await?;
    }
    Ok(())
}

/// Copies the controller's log until `is_enough`, which gets the controller's last entry.
async fn copy_until(
    log: &mut dyn MetadataLog,
    options: &JoinOptions<'_>,
    attempts: &mut Attempts<'_>,
    is_enough: impl Fn(&dyn MetadataLog, MetadataIndex) -> bool,
) -> Result<(), JoinError> {
    let mut observer = Observer::new(log.position());
    loop {
        let (call, timeout) = observer.fetch(Duration::ZERO);
        let answer = options.controller.call(call, timeout).await;
        if let Err(error) = &answer {
            refuse_final(error)?;
        }
        let last = answer.as_ref().ok().and_then(ClusterReply::last_entry);
        match observer.answered(answer) {
            ObserverStep::TakeOver(part) => {
                log.take_over(part)?;
                observer.took_over(log.position());
                attempts.succeeded();
                if last.is_some_and(|last| is_enough(log, last)) {
                    return Ok(());
                }
            }
            ObserverStep::Retry { after, problem } => {
                attempts.failed(problem)?;
                tokio::time::sleep(after).await;
            }
        }
    }
}

/// Calls the controller until the broker is registered or rejected.
async fn register(
    mut registering: Registering,
    options: &JoinOptions<'_>,
    attempts: &mut Attempts<'_>,
) -> Result<(BrokerId, BrokerEpoch), JoinError> {
    loop {
        let (call, timeout) = registering.call();
        match options.controller.call(call, timeout).await.map(|it| registering.answered(it)) {
            Ok(RegisteringStep::Registered(broker, epoch)) => return Ok((broker, epoch)),
            Ok(RegisteringStep::Rejected(failure)) => return Err(JoinError::Rejected(failure)),
            Ok(RegisteringStep::Confirm) => {
                tracing::warn!("a disk of this broker is an older copy; registering it as such");
                attempts.succeeded();
            }
            Ok(RegisteringStep::Retry(problem)) => attempts.failed(Some(problem))?,
            Err(error) => {
                refuse_final(&error)?;
                attempts.failed(Some(error.to_string()))?;
            }
        }
        tokio::time::sleep(Registering::PAUSE).await;
    }
}

/// Returns the error if waiting cannot help: the secret or the cluster is wrong.
fn refuse_final(error: &PeerError) -> Result<(), JoinError> {
    match error {
        PeerError::NotAccepted { .. }
        | PeerError::OtherCluster { .. }
        | PeerError::TwoClusters { .. } => Err(JoinError::Peer(error.clone())),
        _ => Ok(()),
    }
}

/// Tracks how long the attempts have failed.
struct Attempts<'a> {
    options: &'a JoinOptions<'a>,
    since: Monotonic,
    outage: Outage,
    problem: String,
}

impl<'a> Attempts<'a> {
    fn new(options: &'a JoinOptions<'a>) -> Self {
        Self {
            options,
            since: options.clock.now(),
            outage: Outage::default(),
            problem: String::new(),
        }
    }

    fn succeeded(&mut self) {
        self.since = self.options.clock.now();
        self.outage.end();
    }

    /// Records a failure, and returns an error once the timeout has passed. `None` means the same
    /// problem as before.
    fn failed(&mut self, problem: Option<String>) -> Result<(), JoinError> {
        let now = self.options.clock.now();
        self.problem = problem.unwrap_or_else(|| std::mem::take(&mut self.problem));
        if let Some(within) = self.options.timeout
            && now.since(self.since) >= within
        {
            let problem = std::mem::take(&mut self.problem);
            return Err(JoinError::NoAnswer { problem, within });
        }
        // A broker that belongs to a cluster waits until its controller is back.
        let hint = match self.options.timeout {
            Some(_) => "",
            None => {
                "; if a majority of the voters is lost for good, see `thalweg cluster recover --help`"
            }
        };
        let reason = format!("waiting for the cluster: {}{hint}", self.problem);
        self.options.readiness.not_ready("start", reason);
        if !self.outage.has_begun() {
            tracing::info!(problem = self.problem, "waiting for the cluster");
        }
        if self.outage.failed() {
            tracing::warn!(problem = self.problem, "waiting for the cluster{hint}");
        }
        Ok(())
    }
}
