//! Attaches the store after a loss of metadata, or to a new cluster, and says what that changes.
//!
//! The brokers do the work. This file sends the request, and puts its effect into JSON and words.
//! `docs/reference/glossary.md` explains catalogs and take-overs.

use std::collections::BTreeSet;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{AttachRemote, RemoteAttachment};
use thalweg_client::{Admin, ErrorCode};
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_verdicts::table::attach as codes;
use thalweg_verdicts::{Finding, Subject, Verdict};

use super::rewind::{MovedOffset, Rewind, interrupted, moves_in_words, replaced_starts};
use super::status::StoreCatalog;
use super::tiers::offsets_of;
use crate::clock::wall_clock;
use crate::{Failure, Fingerprint, Preview, trash, values};

#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent switches of a command")]
pub struct AttachOptions<'a> {
    /// The name of the catalog to continue from; `None` for the newest.
    pub catalog: Option<&'a str>,
    /// Whether the cluster writes to the store afterwards.
    pub take_over: bool,
    /// Whether the cluster keeps its own lists of objects, whatever the newest catalog is.
    pub ignore_catalog: bool,
    /// Whether the catalog may replace records that this cluster has acknowledged.
    pub discard_local: bool,
    /// Whether the disks may lose records whose objects were not read in time.
    pub accept_unread: bool,
    /// The codes that the user has accepted.
    pub accepted: &'static [&'static str],
    /// Whether the effect is only computed.
    pub dry_run: bool,
}

/// The effect of [`attach`].
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts in a JSON document")]
pub struct Attachment {
    pub dry_run: bool,
    /// False if the cluster owns the store already.
    pub changed: bool,
    pub take_over: bool,
    /// The chosen catalog, or else the newest catalog in the store, if it can be read.
    pub catalog: Option<StoreCatalog>,
    /// Whether the catalog replaces the cluster's lists of objects.
    pub adopted: bool,
    /// The number of tiered partitions afterwards.
    pub partitions: u32,
    pub created_topics: Vec<String>,
    /// The topics of the catalog that this cluster has deleted.
    pub skipped_topics: Vec<String>,
    /// Once `replaced` is accepted: this cluster may lose its own records from `start` and below
    /// `end`, and its later records.
    pub replaced: Vec<ReplacedRecords>,
    /// The offsets of groups and queues that go back to the first replaced record.
    pub moved_offsets: Vec<MovedOffset>,
    /// Other offsets from `start` and below `end` that readers will not get.
    pub hidden: Vec<HiddenRecords>,
    /// The number of versions of schemas that return from the store.
    pub restored_schemas: u32,
    /// How long nothing is deleted in the store.
    pub hold_ms: u64,
    pub warnings: Vec<String>,
    /// The codes of the refusals and warnings; absent if there are none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub codes: BTreeSet<&'static str>,
}

/// Covers the topics and partitions that are affected. The newest catalog and the ends of the
/// ranges are left out, because they advance while a cluster writes.
impl Preview for Attachment {
    fn fingerprint(&self) -> Fingerprint {
        let replaced = self.replaced.iter().map(|it| (&it.topic, it.partition, it.start));
        let hidden = self.hidden.iter().map(|it| (&it.topic, it.partition, &it.cause));
        let moved = self.moved_offsets.iter().map(|it| (&it.group, &it.topic, it.partition));
        Fingerprint::of(&(
            (self.changed, self.adopted, &self.codes),
            (&self.created_topics, &self.skipped_topics),
            replaced.collect::<BTreeSet<_>>(),
            hidden.collect::<BTreeSet<_>>(),
            moved.collect::<BTreeSet<_>>(),
        ))
    }
}

/// Offsets that readers will not get.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct HiddenRecords {
    pub topic: String,
    pub partition: i32,
    pub start: i64,
    pub end: i64,
    /// `deleted` by the catalog, `expired`, `missing` in the store, or `abandoned`: the store has
    /// objects that the continued catalog does not list. `dropped` offsets are missing in the
    /// store, and the attachment may delete them on the disks.
    pub cause: String,
}

impl HiddenRecords {
    fn in_words(&self) -> String {
        let offsets = offsets_of(&self.topic, self.partition, self.start..self.end);
        match self.cause.as_str() {
            "deleted" => format!("This cluster loses {offsets}, which the catalog has deleted."),
            "expired" => format!("Retention has passed for {offsets}."),
            "missing" => {
                format!("The store lacks {offsets}; only what the disks keep is stored again.")
            }
            "dropped" => {
                format!("The disks may lose the last copy of {offsets}, which the store lacks.")
            }
            "abandoned" => {
                format!(
                    "The cluster does not continue the objects with {offsets}, and deletes them after the hold."
                )
            }
            cause => format!("Readers will not get {offsets}: {cause}."),
        }
    }
}

/// Offsets at which records of this cluster may be lost.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ReplacedRecords {
    pub topic: String,
    pub partition: i32,
    pub start: i64,
    pub end: i64,
}

pub async fn attach(admin: &Admin, options: AttachOptions<'_>) -> Result<Attachment, Failure> {
    let AttachOptions { take_over, discard_local, accepted, dry_run, .. } = options;
    let mut verdict = Verdict::default();
    let (effect, moved_offsets) = if discard_local || codes::REPLACED.is_accepted(accepted) {
        Box::pin(attach_with_rewind(admin, options, &mut verdict)).await?
    } else {
        (request(admin, options).await?, Vec::new())
    };
    let lacks_schemas = !effect.created_topics.is_empty() && effect.restored_schemas == 0 && {
        let described = admin.describe_topic_metadata(SCHEMAS_TOPIC).await;
        described.is_err_and(|error| error.code() == Some(ErrorCode::UnknownTopic))
    };
    let replaced = effect.replaced.into_iter().map(|range| ReplacedRecords {
        topic: range.topic,
        partition: range.partition.get(),
        start: range.offsets.start.get(),
        end: range.offsets.end.get(),
    });
    let hidden = effect.hidden.into_iter().map(|range| HiddenRecords {
        topic: range.topic,
        partition: range.partition.get(),
        start: range.offsets.start.get(),
        end: range.offsets.end.get(),
        cause: range.cause,
    });
    let trashed = if effect.is_changed { trash::names(admin).await } else { None };
    verdict.extend(judge_topics(lacks_schemas, trashed));
    // The findings that were known before the attach have had their ruling.
    let mut ruling = verdict.report();
    ruling.codes.extend(effect.warnings.iter().flat_map(|it| labelled_codes(it)));
    Ok(Attachment {
        dry_run,
        changed: effect.is_changed,
        take_over,
        catalog: effect
            .catalog
            .map(|catalog| StoreCatalog::new(&catalog.name, catalog.time, wall_clock())),
        adopted: effect.is_adopted,
        partitions: effect.partitions,
        created_topics: effect.created_topics,
        skipped_topics: effect.skipped_topics,
        replaced: replaced.collect(),
        moved_offsets,
        hidden: hidden.collect(),
        restored_schemas: effect.restored_schemas,
        hold_ms: u64::try_from(effect.hold.as_millis()).unwrap_or(u64::MAX),
        warnings: [effect.warnings, ruling.warnings].concat(),
        codes: ruling.codes,
    })
}

/// `trashed` lists the topics in the trash.
fn judge_topics(lacks_schemas: bool, trashed: Option<String>) -> Verdict {
    let schemas = lacks_schemas.then(|| Finding::new(codes::NO_SCHEMAS, Subject::Everything));
    let trash = trashed.map(|names| Finding::new(codes::TRASHED_TOPICS, Subject::Other(names)));
    schemas.into_iter().chain(trash).collect()
}

/// The codes that a broker's warning or refusal has in brackets, as all findings do. They may come
/// from the controller, whose refusals reach the asked broker only as text.
fn labelled_codes(message: &str) -> BTreeSet<&'static str> {
    let shown = codes::ALL.iter().filter(|code| message.contains(&code.label()));
    shown.map(|code| code.name).collect()
}

async fn request(admin: &Admin, options: AttachOptions<'_>) -> Result<RemoteAttachment, Failure> {
    let how = AttachRemote::new()
        .take_over(options.take_over)
        .ignore_catalog(options.ignore_catalog)
        .discard_local(options.discard_local)
        .accept_unread(options.accept_unread)
        .accept(options.accepted);
    let how = options.catalog.into_iter().fold(how, AttachRemote::catalog);
    let effect = if options.dry_run {
        admin.validate_attach(how).await
    } else {
        admin.attach_remote(how).await
    };
    effect.map_err(|error| {
        let codes = labelled_codes(&error.to_string());
        Failure::from(error).with_codes(codes)
    })
}

/// Moves the groups back first, so that an interruption can repeat records, but never skips any.
/// Refuses the attach if a group stays, unless its code is accepted; then adds it to `verdict`.
async fn attach_with_rewind(
    admin: &Admin,
    options: AttachOptions<'_>,
    verdict: &mut Verdict,
) -> Result<(RemoteAttachment, Vec<MovedOffset>), Failure> {
    let plan = request(admin, AttachOptions { dry_run: true, ..options }).await?;
    let planned_starts = replaced_starts(&plan);
    let mut rewind = Rewind::plan(admin, &planned_starts, &plan).await;
    rewind.require_accepted(options.accepted)?;
    if options.dry_run {
        verdict.extend(rewind.verdict);
        return Ok((plan, rewind.moves));
    }
    let mut moved = rewind.execute(admin).await;
    rewind.require_accepted(options.accepted).map_err(|failure| interrupted(failure, &moved))?;
    let effect = request(admin, options).await.map_err(|failure| interrupted(failure, &moved))?;
    // The owner of the store may have written another catalog since the plan.
    let mut starts = replaced_starts(&effect);
    starts.retain(|at, start| planned_starts.get(at).is_none_or(|planned| *start < *planned));
    let mut late = Rewind::plan(admin, &starts, &effect).await;
    moved.extend(late.execute(admin).await);
    verdict.extend(rewind.verdict.into_iter().chain(late.verdict));
    Ok((effect, moved))
}

impl Attachment {
    /// One sentence for each effect, and for each partition that may lose records.
    pub fn effects(&self) -> Vec<String> {
        if !self.changed {
            return Vec::new();
        }
        let partitions = values::count(self.partitions, "tiered partition");
        let mut effects = vec![match self.catalog.as_ref().filter(|_| self.adopted) {
            Some(StoreCatalog { name, age_ms }) => {
                let age = values::age(Duration::from_millis(*age_ms));
                format!(
                    "The cluster continues {partitions} from catalog {name}, which is {age} old."
                )
            }
            None => format!("The cluster continues {partitions} from its own lists of objects."),
        }];
        effects.extend(
            self.created_topics
                .iter()
                .map(|topic| format!("Topic {topic} is created from the catalog.")),
        );
        effects.extend(self.skipped_topics.iter().map(|topic| {
            format!("Topic {topic} stays deleted here; the store keeps its objects.")
        }));
        effects.extend(self.replaced.iter().map(|range| {
            let offsets = offsets_of(&range.topic, range.partition, range.start..range.end);
            format!(
                "This cluster may lose its own records at {offsets}, and its later records there."
            )
        }));
        if !self.moved_offsets.is_empty() {
            let named = moves_in_words(&self.moved_offsets);
            effects.push(format!("Groups go back to the first replaced offset: {named}."));
        }
        effects.extend(self.hidden.iter().map(HiddenRecords::in_words));
        if self.restored_schemas > 0 {
            let versions = values::count(self.restored_schemas, "version");
            effects.push(format!(
                "The schema registry gets {versions} from the store, with the same ids."
            ));
        }
        if self.hold_ms > 0 {
            let hold = values::age(Duration::from_millis(self.hold_ms));
            effects.push(format!("Nothing that is in the store now is deleted for {hold}."));
        }
        effects.push(String::from(if self.take_over {
            "The cluster writes to the store. Any other cluster with this store stops its uploads."
        } else {
            "The cluster only reads the store, and keeps new records on its disks; --take-over makes it the owner."
        }));
        effects
    }
}

#[cfg(test)]
mod tests {
    use thalweg_verdicts::table::attach;

    use super::judge_topics;

    #[test]
    fn missing_schemas_and_the_trash_only_warn() {
        assert!(judge_topics(false, None).findings().is_empty());
        let verdict = judge_topics(true, Some("history".to_owned()));
        assert_eq!(verdict.codes(), [attach::NO_SCHEMAS, attach::TRASHED_TOPICS]);
        assert!(verdict.rule(&[]).refusals.is_empty());
    }
}
