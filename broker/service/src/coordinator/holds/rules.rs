//! Decides which records the queues hold, from their starts and their settings. Pure.
//!
//! | the queue | its unfinished jobs | the topic of its dead letters |
//! |---|---|---|
//! | exists | held | held |
//! | was created by a share consumer, and is abandoned | not held | not held |
//! | was deleted | not held | held while its settings name that topic |

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use thalweg_cluster::Image;
use thalweg_config::{DEAD_LETTER_TOPIC, GroupSettings, OffsetReset};
use thalweg_groups::QueueStarts;
use thalweg_partition::{HoldsByTopic, TopicHold};
use thalweg_protocol::{Offset, TopicPartition};

pub(super) fn holds_of(queues: &[QueueStarts], image: &Image) -> HoldsByTopic {
    let mut holds = HoldsByTopic::new();
    let mut ends = HashMap::new();
    for QueueStarts { group, abandoned_in_ms, starts } in queues {
        let settings = GroupSettings::of(image.group_configs().of(group));
        let ends_in = settings.is_auto_created.then(|| Duration::from_millis(*abandoned_in_ms));
        ends.insert(group.as_str(), ends_in);
        let first_held = |(partition, start): &(TopicPartition, Offset)| {
            let has_no_job = *start < Offset::ZERO && settings.offset_reset == OffsetReset::Latest;
            let start = if has_no_job { TopicHold::NOTHING } else { Offset::ZERO.max(*start) };
            (partition.partition, start)
        };
        for of_topic in starts.chunk_by(|one, other| one.0.topic == other.0.topic) {
            let starts = of_topic.iter().map(first_held).collect();
            let hold = TopicHold { queue: group.clone(), starts, ends_in };
            holds.entry(of_topic[0].0.topic).or_default().push(hold);
        }
    }
    for (group, stored) in image.group_configs().iter() {
        let Some(name) = stored.get(DEAD_LETTER_TOPIC) else { continue };
        // A restore from the trash brings the letters back.
        let trashed = image.trashed_named(name);
        for topic in image.topic_named(name).into_iter().chain(trashed) {
            let ends_in = ends.get(group).copied().flatten();
            let hold = TopicHold { queue: group.to_owned(), starts: BTreeMap::new(), ends_in };
            holds.entry(topic.id).or_default().push(hold);
        }
    }
    for of_topic in holds.values_mut() {
        of_topic.retain(|hold| hold.ends_in != Some(Duration::ZERO));
    }
    holds
}
