//! The state of a broker in the words that `cluster status`, `top` and the console share.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{DescribedBroker, DescribedDirectory};
use thalweg_problems::{Problem, ProblemKind};

use crate::values;

/// The state of a broker, from the metadata and from whether the broker answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BrokerState {
    Online,
    /// It has returned with an older copy of a disk, and copies the missing records.
    Restoring,
    /// It hands over its duties, and still answers.
    Stopping,
    /// It answers, but has no contact with the controller or is still opening its logs.
    Fenced,
    /// It runs, but other brokers take over its duties, for this reason.
    Sick(String),
    /// It does not answer, although the metadata shows nothing wrong.
    Silent,
    /// It has stopped, crashed or is cut off, for this time if that is known.
    Down(Option<Duration>),
}

impl BrokerState {
    pub fn of(broker: &DescribedBroker, answers: bool) -> Self {
        let is_fenced = broker.is_fenced || broker.state == "fenced";
        let is_stopping = broker.state == "stopping";
        match cause_of_sickness(broker) {
            _ if !answers && (is_fenced || is_stopping) => {
                Self::Down(broker.fenced_ms.map(Duration::from_millis))
            }
            _ if is_stopping => Self::Stopping,
            Some(cause) => Self::Sick(cause),
            None if !answers => Self::Silent,
            None if is_fenced => Self::Fenced,
            None if broker.state == "restoring" => Self::Restoring,
            None => Self::Online,
        }
    }

    /// One word, for programs.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Online => "online",
            Self::Restoring => "restoring",
            Self::Stopping => "stopping",
            Self::Fenced => "fenced",
            Self::Sick(_) => "sick",
            Self::Silent => "silent",
            Self::Down(_) => "down",
        }
    }

    /// The entry in the list of problems, unless the broker is online.
    pub fn problem(&self, broker: &DescribedBroker) -> Option<Problem> {
        let DescribedBroker { id, host, port, .. } = broker;
        let new = |kind, state: &str| Problem::new(kind, format!("broker {id} {state}"));
        let problem = match self {
            Self::Online => return None,
            Self::Down(_) => new(ProblemKind::BrokerDown, &format!("is {self}")),
            // The first directory has the metadata, so its failure fences the whole broker.
            Self::Fenced => match offline_directories(broker) {
                Some(offline) => new(
                    ProblemKind::BrokerDown,
                    &format!("is fenced, and has a log directory that is unusable: {offline}"),
                )
                .with_remedy("repair or replace the disk, and restart the broker"),
                None => new(ProblemKind::BrokerDown, "is fenced, and leads no partition").with_remedy(
                    "it may still be opening its logs; if this lasts, check its log and its network to the controller",
                ),
            },
            Self::Stopping => new(ProblemKind::BrokerStopping, "is stopping"),
            Self::Silent => {
                new(ProblemKind::BrokerSilent, &format!("does not answer at {host}:{port}"))
            }
            Self::Sick(cause) if full_directories(broker).next().is_some() => {
                new(ProblemKind::BrokerSick, &format!("is sick: {cause}")).with_remedy(
                    "add a disk, or free space, for example with a shorter retention or `thalweg \
                     topic delete-records`; `thalweg cluster disks` shows the topics by size and growth",
                )
            }
            Self::Sick(cause) => new(ProblemKind::BrokerSick, &format!("is sick: {cause}")),
            Self::Restoring => new(
                ProblemKind::BrokerRestoring,
                "came back with an older copy of a disk (a restored snapshot or a cloned machine)",
            ),
        };
        Some(problem.of_broker(*id))
    }

    /// The reason why the broker is sick.
    fn cause(&self) -> Option<&str> {
        if let Self::Sick(cause) = self { Some(cause) } else { None }
    }
}

impl fmt::Display for BrokerState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Down(Some(time)) => write!(f, "down for {}", values::age(*time)),
            Self::Silent => f.write_str("no answer"),
            _ => f.write_str(self.name()),
        }
    }
}

/// The fields about a broker's state in JSON.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ShownState {
    /// `online`, `sick`, `down`, `silent`, `fenced`, `stopping` or `restoring`.
    pub health: &'static str,
    /// The time for which the broker has been down, if that is known.
    pub down_ms: Option<u64>,
    /// The reason why the broker is sick.
    pub sickness: Option<String>,
    /// `unreachable`, `slow_disk`, `flapping`, `packet_loss`, or `troubled` for a disk that is full
    /// or hangs.
    pub sickness_code: Option<String>,
    /// Whether one of its log directories accepts no writes for lack of space.
    pub has_full_disk: bool,
}

impl ShownState {
    pub fn of(broker: &DescribedBroker, answers: bool) -> Self {
        let state = BrokerState::of(broker, answers);
        let code = broker.sickness.as_ref().map_or("troubled", |it| &it.code);
        Self {
            health: state.name(),
            down_ms: broker.fenced_ms.filter(|_| matches!(state, BrokerState::Down(_))),
            sickness: state.cause().map(str::to_owned),
            sickness_code: state.cause().map(|_| code.to_owned()),
            has_full_disk: full_directories(broker).next().is_some(),
        }
    }
}

/// How full a disk is. The fuller disk is the greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fullness {
    /// Whether it accepts no writes for lack of space. A small disk does so far below 100 %.
    pub is_full: bool,
    /// Rounded down; 0 if its size is not known.
    pub used_percent: u8,
}

impl Fullness {
    /// `state` is that of the disk's log directory.
    pub fn new(state: &str, free_bytes: u64, total_bytes: u64) -> Self {
        let used = u128::from(total_bytes.saturating_sub(free_bytes));
        let percent = used * 100 / u128::from(total_bytes.max(1));
        Self { is_full: state == "read-only", used_percent: u8::try_from(percent).unwrap_or(100) }
    }
}

/// The log directories that the broker itself reports as full. The metadata shows a full disk
/// later, and never that of a single broker.
pub(crate) fn full_directories(
    broker: &DescribedBroker,
) -> impl Iterator<Item = &DescribedDirectory> {
    broker.directories.iter().filter(|it| it.state == "read-only")
}

/// The paths and errors of the log directories that the broker itself reports as offline.
pub(crate) fn offline_directories(broker: &DescribedBroker) -> Option<String> {
    let offline = broker.directories.iter().filter(|it| it.state == "offline");
    let problems: Vec<_> = offline.map(directory_problem).collect();
    (!problems.is_empty()).then(|| problems.join("; "))
}

/// The path, the state and the reason of a directory that is not online.
pub(crate) fn directory_problem(directory: &DescribedDirectory) -> String {
    format!("{} is {}: {}", directory.path, directory.state, directory.reason)
}

/// The broker's own report names the directory, so it is preferred to what the metadata says.
fn cause_of_sickness(broker: &DescribedBroker) -> Option<String> {
    if let Some(directory) = broker.directories.iter().find(|it| it.hangs) {
        return Some(format!("the disk of {} hangs", directory.path));
    }
    let full = full_directories(broker).map(directory_problem);
    let full = full.reduce(|all, next| format!("{all}; {next}"));
    full.or_else(|| Some(broker.sickness.as_ref()?.message.clone()))
}

#[cfg(test)]
mod tests {
    use thalweg_client::admin::{DirectoryId, Finding};
    use thalweg_harness::samples::broker;

    use super::*;

    fn directory(state: &str, reason: &str) -> DescribedDirectory {
        DescribedDirectory {
            is_full_for_consumers: false,
            id: DirectoryId::NONE,
            path: "/data".to_owned(),
            state: state.to_owned(),
            reason: reason.to_owned(),
            total_bytes: 0,
            free_bytes: 0,
            replicas: 0,
            hangs: false,
        }
    }

    #[test]
    fn failed_disk_of_a_fenced_broker_is_named() {
        let directories = vec![directory("offline", "I/O error"), directory("online", "")];
        let fenced = DescribedBroker { directories, ..broker(3, "fenced") };
        let problem = BrokerState::of(&fenced, true).problem(&fenced).unwrap();
        assert!(problem.message.ends_with("unusable: /data is offline: I/O error"), "{problem:?}");
        assert!(problem.remedy.starts_with("repair or replace the disk"), "{problem:?}");
    }

    #[test]
    fn dead_broker_is_never_stopping_or_online() {
        let words = |state, answers| BrokerState::of(&broker(1, state), answers).to_string();
        let states = ["online", "restoring", "stopping", "fenced"];
        assert_eq!(states.map(|state| words(state, true)), states);
        let silent = states.map(|state| words(state, false));
        assert_eq!(silent, ["no answer", "no answer", "down", "down"]);
        let is_fenced = true;
        let fenced_ms = Some(370_000);
        let stopped = DescribedBroker { is_fenced, fenced_ms, ..broker(1, "stopping") };
        assert_eq!(BrokerState::of(&stopped, false).to_string(), "down for 6 min");
    }

    #[test]
    fn broker_that_is_down_has_a_remedy() {
        let dead = broker(3, "fenced");
        let problem = BrokerState::of(&dead, false).problem(&dead).unwrap();
        assert_eq!(problem.message, "broker 3 is down");
        assert!(problem.remedy.contains("`thalweg cluster remove 3`"), "{problem:?}");
    }

    #[test]
    fn sick_broker_has_a_cause_even_if_it_is_silent() {
        let sickness =
            Finding { code: "unreachable".into(), message: "its port is blocked".into() };
        let mut sick = DescribedBroker { sickness: Some(sickness), ..broker(1, "online") };
        assert_eq!(BrokerState::of(&sick, false).cause(), Some("its port is blocked"));
        sick.directories.push(DescribedDirectory { hangs: true, ..directory("online", "") });
        assert_eq!(BrokerState::of(&sick, true).cause(), Some("the disk of /data hangs"));
    }
}
