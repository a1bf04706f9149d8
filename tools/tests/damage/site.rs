//! Brokers with filled topics, and the scenes that damage their folders.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use thalweg_client::Client;
use thalweg_client::admin::AlterCluster;
use thalweg_harness::{DEADLINE, poll, say, until, until_async};

use super::brokers::{Brokers, VICTIM, id};
use super::cell::{Cell, CellFilter, Damage, Size, Stop};
use super::content::{self, COMPACTED, ContentPartition, DELETED_KEY, Groups, LAST_ROUND};
use super::files::Files;
use super::kinds::{ChangedContent, Victim};
use super::readers::{Reading, setting};
use super::table::{CellExpectation, ExpectationTable};
use super::verdict::{ContentComparison, Expected, Judge, Verdicts, lead, wait_max};

/// A single broker does not know what it wrote in the last second before a crash.
const QUIET_TIME: Duration = Duration::from_secs(2);

/// The pause between requests for a compaction.
const COMPACTION_TIME: Duration = Duration::from_millis(200);

/// A site must have these kinds, which exist only if its topics are filled in the right way.
const REQUIRED_KINDS: [&str; 9] = [
    "plain/middle.log",
    "plain/N.keys",
    "plain/N.snapshot",
    "compacted/first.log",
    "compacted/compaction-checkpoint",
    "transactional/N.aborted",
    "__consumer_offsets/first.log",
    "_schemas/first.log",
    "journal/N.journal",
];

pub struct DamagedCluster {
    brokers: Brokers,
    /// Older copies of the victim's folder: from an earlier start, and from the start that is
    /// killed.
    copies: Vec<Files>,
    stopped: BTreeMap<Stop, Stopped>,
}

/// The brokers after a stop.
struct Stopped {
    folders: Vec<Files>,
    expected: Expected,
}

/// A way to apply the damage of a cell.
struct Candidate {
    cell: Cell,
    /// `None` if the damage concerns all partitions.
    part: Option<ContentPartition>,
    change: ChangedContent,
}

impl DamagedCluster {
    pub async fn build(size: Size) -> Self {
        let mut site =
            Self { brokers: Brokers::new(size), copies: Vec::new(), stopped: BTreeMap::new() };
        let groups = site.fill().await;
        let expected = site.expect(&groups, 100).await;
        tokio::time::sleep(QUIET_TIME).await;
        site.keep(Stop::Kill, expected);
        let targets = site.stopped[&Stop::Kill].folders[VICTIM].targets();
        for kind in REQUIRED_KINDS {
            assert!(targets.keys().any(|(found, _)| found == kind), "vacuous: there is no {kind}");
        }

        site.brokers.launch_from(&site.stopped[&Stop::Kill].folders);
        site.let_victim_lead().await;
        let expected = site.expect(&groups, 200).await;
        site.brokers.stop_victim();
        site.keep(Stop::Clean, expected);
        site
    }

    /// Runs the selected cells that no other site has taken.
    pub async fn run(mut self, selection: &CellFilter, table: &Mutex<ExpectationTable>) {
        let mut candidates = self.candidates(selection, table);
        loop {
            let scene = take_scene(&mut candidates, &mut table.lock().unwrap());
            if scene.is_empty() {
                return;
            }
            let verdicts = self.play(&scene).await;
            for Candidate { cell, part, change } in &scene {
                let verdict = verdict_of(&verdicts, *part, &scene);
                if let ContentComparison::Failed(reason) = &verdict {
                    let logs = self.brokers.keep_logs();
                    let [path, logs] = [&change.path, &logs].map(|path| path.display());
                    say(&format!(
                        "FAILED {cell}: {reason}\n    {path}: {}; logs: {logs}",
                        change.note
                    ));
                }
                table.lock().unwrap().set(cell, CellExpectation::Judged(verdict));
            }
        }
    }

    fn client(&self) -> Client {
        self.brokers.client(VICTIM, DEADLINE)
    }

    async fn fill(&mut self) -> Groups {
        let count = self.brokers.size.brokers();
        for index in self.brokers.indexes() {
            self.brokers.launch(index, index != VICTIM);
        }
        let admin = self.client().admin();
        until_async("all brokers vote", async || {
            let voters = admin.voters().await.map_or_default(|found| found.voters);
            voters.iter().filter(|it| it.role != "learner" && it.state == "online").count() == count
        })
        .await;
        admin.alter_cluster(AlterCluster::new().set("heal_after_ms", "500ms")).await.unwrap();
        content::create_topics(&admin).await;
        let mut groups = Groups::new();
        for round in 0..=LAST_ROUND {
            if round == 1 {
                self.restart_victim().await;
            }
            self.let_victim_lead().await;
            content::write_round(&self.client(), round, &mut groups).await;
            if round < LAST_ROUND {
                self.copies.push(self.brokers.copy_victim());
            }
        }
        self.await_background_work().await;
        groups
    }

    /// In a cluster, the victim misses so many changes of the metadata that it stores a snapshot.
    async fn restart_victim(&mut self) {
        self.brokers.stop_victim();
        if self.brokers.size == Size::Three {
            let admin = self.brokers.client(VICTIM + 1, DEADLINE).admin();
            for days in 10..30 {
                content::change_setting(&admin, days).await;
            }
        }
        self.brokers.launch(VICTIM, false);
    }

    async fn let_victim_lead(&self) {
        until_async("the victim is ready", async || self.brokers.readiness().await).await;
        let admin = self.client().admin();
        for part in ContentPartition::all() {
            until_async("the victim leads all replicas", async || {
                let found = lead(&admin, part, VICTIM).await?;
                let is_full = found.isr.len() == self.brokers.size.brokers();
                is_full.then_some(()).ok_or_else(|| format!("{found:?}"))
            })
            .await;
        }
    }

    /// Waits for the key index, and until all replicas have removed the tombstones. An older
    /// segment then brings deleted keys back.
    async fn await_background_work(&self) {
        let any_file = |index, extension: &str, holds: &dyn Fn(&[u8]) -> bool| {
            Files::read(&self.brokers.data(index)).0.iter().any(|(path, content)| {
                path.extension().is_some_and(|it| it == extension)
                    && content.as_deref().is_some_and(holds)
            })
        };
        let has_key = |bytes: &[u8]| String::from_utf8_lossy(bytes).contains(DELETED_KEY);
        for index in self.brokers.indexes().rev() {
            until_async("the tombstones are removed", async || {
                for part in ContentPartition::all().filter(|part| part.topic == COMPACTED) {
                    lead(&self.brokers.client(index, DEADLINE).admin(), part, index).await?;
                    // A client that knows the former leader would have that replica compacted.
                    let admin = self.brokers.client(index, DEADLINE).admin();
                    drop(admin.compact(COMPACTED, part.index).await);
                }
                tokio::time::sleep(COMPACTION_TIME).await;
                let is_left = any_file(index, "log", &has_key);
                if is_left { Err(format!("broker {} has them", id(index))) } else { Ok(()) }
            })
            .await;
        }
        until("there is a key index", || any_file(VICTIM, "keys", &|it| !it.is_empty())).await;
    }

    /// Makes a last change of the metadata, and reads everything.
    async fn expect(&self, groups: &Groups, days: i64) -> Expected {
        let client = self.client();
        let former = setting(&client).await.unwrap();
        content::change_setting(&client.admin(), days).await;
        let changed = async || setting(&client).await.ok().filter(|found| *found != former);
        let setting = until_async("the setting has changed", changed).await;
        let mut parts = BTreeMap::new();
        for part in ContentPartition::all() {
            let lines = until_async("the partition is read", async || {
                let Reading { lines, error } = Reading::of(&client, part, groups).await;
                error.map_or(Ok(lines), Err)
            });
            let lines = lines.await;
            assert!(lines.len() >= 9, "vacuous: {part} has only {lines:?}");
            parts.insert(part, lines);
        }
        Expected { parts, groups: groups.clone(), setting }
    }

    /// Kills the brokers that still run, and keeps all folders.
    fn keep(&mut self, stop: Stop, expected: Expected) {
        self.brokers.kill_all();
        let folders =
            self.brokers.indexes().map(|it| Files::read(&self.brokers.data(it))).collect();
        self.stopped.insert(stop, Stopped { folders, expected });
    }

    /// All ways to apply the selected cells. Enters the cells that do not apply in the table.
    fn candidates(
        &self,
        selection: &CellFilter,
        table: &Mutex<ExpectationTable>,
    ) -> Vec<Candidate> {
        let mut candidates = Vec::new();
        for (&stop, stopped) in &self.stopped {
            let victim = Victim { files: &stopped.folders[VICTIM], copies: &self.copies };
            for ((kind, part), paths) in victim.files.targets() {
                let size = self.brokers.size;
                let cells =
                    Damage::ALL.map(|damage| Cell { kind: kind.clone(), size, stop, damage });
                for cell in cells.into_iter().filter(|cell| selection.includes(cell)) {
                    match victim.damage(&paths, cell.damage, &mut selection.random(&cell)) {
                        None => table.lock().unwrap().offer(&cell, CellExpectation::Unchanged),
                        Some(_) if cell.is_exempt() => {
                            table.lock().unwrap().set(&cell, CellExpectation::Exempt);
                        }
                        Some(change) => candidates.push(Candidate { cell, part, change }),
                    }
                }
            }
        }
        candidates.sort_by_key(|candidate| candidate.change.replaces_lock());
        candidates
    }

    async fn play(&mut self, scene: &[Candidate]) -> Verdicts {
        let Stopped { folders, expected } = &self.stopped[&scene[0].cell.stop];
        let mut folders = folders.clone();
        for Candidate { cell, change, .. } in scene {
            let intact = folders[VICTIM].clone();
            folders[VICTIM].replace(&change.path, &change.replacement);
            assert!(folders[VICTIM] != intact, "vacuous: {cell} changes nothing");
        }
        let is_blank = folders[VICTIM].is_blank();
        self.brokers.launch_from(&folders);
        let brokers = &self.brokers;
        let judge = Judge::new(brokers, expected, is_blank);
        let exit = poll(10 * wait_max(), async || brokers.exit_message());
        let verdicts = tokio::select! {
            verdicts = judge.judge() => verdicts,
            Some(message) = exit => {
                let is_named = brokers.size == Size::One
                    && scene.len() == 1
                    && message.starts_with("error")
                    && (message.contains("log directory")
                        || message.contains(brokers.data(VICTIM).to_str().unwrap()));
                let whole = if is_named {
                    ContentComparison::Named(message)
                } else {
                    ContentComparison::Failed(format!("a broker has ended: {message}"))
                };
                Verdicts { parts: BTreeMap::new(), whole }
            }
        };
        self.brokers.kill_all();
        verdicts
    }
}

/// Takes the first free cell, and further cells that damage other partitions after the same stop.
fn take_scene(candidates: &mut Vec<Candidate>, table: &mut ExpectationTable) -> Vec<Candidate> {
    let mut scene: Vec<Candidate> = Vec::new();
    for candidate in std::mem::take(candidates) {
        let fits = |other: &Candidate| {
            other.cell.stop == candidate.cell.stop
                && other.part.zip(candidate.part).is_some_and(|(other, own)| other != own)
        };
        if !scene.iter().all(fits) {
            candidates.push(candidate);
        } else if table.take(&candidate.cell) {
            scene.push(candidate);
        }
    }
    scene
}

/// The worst verdict on the partition of a cell, on the undamaged partitions, and on the whole.
fn verdict_of(
    verdicts: &Verdicts,
    own: Option<ContentPartition>,
    scene: &[Candidate],
) -> ContentComparison {
    let is_damaged = |part: ContentPartition| scene.iter().any(|other| other.part == Some(part));
    let concerned = verdicts.parts.iter().filter(|(it, _)| own == Some(**it) || !is_damaged(**it));
    let located = concerned.map(|(part, verdict)| match verdict {
        ContentComparison::Named(error) if own.is_some_and(|own| own != *part) => {
            ContentComparison::Failed(format!("the intact {part}: {error}"))
        }
        ContentComparison::Failed(reason) => ContentComparison::Failed(format!("{part}: {reason}")),
        verdict => verdict.clone(),
    });
    located.fold(verdicts.whole.clone(), ContentComparison::max)
}
