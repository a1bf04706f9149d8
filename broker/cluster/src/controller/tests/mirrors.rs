//! The settings of mirrors, the leader epochs of their partitions, and their promotion.

use thalweg_config::MirrorState;
use thalweg_harness::assert_caught;
use thalweg_protocol::mirror::{
    MIRROR_END_EPOCH, MIRROR_FIRST_EPOCH, MIRROR_SETTINGS, MIRROR_SOURCE,
};
use thalweg_protocol::{ErrorCode, TimestampMs};
use thalweg_safeguards::defects::Defect;

use super::topics::{alter, change};
use super::*;
use crate::controller::{TopicChange, plan_new_cluster, recover};
use crate::{AttachOrder, Catalog, CatalogName, KnownCatalog};

pub(super) const MIRROR: [(&str, &str); 2] = [(MIRROR_SOURCE, "a/b"), (MIRROR_FIRST_EPOCH, "1000")];

impl ControllerCluster {
    pub(super) fn try_create(&mut self, configs: &[(&str, &str)]) -> Result<(), ErrorCode> {
        let configs = configs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        let topics = vec![NewTopic { configs: configs.collect(), ..new_topic("t", 1, 1) }];
        match self.submit(&ControllerRequest::CreateTopics { topics, validate_only: false }) {
            Ok(ControllerResponse::TopicsCreated { mut topics }) => {
                topics.remove(0).map(drop).map_err(|it| it.code())
            }
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn promote(&mut self, name: &str) -> Result<i32, ErrorCode> {
        match self.submit(&ControllerRequest::PromoteTopics { names: vec![name.to_owned()] }) {
            Ok(ControllerResponse::Promoted { mut end_epochs }) => {
                end_epochs.remove(0).map(LeaderEpoch::get).map_err(|it| it.code())
            }
            other => panic!("{other:?}"),
        }
    }

    fn mirror_state(&self) -> MirrorState {
        self.image.topic_named("t").unwrap().mirror().state
    }

    fn leader_epochs(&self) -> Vec<i32> {
        self.image
            .topic_named("t")
            .unwrap()
            .partitions
            .iter()
            .map(|it| it.leader_epoch.get())
            .collect()
    }
}

fn grow(cluster: &mut ControllerCluster, partitions: i32) {
    alter(cluster, change(Some(partitions), &[])).unwrap();
}

#[test]
fn new_mirror_has_exactly_source_and_first_epoch() {
    let mut cluster = ControllerCluster::of(1);
    let [source, first] = MIRROR;
    let end = (MIRROR_END_EPOCH, "1001");
    let negative = (MIRROR_FIRST_EPOCH, "-1");
    let highest = (MIRROR_FIRST_EPOCH, "2147483647");
    for configs in [
        &[source][..],
        &[first],
        &[end],
        &[source, first, end],
        &[source, negative],
        &[source, highest],
    ] {
        assert_eq!(cluster.try_create(configs), Err(ErrorCode::InvalidConfig), "{configs:?}");
    }
}

#[test]
fn no_request_changes_the_settings_of_a_mirror() {
    for configs in [&MIRROR[..], &[]] {
        let mut cluster = ControllerCluster::with_partition(configs);
        for setting in MIRROR_SETTINGS {
            let refusal = alter(&mut cluster, change(None, &[(setting, Some("7"))])).unwrap_err();
            assert!(refusal.to_string().contains("cannot be changed"), "{refusal}");
        }
    }
    let mut cluster = ControllerCluster::with_partition(&MIRROR);
    assert!(alter(&mut cluster, change(None, &[(MIRROR_SOURCE, None)])).is_err());
    alter(&mut cluster, change(None, &[(MIRROR_SOURCE, Some("a/b"))])).unwrap();
}

#[test]
fn replaced_settings_keep_the_mirror_unless_defective() {
    assert_caught(&[(Defect::AlterDropsMirror, "the mirror has ended")], |_| {
        let mut cluster = ControllerCluster::with_partition(&MIRROR);
        let replacement = change(None, &[("retention.ms", Some("5"))]);
        alter(&mut cluster, TopicChange { replaces_configs: true, ..replacement }).unwrap();
        assert_eq!(cluster.mirror_state(), MirrorState::Mirror, "the mirror has ended");
    });
}

#[test]
fn promotion_starts_one_epoch_above_all_others() {
    let mut cluster = ControllerCluster::with_partition(&MIRROR);
    cluster.fence(2);
    grow(&mut cluster, 2);
    assert_eq!(cluster.leader_epochs(), [1001, 1000]);
    assert_eq!(cluster.promote("t"), Ok(1002));
    let index = cluster.image.index();
    assert_eq!((cluster.promote("t"), cluster.image.index()), (Ok(1002), index));
    grow(&mut cluster, 3);
    cluster.image = restored(&cluster.image);
    assert_eq!(cluster.leader_epochs(), [1002; 3]);
    assert_eq!(cluster.mirror_state(), MirrorState::Promoted { end_epoch: LeaderEpoch::new(1002) });
}

#[test]
fn only_mirrors_are_promoted() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    assert_eq!(cluster.promote("t"), Err(ErrorCode::NotMirror));
    assert_eq!(cluster.promote("u"), Err(ErrorCode::UnknownTopic));
}

/// The lost metadata had the promotion, and so has the catalog.
#[test]
fn attached_store_tells_whether_a_topic_is_a_mirror() {
    for is_promoted in [false, true] {
        let mut cluster = ControllerCluster::of(1);
        cluster.rules.has_store = true;
        cluster.try_create(&[MIRROR[0], MIRROR[1], ("remote.storage.enable", "true")]).unwrap();
        cluster.assign(1, &[0]);
        assert!(cluster.raise_start(1000, 0));
        let old = cluster.image.clone();
        if is_promoted {
            cluster.promote("t").unwrap();
        }
        let state = cluster.mirror_state();
        let name = CatalogName { number: 1, random: 9 };
        let catalog = Catalog::of(&cluster.image, KnownCatalog { name, time: TimestampMs::new(5) });
        cluster.image = old;
        cluster.apply_records(&recover(&cluster.image, id(1)).unwrap());
        assert_eq!(cluster.promote("t"), Err(ErrorCode::InvalidConfig), "the store is awaited");
        let order = AttachOrder {
            newest: Some((name, catalog.encode())),
            take_over: true,
            ..AttachOrder::default()
        };
        cluster.submit(&ControllerRequest::AttachStore { order, validate_only: false }).unwrap();
        assert_eq!(cluster.mirror_state(), state);
    }
}

/// Only the lost metadata had the tiering, so the topic does not await the store.
#[test]
fn only_a_catalog_of_another_cluster_undoes_a_promotion() {
    for is_same_cluster in [true, false] {
        let mut cluster = ControllerCluster::of(1);
        cluster.rules.has_store = true;
        cluster.try_create(&MIRROR).unwrap();
        cluster.assign(1, &[0]);
        let old = cluster.image.clone();
        alter(&mut cluster, change(None, &[("remote.storage.enable", Some("true"))])).unwrap();
        let name = CatalogName { number: 1, random: 9 };
        let catalog = Catalog::of(&cluster.image, KnownCatalog { name, time: TimestampMs::new(5) });
        if is_same_cluster {
            cluster.image = old;
            cluster.apply_records(&recover(&cluster.image, id(1)).unwrap());
        } else {
            let copy = plan_new_cluster(&old, id(1), ClusterId::from_bytes([9; 16])).unwrap();
            cluster.image = Image::default().with_entry(old.index(), old.term(), &copy).unwrap();
        }
        let end_epoch = LeaderEpoch::new(cluster.promote("t").unwrap());
        let order = AttachOrder {
            newest: Some((name, catalog.encode())),
            take_over: true,
            ..AttachOrder::default()
        };
        cluster.submit(&ControllerRequest::AttachStore { order, validate_only: false }).unwrap();
        let promoted = MirrorState::Promoted { end_epoch };
        let expected = if is_same_cluster { promoted } else { MirrorState::Mirror };
        assert_eq!(cluster.mirror_state(), expected);
        let topic = cluster.image.topic_named("t").unwrap();
        assert!(topic.is_tiered(), "{topic:?}");
        assert_eq!(topic.configs.contains_key(MIRROR_SOURCE), !is_same_cluster, "{topic:?}");
    }
}
