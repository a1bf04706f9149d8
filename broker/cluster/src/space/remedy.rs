//! Chooses the hint for a stop by the kind of its largest topic.
//!
//! The brokers have freed all that the topic's settings allow. So a hint changes a setting or adds
//! space, and names a deletion only as its last step.

use thalweg_config::TopicConfig;
use thalweg_protocol::text::shell_word;

use crate::metadata::image::{Image, Topic};
use crate::metadata::space_stop::SpaceStop;

pub(super) fn remedy_for(image: &Image, stop: &SpaceStop, topic: &Topic) -> String {
    let of_controller = image.settings().defaults(image.controller());
    let defaults = image.settings().applied_defaults(&of_controller).topics();
    let config = TopicConfig::resolve(&defaults, &topic.configs);
    let has_jobs = stop.topics.as_ref().is_some_and(|topics| topics.has_jobs);
    let name = &topic.name;
    let more_space = stop.remedy();
    let word = shell_word(name.as_str());
    let alter = |setting: &str| format!("`thalweg topic alter {word} --config {setting}`");
    if topic.is_tiered() {
        if config.remote_log_copy_disable {
            let command = alter("remote.log.copy.disable=false");
            return format!("{more_space}, or resume the uploads of {name} with {command}");
        }
        let command = alter("local.retention.bytes=SIZE_OF_EACH_PARTITION");
        return format!("keep more of {name} only in the store with {command}, or {more_space}");
    }
    let policy = config.cleanup_policy;
    let mut remedy = more_space;
    if has_jobs && (policy.compacts() || config.has_default_retention(&defaults)) {
        let work = if policy.compacts() { "compaction" } else { "retention" };
        remedy = format!(
            "{work} of {name} waits for unfinished jobs, which `thalweg queue list` shows: run \
             their workers, or {remedy}"
        );
    } else if policy.compacts() && config.min_compaction_lag_ms > 0 {
        let command = alter("min.compaction.lag.ms=0");
        remedy = format!("{remedy}, or let compaction reach the recent values with {command}");
    } else if policy.compacts() && !policy.deletes() {
        remedy =
            format!("{remedy}, because compaction keeps the last record of each key of {name}");
    }
    // A mirror has no retention of its own.
    if policy.deletes() && !topic.is_mirror() {
        let loss = if has_jobs { ", even unfinished jobs and dead letters," } else { "" };
        let command = alter("retention.bytes=SIZE_OF_EACH_PARTITION");
        remedy = format!(
            "{remedy}; as a last resort, delete the oldest records of {name}{loss} with {command}"
        );
    }
    remedy
}
