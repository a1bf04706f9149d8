//! A consumer group of three processes; one is killed, and the other two take over its partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde::Serialize;
use thalweg_client::admin::{DescribedGroup, DescribedOffset, GroupState};
use thalweg_client::{Admin, AdminError, Client, ErrorCode};
use thalweg_command::console::Console;
use thalweg_command::runtime::spawn;
use thalweg_command::table::Table;
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use thalweg_operations::values::{self, grouped};
use thalweg_safeguards::MutexExt;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio::time::{interval, timeout};

use super::narrate::{detail, good};
use super::publish::{PublishProgress, Round, TOPIC, reached};

const GROUP: &str = "demo";
const MEMBERS: usize = 3;

/// Time limit of each step.
const WAIT_MAX: Duration = Duration::from_secs(20);

/// The interval at which the group is described.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// How often each event was printed, by partition and offset.
type Counts = BTreeMap<(i32, i64), u64>;

type SharedCounts = Arc<Mutex<Counts>>;

/// A member in a separate process, which is killed when this is dropped.
struct Member {
    child: Child,
    pid: u32,
    id: String,
}

pub(super) struct Members {
    members: Vec<Member>,
    counted: SharedCounts,
}

/// The result as JSON.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
pub(super) struct GroupOutcome {
    members: usize,
    killed: u32,
    owners_before: Vec<String>,
    owners_after: Vec<String>,
    events: usize,
    counted_twice: usize,
    pub(super) lag_records: i64,
}

impl Members {
    /// Starts three processes of this program, one after the other, so that each new member of the
    /// group belongs to a known process.
    pub(super) async fn start(address: &str, admin: &Admin) -> Result<Self, Failure> {
        let counted = SharedCounts::default();
        let mut members = Vec::new();
        let mut known = member_ids(admin).await?;
        for _ in 0..MEMBERS {
            let child = start_consumer(address, &counted)?;
            let joined = timeout(WAIT_MAX, new_member_id(admin, &known)).await;
            let id = joined.map_err(|_| Failure::failed("a member did not join the group"))??;
            known.insert(id.clone());
            let pid = child.id().unwrap_or_default();
            members.push(Member { child, pid, id });
        }
        Ok(Self { members, counted })
    }

    /// Publishes a round, meanwhile kills one of the members, and checks that the others have read
    /// every event.
    pub(super) async fn read_through_a_kill(
        mut self,
        console: &mut Console,
        client: &Client,
        round: Round,
        tally: &PublishProgress,
    ) -> Result<GroupOutcome, Failure> {
        let before = self.until(client, "each of three owns a partition", |group, _| {
            group.state == GroupState::Stable && owners(group).len() == MEMBERS
        });
        let before = before.await?;
        let total = u64::try_from(round.events.len()).unwrap_or(u64::MAX);
        let publishing = spawn(round.publish());
        reached(tally, total / 3).await?;
        let victim = self.kill(&before).await?;
        let killed = Started::now();
        let text = format!("process {}, with SIGKILL, while events come", victim.pid);
        detail(console, "killed", &text)?;
        let published = publishing.await;
        published
            .map_err(|error| Failure::failed(format!("the publishing has ended: {error}")))??;
        let gone = &victim.id;
        let after = self.until(client, "the others own all and have read all", |group, counted| {
            is_taken_over(&before, group, gone, counted)
        });
        let after = after.await?;
        let text = format!(
            "{} later; a member is silent for 3 s before it counts as dead",
            values::time(killed.elapsed())
        );
        detail(console, "taken over", &text)?;
        self.show(console, &victim, &before, &after)?;
        let outcome = self.outcome(&victim, &before, &after);
        self.end().await;
        Ok(outcome)
    }

    /// Polls the description of the group until `condition` returns true.
    async fn until(
        &self,
        client: &Client,
        what: &str,
        condition: impl Fn(&DescribedGroup, &Counts) -> bool,
    ) -> Result<DescribedGroup, Failure> {
        let mut ticks = interval(POLL_INTERVAL);
        let admin = client.admin();
        let asking = async {
            loop {
                ticks.tick().await;
                let group = admin.describe_group(GROUP).await?.group;
                let counted = self.counted.locked();
                if condition(&group, &counted) {
                    return Ok::<_, AdminError>(group.clone());
                }
            }
        };
        let asked = timeout(WAIT_MAX, asking).await;
        let late = |_| Failure::failed(format!("within {} s not so: {what}", WAIT_MAX.as_secs()));
        Ok(asked.map_err(late)??)
    }

    /// Kills the owner of the first partition.
    async fn kill(&mut self, group: &DescribedGroup) -> Result<Member, Failure> {
        let owner = partitions(group).next().map_or_default(|it| it.owner.clone());
        let index = self.members.iter().position(|member| member.id == owner).unwrap_or_default();
        if self.members.is_empty() {
            return Err(Failure::failed("the group has no members"));
        }
        let mut victim = self.members.swap_remove(index);
        let killed = victim.child.kill().await;
        killed.map_err(|error| Failure::failed(format!("cannot kill a member: {error}")))?;
        Ok(victim)
    }

    fn show(
        &self,
        console: &mut Console,
        victim: &Member,
        before: &DescribedGroup,
        after: &DescribedGroup,
    ) -> Result<(), Failure> {
        let outcome = self.outcome(victim, before, after);
        if console.is_json() {
            return Ok(());
        }
        console.line("")?;
        let heads = ["#partition", "owner before", "owner after", "#committed", "#end", "#lag"];
        let mut table = Table::new(&heads);
        let owners = outcome.owners_before.iter().zip(&outcome.owners_after);
        for (offset, (owner, next)) in partitions(after).zip(owners) {
            let numbers = [offset.committed.get(), offset.high_watermark.get(), offset.lag_records];
            let [committed, end, lag] = numbers.map(|number| number.to_string());
            table.row([
                offset.partition.to_string(),
                owner.clone(),
                next.clone(),
                committed,
                end,
                lag,
            ]);
        }
        console.table_indented(&table, 5)?;
        console.line("")?;
        good(console, "the other two have taken over, and lag is back at zero")?;
        let events = grouped(outcome.events as u64);
        let twice = grouped(outcome.counted_twice as u64);
        good(
            console,
            &format!(
                "each of the {events} events was counted at least once; {twice} of them twice, as the kill came \
                 before their commit"
            ),
        )
    }

    fn outcome(
        &self,
        victim: &Member,
        before: &DescribedGroup,
        after: &DescribedGroup,
    ) -> GroupOutcome {
        let all = self.members.iter().chain([victim]);
        let processes: BTreeMap<&str, u32> =
            all.map(|member| (member.id.as_str(), member.pid)).collect();
        let named = |group: &DescribedGroup| {
            let owner = |offset: &DescribedOffset| {
                let process = processes.get(offset.owner.as_str());
                process.map_or_else(|| offset.owner.clone(), |pid| format!("process {pid}"))
            };
            partitions(group).map(owner).collect()
        };
        let counted = self.counted.locked();
        GroupOutcome {
            members: MEMBERS,
            killed: victim.pid,
            owners_before: named(before),
            owners_after: named(after),
            events: counted.len(),
            counted_twice: counted.values().filter(|times| **times > 1).count(),
            lag_records: partitions(after).map(|it| it.lag_records.max(0)).sum(),
        }
    }

    async fn end(self) {
        for mut member in self.members {
            // The check is complete, so the members need no orderly end.
            drop(member.child.kill().await);
        }
    }
}

/// Starts `thalweg consume` as a member of the group, and counts the events that it prints.
fn start_consumer(address: &str, counted: &SharedCounts) -> Result<Child, Failure> {
    let failed = |error| Failure::failed(format!("cannot start a member: {error}"));
    let program = std::env::current_exe().map_err(failed)?;
    let mut child = Command::new(program)
        .args(["consume", TOPIC, "--group", GROUP, "--follow", "--format", "%p %o"])
        .args(["--broker", address, "--output", "table"])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        // Ctrl-C goes to the demo, which then ends its members.
        .process_group(0)
        .kill_on_drop(true)
        .spawn()
        .map_err(failed)?;
    let pipe = || failed(std::io::ErrorKind::BrokenPipe.into());
    let out = child.stdout.take().ok_or_else(pipe)?;
    let counted = Arc::clone(counted);
    spawn(async move {
        let mut lines = BufReader::new(out).lines();
        while let Ok(Some(line)) = lines.next_line().await {
            if let Some(position) = partition_and_offset(&line) {
                let mut counted = counted.locked();
                *counted.entry(position).or_default() += 1;
            }
        }
    });
    Ok(child)
}

/// The ids of the group's members. The group does not exist before its first member joins.
async fn member_ids(admin: &Admin) -> Result<BTreeSet<String>, AdminError> {
    match admin.describe_group(GROUP).await {
        Ok(details) => Ok(details.group.members.into_iter().map(|it| it.member).collect()),
        Err(error) if error.code() == Some(ErrorCode::UnknownGroup) => Ok(BTreeSet::new()),
        Err(error) => Err(error),
    }
}

/// Waits for a member that is not among the `known` members, and returns its id.
async fn new_member_id(admin: &Admin, known: &BTreeSet<String>) -> Result<String, AdminError> {
    let mut ticks = interval(POLL_INTERVAL);
    loop {
        ticks.tick().await;
        if let Some(id) = member_ids(admin).await?.into_iter().find(|id| !known.contains(id)) {
            return Ok(id);
        }
    }
}

fn partition_and_offset(line: &str) -> Option<(i32, i64)> {
    let (partition, offset) = line.split_once(' ')?;
    Some((partition.parse().ok()?, offset.parse().ok()?))
}

fn partitions(group: &DescribedGroup) -> impl Iterator<Item = &DescribedOffset> {
    group.offsets.iter().flat_map(|topic| &topic.partitions)
}

fn owners(group: &DescribedGroup) -> BTreeSet<&str> {
    partitions(group).map(|it| it.owner.as_str()).collect()
}

/// Whether the members other than the killed member `gone` own all partitions that were owned
/// `before`, and have read them to the end. A partition without an owner has an empty `owner`.
fn is_taken_over(
    before: &DescribedGroup,
    group: &DescribedGroup,
    gone: &str,
    counted: &Counts,
) -> bool {
    let owners = owners(group);
    let is_read =
        partitions(group).all(|offset| offset.lag_records == 0 && has_all(counted, offset));
    // The description omits partitions that have neither an owner nor a committed offset.
    let is_whole = partitions(group).count() == partitions(before).count();
    is_whole && !owners.contains(gone) && !owners.contains("") && is_read
}

/// Whether every event of the partition was read.
fn has_all(counted: &Counts, offset: &DescribedOffset) -> bool {
    let partition = offset.partition.get();
    let events = counted.range((partition, 0)..(partition, offset.high_watermark.get())).count();
    i64::try_from(events).is_ok_and(|events| events == offset.high_watermark.get())
}

#[cfg(test)]
mod tests {
    use thalweg_client::admin::{DescribedTopicOffsets, GroupKind};
    use thalweg_client::{GroupEpoch, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId};

    use super::*;

    /// Until the session of the killed member times out, the group looks healthy. Afterwards its
    /// partitions have no owner, and those without a committed offset are missing from the
    /// description, together with their lag.
    #[test]
    fn a_partition_that_is_not_described_is_not_taken_over() {
        let before = group(&[(0, "a", 0), (1, "b", 0)]);
        let counted: Counts = [((1, 0), 1), ((1, 1), 1)].into();
        assert!(!is_taken_over(&before, &group(&[(1, "b", 2)]), "a", &counted));
        assert!(!is_taken_over(&before, &group(&[(0, "", 0), (1, "b", 2)]), "a", &counted));
        assert!(!is_taken_over(&before, &group(&[(0, "a", 0), (1, "b", 2)]), "a", &counted));
        assert!(is_taken_over(&before, &group(&[(0, "b", 0), (1, "b", 2)]), "a", &counted));
        assert!(!is_taken_over(&before, &group(&[(0, "b", 1), (1, "b", 2)]), "a", &counted));
    }

    /// A group with these partitions, each with its owner and its log end, up to which everything
    /// is committed.
    fn group(owned: &[(i32, &str, i64)]) -> DescribedGroup {
        let offset = |&(partition, owner, end): &(i32, &str, i64)| DescribedOffset {
            partition: PartitionIndex::new(partition),
            committed: Offset::new(end),
            leader_epoch: LeaderEpoch::new(0),
            log_start: Offset::new(0),
            high_watermark: Offset::new(end),
            lag_records: 0,
            lag_ms: 0,
            owner: owner.to_owned(),
            metadata: String::new(),
            commit_time: TimestampMs::new(-1),
        };
        let partitions = owned.iter().map(offset).collect();
        let topic = TopicId::from_bytes([7; 16]);
        let name = TOPIC.to_owned();
        DescribedGroup {
            error: None,
            group: GROUP.to_owned(),
            kind: GroupKind::Consumer,
            state: GroupState::Stable,
            epoch: GroupEpoch::new(3),
            assignor: "sticky".to_owned(),
            members: Vec::new(),
            offsets: vec![DescribedTopicOffsets { topic, name, partitions }],
            rebalances: 1,
            stall_ms: 0,
            commits_per_minute: 0,
        }
    }
}
