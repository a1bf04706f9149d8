//! The methods of the consumer's builder for reading in a group.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::TopicName;

use super::event::GroupEvent;
use crate::consumer::builder::ConsumerBuilder;
use crate::consumer::start_at::StartAt;

/// Options for reading in a group.
impl ConsumerBuilder {
    /// The group that commits offsets. With [`Self::subscribe`], the consumer is a member and the
    /// broker assigns its partitions. With [`Self::topic`] or [`Self::assign`], it reads exactly
    /// those and commits without being a member; it starts at the group's committed offsets, or
    /// where none is committed, at the given start.
    pub fn group(mut self, name: impl Into<String>) -> Self {
        self.options.group.group = Some(name.into());
        self
    }

    /// Subscribes to topics, whose partitions are shared by the members of the group. The topics
    /// need not exist yet. Repeated calls add topics.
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
        self.options.group.start = start;
        self
    }

    /// A name that the member keeps across restarts (static membership). If it returns within its
    /// session timeout after closing, it gets its partitions back without a rebalance. Each member
    /// needs its own name.
    pub fn instance(mut self, name: impl Into<String>) -> Self {
        self.options.group.instance = Some(name.into());
        self
    }

    /// The strategy that distributes partitions: `sticky` (default; balanced, with as few moves as
    /// possible) or `range`.
    pub fn assignor(mut self, name: impl Into<String>) -> Self {
        self.options.group.assignor = Some(name.into());
        self
    }

    /// The time after which the coordinator removes a member that sends no heartbeats; default 10
    /// s. Heartbeats come from a separate task, so slow processing of a record does not delay them.
    pub const fn session_timeout(mut self, timeout: Duration) -> Self {
        self.options.group.session_timeout = timeout;
        self
    }

    /// The time that the application has to finish its work on partitions that move to another
    /// member; default 30 s. After that they move anyway, and records whose offsets were not
    /// committed are read again.
    pub const fn drain_timeout(mut self, timeout: Duration) -> Self {
        self.options.group.drain_timeout = timeout;
        self
    }

    /// The interval of automatic commits; default 5 s. They cover records that were returned **and
    /// followed by the next call**, so each record is processed at least once. Offsets are also
    /// committed when partitions are released and when the consumer is closed or dropped.
    pub const fn auto_commit(mut self, interval: Duration) -> Self {
        self.options.group.auto_commit = Some(interval);
        self
    }

    /// Disables automatic commits. The application calls
    /// [`Consumer::commit`](crate::Consumer::commit) and related methods, or stores offsets
    /// elsewhere.
    pub const fn manual_commit(mut self) -> Self {
        self.options.group.auto_commit = None;
        self
    }

    /// The longest time between two calls of the application; default 5 min. After that, its member
    /// leaves the group until the next call, and [`GroupEvent::PollOverdue`] reports it.
    pub const fn max_poll_interval(mut self, interval: Duration) -> Self {
        self.options.group.max_poll_interval = interval;
        self
    }

    /// The time limit for closing; default 5 s. The last commit may take three quarters of it; then
    /// the member leaves even without a response.
    pub const fn close_timeout(mut self, timeout: Duration) -> Self {
        self.options.group.close_timeout = timeout;
        self
    }

    /// Calls `listener` for each event as soon as it happens, from the group's worker task: it must
    /// not block. [`Consumer::next_event`](crate::Consumer::next_event) returns the same events in
    /// order with the records.
    pub fn on_group_event(
        mut self,
        listener: impl Fn(&GroupEvent) + Send + Sync + 'static,
    ) -> Self {
        self.options.group.listener = Some(Arc::new(listener));
        self
    }
}
