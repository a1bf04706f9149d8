//! All requests that change the metadata, as values that can be forwarded, logged and planned
//! again.
//!
//! Brokers exchange requests as bytes that start with the metadata version in which they are
//! encoded, so that other releases can read them.
//!
//! To *plan* a request is to compute its records and its response from an image of the metadata,
//! without changing anything. The rules are in `controller/`; this file only dispatches to them.

use bytes::Bytes;
use thalweg_protocol::access::Acl;
use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::{
    BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, TimestampMs, TopicId, TopicPartition,
};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_storage::Suspicion;

use crate::controller::{
    self, AccessEdit, AttachOrder, Attachment, BrokerRemoval, ControllerPlan, CreatedReplica,
    CreatedTopic, Deletion, DirectoryChange, Each, ErasureConfirmation, Extension, FactorChange,
    IsrChange, MergeChange, MoveOrder, NewErasure, NewTopic, ProducerIdBlock, Refusal,
    Registration, ReplicaReport, RestoreOrder, Rules, StartRaise, TopicChange, TopicSelector,
};
use crate::log::metadata_log::{MetadataPart, MetadataPosition};
use crate::metadata::cluster_settings::SettingEdit;
use crate::metadata::field::{MetadataField, variants};
use crate::metadata::image::{Configs, Image, PartitionEpoch};
use crate::metadata::record::{ControllerChanged, METADATA_VERSION, MetadataRecord};
use crate::metadata::sickness::Sickness;
use crate::metadata::space_stop::SpaceStop;
use crate::metadata::tiering::{CatalogName, KnownCatalog, StoreProblem};
use crate::metadata::trashed::Trashed;

/// Random numbers for new ids, from the system or from a test's seed.
pub type Random<'a> = &'a mut dyn FnMut() -> u128;

/// A request to the controller that names its response.
pub trait Request: Into<ControllerRequest> {
    type Response;

    /// The content of `response`, which is returned if it is of another kind.
    fn take(response: ControllerResponse) -> Result<Self::Response, ControllerResponse>;
}

/// Declares each request as a variant, which is sent and planned, and as a struct of the same name
/// that implements [`Request`]. The arrow names the variant of [`ControllerResponse`] whose fields
/// the caller gets.
macro_rules! requests {
    ($(#[$meta:meta])* pub enum ControllerRequest {$(
        $(#[$request_meta:meta])*
        $name:ident {
            $($(#[$field_meta:meta])* $field:ident: $kind:ty,)*
        } = $number:literal -> $response:ident { $($part:ident: $part_kind:ty),* },
    )*}) => {
        variants! {
            $(#[$meta])*
            pub enum ControllerRequest {
                $($(#[$request_meta])* $name { $($(#[$field_meta])* $field: $kind,)* } = $number,)*
            }
        }
        $(
            $(#[$request_meta])*
            #[derive(Clone, Debug)]
            pub struct $name {
                $($(#[$field_meta])* pub $field: $kind,)*
            }

            impl From<$name> for ControllerRequest {
                fn from($name { $($field),* }: $name) -> Self {
                    Self::$name { $($field),* }
                }
            }

            #[allow(unused_parens, reason = "a response with one field is no tuple")]
            impl Request for $name {
                type Response = ($($part_kind),*);

                fn take(response: ControllerResponse) -> Result<Self::Response, ControllerResponse> {
                    let ControllerResponse::$response { $($part),* } = response else {
                        return Err(response);
                    };
                    let content = ($($part),*);
                    Ok(content)
                }
            }
        )*
    };
}

requests! {
    /// A change of the metadata. Requests from brokers contain the epoch of their registration, so
    /// that requests from an earlier start are refused.
    pub enum ControllerRequest {
        /// Registers a broker's start, and creates the cluster if there is none.
        Register {
            registration: Registration,
        } = 1 -> Registered { broker: BrokerId, epoch: BrokerEpoch },
        /// Fences a broker, or unfences it once its logs are open.
        ChangeFence {
            broker: BrokerId,
            /// The epoch of its registration.
            broker_epoch: BrokerEpoch,
            fenced: bool,
            /// Replicas whose logs the controller must know: unclean and recovering ones, those
            /// that lack records, and those whose last epoch is not below the leader epoch in the
            /// image.
            replicas: Vec<ReplicaReport>,
        } = 2 -> Done {},
        /// Prepares a broker's shutdown: moves its leaderships to other brokers.
        StopBroker {
            broker: BrokerId,
            /// The epoch of its registration.
            broker_epoch: BrokerEpoch,
        } = 3 -> Stopping { leaderships: u32 },
        /// Creates topics. Each succeeds or fails separately.
        CreateTopics {
            topics: Vec<NewTopic>,
            /// Only validates the request; the returned ids are [`TopicId::NONE`].
            validate_only: bool,
        } = 4 -> TopicsCreated { topics: Each<CreatedTopic> },
        /// Adds partitions, changes settings and replication factors. Each topic succeeds or fails
        /// separately.
        AlterTopics {
            changes: Vec<TopicChange>,
            /// Only validates the request.
            validate_only: bool,
        } = 5 -> Each { results: Each<()> },
        /// Deletes topics for good. Each succeeds or fails separately.
        DeleteTopics {
            topics: Vec<TopicSelector>,
        } = 6 -> TopicsDeleted { topics: Each<TopicId> },
        /// Registers another log directory of a running broker.
        RegisterDirectory {
            broker: BrokerId,
            /// The epoch of its registration.
            broker_epoch: BrokerEpoch,
            directory: DirectoryId,
        } = 7 -> Done {},
        /// Reports problems with log directories of a running broker. Replaces the previous report.
        ReportDirectories {
            broker: BrokerId,
            /// The epoch of its registration.
            broker_epoch: BrokerEpoch,
            /// Unusable directories.
            offline: Vec<DirectoryId>,
            /// Directories that are full or whose syncs take too long.
            troubled: Vec<DirectoryId>,
        } = 8 -> Done {},
        /// Reports the directories in which a broker has created and synced the folders of its
        /// replicas. Nothing may be appended to a replica before the response has arrived.
        AssignDirectories {
            broker: BrokerId,
            /// The epoch of its registration.
            broker_epoch: BrokerEpoch,
            /// The replicas. Each succeeds or fails separately.
            replicas: Vec<CreatedReplica>,
        } = 9 -> Each { results: Each<()> },
        /// Names the directories in which a broker opens logs again that it has closed for a move
        /// between its disks. Only an image shows the result.
        ChangeDirectories {
            broker: BrokerId,
            /// The epoch of its registration.
            broker_epoch: BrokerEpoch,
            changes: Vec<DirectoryChange>,
        } = 55 -> Done {},
        /// Changes the ISRs of partitions that a broker leads.
        ChangeIsr {
            leader: BrokerId,
            /// The epoch of its registration.
            broker_epoch: BrokerEpoch,
            /// The changes. Each succeeds or fails separately.
            changes: Vec<IsrChange>,
        } = 10 -> Each { results: Each<()> },
        /// Reserves producer ids for one start of a broker.
        ReserveProducerIds {
            broker: BrokerId,
        } = 11 -> ProducerIds { block: ProducerIdBlock },
        /// Elects leaders manually. An empty list of partitions means all.
        Elect {
            partitions: Vec<TopicPartition>,
            /// The broker to elect; [`BrokerId::NONE`] elects the best replica.
            leader: BrokerId,
            /// Whether a partition without a leader gets one that may lack committed records, which
            /// are then lost.
            unclean: bool,
        } = 12 -> Elected { leaders: Each<BrokerId> },
        /// Orders a broker to create the folders of lost replicas again and to copy them.
        Rebuild {
            broker: BrokerId,
            /// The partitions. An empty list means all in directories that the broker no longer
            /// has.
            partitions: Vec<TopicPartition>,
        } = 13 -> Rebuilding { partitions: Each<TopicPartition> },
        /// Makes the broker that the voters have elected the controller.
        TakeControl {
            broker: BrokerId,
        } = 14 -> Done {},
        /// Sets the voters that an operator wants.
        ChooseVoters {
            /// An empty list leaves the choice to the controller.
            brokers: Vec<BrokerId>,
            /// Whether a cluster of several brokers may have a single voter.
            accept_single: bool,
        } = 15 -> Done {},
        /// Removes a broker that never comes back.
        RemoveBroker {
            broker: BrokerId,
            /// Whether to do so although records are lost of which no other broker has a complete
            /// copy.
            accept_loss: bool,
        } = 16 -> BrokerRemoved { removal: BrokerRemoval },
        /// Like `Rebuild`, but the only replica of an internal partition begins empty, and its
        /// records are lost.
        ReplaceLost {
            broker: BrokerId,
            /// The partitions, each with a leader epoch in which its replica was lost.
            partitions: Vec<(TopicPartition, LeaderEpoch)>,
        } = 17 -> Rebuilding { partitions: Each<TopicPartition> },
        /// Like `Register`, after the controller has asked the broker to confirm that a disk is an
        /// older copy.
        RegisterOlderCopy {
            registration: Registration,
            /// The epoch of the start that it replaces, from the controller's reply.
            former: BrokerEpoch,
        } = 18 -> Registered { broker: BrokerId, epoch: BrokerEpoch },
        /// Raises the metadata version. Sent only if all brokers support that version.
        Upgrade {
            version: u16,
        } = 22 -> Done {},
        /// Records why a broker is in quarantine. Only the controller itself submits this.
        ReportSickness {
            broker: BrokerId,
            /// The epoch of its registration.
            broker_epoch: BrokerEpoch,
            /// `None` at the end of the quarantine.
            sickness: Option<Sickness>,
        } = 24 -> Done {},
        /// Fences brokers that have crashed together with the controller. Only the controller
        /// itself submits it, also before the migration.
        FenceTogether {
            /// The brokers, each with the epoch of its registration.
            starts: Vec<(BrokerId, BrokerEpoch)>,
        } = 26 -> Done {},
        /// Changes users, ACLs and quotas.
        AlterAccess {
            /// Each list takes effect completely or not at all.
            lists: Vec<Vec<AccessEdit>>,
            /// Only validates the request.
            validate_only: bool,
        } = 27 -> AccessAltered { removed: Each<Vec<Acl>> },
        /// Starts and cancels moves, and unpins partitions. Each order succeeds or fails
        /// separately.
        MoveReplicas {
            orders: Vec<MoveOrder>,
            /// Only validates the request.
            validate_only: bool,
        } = 28 -> Changed { changed: Each<bool> },
        /// Finishes the moves of these partitions, unless they must still wait.
        FinishMoves {
            partitions: Vec<TopicPartition>,
        } = 29 -> Changed { changed: Each<bool> },
        /// Like `AlterTopics` for one topic, but changes its replication factor by moves.
        ChangeFactor {
            /// Without a `replication_factor`, the factor becomes automatic.
            change: TopicChange,
            /// Only validates the request.
            validate_only: bool,
        } = 30 -> Done {},
        /// Like `Rebuild`, but only while `min.insync.replicas` other replicas are in sync.
        RebuildInPlace {
            broker: BrokerId,
            /// The partitions, each with the epoch on which the decision is based.
            partitions: Vec<(TopicPartition, PartitionEpoch)>,
        } = 31 -> Rebuilding { partitions: Each<TopicPartition> },
        /// Begins or cancels the drain of a broker.
        Drain {
            broker: BrokerId,
            is_draining: bool,
            /// Only validates the request.
            validate_only: bool,
        } = 32 -> Done {},
        /// Changes settings of the cluster: all of them, or none.
        ChangeSettings {
            edits: Vec<SettingEdit>,
            /// Only validates the request.
            validate_only: bool,
        } = 33 -> Done {},
        /// Like `Elect`, with a leader for each partition.
        ElectLeaders {
            leaders: Vec<(TopicPartition, BrokerId)>,
            unclean: bool,
            /// Whether a named leader becomes the preferred leader, and its partition is pinned.
            pin: bool,
        } = 34 -> Elected { leaders: Each<BrokerId> },
        /// Reports the defaults in a broker's configuration. Replaces the previous report.
        ReportDefaults {
            broker: BrokerId,
            /// The epoch of its registration.
            broker_epoch: BrokerEpoch,
            /// The values by their full names, such as `topic_defaults.retention.ms`.
            defaults: Configs,
        } = 35 -> Done {},
        /// Like `ReserveProducerIds`, for ids that belong to a user.
        GrantProducerIds {
            broker: BrokerId,
            user: String,
        } = 36 -> ProducerIds { block: ProducerIdBlock },
        /// Changes settings of a group: all of them, or none.
        ChangeGroupConfigs {
            group: String,
            /// New values by name; `None` restores the default.
            changes: Vec<(String, Option<String>)>,
            /// Only validates the request.
            validate_only: bool,
        } = 37 -> Done {},
        /// Creates the heads of tiered partitions, or raises their log starts. Each succeeds or
        /// fails separately.
        RaiseStarts {
            raises: Vec<StartRaise>,
        } = 38 -> Each { results: Each<()> },
        /// Adds stored objects to heads. Each extension succeeds or fails separately.
        ExtendHeads {
            extensions: Vec<Extension>,
        } = 39 -> Each { results: Each<()> },
        /// Announces a catalog before the controller stores it.
        BeginCatalog {
            /// The revision of the claim in the image from which the catalog has its content.
            revision: u64,
            catalog: KnownCatalog,
        } = 40 -> Done {},
        /// Records that the store has a catalog.
        ConfirmCatalog {
            name: CatalogName,
        } = 41 -> Done {},
        /// Continues the tiered topics from the newest catalog in the store.
        AttachStore {
            order: AttachOrder,
            /// Only validates the request.
            validate_only: bool,
        } = 42 -> Attached { attachment: Attachment },
        /// Reports whether a broker can upload. Replaces the previous report.
        ReportStore {
            broker: BrokerId,
            problem: Option<StoreProblem>,
        } = 43 -> Done {},
        /// Ends mirrors. Each succeeds or fails separately.
        PromoteTopics {
            names: Vec<String>,
        } = 44 -> Promoted { end_epochs: Each<LeaderEpoch> },
        /// Reports that the store may lack objects of these partitions.
        SuspectObjects {
            partitions: Vec<TopicPartition>,
            /// Whether the damage is not in a trailer.
            reads_records: bool,
        } = 45 -> Done {},
        /// Reports that the store has all records that the leader's disk has.
        ClearSuspicions {
            checked: Vec<(TopicPartition, Suspicion)>,
        } = 46 -> Done {},
        /// Records that the store has the schemas for the records of a catalog.
        ConfirmSchemas {
            name: CatalogName,
            /// The name of the copy that has them.
            copy: Option<CatalogName>,
            /// The leader epoch of `_schemas`.
            leader_epoch: LeaderEpoch,
        } = 47 -> Done {},
        /// Begins a leader epoch for the suspicion of a partition.
        RestartUploads {
            partition: TopicPartition,
        } = 48 -> Done {},
        /// Deletes topics into the trash, or for good if their `trash.ms` is 0. Each succeeds or
        /// fails separately.
        TrashTopics {
            topics: Vec<TopicSelector>,
            /// The time from which their expiries count.
            now: TimestampMs,
        } = 49 -> TopicsTrashed { deletions: Each<Deletion> },
        /// Takes a topic out of the trash.
        RestoreTopic {
            order: RestoreOrder,
        } = 50 -> Done {},
        /// Removes topics from the trash for good. Each succeeds or fails separately.
        PurgeTopics {
            /// The topics, each with the mark on which the decision is based.
            topics: Vec<(TopicId, Trashed)>,
        } = 51 -> TopicsDeleted { topics: Each<TopicId> },
        /// Removes the expiries of all topics in the trash, because the metadata has lost changes.
        KeepTrash {
            /// The broker that has noticed the loss.
            broker: BrokerId,
        } = 52 -> Done {},
        /// Takes a step of the merge of a topic in the trash with the newer topic of its name.
        ChangeMerge {
            topic: TopicId,
            newer: TopicId,
            change: MergeChange,
            /// Only validates the request.
            validate_only: bool,
        } = 53 -> Done {},
        /// Reports the stops of all disks of a broker. Replaces the previous report.
        ReportSpaceStops {
            broker: BrokerId,
            /// The epoch of its registration.
            broker_epoch: BrokerEpoch,
            stops: Vec<SpaceStop>,
        } = 56 -> Done {},
        /// Orders all copies of a partition to remove records.
        OrderErasure {
            order: NewErasure,
            /// Only validates the request.
            validate_only: bool,
        } = 60 -> ErasureOrdered { number: u64 },
        /// Reports copies that have none of the records of their orders. Only an image shows the
        /// result.
        ConfirmErasures {
            confirmations: Vec<ErasureConfirmation>,
        } = 61 -> Done {},
    }
}

variants! {
    /// The result of a request. Lists are in the order of the request.
    pub enum ControllerResponse {
        /// The change took effect.
        Done = 1,
        /// The broker is registered.
        Registered {
            broker: BrokerId,
            epoch: BrokerEpoch,
        } = 2,
        /// The broker may shut down.
        Stopping {
            /// The number of partitions that it still leads because no other in-sync replica can.
            leaderships: u32,
        } = 3,
        /// Topics were created.
        TopicsCreated {
            topics: Each<CreatedTopic>,
        } = 4,
        /// Topics were altered, replicas assigned, or ISRs changed.
        Each {
            results: Each<()>,
        } = 5,
        /// Topics were deleted.
        TopicsDeleted {
            topics: Each<TopicId>,
        } = 6,
        /// The ids are reserved for the caller.
        ProducerIds {
            block: ProducerIdBlock,
        } = 7,
        /// Leaders were elected.
        Elected {
            leaders: Each<BrokerId>,
        } = 8,
        /// Replicas are being copied again.
        Rebuilding {
            partitions: Each<TopicPartition>,
        } = 9,
        /// The broker was removed, unless records would be lost.
        BrokerRemoved {
            removal: BrokerRemoval,
        } = 10,
        /// Users, ACLs or quotas were changed.
        AccessAltered {
            /// The ACLs that each list has removed.
            removed: Each<Vec<Acl>>,
        } = 11,
        /// Moves were started, cancelled or finished.
        Changed {
            /// Whether each partition has changed.
            changed: Each<bool>,
        } = 12,
        /// The store was attached.
        Attached {
            attachment: Attachment,
        } = 13,
        /// Mirrors were promoted.
        Promoted {
            /// The leader epoch that each promotion has started.
            end_epochs: Each<LeaderEpoch>,
        } = 14,
        /// Topics were deleted, and may be in the trash.
        TopicsTrashed {
            deletions: Each<Deletion>,
        } = 15,
        /// An erasure was ordered.
        ErasureOrdered {
            number: u64,
        } = 20,
    }
}

impl ControllerRequest {
    /// Plans the request: returns the records that change `image`, and the response for when they
    /// are committed.
    #[expect(clippy::too_many_lines, reason = "a flat table with one arm for each request")]
    pub fn plan(
        &self,
        image: &Image,
        configured: &Rules,
        random: Random<'_>,
    ) -> Result<(Vec<MetadataRecord>, ControllerResponse), Refusal> {
        let rules = &configured.with_defaults_of(image);
        let done = |records| (records, ControllerResponse::Done);
        match self {
            Self::Register { registration } | Self::RegisterOlderCopy { registration, .. } => {
                let controller::PlannedRegistration { records, broker, epoch } =
                    controller::register(image, registration, rules)?;
                Ok((records, ControllerResponse::Registered { broker, epoch }))
            }
            Self::ChangeFence { broker, broker_epoch, fenced, replicas } => {
                let broker = *broker;
                let epoch = *broker_epoch;
                controller::change_fence(image, broker, epoch, *fenced, replicas, rules).map(done)
            }
            Self::FenceTogether { starts } => controller::fence_together(image, starts).map(done),
            Self::StopBroker { broker, broker_epoch } => {
                let (records, leaderships) = controller::stop(image, *broker, *broker_epoch)?;
                Ok((records, ControllerResponse::Stopping { leaderships }))
            }
            Self::CreateTopics { topics, validate_only } => {
                create_topics(image, rules, topics, *validate_only, random)
            }
            Self::AlterTopics { changes, validate_only } => {
                alter_topics(image, rules, changes, *validate_only)
            }
            Self::DeleteTopics { topics } => {
                let mut plan = ControllerPlan::on(image);
                let topics = plan.each(topics, controller::delete)?;
                Ok((plan.into_records(), ControllerResponse::TopicsDeleted { topics }))
            }
            Self::TrashTopics { topics, now } => {
                let mut plan = ControllerPlan::on(image);
                let deletions = plan.each(topics, |planned, topic| {
                    controller::put_into_trash(planned, topic, *now, rules)
                })?;
                Ok((plan.into_records(), ControllerResponse::TopicsTrashed { deletions }))
            }
            Self::KeepTrash { .. } => Ok(done(controller::remove_expiries(image))),
            Self::RestoreTopic { order } => {
                controller::restore_within_rules(image, order, rules).map(done)
            }
            Self::ChangeMerge { topic, newer, change, validate_only } => {
                let records = controller::change_merge(image, *topic, *newer, *change)?;
                if *validate_only {
                    controller::check_merge_room(image, *topic, *newer, rules)?;
                }
                Ok(done(unless(*validate_only, records)))
            }
            Self::PurgeTopics { topics } => {
                let mut plan = ControllerPlan::on(image);
                let topics =
                    plan.each(topics, |planned, (id, seen)| controller::purge(planned, *id, seen))?;
                Ok((plan.into_records(), ControllerResponse::TopicsDeleted { topics }))
            }
            Self::RegisterDirectory { broker, broker_epoch, directory } => {
                controller::register_directory(image, *broker, *broker_epoch, *directory).map(done)
            }
            Self::ReportDirectories { broker, broker_epoch, offline, troubled } => {
                let broker = *broker;
                let epoch = *broker_epoch;
                controller::report_directories(image, broker, epoch, offline, troubled).map(done)
            }
            Self::ReportSickness { broker, broker_epoch, sickness } => {
                controller::report_sickness(image, *broker, *broker_epoch, *sickness).map(done)
            }
            Self::AssignDirectories { broker, broker_epoch, replicas } => {
                let (records, results) =
                    controller::assign_directories(image, *broker, *broker_epoch, replicas)?;
                Ok((records, ControllerResponse::Each { results }))
            }
            Self::ChangeDirectories { broker, broker_epoch, changes } => {
                controller::change_directories(image, *broker, *broker_epoch, changes).map(done)
            }
            Self::ChangeIsr { leader, broker_epoch, changes } => {
                let (records, results) =
                    controller::change_isr(image, *leader, *broker_epoch, changes, rules)?;
                Ok((records, ControllerResponse::Each { results }))
            }
            Self::ReserveProducerIds { broker } => reserve_producer_ids(image, *broker),
            Self::GrantProducerIds { broker, user } => {
                let (records, block) = controller::grant(image, *broker, user)?;
                Ok((records, ControllerResponse::ProducerIds { block }))
            }
            Self::Elect { partitions, leader, unclean } => {
                let (records, leaders) = controller::elect(image, partitions, *leader, *unclean)?;
                Ok((records, ControllerResponse::Elected { leaders }))
            }
            Self::TakeControl { broker } => {
                let is_known = image.controller() == *broker;
                let changed = ControllerChanged { controller: *broker }.into();
                Ok(done(if is_known { Vec::new() } else { vec![changed] }))
            }
            Self::Rebuild { broker, partitions } => {
                let (records, partitions) = controller::rebuild(image, *broker, partitions)?;
                Ok((records, ControllerResponse::Rebuilding { partitions }))
            }
            Self::ReplaceLost { broker, partitions } => {
                let (records, partitions) = controller::replace_lost(image, *broker, partitions)?;
                Ok((records, ControllerResponse::Rebuilding { partitions }))
            }
            Self::ChooseVoters { brokers, accept_single } => {
                controller::choose_voters(image, brokers, *accept_single).map(done)
            }
            Self::Upgrade { version } => controller::upgrade(image, *version).map(done),
            Self::RemoveBroker { broker, accept_loss } => {
                remove_broker(image, *broker, *accept_loss, rules)
            }
            Self::AlterAccess { lists, validate_only } => {
                let (records, removed) = controller::alter_access(image, lists, random)?;
                Ok((unless(*validate_only, records), ControllerResponse::AccessAltered { removed }))
            }
            Self::MoveReplicas { orders, validate_only } => {
                let (records, changed) = controller::move_replicas(image, orders, rules)?;
                Ok((unless(*validate_only, records), ControllerResponse::Changed { changed }))
            }
            Self::FinishMoves { partitions } => {
                let (records, changed) = controller::finish_moves(image, partitions, rules)?;
                Ok((records, ControllerResponse::Changed { changed }))
            }
            Self::ChangeFactor { change, validate_only } => {
                let records = controller::alter(image, change, FactorChange::ByMoves, rules)?;
                Ok(done(unless(*validate_only, records)))
            }
            Self::RebuildInPlace { broker, partitions } => {
                let (records, partitions) =
                    controller::rebuild_in_place(image, *broker, partitions)?;
                Ok((records, ControllerResponse::Rebuilding { partitions }))
            }
            Self::Drain { broker, is_draining, validate_only } => {
                Ok(done(unless(*validate_only, controller::drain(image, *broker, *is_draining)?)))
            }
            Self::ChangeSettings { edits, validate_only } => {
                let records = controller::change_settings(image, edits, configured)?;
                Ok(done(unless(*validate_only, records)))
            }
            Self::ChangeGroupConfigs { group, changes, validate_only } => {
                let records = controller::change_group_configs(image, group, changes)?;
                Ok(done(unless(*validate_only, records)))
            }
            Self::ReportDefaults { broker, broker_epoch, defaults } => {
                controller::report_defaults(image, *broker, *broker_epoch, defaults).map(done)
            }
            Self::ReportSpaceStops { broker, broker_epoch, stops } => {
                controller::report_space_stops(image, *broker, *broker_epoch, stops).map(done)
            }
            Self::RaiseStarts { raises } => {
                let (records, results) = controller::raise_starts(image, raises);
                Ok((records, ControllerResponse::Each { results }))
            }
            Self::ExtendHeads { extensions } => {
                let (records, results) = controller::extend(image, extensions);
                Ok((records, ControllerResponse::Each { results }))
            }
            Self::BeginCatalog { revision, catalog } => {
                controller::begin_catalog(image, *revision, *catalog).map(done)
            }
            Self::ConfirmCatalog { name } => controller::confirm_catalog(image, *name).map(done),
            Self::AttachStore { order, validate_only } => {
                let (records, attachment) = controller::attach(image, order, rules)?;
                Ok((unless(*validate_only, records), ControllerResponse::Attached { attachment }))
            }
            Self::SuspectObjects { partitions, reads_records } => {
                Ok(done(controller::suspect(image, partitions, *reads_records)))
            }
            Self::RestartUploads { partition } => {
                Ok(done(controller::restart_uploads(image, *partition)))
            }
            Self::OrderErasure { order, validate_only } => {
                let (records, number) = controller::order_erasure(image, order, rules)?;
                Ok((unless(*validate_only, records), ControllerResponse::ErasureOrdered { number }))
            }
            Self::ConfirmErasures { confirmations } => {
                controller::confirm_erasures(image, confirmations).map(done)
            }
            Self::ClearSuspicions { checked } => {
                Ok(done(controller::clear_suspicions(image, checked)))
            }
            Self::ConfirmSchemas { name, copy, leader_epoch } => {
                controller::confirm_schemas(image, *name, *copy, *leader_epoch).map(done)
            }
            Self::ReportStore { broker, problem } => {
                controller::report_store(image, *broker, *problem).map(done)
            }
            Self::PromoteTopics { names } => {
                let mut plan = ControllerPlan::on(image);
                let end_epochs =
                    plan.each(names, |now, name| controller::promote(now, name, rules))?;
                Ok((plan.into_records(), ControllerResponse::Promoted { end_epochs }))
            }
            Self::ElectLeaders { leaders, unclean, pin } => {
                let (records, leaders) = controller::elect_leaders(image, leaders, *unclean, *pin)?;
                Ok((records, ControllerResponse::Elected { leaders }))
            }
        }
    }
}

/// The records of a request, or none if it is only validated.
fn unless(validate_only: bool, records: Vec<MetadataRecord>) -> Vec<MetadataRecord> {
    if validate_only { Vec::new() } else { records }
}

fn create_topics(
    image: &Image,
    rules: &Rules,
    topics: &[NewTopic],
    validate_only: bool,
    random: Random<'_>,
) -> Result<(Vec<MetadataRecord>, ControllerResponse), Refusal> {
    let mut plan = ControllerPlan::on(image);
    let topics = plan.each(topics, |now, topic| {
        let id = TopicId::from_bytes(random().to_be_bytes());
        let (records, mut created) = controller::create(now, topic, id, rules)?;
        if validate_only {
            created.id = TopicId::NONE;
        }
        Ok((records, created))
    })?;
    let records = unless(validate_only, plan.into_records());
    Ok((records, ControllerResponse::TopicsCreated { topics }))
}

fn alter_topics(
    image: &Image,
    rules: &Rules,
    changes: &[TopicChange],
    validate_only: bool,
) -> Result<(Vec<MetadataRecord>, ControllerResponse), Refusal> {
    let mut plan = ControllerPlan::on(image);
    let results = plan.each(changes, |now, change| {
        Ok((controller::alter(now, change, FactorChange::AtOnce, rules)?, ()))
    })?;
    let records = unless(validate_only, plan.into_records());
    Ok((records, ControllerResponse::Each { results }))
}

fn reserve_producer_ids(
    image: &Image,
    broker: BrokerId,
) -> Result<(Vec<MetadataRecord>, ControllerResponse), Refusal> {
    let (mut records, block) = controller::reserve(image, broker)?;
    if planted(Defect::ProducerIdTwice) {
        records.clear();
    }
    Ok((records, ControllerResponse::ProducerIds { block }))
}

fn remove_broker(
    image: &Image,
    broker: BrokerId,
    accept_loss: bool,
    rules: &Rules,
) -> Result<(Vec<MetadataRecord>, ControllerResponse), Refusal> {
    let (records, removal) = controller::remove_broker(image, broker, accept_loss, rules)?;
    Ok((records, ControllerResponse::BrokerRemoved { removal }))
}

/// Messages are sent as opaque bytes: the metadata version in which they are encoded, then the
/// value.
macro_rules! messages {
    ($($name:ident),*) => {$(
        impl $name {
            /// Encodes the message in this metadata version, which the other broker must support.
            pub fn encode(&self, version: u16) -> Bytes {
                let mut writer = Writer::new();
                writer.u16(version);
                writer.set_version(version);
                MetadataField::encode(self, &mut writer);
                writer.into_bytes()
            }

            /// Decodes a message from a broker of this or the previous release.
            pub fn decode(bytes: Bytes) -> Result<Self, DecodeError> {
                let mut reader = Reader::new(bytes);
                let what = concat!("metadata version of a ", stringify!($name));
                let version = reader.u16(what)?;
                if version > METADATA_VERSION {
                    return Err(DecodeError::Value { what, found: i64::from(version) });
                }
                let mut reader = reader.in_version(version);
                let value = MetadataField::decode(&mut reader, stringify!($name))?;
                reader.finish(stringify!($name))?;
                Ok(value)
            }
        }
    )*};
}
messages!(ControllerRequest, ControllerResponse, MetadataPart, MetadataPosition);
