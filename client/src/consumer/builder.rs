//! The builder that sets the options of a consumer and starts it.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{Isolation, PartitionIndex, TimeRange, TopicName};

use super::group_event::GroupEvent;
use super::handle::Consumer;
use super::options::{Assigned, ConsumerOptions, OnCorrupt, OnOutOfRange};
use super::range::{PartitionRange, RangeLookup, await_transactions};
use super::start_at::StartAt;
use crate::client::Client;
use crate::error::{AdminError, ConfigError, ConsumeError};
use crate::record::Partition;

/// Makes a [`Consumer`].
///
/// ```no_run
/// # async fn example(client: thalweg_client::Client) -> Result<(), thalweg_client::ConsumeError> {
/// use thalweg_client::{Offset, StartAt};
///
/// let mut consumer = client
///     .consumer()
///     .topic("events", StartAt::Earliest)
///     .assign([("orders", 0, StartAt::Offset(Offset::new(40)))])
///     .build()
///     .await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
#[must_use = "`build` makes the consumer"]
pub struct ConsumerBuilder {
    client: Client,
    options: ConsumerOptions,
    /// The first invalid option; `build` returns it.
    mistake: Option<ConfigError>,
    /// An option that only a member of a group uses.
    member_option: Option<&'static str>,
    /// An option that only a consumer with a group uses.
    group_option: Option<&'static str>,
    is_standalone: bool,
}

impl Client {
    /// The options of a new consumer.
    pub fn consumer(&self) -> ConsumerBuilder {
        ConsumerBuilder {
            client: self.clone(),
            options: ConsumerOptions::default(),
            mistake: None,
            member_option: None,
            group_option: None,
            is_standalone: false,
        }
    }

    /// Resolves two positions to the offsets of each partition. Each range also names the requested
    /// offsets that cannot be read; [`ConsumerBuilder::ranges`] reads the others.
    ///
    /// A range of time has every record whose timestamp lies in it, wherever that is in the log. An
    /// end at a time needs the right to read the topic.
    ///
    /// ```no_run
    /// # async fn example(client: thalweg_client::Client)
    /// #     -> Result<(), Box<dyn std::error::Error>> {
    /// use thalweg_client::{Isolation, PartitionIndex, StartAt};
    ///
    /// let partitions = [PartitionIndex::new(0)];
    /// let isolation = Isolation::ReadCommitted;
    /// let ranges = client
    ///     .ranges("events", &partitions, StartAt::Earliest, StartAt::Latest, isolation)
    ///     .await?;
    /// if ranges.iter().any(|range| range.held_back().is_some()) {
    ///     println!("an open transaction holds back records");
    /// }
    /// let consumer = client.consumer().ranges(&ranges).build().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn ranges(
        &self,
        topic: &str,
        partitions: &[PartitionIndex],
        from: StartAt,
        until: StartAt,
        isolation: Isolation,
    ) -> Result<Vec<PartitionRange>, AdminError> {
        let topic = &TopicName::new(topic).map_err(ConfigError::from)?;
        let lookup = RangeLookup { router: self.router(), topic, isolation };
        lookup.resolve(partitions, from, until).await
    }

    /// Waits up to `wait_max` for the open transactions that [hold back](PartitionRange::held_back)
    /// offsets of these ranges, and adds the released offsets to them. The ranges do not grow by
    /// records that arrive meanwhile.
    pub async fn await_transactions(
        &self,
        ranges: &mut [PartitionRange],
        wait_max: Duration,
    ) -> Result<(), AdminError> {
        await_transactions(self.router(), ranges, wait_max).await
    }
}

impl ConsumerBuilder {
    /// Reads all partitions of `topic`. Partitions that are added later are read from their first
    /// record.
    pub fn topic(mut self, topic: impl AsRef<str>, start: StartAt) -> Self {
        self.add(topic.as_ref(), None, start);
        self
    }

    /// Reads these partitions.
    pub fn assign<T, P>(mut self, partitions: impl IntoIterator<Item = (T, P, StartAt)>) -> Self
    where
        T: AsRef<str>,
        P: Into<Partition>,
    {
        for (topic, partition, start) in partitions {
            self.add(topic.as_ref(), Some(partition.into().0), start);
        }
        self
    }

    /// Reads the records of these ranges. Use the isolation with which they were resolved.
    pub fn ranges<'a>(mut self, ranges: impl IntoIterator<Item = &'a PartitionRange>) -> Self {
        self.options.assigned.extend(ranges.into_iter().map(|range| Assigned {
            topic: range.topic.clone(),
            partition: Some(range.partition),
            start: range.origin,
            offsets: Some(range.offsets.clone()),
            times: range.times,
        }));
        self
    }

    fn add(&mut self, topic: &str, partition: Option<PartitionIndex>, start: StartAt) {
        match TopicName::new(topic) {
            Ok(topic) => {
                let times = TimeRange::ALL;
                self.options.assigned.push(Assigned {
                    topic,
                    partition,
                    start,
                    offsets: None,
                    times,
                });
            }
            Err(error) => self.mistaken(error.into()),
        }
    }

    fn mistaken(&mut self, mistake: ConfigError) {
        self.mistake.get_or_insert(mistake);
    }

    /// Whether to return the records of open and aborted transactions. With the default,
    /// [`Isolation::ReadCommitted`], a log ends where its oldest open transaction begins, also for
    /// [`StartAt::Latest`] and [`Self::stop_at_end`].
    pub const fn isolation(mut self, isolation: Isolation) -> Self {
        self.options.isolation = isolation;
        self
    }

    /// The rack or zone of this consumer. It then reads each partition from an in-sync replica in
    /// that rack, if there is one, and otherwise from the leader. By default it reads from the
    /// leaders.
    pub fn rack(mut self, rack: impl Into<String>) -> Self {
        self.options.rack = Some(rack.into());
        self
    }

    /// The limit of prefetched data, in bytes as stored; default 64 MiB. One batch may exceed it.
    pub const fn prefetch_bytes_max(mut self, bytes: usize) -> Self {
        self.options.prefetch_bytes_max = bytes;
        self
    }

    /// The maximum size of one fetch response, in bytes; default 16 MiB. A larger first batch is
    /// still returned whole.
    pub const fn fetch_bytes_max(mut self, bytes: usize) -> Self {
        self.options.fetch_bytes_max = bytes;
        self
    }

    /// The maximum size of one partition's data in a fetch response, in bytes; default 2 MiB.
    pub const fn partition_bytes_max(mut self, bytes: usize) -> Self {
        self.options.partition_bytes_max = bytes;
        self
    }

    /// The broker delays its response until this many bytes are available; default 1.
    pub const fn fetch_bytes_min(mut self, bytes: usize) -> Self {
        self.options.fetch_bytes_min = bytes;
        self
    }

    /// The longest that the broker delays a response for [`Self::fetch_bytes_min`]; default 500 ms.
    pub const fn fetch_wait_max(mut self, wait: Duration) -> Self {
        self.options.fetch_wait_max = wait;
        self
    }

    /// The maximum decompressed size of one batch, in bytes; default 128 MiB.
    pub const fn uncompressed_bytes_max(mut self, bytes: usize) -> Self {
        self.options.uncompressed_bytes_max = bytes;
        self
    }

    /// Sets the reaction if the log does not hold the next offset to read. The default is
    /// [`OnOutOfRange::Nearest`] in a group and [`OnOutOfRange::Fail`] without one.
    pub const fn on_out_of_range(mut self, policy: OnOutOfRange) -> Self {
        self.options.on_out_of_range = Some(policy);
        self
    }

    /// Sets the reaction if the log is damaged; default [`OnCorrupt::Fail`].
    pub const fn on_corrupt(mut self, policy: OnCorrupt) -> Self {
        self.options.on_corrupt = policy;
        self
    }

    /// Whether to verify the checksum of each batch; default true.
    pub const fn check_crcs(mut self, check: bool) -> Self {
        self.options.check_crcs = check;
        self
    }

    /// Ends the stream at the log ends as of [`Self::build`]. In a group, it ends when all assigned
    /// partitions have reached the log ends as of their assignment, or if the member gets none.
    ///
    /// Without a group, a start at a time then leaves out all older records, also those that were
    /// written late.
    pub const fn stop_at_end(mut self) -> Self {
        self.options.stop_at_end = true;
        self
    }

    /// Like [`Self::stop_at_end`], but ends each partition before `place` if its log is longer.
    ///
    /// With a time, the consumer returns every older record, wherever that is in the log, and no
    /// other. In a group it also returns the newer records between them, because its commits would
    /// skip those.
    ///
    /// ```no_run
    /// # async fn example(client: thalweg_client::Client)
    /// #     -> Result<(), thalweg_client::ConsumeError> {
    /// use thalweg_client::{StartAt, TimestampMs};
    ///
    /// let [from, until] =
    ///     [1_517_443_200_000, 1_517_529_600_000].map(TimestampMs::new).map(StartAt::Time);
    /// let day = client.consumer().topic("events", from).stop_before(until).build().await?;
    /// # Ok(())
    /// # }
    /// ```
    pub const fn stop_before(mut self, place: StartAt) -> Self {
        self.options.stop_before = place;
        self.stop_at_end()
    }

    /// Checks the options, finds the partitions and their start offsets, and starts to prefetch.
    pub async fn build(self) -> Result<Consumer, ConsumeError> {
        if let Some(mistake) = self.mistake {
            return Err(mistake.into());
        }
        self.options.check()?;
        if let Some((option, reason)) = self.ignored() {
            return Err(ConfigError::Ignored { option, reason }.into());
        }
        Consumer::start(&self.client, self.options).await
    }

    /// The first option that would not do what it seems to say, and the reason.
    fn ignored(&self) -> Option<(&'static str, &'static str)> {
        let group = &self.options.group;
        if group.subscription.is_some() {
            let reason = "a consumer that subscribes is a member of its group";
            return self.is_standalone.then_some(("standalone", reason));
        }
        if let Some(option) = self.member_option {
            return Some((option, "only a member of a group uses it, so call `subscribe`"));
        }
        if group.group.is_none() {
            return self.group_option.map(|option| (option, "it needs a `group`"));
        }
        let has_topic = self.options.assigned.iter().any(|assigned| assigned.partition.is_none());
        let reason = "with `topic`, each instance reads every record. Call `subscribe` to share them, or `standalone` to read them all";
        (has_topic && group.auto_commit.is_some() && !self.is_standalone)
            .then_some(("group", reason))
    }
}

/// Options for reading in a group.
impl ConsumerBuilder {
    /// The group that commits offsets. With [`Self::subscribe`], the consumer is a member and the
    /// broker assigns its partitions. With [`Self::assign`], it is [standalone](Self::standalone).
    pub fn group(mut self, name: impl Into<String>) -> Self {
        self.options.group.group = Some(name.into());
        self
    }

    /// Reads exactly the partitions of [`Self::topic`] and [`Self::assign`], and commits to the
    /// group without being a member. It starts at the group's committed offsets, or where none is
    /// committed, at the given start. Two such consumers each read every record.
    ///
    /// A whole topic with automatic commits needs this call, because it looks like a subscription.
    pub const fn standalone(mut self) -> Self {
        self.group_option = Some("standalone");
        self.is_standalone = true;
        self
    }

    /// Subscribes to topics, whose partitions are shared by the members of the group. The topics
    /// need not exist yet, except with [`Self::stop_at_end`]. Repeated calls add topics.
    pub fn subscribe<T: AsRef<str>>(mut self, topics: impl IntoIterator<Item = T>) -> Self {
        for topic in topics {
            match TopicName::new(topic.as_ref()) {
                Ok(topic) => {
                    let wanted = self.options.group.subscription.get_or_insert_default();
                    if !wanted.names.contains(&topic) {
                        wanted.names.push(topic);
                    }
                }
                Err(error) => self.mistaken(error.into()),
            }
        }
        self.options.group.subscription.get_or_insert_default();
        self
    }

    /// Subscribes to all topics whose whole name matches this regular expression, including topics
    /// that are created later.
    pub fn subscribe_pattern(mut self, pattern: impl Into<String>) -> Self {
        let wanted = self.options.group.subscription.get_or_insert_default();
        wanted.pattern = Some(pattern.into());
        self
    }

    /// Where to start in a subscribed partition without a committed offset. The default is
    /// [`StartAt::Earliest`], so that no record is missed. With [`StartAt::Committed`], a missing
    /// offset is an error.
    ///
    /// With [`StartAt::Latest`], partitions and topics that are created after this consumer was
    /// built are still read from their first record. The start offset is committed at once (unless
    /// commits are manual), so that the partition's next owner does not start at a later log end.
    pub const fn start_at(mut self, start: StartAt) -> Self {
        self.member_option = Some("start_at");
        self.options.group.start = start;
        self
    }

    /// A name that the member keeps across restarts (static membership). If it returns within its
    /// session timeout after closing, it gets its partitions back without a rebalance. Each member
    /// needs its own name.
    pub fn instance(mut self, name: impl Into<String>) -> Self {
        self.member_option = Some("instance");
        self.options.group.instance = Some(name.into());
        self
    }

    /// The strategy that distributes partitions: `sticky` (default; balanced, with as few moves as
    /// possible) or `range`.
    pub fn assignor(mut self, name: impl Into<String>) -> Self {
        self.member_option = Some("assignor");
        self.options.group.assignor = Some(name.into());
        self
    }

    /// The time after which the coordinator removes a member that sends no heartbeats; default 10
    /// s. Heartbeats come from a separate task, so slow processing of a record does not delay them.
    pub const fn session_timeout(mut self, timeout: Duration) -> Self {
        self.member_option = Some("session_timeout");
        self.options.group.session_timeout = timeout;
        self
    }

    /// The time that the application has to finish its work on partitions that move to another
    /// member, or at the stop of [`Consumer::process`]; default 30 s. After that they move anyway,
    /// and records whose offsets were not committed are read again.
    pub const fn drain_timeout(mut self, timeout: Duration) -> Self {
        self.options.group.drain_timeout = timeout;
        self
    }

    /// The interval of automatic commits; default 5 s. They stop at the first unfinished record, so
    /// each record is processed at least once. A record is finished when its handler has succeeded,
    /// when its [`Work`](crate::Work) is finished, or else at the next call of [`Consumer::next`].
    /// Offsets are also committed when partitions are released and when the consumer is closed or
    /// dropped.
    pub const fn auto_commit(mut self, interval: Duration) -> Self {
        self.group_option = Some("auto_commit");
        self.options.group.auto_commit = Some(interval);
        self
    }

    /// Disables automatic commits. The application calls
    /// [`Consumer::commit`] and related methods, or stores offsets
    /// elsewhere.
    pub const fn manual_commit(mut self) -> Self {
        self.options.group.auto_commit = None;
        self
    }

    /// The longest time between two calls of the application; default 5 min. After that, its member
    /// leaves the group until the next call, and [`GroupEvent::PollOverdue`] reports it.
    pub const fn max_poll_interval(mut self, interval: Duration) -> Self {
        self.member_option = Some("max_poll_interval");
        self.options.group.max_poll_interval = interval;
        self
    }

    /// The time limit for closing; default 5 s. The last commit may take three quarters of it; then
    /// the member leaves even without a response. Before that, closing waits for open
    /// [`Work`](crate::Work) for at most the same time.
    pub const fn close_timeout(mut self, timeout: Duration) -> Self {
        self.group_option = Some("close_timeout");
        self.options.group.close_timeout = timeout;
        self
    }

    /// Calls `listener` for each event as soon as it happens, from the group's worker task: it must
    /// not block. [`Consumer::next_event`] returns the same events in
    /// order with the records.
    pub fn on_group_event(
        mut self,
        listener: impl Fn(&GroupEvent) + Send + Sync + 'static,
    ) -> Self {
        self.options.group.listener = Some(Arc::new(listener));
        self
    }
}
