//! Settings for consumer groups, their committed offsets, and transactions.

use thalweg_units::Millis;

use super::setting::{Allowed, Raw, Value, settings};

settings! {
    /// Consumer groups and their committed offsets.
    pub struct GroupsConfig in "groups" {
        /// Partitions of the internal topic `__consumer_offsets`, over which groups are spread.
        /// Used when the topic is created with the first group; it cannot be changed afterwards.
        offsets_partitions: u32 = 50, Allowed::Count(1, 10_000);
        /// The time without a heartbeat after which a member is removed from its group, unless its
        /// client chooses another.
        session_timeout_ms: Millis = Millis::seconds(10),
            Allowed::Time(Millis::new(100), Millis::hours(1));
        /// The shortest session timeout that a client may choose.
        session_timeout_ms_min: Millis = Millis::seconds(1),
            Allowed::Time(Millis::new(100), Millis::hours(1));
        /// The longest session timeout that a client may choose.
        session_timeout_ms_max: Millis = Millis::minutes(30),
            Allowed::Time(Millis::new(100), Millis::hours(24));
        /// The shortest session timeout that a member of a classic group may choose.
        classic_session_timeout_ms_min: Millis = Millis::seconds(6),
            Allowed::Time(Millis::new(100), Millis::hours(1));
        /// The time without a heartbeat after which a Kafka consumer with `group.protocol=consumer`
        /// is removed from its group. These clients cannot choose another.
        consumer_session_timeout_ms: Millis = Millis::seconds(45),
            Allowed::Time(Millis::new(100), Millis::hours(1));
        /// How long the first rebalance of a classic group waits for more members. Each new one
        /// extends it.
        initial_delay_ms: Millis = Millis::seconds(3),
            Allowed::Time(Millis::new(0), Millis::minutes(5));
        /// How often members send heartbeats. Partitions move only with heartbeats.
        heartbeat_interval_ms: Millis = Millis::new(500),
            Allowed::Time(Millis::new(10), Millis::minutes(10));
        /// The time after which a member that has not released a revoked partition is removed from
        /// its group, unless its client chooses another.
        drain_timeout_ms: Millis = Millis::minutes(1),
            Allowed::Time(Millis::new(100), Millis::hours(1));
        /// The longest drain timeout that a client may choose.
        drain_timeout_ms_max: Millis = Millis::minutes(30),
            Allowed::Time(Millis::new(100), Millis::hours(24));
        /// Members of one group.
        members_max: u32 = 2_000, Allowed::Count(1, 100_000);
        /// Members of all groups that one broker coordinates.
        members_all_max: u32 = 50_000, Allowed::Count(1, 10_000_000);
        /// Groups that one broker coordinates. Beyond this number, users with few groups still get
        /// a share, up to twice the number in all. Then a new group replaces an unused one: the
        /// oldest that has run only once, or else the oldest that has been unused for a week.
        groups_max: u32 = 20_000, Allowed::Count(1, 10_000_000);
        /// The longest commit metadata, in bytes.
        metadata_bytes_max: u32 = 4_096, Allowed::Count(0, 32_768);
        /// How long the offsets of a group are kept after its last member has left, or after its
        /// members have stopped reading their topic. With "never", offsets last as long as their
        /// topic.
        offsets_retention_ms: Option<Millis> = None,
            Allowed::Time(Millis::new(1), Millis::hours(24 * 365 * 100));
        /// Retention times of single groups, each GROUP=TIME. A name that ends in * means all
        /// groups that begin so; the first match counts.
        offsets_retention_overrides: Vec<GroupRetention> = Vec::new(),
            Allowed::Form("a list such as \"audit=90d\" or \"console-*=1h\"");
        /// How often the broker looks for expired offsets.
        cleanup_interval_ms: Millis = Millis::minutes(1),
            Allowed::Time(Millis::new(10), Millis::hours(24));
        /// Whether to go on with groups although a part of `__consumer_offsets` is damaged or
        /// missing. Offsets that were committed there are lost: a group resumes at its previous
        /// commit, or as if it had none. Otherwise the groups of that partition cannot be used. One
        /// start with this setting is enough: the broker replaces the lost part.
        skip_damage: bool = false, Allowed::Form("true or false");
        /// The jobs that each of Kafka's share consumers may always hold at this broker. It gets
        /// more as it finishes them in time. With at least `max.poll.records`, the first poll is
        /// full, as on Kafka, but slow jobs may outlast their locks and run again.
        share_window_min: u32 = 1, Allowed::Count(1, 1_000_000);
        /// How often the lag of groups is updated for the metrics. A group that has had no member
        /// and no commit for a minute is updated once a minute, or after twelve intervals if that
        /// is sooner.
        lag_interval_ms: Millis = Millis::seconds(5),
            Allowed::Time(Millis::new(10), Millis::hours(1));
    }
}

impl Value for bool {
    fn read(raw: &Raw) -> Option<Self> {
        raw.bool()
    }

    fn format_value(&self) -> String {
        self.to_string()
    }
}

/// The retention time for the offsets of one group, or of all groups with a prefix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupRetention {
    /// The group's name, or a prefix followed by `*`.
    pub group: String,
    pub time: Millis,
}

impl Value for Vec<GroupRetention> {
    fn read(raw: &Raw) -> Option<Self> {
        let one = |item: &Raw| {
            let (group, time) = item.text()?.rsplit_once('=')?;
            let time: Millis = time.trim().parse().ok()?;
            let group = group.trim().to_owned();
            (!group.is_empty() && time.ms() > 0).then_some(GroupRetention { group, time })
        };
        raw.list()?.iter().map(one).collect()
    }

    fn format_value(&self) -> String {
        let items: Vec<String> =
            self.iter().map(|one| format!("{:?}", format!("{}={}", one.group, one.time))).collect();
        format!("[{}]", items.join(", "))
    }
}

settings! {
    /// Transactions and the ids of their producers.
    pub struct TransactionsConfig in "transactions" {
        /// The longest timeout that a producer may choose for its transactions. An open transaction
        /// holds back the readers of its partitions for at most this long.
        timeout_ms_max: Millis = Millis::hours(1), Allowed::Time(Millis::new(1), Millis::hours(24 * 24));
        /// How long a transactional id is kept after its last transaction.
        id_expiration_ms: Millis = Millis::hours(7 * 24), Allowed::Time(Millis::new(1), Millis::hours(24 * 365));
        /// Transactional ids that one broker coordinates. At the limit, the ids that are idle
        /// longest expire early. If none is old enough, a new id has to retry. Users with few ids
        /// still get a share, up to twice the number in all.
        ids_max: u32 = 200_000, Allowed::Count(1, 10_000_000);
        /// How long a transactional id is kept after its last transaction even at `ids_max`. For
        /// this long, a Flink job that has restarted gets a true answer when it repeats a commit.
        id_idle_ms_min: Millis = Millis::minutes(15),
            Allowed::Time(Millis::new(1), Millis::hours(24 * 365));
        /// Partitions and groups of one transaction.
        participants_max: u32 = 10_000, Allowed::Count(1, 20_000);
        /// How often the broker looks for orphans, which are open transactions that no coordinator
        /// knows, and aborts them.
        orphan_check_interval_ms: Millis = Millis::minutes(1), Allowed::Time(Millis::new(10), Millis::hours(24));
    }
}
