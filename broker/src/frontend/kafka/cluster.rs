//! Brokers and the cluster, as Kafka's clients see them.

use thalweg_cluster::{Broker, Endpoint};
use thalweg_partition::ReadFrom;
use thalweg_protocol::kafka::{CurrentLeader, NodeEndpoint};
use thalweg_protocol::{BrokerId, ClusterId, Isolation};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_service::api::{Hint, Operation, Resource, View};

/// The value of a field with authorized operations, which clients may ask for: a bit for each
/// operation that the caller may carry out. As in Kafka, a caller that may not describe the cluster
/// is told of none on it.
pub(super) fn operations(is_wanted: bool, view: &View, resource: Resource<'_>) -> i32 {
    if !is_wanted {
        return i32::MIN;
    }
    if resource == Resource::Cluster && !view.allows(Operation::Describe, resource) {
        return 0;
    }
    let allowed = resource.kind().operations().iter().filter(|it| view.allows(**it, resource));
    allowed.fold(0, |bits, operation| bits | (1 << operation.number()))
}

/// The brokers that clients of this listener can use, with their addresses.
pub(super) fn brokers<'a>(
    view: &'a View,
    mut listener: &'a str,
) -> impl Iterator<Item = (&'a Broker, &'a Endpoint)> {
    if planted(Defect::AddressOfOtherListener) {
        listener = "listener-0";
    }
    let listed = view.listed_brokers(move |broker| broker.endpoint(listener).is_some());
    listed.filter_map(move |broker| Some((&**broker, broker.endpoint(listener)?)))
}

/// The broker for requests that change topics: the controller, or while it is away any other, which
/// passes them on later.
pub(super) fn controller(view: &View, listener: &str) -> BrokerId {
    let listed = brokers(view, listener).map(|(broker, _)| broker.id);
    listed.min_by_key(|broker| *broker != view.controller()).unwrap_or(BrokerId::NONE)
}

/// The replicas that answer a request with this replica id. Tools that compare replicas send -2.
pub(super) const fn read_from(replica_id: BrokerId) -> ReadFrom {
    if replica_id.get() == -2 { ReadFrom::AnyReplica } else { ReadFrom::Leader }
}

/// The isolation that the field `isolation_level` stands for.
pub(super) const fn isolation(level: i8) -> Isolation {
    if level == 1 { Isolation::ReadCommitted } else { Isolation::ReadUncommitted }
}

/// The id as text, in Kafka's form: the 16 bytes in base64, with the characters for URLs and
/// without padding.
pub(super) fn cluster_id(id: ClusterId) -> String {
    const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    let number = u128::from_be_bytes(*id.as_bytes());
    // 22 digits of 6 bits have 4 bits more than the id. They are the last ones.
    let digit = |place: u32| {
        let bits = if place == 21 { number << 4 } else { number >> (122 - 6 * place) };
        char::from(DIGITS[usize::try_from(bits & 63).unwrap_or_default()])
    };
    (0..22).map(digit).collect()
}

/// Tells clients at once who leads the partitions that they asked the wrong broker about.
#[derive(Debug, Default)]
pub(super) struct LeaderHints(Vec<BrokerId>);

impl LeaderHints {
    /// The leader that a failure names.
    pub(super) fn of(&mut self, hint: Hint) -> CurrentLeader {
        match hint {
            Hint::Leader(leader_id, leader_epoch) if leader_id != BrokerId::NONE => {
                if !self.0.contains(&leader_id) {
                    self.0.push(leader_id);
                }
                CurrentLeader { leader_id, leader_epoch }
            }
            _ => CurrentLeader::default(),
        }
    }

    /// The addresses of all these leaders.
    pub(super) fn endpoints(&self, view: &View, listener: &str) -> Vec<NodeEndpoint> {
        let endpoint = |id: &BrokerId| {
            let broker = view.broker(*id)?;
            let Endpoint { host, port, .. } = broker.endpoint(listener)?.clone();
            Some(NodeEndpoint { node_id: *id, host, port: port.into(), rack: broker.rack.clone() })
        };
        self.0.iter().filter_map(endpoint).collect()
    }
}

#[cfg(test)]
mod tests {
    use thalweg_cluster::{
        BrokerRegistered, ClusterCreated, Image, MetadataIndex, MetadataRecord, Term,
    };
    use thalweg_protocol::{BrokerEpoch, DirectoryId};

    use super::*;

    fn registered(number: u8, listener: &str, fenced: bool) -> MetadataRecord {
        let endpoint = Endpoint { listener: listener.to_owned(), host: "host".to_owned(), port: 1 };
        MetadataRecord::from(BrokerRegistered {
            broker: BrokerId::new(number.into()),
            epoch: BrokerEpoch::new(number.into()),
            endpoints: vec![endpoint],
            rack: None,
            release: String::new(),
            directories: vec![DirectoryId::from_bytes([number; 16])],
            fenced,
            incarnation: number.into(),
            metadata_version_max: 8,
            marks: Vec::new(),
            offline: Vec::new(),
            troubled: Vec::new(),
            stopping: false,
            older_copies: Vec::new(),
        })
    }

    /// The brokers and the controller that the listener `a` names. Broker 2 is the controller.
    fn named(states: [(&str, bool); 3]) -> (Vec<i32>, i32) {
        let cluster = ClusterId::from_bytes([1; 16]);
        let created = ClusterCreated { cluster, metadata_version: 8, controller: BrokerId::new(2) };
        let mut records = vec![created.into()];
        records.extend((1..).zip(states).map(|(id, (name, fenced))| registered(id, name, fenced)));
        let image = Image::default().with_entry(MetadataIndex::ZERO.next(), Term::FIRST, &records);
        let view = View::of(image.unwrap());
        let listed = brokers(&view, "a").map(|(broker, _)| broker.id.get());
        (listed.collect(), controller(&view, "a").get())
    }

    #[test]
    fn fenced_brokers_are_named_only_without_others() {
        let live = ("a", false);
        let fenced = ("a", true);
        assert_eq!(named([live, live, fenced]), (vec![1, 2], 2));
        assert_eq!(named([fenced, fenced, live]), (vec![3], 3));
        assert_eq!(named([fenced, fenced, fenced]), (vec![1, 2, 3], 2));
    }

    #[test]
    fn cluster_id_has_the_form_of_kafka() {
        let text = |bytes| cluster_id(ClusterId::from_bytes(bytes));
        assert_eq!(text([0; 16]), "AAAAAAAAAAAAAAAAAAAAAA");
        assert_eq!(text([0xff; 16]), "_____________________w");
        // As `base64` encodes them.
        assert_eq!(text(*b"thalweg-cluster!"), "dGhhbHdlZy1jbHVzdGVyIQ");
    }
}
