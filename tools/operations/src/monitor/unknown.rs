//! Explains why groups are missing: one line per cause, since a loading broker returns the same
//! error for every shard.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use thalweg_client::ErrorCode;
use thalweg_client::admin::{DescribedGroup, MissingShard};

use crate::sorting::sort_by_key;

/// Maximum number of lines, so that enough space is left for the figures.
const LINES_MAX: usize = 4;

/// A `__consumer_offsets` shard or a group that returned an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Shard,
    Group,
}

/// The shards and groups that are missing for the same cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unknown {
    part: Part,
    count: usize,
    /// The first error message. The others differ only in their numbers.
    reason: String,
}

impl Unknown {
    pub(super) fn groups(count: usize, reason: &str) -> Self {
        Self { part: Part::Group, count, reason: reason.to_owned() }
    }

    fn line(&self) -> String {
        let Self { part, count, reason } = self;
        let s = if *count == 1 { "" } else { "s" };
        match part {
            Part::Shard => format!("groups of {count} shard{s} unknown: {reason}"),
            Part::Group => format!("{count} group{s} unknown: {reason}"),
        }
    }
}

/// Groups everything that is missing from a round by its cause. Groups that were deleted after they
/// were listed are not missing.
pub fn by_cause(shards: &[MissingShard], groups: &[DescribedGroup]) -> Vec<Unknown> {
    let shards = shards.iter().map(|it| (Part::Shard, &it.error));
    let groups = groups.iter().filter_map(|group| Some((Part::Group, group.error.as_ref()?)));
    let mut causes: BTreeMap<(Part, String), Unknown> = BTreeMap::new();
    for (part, error) in
        shards.chain(groups.filter(|(_, error)| error.code != ErrorCode::UnknownGroup))
    {
        let alike = error.message.chars().filter(|it| !it.is_ascii_digit()).collect();
        let cause = causes.entry((part, alike)).or_insert_with(|| {
            let reason = error.message.clone();
            Unknown { part, count: 0, reason }
        });
        cause.count += 1;
    }
    causes.into_values().collect()
}

/// One line for each of the most frequent causes, then the number of other causes.
pub(super) fn lines(mut causes: Vec<Unknown>) -> Vec<String> {
    sort_by_key(&mut causes, |cause| (cause.part, Reverse(cause.count)));
    if causes.len() <= LINES_MAX {
        return causes.iter().map(Unknown::line).collect();
    }
    let (told, rest) = causes.split_at(LINES_MAX - 1);
    let more = format!("groups unknown for {} other causes as well", rest.len());
    told.iter().map(Unknown::line).chain([more]).collect()
}
