//! One history from a seed: clients, network, topics, and a coordinator that is killed sometimes.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use thalweg_groups::{
    GroupContext, GroupOptions, GroupState, Request, ShardRecord, ShardResponse, ShardState,
    Subscription, TransactionOptions,
};
use thalweg_harness::histories::GuaranteeResult;
use thalweg_protocol::{MemberEpoch, TimestampMs};
use thalweg_runtime::Monotonic;

use super::checks::{ShardLog, Written, demand, one_reader};
use super::client::{DRAIN_MS, GROUP, GroupClient, PendingRequest, ReplyInTransit, SESSION_MS};
use super::network::GroupNetwork;
use super::world::TopicWorld;

const STEP_MS: u64 = 100;

/// The duration of the faults.
const WILD_MS: u64 = 25_000;

/// The time after the last fault by which the last member is fenced. A message may arrive 8 s late,
/// and bring a member back for one session.
const FENCED_MS: u64 = 9_000 + SESSION_MS as u64;

/// The time after the last fault by which every partition must be read again: a session and a drain
/// timeout, and some heartbeats.
const CALM_MS: u64 = SESSION_MS as u64 + DRAIN_MS as u64 + 12_000;

thalweg_harness::totals! {
    histories,
    steps,
    joins,
    leaves,
    kills,
    pauses,
    returns,
    fenced,
    refused_commits,
    commits,
    reloads,
    records_cut,
    grown,
    vanished,
    lost,
    doubled,
    moved,
}

/// A round that is written but not committed yet.
struct UnderWay {
    records: Vec<ShardRecord>,
    replies: Vec<ReplyInTransit>,
}

struct Sim<'a> {
    rng: Rng,
    now: u64,
    world: TopicWorld,
    options: Arc<GroupOptions>,
    state: ShardState,
    /// Gets the same records one by one, like when loading.
    shadow: ShardState,
    log: ShardLog,
    written: Written,
    under_way: VecDeque<UnderWay>,
    asks: GroupNetwork<PendingRequest>,
    replies: GroupNetwork<ReplyInTransit>,
    clients: Vec<GroupClient>,
    is_wild: bool,
    topics_stale: bool,
    has_written: bool,
    totals: &'a mut Totals,
}

/// Runs the history of a seed. The error describes the problem.
pub fn run(seed: u64, totals: &mut Totals) -> GuaranteeResult {
    let mut sim = Sim::new(seed, totals);
    while sim.now < WILD_MS {
        sim.step()?;
    }
    sim.calm_down();
    while sim.now < WILD_MS + CALM_MS {
        sim.step()?;
    }
    sim.check_settled()
}

impl<'a> Sim<'a> {
    fn new(seed: u64, totals: &'a mut Totals) -> Self {
        let mut rng = Rng::with_seed(seed);
        let mut world = TopicWorld::default();
        for number in 0..rng.usize(1..4) {
            world.create(&format!("t-{number}"), rng.usize(1..9));
        }
        let options =
            Arc::new(GroupOptions { heartbeat_interval_ms: 1_000, ..GroupOptions::default() });
        let clients = (0..rng.usize(3..=20))
            .map(|place| {
                let instance = (rng.u32(..3) == 0).then(|| format!("i-{place}"));
                let mut client = GroupClient::new(place, instance, subscription(&mut rng));
                client.is_kafka = rng.bool();
                client
            })
            .collect();
        totals.histories += 1;
        Self {
            now: 0,
            world,
            state: ShardState::new(Arc::clone(&options), TransactionOptions::default()),
            shadow: ShardState::new(Arc::clone(&options), TransactionOptions::default()),
            options,
            log: ShardLog::default(),
            written: Written::default(),
            under_way: VecDeque::new(),
            asks: GroupNetwork::default(),
            replies: GroupNetwork::default(),
            clients,
            is_wild: true,
            topics_stale: false,
            has_written: false,
            rng,
            totals,
        }
    }

    fn step(&mut self) -> GuaranteeResult {
        self.now += STEP_MS;
        self.totals.steps += 1;
        if self.is_wild {
            self.disturb()?;
        }
        self.world.produce(|| 3);
        self.coordinate()?;
        self.commit_rounds();
        for reply in self.replies.arrived(self.now) {
            let client = &mut self.clients[reply.ask.client];
            client.receive(reply, self.now, &self.world, &mut self.rng);
        }
        for place in 0..self.clients.len() {
            for ask in self.clients[place].act(self.now, &self.world, &mut self.rng) {
                self.send(ask);
            }
        }
        one_reader(self.state.groups(), &self.clients)?;
        // Without new records, neither side has changed.
        let same =
            !std::mem::take(&mut self.has_written) || self.state.stored() == self.shadow.stored();
        demand(same, || "the groups differ from their records".to_owned())
    }

    /// Sends a request. Commits of one member remain in order, even if duplicated, because they use
    /// one connection.
    fn send(&mut self, ask: PendingRequest) {
        let bad = self.is_wild;
        if !matches!(ask.request, Request::Commit(_)) {
            return self.asks.send(self.now, ask, &mut self.rng, bad);
        }
        if bad && self.rng.u32(..100) < 5 {
            self.asks.lost += 1;
            return;
        }
        let client = &mut self.clients[ask.client];
        let delay = if bad && self.rng.u32(..100) < 15 { self.rng.u64(0..6_000) } else { 20 };
        client.commit_arrives = client.commit_arrives.max(self.now + delay);
        let arrives = client.commit_arrives;
        if bad && self.rng.u32(..100) < 10 {
            self.asks.doubled += 1;
            self.asks.put(arrives, ask.clone());
        }
        self.asks.put(arrives, ask);
    }

    /// Processes the requests that have arrived, in one or several rounds, and advances the
    /// coordinator's time.
    fn coordinate(&mut self) -> GuaranteeResult {
        let asks = self.asks.arrived(self.now);
        let pieces = if self.rng.bool() { asks.len().max(1) } else { self.rng.usize(1..4) };
        for chunk in asks.chunks(pieces) {
            let requests = chunk.iter().map(|ask| ask.request.clone()).collect();
            let round =
                with_context(&self.world, self.now, |context| self.state.round(requests, context));
            let replies = chunk.iter().zip(round.answers).map(|(ask, answer)| ReplyInTransit {
                ask: ask.clone(),
                answer: answer.map_err(Some),
            });
            let replies: Vec<ReplyInTransit> = replies.collect();
            self.count(&replies);
            self.write(round.records, replies)?;
        }
        let round =
            with_context(&self.world, self.now, |context| self.state.tick(context, context.now));
        self.totals.fenced += round.fenced.len() as u64;
        demand(self.now <= WILD_MS + FENCED_MS || round.fenced.is_empty(), || {
            format!("fenced without a fault: {:?}", round.fenced)
        })?;
        self.write(round.records, Vec::new())?;
        if self.topics_stale && self.rng.u32(..3) == 0 {
            self.topics_stale = false;
            let changes = self.world.take_changes();
            let round = with_context(&self.world, self.now, |context| {
                self.state.topics_changed(&changes, context)
            });
            self.write(round.records, Vec::new())?;
        }
        if self.now.is_multiple_of(5_000) {
            let round = with_context(&self.world, self.now, |context| self.state.clean(context));
            self.write(round.records, Vec::new())?;
        }
        Ok(())
    }

    fn count(&mut self, replies: &[ReplyInTransit]) {
        for reply in replies {
            match &reply.answer {
                Ok(ShardResponse::Done(items)) => {
                    let good = items.iter().filter(|(_, outcome)| outcome.is_ok()).count();
                    self.totals.commits += good as u64;
                    self.totals.refused_commits += (items.len() - good) as u64;
                }
                Err(_) if matches!(reply.ask.request, Request::Commit(_)) => {
                    self.totals.refused_commits += 1;
                }
                _ => {}
            }
        }
    }

    fn write(
        &mut self,
        records: Vec<ShardRecord>,
        replies: Vec<ReplyInTransit>,
    ) -> GuaranteeResult {
        self.written.check(&records)?;
        self.has_written |= !records.is_empty();
        for record in &records {
            self.totals.moved += u64::from(matches!(record, ShardRecord::Target(..)));
            let read_back = ShardRecord::decode(record.key(), record.value()).unwrap().unwrap();
            demand(read_back == *record, || format!("{record:?} reads back as {read_back:?}"))?;
            self.shadow.load(read_back);
        }
        self.under_way.push_back(UnderWay { records, replies });
        Ok(())
    }

    /// Commits some rounds, and then sends their responses.
    fn commit_rounds(&mut self) {
        let count = if self.is_wild {
            self.rng.usize(0..=self.under_way.len())
        } else {
            self.under_way.len()
        };
        for round in self.under_way.drain(..count) {
            self.log.append(&round.records);
            for reply in round.replies {
                self.replies.send(self.now, reply, &mut self.rng, self.is_wild);
            }
        }
    }

    /// Kills the coordinator, which loses uncommitted rounds, and reloads it from the log.
    fn reload(&mut self) -> GuaranteeResult {
        self.totals.reloads += 1;
        let survive = self.rng.usize(0..=self.under_way.len());
        let lost: Vec<UnderWay> = self.under_way.drain(survive..).collect();
        for round in self.under_way.drain(..) {
            self.log.append(&round.records);
            for reply in round.replies {
                self.replies.send(self.now, reply, &mut self.rng, true);
            }
        }
        // A round may be torn between two batches.
        if let Some(torn) = lost.first() {
            let kept = self.rng.usize(0..=torn.records.len());
            self.log.append(&torn.records[..kept]);
        }
        self.totals.records_cut += lost.iter().map(|round| round.records.len() as u64).sum::<u64>();
        let is_whole = lost.iter().all(|round| round.records.is_empty());
        let as_written = self.log.load(&self.options, false);
        let mut groups = self.log.load(&self.options, true);
        let same = as_written.stored() == groups.stored();
        demand(same, || "the compacted log gives other groups than the whole one".to_owned())?;
        demand(!is_whole || groups.stored() == self.state.stored(), || {
            format!("the loaded groups differ:\n{:?}\n{:?}", groups.stored(), self.state.stored())
        })?;
        self.written = Written::of(&as_written.stored());
        let records = with_context(&self.world, self.now, |context| groups.loaded(context).records);
        // A load may note the new partitions of a topic that no member reads. That assigns nothing.
        let is_start =
            |it: &ShardRecord| matches!(it, ShardRecord::Start(..) | ShardRecord::Subscription(..));
        demand(!is_whole || self.topics_stale || records.iter().all(is_start), || {
            format!("a load alone has changed assignments: {records:?}")
        })?;
        self.topics_stale = false;
        self.state = groups;
        self.shadow = self.log.load(&self.options, false);
        self.write(records, Vec::new())
    }

    fn disturb(&mut self) -> GuaranteeResult {
        match self.rng.u32(..100) {
            0..=8 => self.start_client(),
            9..=11 => self.leave(),
            12..=13 => {
                let until = self.now + self.rng.u64(1_000..15_000);
                if let Some(client) = self.any_running() {
                    client.paused_until = until;
                    self.totals.pauses += 1;
                }
            }
            14..=15 => {
                if let Some(client) = self.any_running() {
                    client.die();
                    self.totals.kills += 1;
                }
            }
            16 => {
                let count = self.rng.usize(1..12);
                if let Some(name) = self.pick_topic() {
                    self.world.grow(&name, count);
                    self.totals.grown += 1;
                    self.topics_stale = true;
                }
            }
            17 => self.make_topic(),
            18 if self.rng.bool() && self.world.topics.len() > 1 => {
                let name = self.pick_topic().unwrap();
                self.world.delete(&name);
                self.totals.vanished += 1;
                self.topics_stale = true;
            }
            19..=21 => self.reload()?,
            _ => {}
        }
        Ok(())
    }

    fn make_topic(&mut self) {
        let name = format!("t-{}", self.rng.u32(..5));
        if !self.world.topics.contains_key(&name) {
            self.world.create(&name, self.rng.usize(1..7));
            self.topics_stale = true;
        }
    }

    fn start_client(&mut self) {
        let place = self.rng.usize(..self.clients.len());
        let client = &mut self.clients[place];
        if !client.is_up {
            client.start(self.now);
            client.paused_until = 0;
            self.totals.joins += 1;
            self.totals.returns += u64::from(client.instance.is_some() && client.life > 1);
        }
    }

    fn leave(&mut self) {
        let for_a_while = self.rng.bool();
        let Some(client) = self.any_running() else { return };
        let away = for_a_while && client.instance.is_some();
        let epoch = if away { MemberEpoch::LEAVE_FOR_A_WHILE } else { MemberEpoch::LEAVE };
        let ask = client.leave(epoch);
        self.totals.leaves += 1;
        self.send(ask);
    }

    fn any_running(&mut self) -> Option<&mut GroupClient> {
        let up: Vec<usize> =
            self.clients.iter().filter(|c| c.is_running(self.now)).map(|c| c.place).collect();
        let place = self.rng.choice(up)?;
        self.clients.get_mut(place)
    }

    fn pick_topic(&mut self) -> Option<String> {
        self.rng.choice(self.world.topics.keys().cloned().collect::<Vec<_>>())
    }

    /// Ends all faults, and ensures that at least one client is running.
    fn calm_down(&mut self) {
        self.is_wild = false;
        for client in &mut self.clients {
            client.paused_until = 0;
            client.drain_ms_max = 500;
        }
        if !self.clients.iter().any(|client| client.is_up) {
            self.clients[0].start(self.now);
        }
        self.topics_stale = true;
    }

    /// Checks that every subscribed partition is read, that the assignment is balanced, and that
    /// nothing moves any more.
    fn check_settled(&mut self) -> GuaranteeResult {
        let round = with_context(&self.world, self.now, |context| {
            self.state.round(vec![Request::Describe(GROUP.to_owned())], context)
        });
        let described = match round.answers.into_iter().next() {
            Some(Ok(ShardResponse::Described(group))) => group,
            other => return Err(format!("the group cannot be described: {other:?}")),
        };
        demand(described.state == GroupState::Stable, || format!("not stable: {described:?}"))?;
        let up: Vec<&GroupClient> = self.clients.iter().filter(|client| client.is_up).collect();
        demand(described.members.len() == up.len(), || {
            format!("{} members are up, the group has {}", up.len(), described.members.len())
        })?;
        for topic_partition in self.world.all() {
            let name = self
                .world
                .topics
                .iter()
                .find(|(_, topic)| topic.id == topic_partition.topic)
                .unwrap()
                .0;
            let wanted = up.iter().any(|client| wants(&client.subscription, name));
            let readers =
                up.iter().filter(|client| client.reading.contains_key(&topic_partition)).count();
            demand(readers == usize::from(wanted), || {
                format!("{name} {topic_partition}: {readers} readers")
            })?;
        }
        let same = up.windows(2).all(|two| two[0].subscription == two[1].subscription);
        let counts: Vec<usize> = up.iter().map(|client| client.reading.len()).collect();
        let most = counts.iter().max().unwrap();
        let least = counts.iter().min().unwrap();
        demand(!same || most - least <= 1, || format!("unbalanced: {counts:?}"))?;
        for client in up {
            let knows = client.reading.values().all(Option::is_some);
            demand(knows, || format!("{} has no position", client.member()))?;
        }
        self.totals.lost += self.asks.lost + self.replies.lost;
        self.totals.doubled += self.asks.doubled + self.replies.doubled;
        Ok(())
    }
}

fn wants(subscription: &Subscription, name: &str) -> bool {
    subscription.names.iter().any(|other| other == name) || subscription.pattern.is_some()
}

fn subscription(rng: &mut Rng) -> Subscription {
    match rng.u32(..6) {
        0 => Subscription { names: vec!["t-0".to_owned()], pattern: None },
        1 => Subscription { names: vec!["t-1".to_owned(), "t-2".to_owned()], pattern: None },
        // Each reload compiles the pattern. With `.`, which matches all of Unicode, that would
        // double the time of a history.
        _ => Subscription { names: Vec::new(), pattern: Some("t-[0-9]+".to_owned()) },
    }
}

pub fn with_context<T>(
    world: &TopicWorld,
    now: u64,
    then: impl FnOnce(&GroupContext<'_>) -> T,
) -> T {
    then(&GroupContext {
        now: Monotonic::new(Duration::from_millis(now)),
        wall: TimestampMs::new(1_700_000_000_000 + i64::try_from(now).unwrap()),
        topics: world,
        groups_elsewhere: 0,
        members_elsewhere: 0,
        classic_bytes_elsewhere: 0,
        transactional_ids_elsewhere: 0,
        other_shards: None,
        user: None,
        has_current_lease: true,
        has_safe_defaults: true,
        connection: None,
        uncertainty_ms: Some(0),
        save_bytes_elsewhere: 0,
    })
}
