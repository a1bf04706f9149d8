//! Decides how a broker without a cluster gets one: it joins the cluster that it finds at the
//! addresses of its `join` list, or all brokers of the list form a new one.
//!
//! Pure. Each broker asks all addresses of its list again and again, and tells the others which
//! brokers it has found, as a [`BlankBroker`]. They form a cluster when none of them has one and
//! each has found all of them, itself included. The broker with the lowest [incarnation](crate)
//! forms it; the others join. So two brokers whose disks are not mounted never form a new cluster
//! while the third one is away.
//!
//! Two brokers never form separate clusters. If each has found the other's current incarnation,
//! only the lower one may form a cluster. If A decided while it knew an earlier incarnation of B,
//! the new B cannot form one: it waits until A has found it, and A stops asking once it has
//! decided.
//!
//! The list may be one name with the addresses of all brokers, which appear one after the other. A
//! broker that sees more addresses than others asks these, too, so it waits for them or joins them.
//! Nothing says when the addresses are complete, so such a list needs [`SHARED_NAME_BROKERS_MIN`]
//! brokers.

mod names;

use std::collections::BTreeSet;
use std::time::Duration;

use thalweg_protocol::{BrokerId, ClusterId};
use thalweg_runtime::Monotonic;
use thalweg_runtime::transport::PeerError;

pub use self::names::{JoinEntry, broker_count, listed_brokers};
use crate::identity::{IdentityError, StartRole};
use crate::metadata::entry_id::MetadataIndex;
use crate::metadata::field::variants;
use crate::metadata::image::Image;

/// The time for which two brokers must find different sets of brokers before their lists count as
/// different. Until then, one of the brokers may just have restarted.
const DIFFERENCE_MAX: Duration = Duration::from_secs(3);

/// The number of brokers that form a cluster under one name. Two could be blank brokers of a
/// cluster whose third one is away.
const SHARED_NAME_BROKERS_MIN: usize = 3;

variants! {
    /// The plan of a broker that belongs to no cluster, as it tells it to others.
    #[derive(Hash)]
    pub enum BlankBroker {
        /// It waits until it can form a cluster with all brokers of its `join` list.
        Waits {
            /// The addresses of the list, each with the incarnation that it has found there.
            list: Vec<(String, Option<u64>)>,
        } = 0,
        /// It is about to form a cluster, or to join one.
        Decided = 1,
        /// It only joins a cluster that others have formed.
        OnlyJoins = 2,
    }
}

/// The broker at an address of the `join` list.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ListedBroker {
    /// The broker that asks.
    Itself,
    /// A broker without a cluster.
    Blank { incarnation: u64, plan: BlankBroker },
    /// A broker of a cluster.
    Member {
        cluster: ClusterId,
        broker: BrokerId,
        /// The last entry of its metadata.
        last: MetadataIndex,
    },
    /// A broker with which this one cannot talk, because of its secret or its release, and the
    /// reason.
    Unaccepting(String),
    /// No broker, for this reason.
    Absent(String),
}

/// The next step of a broker without a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FormingStep {
    /// Join the cluster of the broker at this position of the list.
    Join(usize),
    /// Form a cluster, which the others will join.
    Form,
    /// Ask all addresses again.
    Wait(Waiting),
    /// Do not start.
    Refuse(FormingError),
}

/// The reason why there is no cluster yet.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Waiting {
    /// No broker answers at these addresses, for these reasons.
    #[error("no answer from {}", with_reasons(.0))]
    Absent(Vec<(String, String)>),
    /// The broker at this address will soon belong to a cluster.
    #[error("{0} is about to form or to join a cluster")]
    Decided(String),
    /// This broker can only join: none of the addresses is its own.
    #[error("the brokers of `join` have no cluster yet, and this broker is none of them")]
    NotListed,
    /// The broker at this address does not form clusters.
    #[error(
        "{0} only joins a cluster that others have formed: start it with the same `join` list as this broker, and without `cluster_id`"
    )]
    OnlyJoins(String),
    /// This broker does not form clusters, and the others have none either.
    #[error(
        "no broker of `join` has a cluster, and with `cluster_id` this broker only joins one: to form a new cluster, start all of them without `cluster_id`"
    )]
    ClusterId,
    /// The only name of the list leads to too few brokers.
    #[error(
        "the name in `join` leads to {0} of the {SHARED_NAME_BROKERS_MIN} brokers that form a cluster under one name: start more; for a smaller cluster, name each broker in `join`, or start the first one without `join`"
    )]
    TooFew(usize),
    /// A broker has not found all brokers of its own list.
    #[error("{address} has no answer from {missing} yet")]
    Incomplete {
        address: String,
        /// The addresses that it still asks.
        missing: String,
    },
    /// Another broker has found a different set of brokers.
    #[error(transparent)]
    Different(Difference),
}

/// Two brokers whose lists lead to different brokers.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the `join` lists lead to different brokers: {address} has {theirs}, and this broker {ours}; start all brokers with the same list"
)]
pub struct Difference {
    address: String,
    /// The list of the broker at `address`.
    theirs: String,
    ours: String,
}

/// The reason why a broker without a cluster must not start.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FormingError {
    /// The addresses belong to several clusters.
    #[error("cannot join a cluster: {0}")]
    TwoClusters(PeerError),
    /// Another broker of the list has another secret or release.
    #[error("cannot join or form a cluster: {0}")]
    NotAccepted(String),
    #[error("cannot form a cluster: {0}")]
    Different(Difference),
    /// The list names no other broker.
    #[error(
        "cannot form a cluster: all addresses of `join` lead to this broker; name the others, too, or leave `join` out if it is the only one"
    )]
    Alone,
}

/// A broker without a cluster that asks the addresses of its `join` list.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Forming {
    incarnation: u64,
    plan: BlankBroker,
    /// Whether it has found itself in its list.
    is_listed: bool,
    /// Whether the list is one name, whose addresses may still change.
    has_shared_name: bool,
    /// The cluster in the configuration. The broker then forms none: its disk may only be
    /// unmounted.
    configured: Option<ClusterId>,
    disagreement: Option<Disagreement>,
}

/// The incarnations that another broker and this one have found in their lists, while they differ.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Disagreement {
    theirs: BTreeSet<u64>,
    ours: BTreeSet<u64>,
    since: Monotonic,
}

impl Forming {
    /// A broker that has not asked yet.
    pub fn new(incarnation: u64, list: impl IntoIterator<Item = String>) -> Self {
        let list = list.into_iter().map(|address| (address, None)).collect();
        Self {
            incarnation,
            plan: BlankBroker::Waits { list },
            is_listed: false,
            has_shared_name: false,
            configured: None,
            disagreement: None,
        }
    }

    /// The same broker if its list is one name for all brokers.
    #[must_use]
    pub fn with_shared_name(self) -> Self {
        Self { has_shared_name: true, ..self }
    }

    /// The same broker if it may only join this cluster.
    #[must_use]
    pub fn only_joining(self, cluster: ClusterId) -> Self {
        Self { configured: Some(cluster), plan: BlankBroker::OnlyJoins, ..self }
    }

    /// The description of this broker for others. After each step it must be published before the
    /// step is carried out.
    pub const fn plan(&self) -> &BlankBroker {
        &self.plan
    }

    /// Whether this broker has ever found itself in its list. If not, it can only join.
    pub const fn is_listed(&self) -> bool {
        self.is_listed
    }

    /// Decides on the next step once all addresses were asked.
    pub fn step(&mut self, list: &[(String, ListedBroker)], now: Monotonic) -> FormingStep {
        let is_configured = |(_, found): &(String, ListedBroker)| match found {
            ListedBroker::Member { cluster, .. } => Some(*cluster) == self.configured,
            _ => false,
        };
        let joins = list.iter().position(is_configured).map(FormingStep::Join);
        let step = joins.or_else(|| join(list)).unwrap_or_else(|| self.form(list, now));
        if matches!(step, FormingStep::Join(_) | FormingStep::Form) {
            self.plan = BlankBroker::Decided;
        }
        step
    }

    /// The step if no broker of the list has a cluster. Also updates the plan that others read.
    fn form(&mut self, list: &[(String, ListedBroker)], now: Monotonic) -> FormingStep {
        let ours: Vec<_> =
            list.iter().map(|(at, found)| (at.clone(), self.incarnation_of(found))).collect();
        let is_complete = ours.iter().all(|(_, incarnation)| incarnation.is_some());
        let is_listed = list.iter().any(|(_, found)| *found == ListedBroker::Itself);
        self.is_listed |= is_listed;
        if self.configured.is_some() {
            let waiting = absent(list).unwrap_or(Waiting::ClusterId);
            return FormingStep::Wait(waiting);
        }
        let found = incarnations(&ours);
        let waiting = reason_to_wait(list, is_listed);
        let difference = difference(list, &ours).filter(|_| waiting.is_none());
        self.plan = if is_complete && !is_listed {
            BlankBroker::OnlyJoins
        } else {
            BlankBroker::Waits { list: ours }
        };
        let earlier = self.disagreement.take();
        if let Some(waiting) = waiting {
            return FormingStep::Wait(waiting);
        }
        if let Some((theirs, difference)) = difference {
            let since = match earlier {
                Some(earlier) if earlier.theirs == theirs && earlier.ours == found => earlier.since,
                _ => now,
            };
            self.disagreement = Some(Disagreement { theirs, ours: found, since });
            // Brokers learn of new addresses of a name at different times.
            return if self.has_shared_name || now.since(since) < DIFFERENCE_MAX {
                FormingStep::Wait(Waiting::Different(difference))
            } else {
                FormingStep::Refuse(FormingError::Different(difference))
            };
        }
        if self.has_shared_name && found.len() < SHARED_NAME_BROKERS_MIN {
            return FormingStep::Wait(Waiting::TooFew(found.len()));
        }
        if found.len() == 1 {
            return FormingStep::Refuse(FormingError::Alone);
        }
        let lowest = found.first().copied();
        if lowest == Some(self.incarnation) {
            return FormingStep::Form;
        }
        let is_lowest = |(_, found): &&(String, _)| self.incarnation_of(found) == lowest;
        let address = list.iter().find(is_lowest).map(|(address, _)| address.clone());
        FormingStep::Wait(Waiting::Decided(address.unwrap_or_default()))
    }

    const fn incarnation_of(&self, found: &ListedBroker) -> Option<u64> {
        match found {
            ListedBroker::Itself => Some(self.incarnation),
            ListedBroker::Blank { incarnation, .. } => Some(*incarnation),
            _ => None,
        }
    }
}

/// Joins the cluster of the list if there is one.
fn join(list: &[(String, ListedBroker)]) -> Option<FormingStep> {
    let cluster = |found: &ListedBroker| match found {
        ListedBroker::Member { cluster, .. } => Some(*cluster),
        _ => None,
    };
    let Some(place) = list.iter().position(|(_, found)| cluster(found).is_some()) else {
        let reason = list.iter().find_map(|(_, found)| match found {
            ListedBroker::Unaccepting(reason) => Some(reason.clone()),
            _ => None,
        });
        return reason.map(|reason| FormingStep::Refuse(FormingError::NotAccepted(reason)));
    };
    let mut members =
        list.iter().filter_map(|(address, found)| Some((address.clone(), cluster(found)?)));
    let first = members.next()?;
    Some(match members.find(|(_, other)| *other != first.1) {
        None => FormingStep::Join(place),
        Some(second) => {
            FormingStep::Refuse(FormingError::TwoClusters(PeerError::TwoClusters { first, second }))
        }
    })
}

/// The first reason to wait for the other brokers.
fn reason_to_wait(list: &[(String, ListedBroker)], is_listed: bool) -> Option<Waiting> {
    let plan_is = |wanted: &BlankBroker| {
        let has_plan = |(_, found): &&(String, ListedBroker)| match found {
            ListedBroker::Blank { plan, .. } => plan == wanted,
            _ => false,
        };
        list.iter().find(has_plan).map(|(address, _)| address.clone())
    };
    if let Some(address) = plan_is(&BlankBroker::Decided) {
        return Some(Waiting::Decided(address));
    }
    if let Some(absent) = absent(list) {
        return Some(absent);
    }
    if !is_listed {
        return Some(Waiting::NotListed);
    }
    if let Some(address) = plan_is(&BlankBroker::OnlyJoins) {
        return Some(Waiting::OnlyJoins(address));
    }
    waiting(list).find_map(|(address, theirs)| {
        let missing = theirs.iter().filter(|(_, incarnation)| incarnation.is_none());
        let missing = joined(missing.map(|(address, _)| address));
        (!missing.is_empty()).then(|| Waiting::Incomplete { address: address.clone(), missing })
    })
}

/// The addresses without an answer, if there are any.
fn absent(list: &[(String, ListedBroker)]) -> Option<Waiting> {
    let absent = list.iter().filter_map(|(address, found)| match found {
        ListedBroker::Absent(reason) => Some((address.clone(), reason.clone())),
        _ => None,
    });
    let absent: Vec<_> = absent.collect();
    (!absent.is_empty()).then_some(Waiting::Absent(absent))
}

/// The first broker whose set of found brokers differs from this broker's, with that set.
fn difference(
    list: &[(String, ListedBroker)],
    ours: &[(String, Option<u64>)],
) -> Option<(BTreeSet<u64>, Difference)> {
    let found = incarnations(ours);
    let (address, theirs) = waiting(list).find(|(_, theirs)| incarnations(theirs) != found)?;
    let [their_list, our_list] =
        [theirs, ours].map(|list| joined(list.iter().map(|(address, _)| address)));
    let difference = Difference { address: address.clone(), theirs: their_list, ours: our_list };
    Some((incarnations(theirs), difference))
}

/// The other brokers that wait, with their address and their list.
fn waiting(
    list: &[(String, ListedBroker)],
) -> impl Iterator<Item = (&String, &[(String, Option<u64>)])> {
    list.iter().filter_map(|(address, found)| match found {
        ListedBroker::Blank { plan: BlankBroker::Waits { list }, .. } => {
            Some((address, list.as_slice()))
        }
        _ => None,
    })
}

fn incarnations(list: &[(String, Option<u64>)]) -> BTreeSet<u64> {
    list.iter().filter_map(|(_, incarnation)| *incarnation).collect()
}

fn joined<'a>(addresses: impl Iterator<Item = &'a String>) -> String {
    addresses.map(String::as_str).collect::<Vec<_>>().join(",")
}

fn with_reasons(absent: &[(String, String)]) -> String {
    let with_reason = |(address, reason): &(String, String)| format!("{address} ({reason})");
    absent.iter().map(with_reason).collect::<Vec<_>>().join(", ")
}

/// Decides whether a broker that is alone in its cluster continues although `join` names other
/// brokers.
///
/// If the list names this broker, too, the others will join its cluster, as after a crash between
/// forming the cluster and their joining. Otherwise, or if one of them belongs to another cluster,
/// the start is refused: the broker would stay alone unnoticed.
pub fn continue_alone(
    image: &Image,
    list: &[(String, ListedBroker)],
) -> Result<StartRole, IdentityError> {
    let own = image.cluster();
    let mut is_elsewhere = false;
    for (_, found) in list {
        match found {
            // It has joined after this copy of the metadata was made.
            ListedBroker::Member { cluster, broker, last } if *cluster == own => {
                let ours = image.index().get();
                let theirs = last.get();
                return Err(IdentityError::OlderMetadata { ours, by: *broker, theirs });
            }
            ListedBroker::Member { .. } => is_elsewhere = true,
            _ => {}
        }
    }
    let is_listed = list.iter().any(|(_, found)| *found == ListedBroker::Itself);
    if is_listed && !is_elsewhere {
        Ok(StartRole::Controller(own))
    } else {
        Err(IdentityError::FormedAlone { cluster: own })
    }
}

#[cfg(test)]
mod tests;
