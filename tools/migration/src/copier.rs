//! A running copier: its start, its background tasks, and its stop.
//!
//! The tasks copy records, topics and settings from the start. The caller then chooses `follow`,
//! which also copies the offsets of groups for ever, or `catch_up`, which returns once the mirrors
//! are up to date.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use thalweg_client::Admin;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::migration::{FindingKind, MigrationStatus};
use thalweg_operations::{Failure, FailureKind, values};
use thalweg_safeguards::MutexExt;
use tokio::sync::{Mutex, Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::audit::run_audit;
use crate::context::{Context, CopierFigures};
use crate::inventory::Inventory;
use crate::metrics;
use crate::notes::Notes;
use crate::options::CopyOptions;
use crate::records::copy_records;
use crate::retry::with_retries;
use crate::rounds::{
    Demand, GroupCopy, Occasion, Reporter, TopicRound, adds_access, compare_unverified, copy_rules,
    follow_leaders, read_rules, repeat_audits, revoke_rights, rule_on_access,
};
use crate::rules::Rules;
use crate::source::Source;

/// The pause between two rounds for topics, and between two for groups.
const ROUND_PAUSE: Duration = Duration::from_secs(5);
const REPORT_PAUSE: Duration = Duration::from_millis(500);
/// The interval at which a run that catches up looks at the partitions.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Such a run fails if nothing was copied or compared for this long.
const STALL_MAX: Duration = Duration::from_mins(2);
/// The attempts of its last round, whose commits may lose against those of another copier.
const LAST_ROUNDS_MAX: u32 = 4;

/// Copies until it is dropped.
pub struct Copier {
    context: Arc<Context>,
    topics: Arc<Mutex<TopicRound>>,
    reporter: Arc<Mutex<Reporter>>,
    tasks: Mutex<JoinSet<()>>,
}

impl Copier {
    /// Checks both clusters, copies ACLs and quotas, creates the mirrors, and begins to copy
    /// records.
    pub fn start(
        admin: Admin,
        source: Source,
        options: CopyOptions,
        notes: Notes,
    ) -> LocalBoxFuture<'static, Result<Self, Failure>> {
        Box::pin(Self::start_for(admin, source, options, notes, None))
    }

    /// With topics to promote, the copier works only on the records of existing mirrors.
    pub(crate) async fn start_for(
        admin: Admin,
        source: Source,
        options: CopyOptions,
        notes: Notes,
        promoting: Option<Vec<String>>,
    ) -> Result<Self, Failure> {
        let mut inventory = Inventory::take(&admin, &source).await?;
        let context = Arc::new(Context {
            admin,
            source,
            options,
            promoting,
            notes,
            mirrors: std::sync::Mutex::default(),
            pauses: Mutex::default(),
            leaders_wanted: Notify::new(),
            fatal: watch::Sender::new(None),
            figures: CopierFigures::default(),
        });
        CopierFigures::stamp(&context.figures.group_round_at);
        let mut tasks = JoinSet::new();
        let reporter = Arc::new(Mutex::new(Reporter::new(Arc::clone(&context))));
        if context.promoting.is_none() {
            prepare(&context, &mut inventory).await?;
            tasks.spawn(repeat_reports(Arc::clone(&context), Arc::clone(&reporter)));
        }
        tasks.spawn(copy_records(Arc::clone(&context)));
        tasks.spawn(follow_leaders(Arc::clone(&context)));
        tasks.spawn(compare_unverified(Arc::clone(&context)));
        let mut topics = TopicRound::new(Arc::clone(&context), inventory);
        topics.work(true).await?;
        let topics = Arc::new(Mutex::new(topics));
        tasks.spawn(repeat_topics(Arc::clone(&context), Arc::clone(&topics)));
        if context.options.is_continuous {
            tasks.spawn(repeat_audits(Arc::clone(&context), Arc::clone(&topics)));
        }
        Ok(Self { context, topics, reporter, tasks: Mutex::new(tasks) })
    }

    pub(crate) const fn context(&self) -> &Arc<Context> {
        &self.context
    }

    /// Runs `work`, unless the copier has to end first.
    pub(crate) async fn guard<T>(
        &self,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let mut fatal = self.context.fatal.subscribe();
        let ended = async { fatal.wait_for(Option::is_some).await.ok().and_then(|it| it.clone()) };
        let panicked = async { self.tasks.lock().await.join_next().await };
        tokio::select! {
            Some(Err(error)) = panicked => {
                Err(Failure::failed(format!("a task of the copier has failed: {error}")))
            }
            result = work => result,
            reason = ended => Err(Failure::failed(reason.unwrap_or_default())),
        }
    }

    /// Also copies the offsets of groups. Returns only if the copier cannot go on.
    pub fn follow(&self) -> LocalBoxFuture<'_, Result<(), Failure>> {
        Box::pin(self.guard(async move {
            let mut groups = GroupCopy::new(Arc::clone(&self.context));
            loop {
                if self.context.options.scope.skips_groups() {
                    CopierFigures::stamp(&self.context.figures.group_round_at);
                } else if let Err(failure) = groups.run(Demand::Changes).await {
                    self.context
                        .notes
                        .still_trying("copy the offsets of groups", &failure.into_advised_text());
                }
                sleep(ROUND_PAUSE).await;
            }
        }))
    }

    /// Waits until each partition has reached an end that the source had after the start, and then
    /// commits the offsets of the groups. Returns the topics that have no mirror because of a
    /// problem.
    pub fn catch_up(&self) -> LocalBoxFuture<'_, Result<Vec<String>, Failure>> {
        Box::pin(self.guard(async move {
            self.await_partitions().await?;
            // Settings are copied only once the source has confirmed the records.
            self.run_topics().await?;
            self.await_partitions().await?;
            if !self.context.options.scope.skips_groups() {
                self.commit_groups().await?;
            }
            self.audit().await?;
            Ok(self.topics.lock().await.left.keys().cloned().collect())
        }))
    }

    /// Stores the findings, unless they cover other topics than the continuous copiers have.
    async fn audit(&self) -> Result<(), Failure> {
        let Context { admin, source, options, notes, figures, .. } = &*self.context;
        let mut inventory = self.topics.lock().await.inventory.clone();
        let run = async || run_audit(admin, source, &inventory, &options.scope).await.complete();
        let audit = with_retries(run).await?;
        *figures.findings.locked() = audit.findings();
        if (options.scope.follows_copiers() || options.scope.stored.is_empty())
            && let Err(failure) =
                audit.store(admin, source.cluster_id(), &mut inventory.state).await
        {
            notes.warn(&failure.into_advised_text());
        }
        Ok(())
    }

    /// The groups that would repeat or skip records if they moved now.
    pub fn differing_groups(&self) -> Vec<String> {
        let findings = self.context.figures.findings.locked();
        let groups = findings
            .iter()
            .filter(|finding| finding.subject == FindingKind::Group && finding.is_difference);
        groups.map(|finding| finding.name.clone()).collect()
    }

    /// Runs a round for topics that visits all mirrors. For a promotion a routine round suffices,
    /// because each round visits the topics to promote.
    pub(crate) async fn run_topics(&self) -> Result<Inventory, Failure> {
        let mut topics = self.topics.lock().await;
        topics.run(self.context.promoting.is_none()).await?;
        Ok(topics.inventory.clone())
    }

    async fn await_partitions(&self) -> Result<(), Failure> {
        let mut seen = None;
        let mut moved_at = Instant::now();
        while let Some((topic, ends)) = self.unfinished() {
            let state = Some((ends, self.context.figures.compared_bytes.load(Ordering::Relaxed)));
            if std::mem::replace(&mut seen, state) != state {
                moved_at = Instant::now();
            } else if moved_at.elapsed() > STALL_MAX {
                return Err(Failure::failed(format!(
                    "topic {topic} has not caught up, and nothing was copied for {}",
                    values::span(STALL_MAX)
                ))
                .with_hint("the messages above name the cause; the next run continues here"));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// A topic that has not caught up, and the sum of the ends of all such partitions. The sum only
    /// serves to detect progress.
    fn unfinished(&self) -> Option<(String, i128)> {
        let mut mirrors = self.context.mirrors.locked();
        let now = wall_clock();
        let mut topic = None;
        let mut ends = 0;
        for mirror in mirrors.current() {
            for partition in &mirror.partitions {
                if !partition.is_running(&mirror.head, now) {
                    continue;
                }
                let progress = partition.planner.progress(now);
                let has_copied_start = progress.mirror.is_some_and(|ours| {
                    ours.log_start >= progress.source_start.min(ours.high_watermark)
                });
                let is_done = progress.caught_up_at.is_some()
                    && has_copied_start
                    && (!progress.is_unverified || partition.compared_at.is_some());
                if !is_done {
                    topic.get_or_insert_with(|| mirror.head.name.to_string());
                    ends += i128::from(progress.mirror.map_or(0, |it| it.high_watermark.get()));
                }
            }
        }
        Some((topic?, ends))
    }

    async fn commit_groups(&self) -> Result<(), Failure> {
        let mut groups = GroupCopy::new(Arc::clone(&self.context));
        for _ in 1..LAST_ROUNDS_MAX {
            if groups.run(Demand::Exact).await.is_ok() {
                return Ok(());
            }
            sleep(REPORT_PAUSE).await;
        }
        groups.run(Demand::Exact).await.map(drop)
    }

    /// The state of the mirrors, as this copier sees it now.
    pub fn status(&self) -> MigrationStatus {
        let now = wall_clock();
        let mut status: MigrationStatus =
            self.context.mirrors.locked().current().map(|mirror| mirror.status(now)).collect();
        status.include_skipped(&self.context.figures.skipped.locked());
        MigrationStatus { findings: self.context.figures.findings.locked().clone(), ..status }
    }

    /// The size of the batches that this copier has appended.
    pub fn copied_bytes(&self) -> u64 {
        self.context.figures.copied_bytes.load(Ordering::Relaxed)
    }

    /// The metrics in the text format of Prometheus.
    pub fn metrics(&self) -> String {
        metrics::render(&self.status(), &self.context.figures, wall_clock())
    }

    /// Ends all work, and commits the last reports.
    pub fn stop(&self) -> LocalBoxFuture<'_, Result<(), Failure>> {
        Box::pin(async move {
            self.tasks.lock().await.shutdown().await;
            if self.context.promoting.is_some() {
                return Ok(());
            }
            // Only the next copier's comparisons of keys would suffer from missing reports.
            timeout(ROUND_PAUSE, self.reporter.lock().await.run(Occasion::Shutdown))
                .await
                .unwrap_or(Ok(()))
        })
    }
}

const ACCESS_ENDED: &str = "ACLs and quotas no longer follow the source, because a topic is promoted; only revoked rights to mirrors are still removed";

/// Makes the checks that precede any copy. Then stores the options of a continuous copier for other
/// commands, and copies ACLs and quotas.
async fn prepare(context: &Context, inventory: &mut Inventory) -> Result<(), Failure> {
    let Context { admin, source, options, notes, .. } = context;
    inventory.check_schemas(&options.scope)?;
    let ruling = rule_on_access(admin, source, inventory, options).await?;
    if !ruling.refusals.is_empty() {
        let text = format!("nothing was copied: {}", ruling.refusals.join("\n  "));
        return Err(Failure::new(FailureKind::Conflict, text).with_codes(ruling.codes));
    }
    ruling.warnings.iter().for_each(|warning| notes.warn(warning));
    options.scope.unmatched(&inventory.sources).iter().for_each(|warning| notes.warn(warning));
    if options.is_continuous {
        let changes =
            options.scope.own.at_start(&inventory.state, source.cluster_id(), &inventory.sources);
        if let Err(failure) = inventory.state.store(admin, changes).await {
            notes.warn(&format!(
                "other commands do not know this copier's options: {}",
                failure.into_text()
            ));
        }
    }
    if !adds_access(inventory, options) {
        if options.follows_access {
            follow_access(context, &read_rules(context).await?, inventory).await?;
        }
        return Ok(());
    }
    let rules = read_rules(context).await?;
    let is_secured = copy_rules(context, &rules, &mut inventory.state).await?;
    if is_secured && let Some(warning) = rules.missing_logins(admin).await? {
        notes.warn(&warning);
    }
    Ok(())
}

async fn follow_access(
    context: &Context,
    rules: &Rules,
    inventory: &mut Inventory,
) -> Result<(), Failure> {
    if !inventory.has_promoted(&context.options.scope) {
        return copy_rules(context, rules, &mut inventory.state).await.map(drop);
    }
    context.notes.warn(ACCESS_ENDED);
    revoke_rights(context, rules, inventory).await
}

async fn repeat_topics(context: Arc<Context>, topics: Arc<Mutex<TopicRound>>) {
    loop {
        sleep(ROUND_PAUSE).await;
        // The rules are read first, so that those from after a promotion are never applied.
        let rules =
            if context.options.follows_access { Some(read_rules(&context).await) } else { None };
        let mut topics = topics.lock().await;
        if let Err(failure) = topics.run(false).await {
            context.notes.still_trying("copy topics and settings", &failure.into_advised_text());
            continue;
        }
        let applied = match rules {
            Some(Ok(rules)) => follow_access(&context, &rules, &mut topics.inventory).await,
            rules => rules.transpose().map(drop),
        };
        if let Err(failure) = applied {
            context.notes.still_trying("copy ACLs and quotas", &failure.into_advised_text());
        }
    }
}

async fn repeat_reports(context: Arc<Context>, reporter: Arc<Mutex<Reporter>>) {
    loop {
        sleep(REPORT_PAUSE).await;
        if let Err(failure) = reporter.lock().await.run(Occasion::Routine).await {
            context.notes.still_trying("report the progress", &failure.into_advised_text());
        }
    }
}
