//! Decides whether this broker is sick, and what that means for its clients.
//!
//! Pure. The broker is *out of touch* when nothing has confirmed its image of the metadata for
//! three seconds longer than its session timeout, and *stuck* when it fails to store the
//! controller's entries. In both cases the image is *outdated*. A leadership is *uncertain* if
//! another broker may have taken it over; its clients are sent away. Quarantine is imposed by the
//! controller.
//!
//! | symptoms | ready | uncertain leaderships | data connections |
//! |---|---|---|---|
//! | a disk blocks all threads, or hangs while the image is outdated | no | all | closed and refused |
//! | out of touch, and another broker reaches a controller | no | all | closed and refused |
//! | a disk hangs | no | | closed once, because a request may be stuck in it |
//! | the controller's entries are not stored | no | as when out of touch | as when out of touch |
//! | out of touch, and most other brokers are silent | no | those with a replica that does not confirm them, or is not in sync | closed now and then |
//! | otherwise out of touch: the majority is probably lost | yes | those that a replica does not confirm | closed now and then |
//! | in quarantine | no | | closed once if it may be unreachable, because requests may not arrive |
//!
//! Kafka's clients ask a broker to which they are connected for the leaders. Only the end of that
//! connection makes them ask another broker. A broker that is alone turns nobody away.

#[cfg(test)]
mod tests;

use std::fmt;
use std::time::Duration;

use thalweg_cluster::{OtherController, Sickness};
use thalweg_runtime::Monotonic;

/// The time beyond a session after which a broker is out of touch. An election of the controller
/// takes less.
const OUT_OF_TOUCH_AFTER: Duration = Duration::from_secs(3);

/// The time in which the broker has to store an entry of the controller.
const STUCK_AFTER: Duration = Duration::from_secs(4);

/// The hang after which connections are closed although the image is current.
const CLOSE_AFTER_HANG: Duration = Duration::from_secs(6);

/// The interval between two closings, while clients are likely to wait here for a leader that was
/// replaced.
const CLOSE_SOON: Duration = Duration::from_secs(3);

/// The age of the image up to which that is likely.
const CLOSE_SOON_WITHIN: Duration = Duration::from_secs(20);

/// The interval afterwards. It is above the 10 s within which librdkafka delays each reconnection
/// more than the last.
const CLOSE_RARELY: Duration = Duration::from_secs(12);

/// The broker's observations about itself.
#[derive(Clone, Debug, Default)]
pub(super) struct Symptoms {
    /// The time since the image was last known to be complete; `None` on a broker that is alone.
    pub(super) image_age: Option<Duration>,
    /// A directory that hangs, and for how long.
    pub(super) hang: Option<(String, Duration)>,
    /// Whether no thread is free to serve clients.
    pub(super) is_blocked: bool,
    /// The time for which the image has not changed although the disk is busy with the controller's
    /// further entries.
    pub(super) behind_for: Duration,
    /// `None` while the controller answers.
    pub(super) other_controller: Option<OtherController>,
    /// Whether any leadership is uncertain.
    pub(super) has_uncertain_leaderships: bool,
    /// An [`UnreadyReason::Quarantine`] according to the image.
    pub(super) quarantine: Option<UnreadyReason>,
}

/// Why the broker is not ready.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum UnreadyReason {
    /// The directory, if it is known.
    HangingDisk(Option<String>),
    StuckMetadata,
    CutOff,
    /// It reaches neither a controller nor most of the other brokers.
    Isolated,
    Quarantine(Sickness),
}

/// The leaderships of replicated partitions for which clients are sent away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum UncertaintyScope {
    None,
    /// Those of which an electable replica has not fetched recently.
    Unconfirmed {
        may_be_replaced: bool,
    },
    /// The unconfirmed leaderships, and those with a replica that is not in sync. An operator who
    /// takes this broker for dead may elect that replica.
    UnconfirmedOrUnderReplicated,
    /// All of them. New data connections are refused, too.
    All,
}

/// The decision, which holds until the next step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Treatment {
    pub(super) unready_reason: Option<UnreadyReason>,
    pub(super) uncertainty: UncertaintyScope,
    /// Whether to close the open data connections now.
    pub(super) closes: bool,
}

#[derive(Debug)]
pub(super) struct Diagnosis {
    image_age_max: Duration,
    /// When the connections were last closed while the broker is out of touch.
    closed_at: Option<Monotonic>,
    /// Whether there was a reason at the last step to close the connections once.
    has_closed_once: bool,
}

impl Diagnosis {
    pub(super) fn new(session_max: Duration) -> Self {
        let image_age_max = session_max + OUT_OF_TOUCH_AFTER;
        Self { image_age_max, closed_at: None, has_closed_once: false }
    }

    pub(super) fn step(&mut self, symptoms: &Symptoms, now: Monotonic) -> Treatment {
        let is_out_of_touch = symptoms.image_age.is_some_and(|age| age >= self.image_age_max);
        let is_cut_off =
            is_out_of_touch && symptoms.other_controller == Some(OtherController::Exists);
        let is_isolated =
            is_out_of_touch && symptoms.other_controller == Some(OtherController::Likely);
        let unready_reason = if symptoms.hang.is_some() || symptoms.is_blocked {
            Some(UnreadyReason::HangingDisk(symptoms.hang.as_ref().map(|(path, _)| path.clone())))
        } else if symptoms.is_stuck() {
            Some(UnreadyReason::StuckMetadata)
        } else if is_cut_off {
            Some(UnreadyReason::CutOff)
        } else if is_isolated {
            Some(UnreadyReason::Isolated)
        } else {
            symptoms.quarantine.clone()
        };
        let Some(image_age) = symptoms.image_age else {
            return Treatment {
                unready_reason,
                uncertainty: UncertaintyScope::None,
                closes: false,
            };
        };
        let is_outdated = is_out_of_touch || symptoms.is_stuck();
        let may_be_replaced = symptoms.other_controller != Some(OtherController::Impossible);
        let uncertainty =
            if symptoms.is_blocked || is_cut_off || symptoms.hang.is_some() && is_outdated {
                UncertaintyScope::All
            } else if is_isolated {
                UncertaintyScope::UnconfirmedOrUnderReplicated
            } else if is_outdated {
                UncertaintyScope::Unconfirmed { may_be_replaced }
            } else {
                UncertaintyScope::None
            };
        let may_be_isolated =
            is_isolated || symptoms.other_controller == Some(OtherController::Unknown);
        let may_mislead_clients = is_outdated
            && (may_be_isolated || symptoms.is_stuck() || symptoms.has_uncertain_leaderships);
        let is_urgent = symptoms.has_uncertain_leaderships && image_age < CLOSE_SOON_WITHIN;
        let interval = if is_urgent { CLOSE_SOON } else { CLOSE_RARELY };
        let closes_again = self.closes_again(may_mislead_clients.then_some(interval), now);
        let closes_once = self.closes_once(symptoms);
        Treatment {
            unready_reason,
            uncertainty,
            closes: uncertainty == UncertaintyScope::All || closes_again || closes_once,
        }
    }

    /// Whether a periodic closing is due. `interval` is `None` while there are none.
    fn closes_again(&mut self, interval: Option<Duration>, now: Monotonic) -> bool {
        let Some(interval) = interval else {
            self.closed_at = None;
            return false;
        };
        let is_due = self.closed_at.is_none_or(|last| now.since(last) >= interval);
        if is_due {
            self.closed_at = Some(now);
        }
        is_due
    }

    /// Whether a long hang, or a quarantine of a broker that may be unreachable, has just begun.
    fn closes_once(&mut self, symptoms: &Symptoms) -> bool {
        let hangs_long = symptoms.hang.as_ref().is_some_and(|(_, time)| *time >= CLOSE_AFTER_HANG);
        let may_be_unreachable =
            matches!(symptoms.quarantine, Some(UnreadyReason::Quarantine(Sickness::Unreachable)));
        let has_reason = hangs_long || may_be_unreachable;
        !std::mem::replace(&mut self.has_closed_once, has_reason) && has_reason
    }
}

impl Symptoms {
    /// Whether the broker fails to store the controller's entries.
    pub(super) fn is_stuck(&self) -> bool {
        self.behind_for >= STUCK_AFTER
    }
}

impl UnreadyReason {
    /// The label in metrics.
    pub(super) const fn code(&self) -> &'static str {
        match self {
            Self::HangingDisk(_) => "hanging_disk",
            Self::StuckMetadata => "stuck_metadata",
            Self::CutOff | Self::Isolated => "cut_off",
            Self::Quarantine(sickness) => sickness.code(),
        }
    }
}

impl fmt::Display for UnreadyReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::HangingDisk(Some(path)) => {
                write!(f, "the disk of {path} hangs: a write or sync takes more than 2 s; check the disk, unless file operations wait for descriptors")
            }
            Self::HangingDisk(None) => f.write_str(
                "no thread has been free to serve clients for 2 s; check whether a disk hangs",
            ),
            Self::StuckMetadata => f.write_str(
                "the controller's changes have not been stored for seconds; check whether the disk of the first log \
                 directory hangs or is full",
            ),
            Self::CutOff => f.write_str(
                "cut off from the controller, which other brokers reach; check the network between the two",
            ),
            Self::Isolated => f.write_str(
                "cut off from the controller and from most other brokers; check this broker's network, and that their \
                 machines run",
            ),
            Self::Quarantine(sickness) => {
                write!(f, "in quarantine, because {sickness}; {}", sickness.advice())
            }
        }
    }
}
