//! The settings of the cluster, and their values in a new cluster.

use std::time::Duration;

use thalweg_protocol::{BrokerId, ErrorCode};

use super::{ControllerCluster, id, registration, restored};
use crate::controller::Refusal;
use crate::metadata::cluster_settings::{Balance, ClusterSettings, SettingEdit};
use crate::request::ControllerRequest;

const CLUSTER: BrokerId = BrokerId::NONE;
const FOLLOWER_RATE: &str = "follower.replication.throttled.rate";

fn set(
    cluster: &mut ControllerCluster,
    edits: &[(BrokerId, &str, Option<&str>)],
) -> Result<(), Refusal> {
    let edit = |&(broker, name, value): &(BrokerId, &str, Option<&str>)| SettingEdit {
        broker,
        name: name.to_owned(),
        value: value.map(str::to_owned),
    };
    let edits = edits.iter().map(edit).collect();
    cluster.submit(&ControllerRequest::ChangeSettings { edits, validate_only: false }).map(drop)
}

#[test]
fn settings_are_set_and_reset() {
    let mut cluster = ControllerCluster::of(1);
    let values = [
        ("balance", "off"),
        ("heal_after_ms", "2s"),
        ("replica_catch_up_bytes_per_second_max", "1KiB"),
    ];
    set(&mut cluster, &values.map(|(name, value)| (CLUSTER, name, Some(value)))).unwrap();
    let settings = cluster.image.settings();
    assert_eq!(
        (settings.balance(), settings.heal_after(), settings.catch_up_rate()),
        (Balance::Off, Duration::from_secs(2), Some(1_024))
    );
    assert_eq!(settings.in_force(), values.map(|(name, value)| (name, Some(value.to_owned()))));
    assert_eq!(restored(&cluster.image), cluster.image);
    set(&mut cluster, &values.map(|(name, _)| (CLUSTER, name, None))).unwrap();
    assert_eq!(*cluster.image.settings(), ClusterSettings::default());
}

#[test]
fn one_invalid_setting_refuses_all() {
    let mut cluster = ControllerCluster::of(1);
    for (edit, expected) in [
        ((CLUSTER, "balance", Some("yes")), "expected on, heal or off, not \"yes\""),
        ((CLUSTER, "balance\n", None), "\"balance\\n\": the settings are balance,"),
        ((CLUSTER, "heal_after_ms", Some("-1")), "expected a time"),
        ((CLUSTER, "heal_after_ms", Some("999d")), "at most"),
        ((CLUSTER, FOLLOWER_RATE, None), "named twice"),
        ((id(1), FOLLOWER_RATE, Some("fast")), "expected a number of bytes"),
        ((id(1), "balance", Some("on")), "applies to the whole cluster"),
    ] {
        let refusal = set(&mut cluster, &[(CLUSTER, FOLLOWER_RATE, Some("1")), edit]).unwrap_err();
        assert!(refusal.to_string().contains(expected), "{refusal}");
        assert_eq!(refusal.code(), ErrorCode::InvalidConfig);
    }
    assert_eq!(*cluster.image.settings(), ClusterSettings::default());
}

#[test]
fn throttle_of_a_broker_ends_with_the_broker() {
    let mut cluster = ControllerCluster::of(2);
    let rates = [(CLUSTER, FOLLOWER_RATE, Some("10")), (id(2), FOLLOWER_RATE, Some("20"))];
    set(&mut cluster, &rates).unwrap();
    assert_eq!([1, 2].map(|it| cluster.image.settings().move_rate(id(it))), [Some(10), Some(20)]);
    cluster.fence(2);
    cluster.submit(&ControllerRequest::RemoveBroker { broker: id(2), accept_loss: false }).unwrap();
    assert_eq!(cluster.image.settings().stored(id(2)).count(), 0);
    assert_eq!(set(&mut cluster, &rates), Err(Refusal::UnknownBroker { broker: id(2) }));
    assert_eq!(set(&mut cluster, &[(id(2), FOLLOWER_RATE, None)]), Ok(()));
}

#[test]
fn new_cluster_has_the_configured_balance() {
    for balance in [Balance::On, Balance::Off] {
        let mut cluster = ControllerCluster::of(0);
        cluster.rules.balance_first = balance;
        cluster.register(registration(1));
        assert_eq!(cluster.image.settings().balance(), balance);
    }
}
