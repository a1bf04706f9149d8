//! `thalweg group reset`: shows the new offsets of a group; with `--execute` it commits them.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueHint};
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::{
    Admin, AdminError, CommitOffset, DescribedGroup, ErrorCode, Offset, PartitionIndex,
    PlannedReset, ResetTo, StartAt, TimestampMs,
};

use super::describe::committed;
use super::file;
use super::scope::TopicScope;
use super::show;
use crate::complete;
use crate::connect::Connect;
use crate::console::Console;
use crate::failure::Failure;
use crate::table::Table;
use crate::timestamp;
use crate::values::{self, grouped};

/// Options of `thalweg group reset`.
#[derive(Debug, Args)]
#[command(
    after_help = "Without --execute nothing is changed. The group must have no members when it is.\n\n\
    Examples:\n  \
    thalweg group reset alerts --to-time 2018-02-07T00:00:00Z\n  \
    thalweg group reset alerts --topic events:0,3 --shift-by -100 --export before.csv --execute\n  \
    thalweg group reset alerts --from-file before.csv --execute"
)]
pub(crate) struct ResetArgs {
    /// The group
    #[arg(add = ArgValueCandidates::new(complete::groups))]
    group: String,
    /// Reset only this topic, or some of its partitions: events, events:0,3; may be given several times (default: all
    /// partitions that the group reads)
    #[arg(long = "topic", value_name = "TOPIC[:PARTITION,…]")]
    topics: Vec<TopicScope>,
    /// Commit the new offsets; without this option they are only shown
    #[arg(long, alias = "yes", conflicts_with = "dry_run")]
    execute: bool,
    /// Only show the changes, which is the default
    #[arg(long, visible_alias = "validate")]
    dry_run: bool,
    /// Write the present offsets to this file, from which --from-file can restore them; - is standard output
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    export: Option<PathBuf>,
    #[command(flatten)]
    to: To,
    #[command(flatten)]
    connect: Connect,
}

/// The options for the new position, of which exactly one must be given.
#[expect(clippy::struct_field_names, reason = "the options are called so")]
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
struct To {
    /// To the first record that the log still has
    #[arg(long)]
    to_earliest: bool,
    /// To the end of the log, after the last record
    #[arg(long)]
    to_latest: bool,
    /// To this offset
    #[arg(long, value_name = "OFFSET", value_parser = offset, allow_negative_numbers = true)]
    to_offset: Option<Offset>,
    /// To the first record with this timestamp or a later one: 2018-02-01T12:30:00Z, 2018-02-01, @milliseconds
    #[arg(long, value_name = "MOMENT", value_parser = moment)]
    to_time: Option<TimestampMs>,
    /// To the first record that is not older than this: 1h, 7d
    #[arg(long, value_name = "TIME", value_parser = values::past)]
    by_duration: Option<Duration>,
    /// By this number of records: forward, or back if it is negative
    #[arg(long, value_name = "RECORDS", allow_hyphen_values = true, value_parser = shift)]
    shift_by: Option<i64>,
    /// To the offsets in this file, with lines of topic,partition,offset; - is standard input
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    from_file: Option<PathBuf>,
}

fn offset(text: &str) -> Result<Offset, String> {
    match text.parse() {
        Ok(number @ 0..) => Ok(Offset::new(number)),
        _ => Err("expected a non-negative offset; use --to-earliest or --to-latest for the ends"
            .to_owned()),
    }
}

fn shift(text: &str) -> Result<i64, String> {
    let good = text.parse().ok().filter(|number| *number != 0);
    good.ok_or_else(|| "expected a number such as 100 (forward) or -100 (back)".to_owned())
}

fn moment(text: &str) -> Result<TimestampMs, String> {
    let number = text.strip_prefix('@').map(timestamp::parse_number);
    let moment = number.unwrap_or_else(|| timestamp::parse(text));
    moment.ok_or_else(|| {
        "expected a moment such as 2018-02-01T12:30:00Z or 2018-02-01 (UTC), or @1517443200000 \
         (milliseconds or seconds)"
            .to_owned()
    })
}

impl To {
    /// The position that applies to all partitions; `None` if a file specifies one for each.
    fn everywhere(&self) -> Option<ResetTo> {
        let at = if self.to_earliest {
            Some(StartAt::Earliest)
        } else if self.to_latest {
            Some(StartAt::Latest)
        } else {
            self.to_offset
                .map(StartAt::Offset)
                .or_else(|| self.to_time.map(StartAt::Time))
                .or_else(|| self.by_duration.map(StartAt::Ago))
        };
        at.map(ResetTo::At).or_else(|| self.shift_by.map(ResetTo::By))
    }
}

/// The result as JSON.
#[derive(Serialize)]
struct Shown<'a> {
    group: &'a str,
    executed: bool,
    partitions: Vec<ShownPartition>,
}

#[derive(Serialize)]
struct ShownPartition {
    topic: String,
    partition: i32,
    before: Option<i64>,
    after: i64,
    log_start: i64,
    high_watermark: i64,
    /// The released name of `high_watermark`.
    log_end: i64,
    note: Option<String>,
}

/// The new position of each partition.
type Wanted = BTreeMap<(String, PartitionIndex), ResetTo>;

impl ResetArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        // For an unknown group, the reset commits its first offsets.
        let group = match admin.describe_group(&self.group).await {
            Ok(group) => Some(group),
            Err(AdminError::Refused { code: ErrorCode::UnknownGroup, .. }) => None,
            Err(error) => return Err(error.into()),
        };
        let wanted = self.wanted(&admin, group.as_ref()).await?;
        let planned = self.plan(&admin, wanted, console).await?;
        let members = group.as_ref().map(|group| group.members.as_slice()).unwrap_or_default();
        if self.execute && !members.is_empty() {
            return Err(Failure::failed(format!(
                "group {} has active members: {}; end them first, then reset: nothing was changed",
                self.group,
                show::listed(members)
            )));
        }
        self.export(group.as_ref(), console)?;
        if self.execute {
            let offsets = planned.iter().map(|(one, _)| CommitOffset::from(one));
            admin.commit_group_offsets(&self.group, offsets).await?;
        }
        self.show(&planned, console)?;
        if !self.execute {
            // Print the table first, since the note refers to it.
            console.flush()?;
            console.note("nothing was changed: add --execute to set these offsets");
            if !members.is_empty() {
                console.note(&format!(
                    "but not while the group has members, as it has now: {}",
                    show::listed(members)
                ));
            }
        }
        Ok(())
    }

    async fn plan(
        &self,
        admin: &Admin,
        wanted: Wanted,
        console: &Console,
    ) -> Result<Vec<(PlannedReset, ResetTo)>, Failure> {
        let (mut planned, mut deleted) = (Vec::new(), BTreeSet::new());
        for ((topic, partition), to) in wanted {
            if deleted.contains(&topic) {
                continue;
            }
            match admin.plan_group_reset(&self.group, &topic, Some(&[partition]), to).await {
                Ok(one) => planned.extend(one.into_iter().map(|one| (one, to))),
                // The topic may have been deleted since the file was written. Reset the others.
                Err(AdminError::Refused { code: ErrorCode::UnknownTopic, .. })
                    if self.to.from_file.is_some() =>
                {
                    console.note(&format!(
                        "warning: topic {topic} does not exist: the file's offsets for it are left out"
                    ));
                    deleted.insert(topic);
                }
                Err(error) => return Err(error.into()),
            }
        }
        if planned.is_empty() {
            return Err(Failure::failed("no topic of the file exists: nothing was changed"));
        }
        Ok(planned)
    }

    async fn wanted(
        &self,
        admin: &Admin,
        group: Option<&DescribedGroup>,
    ) -> Result<Wanted, Failure> {
        let Some(to) = self.to.everywhere() else {
            return self.lines_of_file();
        };
        let mut wanted = Wanted::new();
        for scope in &self.topics {
            let partitions = scope.partitions_of(&admin.describe_topic(&scope.topic).await?)?;
            wanted.extend(partitions.into_iter().map(|it| ((scope.topic.clone(), it), to)));
        }
        if self.topics.is_empty() {
            let known = group.into_iter().flat_map(|group| &group.offsets);
            // A topic without a name is being deleted.
            for topic in known.filter(|topic| !topic.name.is_empty()) {
                let partitions = topic.partitions.iter();
                wanted.extend(partitions.map(|it| ((topic.name.clone(), it.partition), to)));
            }
        }
        if wanted.is_empty() {
            let what = if group.is_some() { "has committed nothing yet" } else { "is not known" };
            return Err(Failure::failed(format!(
                "group {} {what}: say with --topic where its offsets shall be set\n  \
                 hint: `thalweg group list` shows which groups there are",
                self.group
            )));
        }
        Ok(wanted)
    }

    /// The lines of the file for the partitions in `--topic`.
    fn lines_of_file(&self) -> Result<Wanted, Failure> {
        let path = self.to.from_file.clone().unwrap_or_default();
        let mut wanted = Wanted::new();
        for ((topic, partition), offset) in file::read(&path)? {
            let is_meant = |scope: &TopicScope| {
                scope.topic == topic
                    && scope.partitions.as_ref().is_none_or(|some| some.contains(&partition))
            };
            if self.topics.is_empty() || self.topics.iter().any(is_meant) {
                wanted.insert((topic, partition), ResetTo::At(StartAt::Offset(offset)));
            }
        }
        if wanted.is_empty() {
            let path = path.display();
            return Err(Failure::failed(format!("{path} has no line for what --topic names")));
        }
        Ok(wanted)
    }

    fn export(&self, group: Option<&DescribedGroup>, console: &Console) -> Result<(), Failure> {
        let Some(path) = &self.export else { return Ok(()) };
        let offsets = group.map(committed).unwrap_or_default();
        file::write(path, &offsets)?;
        let count = values::count(offsets.len(), "offset");
        console.note(&format!("wrote {count} to {}", path.display()));
        Ok(())
    }

    fn show(
        &self,
        planned: &[(PlannedReset, ResetTo)],
        console: &mut Console,
    ) -> Result<(), Failure> {
        if console.is_json() {
            let partitions = planned.iter().map(|(one, to)| ShownPartition {
                topic: one.topic.to_string(),
                partition: one.partition.get(),
                before: one.before.map(Offset::get),
                after: one.after.get(),
                log_start: one.log_start.get(),
                high_watermark: one.log_end.get(),
                log_end: one.log_end.get(),
                note: note(one, *to),
            });
            let (group, executed) = (&self.group, self.execute);
            return console.json(&Shown { group, executed, partitions: partitions.collect() });
        }
        let heads = [
            "topic",
            "#partition",
            "#before",
            "#after",
            "#change",
            "#log start",
            "#log end",
            "~note",
        ];
        let mut table = Table::new(&heads);
        for (one, to) in planned {
            let before = one.before.map_or_else(|| "-".to_owned(), |offset| offset.to_string());
            let change = one.before.map_or_else(
                || "-".to_owned(),
                |offset| {
                    let change = one.after.since(offset);
                    format!("{}{}", if change > 0 { "+" } else { "" }, grouped(change))
                },
            );
            table.row([
                one.topic.to_string(),
                one.partition.to_string(),
                before,
                one.after.to_string(),
                change,
                one.log_start.to_string(),
                one.log_end.to_string(),
                note(one, *to).unwrap_or_default(),
            ]);
        }
        Ok(console.table(&table)?)
    }
}

/// A note if the requested offset is not in the log.
fn note(planned: &PlannedReset, to: ResetTo) -> Option<String> {
    let wanted = match to {
        ResetTo::At(StartAt::Offset(offset)) => offset.get(),
        ResetTo::By(shift) => {
            planned.before.unwrap_or(planned.log_start).get().saturating_add(shift)
        }
        ResetTo::At(_) => return None,
    };
    match wanted.cmp(&planned.after.get()) {
        Ordering::Greater => Some(format!("{wanted} is beyond the log end")),
        Ordering::Less => Some(format!("{wanted} is before the log start")),
        Ordering::Equal => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_make_no_sense_say_what_is_possible() {
        assert_eq!(offset("12"), Ok(Offset::new(12)));
        assert_eq!((shift("-3"), shift("+3")), (Ok(-3), Ok(3)));
        assert_eq!(moment("2018-02-01"), Ok(TimestampMs::new(1_517_443_200_000)));
        assert_eq!(moment("@1517443200000"), Ok(TimestampMs::new(1_517_443_200_000)));
        for error in [
            offset("-1").unwrap_err(),
            offset("end").unwrap_err(),
            shift("0").unwrap_err(),
            shift("far").unwrap_err(),
            moment("soon").unwrap_err(),
            moment("@").unwrap_err(),
            moment("@5").unwrap_err(),
        ] {
            assert!(error.starts_with("expected a "), "{error}");
        }
    }
}
