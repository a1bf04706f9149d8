//! The *earlier states* of a backup: manifests that an update has replaced, and whose files stay
//! for some days, because the update may have followed a mistake.
//!
//! Owns when a state is kept and dropped, and the options for both. `losses.rs` finds the reasons
//! to keep a state. States share their files, and each is named by the number of its run.

use std::time::Duration;

use clap::Args;
use thalweg_operations::failure::Failure;
use thalweg_operations::values;

use super::manifest::{EarlierState, Manifest};

const KEPT_DEFAULT: Duration = Duration::from_hours(7 * 24);

/// Each state has its own copy of the compacted topics, and its own part of the manifest.
const STATES_MAX: usize = 16;

/// A loss that this many states have is routine, as where a program deletes what it has read. It
/// must not displace the state before a real mistake, so only its newest repetition keeps a further
/// state.
const REPETITIONS_MAX: usize = 3;

/// The options of `backup create` for earlier states.
#[derive(Debug, Args)]
pub(super) struct Keeping {
    /// How long the state before an update stays restorable if the update drops something that a
    /// command has deleted; also changes the time of the states that exist (default: 7d)
    #[arg(long, value_name = "TIME", value_parser = values::duration_with_unit)]
    keep_earlier: Option<Duration>,
    /// Drop all earlier states at once, keep no new state, and rewrite the files that still have
    /// deleted records
    #[arg(long, conflicts_with = "keep_earlier")]
    drop_earlier: bool,
}

impl Keeping {
    fn given_time(&self) -> Option<Duration> {
        self.drop_earlier.then_some(Duration::ZERO).or(self.keep_earlier)
    }

    pub(super) fn is_off(&self) -> bool {
        self.given_time() == Some(Duration::ZERO)
    }

    /// Drops the expired states. A run without an option shortens no state's time.
    pub(super) fn expire(&self, states: &mut Vec<EarlierState>, now: i64) {
        if let Some(time) = self.given_time() {
            for state in states.iter_mut() {
                state.expires_at = after(state.replaced_at, time);
            }
        }
        states.retain(|state| !self.is_off() && now < state.expires_at);
    }

    /// The earlier states after an update that has replaced `former` with these `losses`.
    pub(super) fn states_after(
        &self,
        former: &Manifest,
        losses: Vec<String>,
        now: i64,
    ) -> Vec<EarlierState> {
        let mut states = former.earlier.clone();
        if losses.is_empty() {
            return states;
        }
        let expires_at = after(now, self.given_time().unwrap_or(KEPT_DEFAULT));
        let backup = Manifest { earlier: Vec::new(), ..former.clone() };
        states.push(EarlierState { replaced_at: now, expires_at, losses, backup });
        for index in (0..states.len()).rev() {
            if is_repetition(&states, index) {
                states.remove(index);
            }
        }
        states.split_off(states.len().saturating_sub(STATES_MAX))
    }
}

/// Whether each loss of a state was routine, and has happened again since.
fn is_repetition(states: &[EarlierState], index: usize) -> bool {
    states[index].losses.iter().all(|loss| {
        let has_loss = |state: &&EarlierState| state.losses.contains(loss);
        states[..index].iter().filter(has_loss).count() >= REPETITIONS_MAX
            && states[index + 1..].iter().any(|state| has_loss(&state))
    })
}

fn after(start: i64, time: Duration) -> i64 {
    start.saturating_add(i64::try_from(time.as_millis()).unwrap_or(i64::MAX))
}

/// The option of the commands that read one state.
#[derive(Debug, Args)]
pub(super) struct StateChoice {
    /// An earlier state, by its number in `thalweg backup list` (default: the current state)
    #[arg(long, value_name = "NUMBER")]
    state: Option<u32>,
}

impl StateChoice {
    pub(super) fn choose(&self, manifest: Manifest) -> Result<Manifest, Failure> {
        let Some(number) = self.state.filter(|number| *number != manifest.run) else {
            return Ok(manifest);
        };
        let numbers: Vec<_> = manifest.states().map(|state| state.run.to_string()).collect();
        let mut earlier = manifest.earlier.into_iter().map(|state| state.backup);
        earlier.find(|state| state.run == number).ok_or_else(|| {
            Failure::failed(format!(
                "the backup has no state {number}, only {}: `thalweg backup list` describes them",
                numbers.join(", ")
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const DEFAULT: Keeping = Keeping { keep_earlier: None, drop_earlier: false };
    const DAY_MS: i64 = 24 * 60 * 60 * 1000;

    /// The earlier states after an update for each of these losses, all at the time 0.
    fn after_updates(keeping: &Keeping, losses: &[&str]) -> Vec<EarlierState> {
        let cluster = "00010203-0405-0607-0809-0a0b0c0d0e0f";
        let empty =
            json!({ "cluster": cluster, "run": 1, "started_at": 0, "topics": [], "groups": [] });
        let mut manifest: Manifest = serde_json::from_value(empty).unwrap();
        for loss in losses {
            let losses = loss.split_whitespace().map(str::to_owned).collect();
            manifest.earlier = keeping.states_after(&manifest, losses, 0);
            manifest.run += 1;
        }
        manifest.earlier
    }

    fn numbers(states: &[EarlierState]) -> Vec<u32> {
        states.iter().map(|state| state.backup.run).collect()
    }

    #[test]
    fn routine_loss_keeps_its_first_states_and_its_newest() {
        let states = after_updates(&DEFAULT, &["a", "", "a", "a", "a", "a b", "a", "a", "c"]);
        assert_eq!(numbers(&states), [1, 3, 4, 6, 8, 9]);
    }

    #[test]
    fn oldest_state_gives_way_at_the_limit() {
        let losses: Vec<String> = (0..=STATES_MAX).map(|loss| loss.to_string()).collect();
        let losses: Vec<&str> = losses.iter().map(String::as_str).collect();
        let states = after_updates(&DEFAULT, &losses);
        assert_eq!((states.len(), states[0].backup.run), (STATES_MAX, 2));
    }

    #[test]
    fn only_an_option_changes_the_time_of_a_state() {
        let days = |days: u64| Keeping {
            keep_earlier: Some(Duration::from_hours(24 * days)),
            drop_earlier: false,
        };
        for (first, second, now, stays) in [
            (DEFAULT, DEFAULT, 7 * DAY_MS - 1, true),
            (DEFAULT, DEFAULT, 7 * DAY_MS, false),
            (days(30), DEFAULT, 29 * DAY_MS, true),
            (DEFAULT, days(30), 29 * DAY_MS, true),
            (days(30), days(1), DAY_MS, false),
            // The clock is behind that of the former run.
            (DEFAULT, Keeping { drop_earlier: true, ..DEFAULT }, -1, false),
        ] {
            let mut states = after_updates(&first, &["a"]);
            second.expire(&mut states, now);
            assert_eq!(states.len(), usize::from(stays), "{first:?}, then {second:?} at {now}");
        }
    }
}
