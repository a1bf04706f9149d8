//! The group options of a consumer.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::TopicName;

use super::group_event::GroupEvent;
use super::start_at::StartAt;
use crate::config::{duration, in_range};
use crate::error::ConfigError;

/// A callback for group events.
type Listener = Arc<dyn Fn(&GroupEvent) + Send + Sync>;

/// Options of the group and of this member.
#[derive(Clone)]
pub(crate) struct GroupOptions {
    pub(crate) group: Option<String>,
    /// `None` when the consumer commits to a group without being a member.
    pub(crate) subscription: Option<Subscription>,
    pub(crate) start: StartAt,
    pub(crate) instance: Option<String>,
    pub(crate) assignor: Option<String>,
    pub(crate) session_timeout: Duration,
    pub(crate) drain_timeout: Duration,
    /// `None` for manual commits.
    pub(crate) auto_commit: Option<Duration>,
    pub(crate) max_poll_interval: Duration,
    pub(crate) close_timeout: Duration,
    pub(crate) listener: Option<Listener>,
}

/// The topics that a member subscribes to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Subscription {
    pub(crate) names: Vec<TopicName>,
    pub(crate) pattern: Option<String>,
}

impl Default for GroupOptions {
    fn default() -> Self {
        Self {
            group: None,
            subscription: None,
            start: StartAt::Earliest,
            instance: None,
            assignor: None,
            session_timeout: Duration::from_secs(10),
            drain_timeout: Duration::from_secs(30),
            auto_commit: Some(Duration::from_secs(5)),
            max_poll_interval: Duration::from_mins(5),
            close_timeout: Duration::from_secs(5),
            listener: None,
        }
    }
}

impl fmt::Debug for GroupOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GroupOptions")
            .field("group", &self.group)
            .field("subscription", &self.subscription)
            .field("start", &self.start)
            .field("instance", &self.instance)
            .field("session_timeout", &self.session_timeout)
            .field("auto_commit", &self.auto_commit)
            .finish_non_exhaustive()
    }
}

impl GroupOptions {
    /// Calls the listener at once. The handle returns the event later, in order with the records.
    pub(crate) fn notify(&self, event: &GroupEvent) {
        tracing::debug!(group = self.group.as_deref().unwrap_or_default(), ?event, "group event");
        if let Some(listener) = &self.listener {
            listener(event);
        }
    }

    pub(crate) fn check(&self, assigns: bool) -> Result<(), ConfigError> {
        match (&self.group, &self.subscription) {
            (None, Some(_)) => return Err(ConfigError::NoGroup),
            (Some(_), Some(_)) if assigns => return Err(ConfigError::SubscribedAndAssigned),
            (Some(group), _) => {
                in_range("group (bytes of its name)", wide(group.len()), 1, 32_767)?;
            }
            (None, None) => {}
        }
        if let Some(wanted) = &self.subscription
            && wanted.names.is_empty()
            && wanted.pattern.is_none()
        {
            return Err(ConfigError::NothingAssigned);
        }
        duration("session_timeout", self.session_timeout, 1)?;
        duration("drain_timeout", self.drain_timeout, 0)?;
        duration("close_timeout", self.close_timeout, 1)?;
        match self.auto_commit {
            Some(interval) => duration("auto_commit", interval, 1),
            None => Ok(()),
        }
    }
}

fn wide(bytes: usize) -> u64 {
    u64::try_from(bytes).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subscription_needs_group_and_no_assignment() {
        let mut options =
            GroupOptions { subscription: Some(Subscription::default()), ..Default::default() };
        assert_eq!(options.check(false), Err(ConfigError::NoGroup));
        options.group = Some("g".to_owned());
        assert_eq!(options.check(false), Err(ConfigError::NothingAssigned));
        options.subscription =
            Some(Subscription { pattern: Some("a.*".to_owned()), names: Vec::new() });
        assert_eq!(options.check(false), Ok(()));
        assert_eq!(options.check(true), Err(ConfigError::SubscribedAndAssigned));
        options.group = Some(String::new());
        assert!(matches!(options.check(false), Err(ConfigError::OutOfRange { .. })));
    }
}
