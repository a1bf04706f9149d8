//! Runs groups of brokers that start, ask each other, decide, stop and restart in every order.
//! Answers get lost.
//!
//! There is never more than one cluster, and none before all brokers of the list were there.

use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};

use fastrand::Rng;
use thalweg_harness::{Plant, assert_caught};

use super::super::*;

/// The incarnations are around this number.
const MIDDLE: u64 = 1_000_000;

/// A broker and its disk.
#[derive(Clone, Debug, Hash)]
struct Machine {
    /// The cluster to which the disk belongs.
    disk: Option<ClusterId>,
    process: Process,
    /// The number of machines, from the first one on, whose addresses it gets for a shared name.
    sees: usize,
}

#[derive(Clone, Debug, Hash)]
enum Process {
    Stopped,
    /// Belongs to the cluster of its disk.
    Member,
    Blank {
        forming: Forming,
        /// The answers of this round, by machine.
        answers: Vec<Option<ListedBroker>>,
        /// The cluster that it forms or joins.
        decided: Option<ClusterId>,
    },
}

/// An event, and the machine to which it happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    /// A process starts, with the lowest incarnation so far or with the highest.
    Start(usize, bool),
    Stop(usize),
    /// The first machine gets the answer of the second one.
    Answer(usize, usize),
    /// The answer does not arrive.
    Loss(usize, usize),
    /// The process decides after all answers of a round.
    Step(usize),
    /// The disk belongs to the cluster from now on.
    Complete(usize),
    /// The machine gets one more address for the shared name.
    Resolve(usize),
}

/// The brokers of one `join` list.
#[derive(Clone, Debug, Hash)]
struct Group {
    machines: Vec<Machine>,
    /// Machines from this one on never start.
    absent: usize,
    starts: u64,
    /// Starts and lost answers that may still happen.
    starts_left: u64,
    losses_left: u64,
    /// The clusters that brokers have decided to form.
    formed: u8,
    has_shared_name: bool,
    defect: Option<Defect>,
}

/// A planted defect, which the model must notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Defect {
    /// A broker assumes that the others have found the same ones as itself.
    AssumesAgreement,
    /// A broker ignores addresses at which nobody answers.
    IgnoresAbsent,
}

impl Plant for Defect {}

impl Group {
    fn new(machines: usize, starts_left: u64, losses_left: u64) -> Self {
        let machine = Machine { disk: None, process: Process::Stopped, sees: machines };
        let absent = machines;
        let machines = vec![machine; machines];
        let starts = 0;
        let formed = 0;
        let has_shared_name = false;
        let defect = None;
        Self { machines, absent, starts, starts_left, losses_left, formed, has_shared_name, defect }
    }

    /// The same group if its list is one name, whose addresses appear one after the other.
    fn with_shared_name(mut self) -> Self {
        self.machines.iter_mut().for_each(|machine| machine.sees = 1);
        Self { has_shared_name: true, ..self }
    }

    /// The possible events.
    fn events(&self) -> Vec<Event> {
        let mut events = Vec::new();
        for (one, machine) in self.machines.iter().enumerate().take(self.absent) {
            match &machine.process {
                Process::Stopped if self.starts_left == 0 => {}
                Process::Stopped => {
                    events.extend([Event::Start(one, true), Event::Start(one, false)]);
                }
                Process::Member => {}
                Process::Blank { decided: Some(_), .. } => events.push(Event::Complete(one)),
                Process::Blank { answers, .. } => {
                    let open = (0..answers.len()).filter(|other| answers[*other].is_none());
                    let open: Vec<_> = open.collect();
                    if open.is_empty() {
                        events.push(Event::Step(one));
                    }
                    events.extend(open.iter().map(|other| Event::Answer(one, *other)));
                    if self.losses_left > 0 {
                        events.extend(open.iter().map(|other| Event::Loss(one, *other)));
                    }
                }
            }
            if machine.sees < self.machines.len() {
                events.push(Event::Resolve(one));
            }
            // Without another start, a stopped process is one that makes no progress.
            if !matches!(machine.process, Process::Stopped) && self.starts_left > 0 {
                events.push(Event::Stop(one));
            }
        }
        events
    }

    fn apply(&mut self, event: Event) {
        match event {
            Event::Start(one, is_lowest) => self.start(one, is_lowest),
            Event::Stop(one) => self.machines[one].process = Process::Stopped,
            Event::Answer(one, other) => {
                let answer = self.answer(other);
                self.receive(one, other, answer);
            }
            Event::Loss(one, other) => {
                self.losses_left -= 1;
                self.receive(one, other, ListedBroker::Absent(String::new()));
            }
            Event::Step(one) => self.step(one),
            Event::Resolve(one) => self.machines[one].sees += 1,
            Event::Complete(one) => {
                let Machine { disk, process, .. } = &mut self.machines[one];
                if let Process::Blank { decided, .. } = process {
                    *disk = *decided;
                    *process = Process::Member;
                }
            }
        }
    }

    fn start(&mut self, one: usize, is_lowest: bool) {
        self.starts += 1;
        self.starts_left -= 1;
        let incarnation = if is_lowest { MIDDLE - self.starts } else { MIDDLE + self.starts };
        let Machine { disk, process, sees } = &mut self.machines[one];
        *process = if disk.is_some() {
            Process::Member
        } else {
            let forming = Forming::new(incarnation, (0..*sees).map(|other| other.to_string()));
            let forming = if self.has_shared_name { forming.with_shared_name() } else { forming };
            Process::Blank { forming, answers: unanswered(one, *sees), decided: None }
        };
    }

    /// The answer of this machine at this moment.
    fn answer(&self, other: usize) -> ListedBroker {
        let Machine { disk, process, .. } = &self.machines[other];
        match process {
            Process::Stopped => ListedBroker::Absent(String::new()),
            Process::Member => ListedBroker::Member {
                cluster: disk.unwrap(),
                broker: BrokerId::NONE,
                last: MetadataIndex::ZERO,
            },
            Process::Blank { forming, .. } => ListedBroker::Blank {
                incarnation: forming.incarnation,
                plan: forming.plan().clone(),
            },
        }
    }

    fn receive(&mut self, one: usize, other: usize, answer: ListedBroker) {
        if let Process::Blank { answers, .. } = &mut self.machines[one].process {
            answers[other] = Some(answer);
        }
    }

    fn step(&mut self, one: usize) {
        let Machine { process, sees, .. } = &mut self.machines[one];
        let Process::Blank { forming, answers, decided } = process else { return };
        let list = answers.iter_mut().enumerate();
        let list: Vec<_> = list.map(|(at, it)| (at.to_string(), it.take().unwrap())).collect();
        *answers = unanswered(one, *sees);
        let list = with_defect(list, self.defect, forming);
        match forming.step(&list, Monotonic::ZERO) {
            FormingStep::Join(place) => {
                let ListedBroker::Member { cluster, .. } = list[place].1 else { unreachable!() };
                *decided = Some(cluster);
            }
            FormingStep::Form => {
                *decided = Some(ClusterId::from_bytes([self.formed; 16]));
                self.formed += 1;
            }
            FormingStep::Wait(_) => {}
            // A broker that ignores the others may take itself for the only one.
            FormingStep::Refuse(error) => assert!(self.defect.is_some(), "{error}"),
        }
    }

    /// Panics if there are two clusters, on disks or about to be formed.
    fn check(&self) {
        let mut clusters: HashSet<&ClusterId> = HashSet::new();
        for Machine { disk, process, .. } in &self.machines {
            clusters.extend(disk);
            if let Process::Blank { decided, .. } = process {
                clusters.extend(decided);
            }
        }
        assert!(clusters.len() < 2, "two clusters: {self:#?}");
    }

    /// Lets all brokers run without faults.
    fn settle(&mut self) {
        self.starts_left = 100;
        let is_fault = |it: &Event| matches!(it, Event::Stop(_) | Event::Loss(..));
        let next = |group: &Self| {
            let mut events = group.events().into_iter();
            events.find(|it| !is_fault(it) && !matches!(it, Event::Step(_)))
        };
        for _ in 0..10 * self.machines.len() {
            while let Some(event) = next(self) {
                self.apply(event);
            }
            let steps: Vec<_> = self.events().into_iter().filter(|it| !is_fault(it)).collect();
            for step in steps {
                self.apply(step);
            }
        }
    }
}

fn with_defect(
    mut list: Vec<(String, ListedBroker)>,
    defect: Option<Defect>,
    forming: &Forming,
) -> Vec<(String, ListedBroker)> {
    match defect {
        None => {}
        Some(Defect::AssumesAgreement) => {
            let ours = list.iter().map(|(at, it)| (at.clone(), forming.incarnation_of(it)));
            let ours: Vec<_> = ours.collect();
            for (_, found) in &mut list {
                if let ListedBroker::Blank { plan: BlankBroker::Waits { list }, .. } = found {
                    list.clone_from(&ours);
                }
            }
        }
        Some(Defect::IgnoresAbsent) => {
            list.retain(|(_, found)| !matches!(found, ListedBroker::Absent(_)));
        }
    }
    list
}

/// The answers at the beginning of a round. A broker always finds itself.
fn unanswered(one: usize, count: usize) -> Vec<Option<ListedBroker>> {
    (0..count).map(|other| (other == one).then_some(ListedBroker::Itself)).collect()
}

/// Visits every state that `group` can reach. Returns the number of states, and whether a cluster
/// was formed.
fn visit_all(group: Group) -> (usize, bool) {
    let hasher = RandomState::new();
    let mut visited = HashSet::from([hasher.hash_one(&group)]);
    let mut left = vec![group];
    let mut has_formed = false;
    while let Some(group) = left.pop() {
        group.check();
        has_formed |= group.formed > 0;
        for event in group.events() {
            let mut next = group.clone();
            next.apply(event);
            if visited.insert(hasher.hash_one(&next)) {
                left.push(next);
            }
        }
    }
    (visited.len(), has_formed)
}

#[test]
fn two_restarting_brokers_form_one_cluster_unless_defective() {
    assert_caught(&[(Defect::AssumesAgreement, "two clusters")], |defect| {
        let (states, has_formed) = visit_all(Group { defect, ..Group::new(2, 3, 0) });
        assert!(has_formed && states > 1_000, "{states} states");
    });
}

#[test]
fn every_order_of_three_brokers() {
    let mut group = Group::new(3, 3, 0);
    (0..3).for_each(|one| group.start(one, false));
    let (states, has_formed) = visit_all(group);
    assert!(has_formed && states > 1_000, "{states} states");
}

/// Two brokers, of which one may restart, while the third one never starts.
fn two_of_three(defect: Option<Defect>) {
    let (states, has_formed) = visit_all(Group { absent: 2, defect, ..Group::new(3, 3, 0) });
    assert!(!has_formed, "formed without the third broker");
    assert!(states > 1_000, "{states} states");
}

#[test]
fn two_of_three_never_form_a_cluster_unless_defective() {
    assert_caught(&[(Defect::IgnoresAbsent, "formed without the third")], two_of_three);
}

#[test]
fn random_groups_form_one_cluster() {
    let mut restarts = 0;
    for seed in 0..800 {
        let mut random = Rng::with_seed(seed);
        let mut group = if seed < 400 {
            Group::new(random.usize(2..5), 12, 12)
        } else {
            Group::new(random.usize(3..7), 12, 12).with_shared_name()
        };
        for _ in 0..random.usize(0..300) {
            let Some(event) = random.choice(group.events()) else { break };
            // Too many stops would leave no time to find each other, and new addresses no time for
            // a part of the group.
            if !matches!(event, Event::Stop(_) | Event::Resolve(_)) || random.u8(..) < 32 {
                group.apply(event);
                group.check();
            }
        }
        restarts += group.starts.saturating_sub(group.machines.len() as u64);
        group.settle();
        group.check();
        let cluster = group.machines[0].disk;
        let is_member = |it: &Machine| cluster.is_some() && it.disk == cluster;
        assert!(group.machines.iter().all(is_member), "seed {seed}: {group:#?}");
    }
    assert!(restarts > 400, "only {restarts} restarts");
}
