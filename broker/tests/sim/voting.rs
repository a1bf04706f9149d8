//! Connects the model of the quorum with the simulated machines and network.

use std::time::Duration;

use crate::faults::Fault;
use crate::invariants::CheckResult;
use crate::machine::{Machine, Presence};
use crate::messages::Node;
use crate::operator::Repair;
use crate::quorum::Links;
use crate::scenario::RECOVERY_MAX;
use crate::world::{Event, World};

impl World {
    /// Forms the quorum once all brokers have the metadata of the first one.
    pub fn form_quorum(&mut self) -> CheckResult {
        if !self.has_quorum {
            return Ok(());
        }
        self.run_until(RECOVERY_MAX, "all brokers have the same metadata", |world| {
            let last = |machine: &Machine| machine.process.as_ref().map(|it| it.core.last());
            world.members().all(|it| last(it) == last(&world.machines[0]))
        })?;
        let core = &self.controller().unwrap().core;
        let image = core.image();
        let last = core.last();
        self.quorum.lock().unwrap().form(self.voters, &image, last);
        self.vote();
        Ok(())
    }

    /// Tells the quorum which brokers can exchange messages now.
    pub fn connect_voters(&mut self) {
        if !self.has_quorum {
            return;
        }
        let is_up = |machine: &Machine| {
            machine.process.is_some()
                && machine.paused_until.is_none_or(|until| until <= self.now)
                && self.network.held_voter != Some(machine.index)
                && !machine.disk.is_down()
                && !machine.has_failed()
        };
        let mut up = Links::default()[0];
        for machine in &self.machines {
            up[machine.index] = is_up(machine);
        }
        let mut links: Links = up.map(|is_up| if is_up { up } else { Default::default() });
        for link in &self.network.blocked_links {
            if let (Node::Broker(from), Node::Broker(to)) = *link {
                links[from][to] = false;
            }
        }
        let mut quorum = self.quorum.lock().unwrap();
        quorum.links = links;
        quorum.now = self.now;
    }

    /// Sends the regular messages between the voters, and holds an election if it is due.
    pub fn vote(&mut self) {
        let mut quorum = self.quorum.lock().unwrap();
        quorum.tick();
        // A broker that has registered has a copy of the metadata.
        let is_registered =
            |it: &&Machine| it.process.as_ref().is_some_and(|it| it.replicas.is_some());
        for machine in &self.machines {
            if !quorum.lacks_vote(machine.index) {
                continue;
            }
            let successor = if machine.presence == Presence::Gone {
                self.members().filter(is_registered).find(|it| !quorum.is_voter(it.index))
            } else {
                Some(machine).filter(is_registered)
            };
            if let Some(successor) = successor {
                quorum.replace_voter(machine.index, successor.index);
            }
        }
        let next = self.now + Duration::from_millis(self.rng.u64(50..150));
        drop(quorum);
        self.add(next, Event::Vote);
    }

    /// Notes that the broker is the controller, if the latest leader has applied its election.
    /// Fails if the quorum has found a violated guarantee.
    pub fn follow_controller(&mut self, index: usize) -> CheckResult {
        let Some(process) = self.machines[index].process.as_ref().filter(|_| self.has_quorum)
        else {
            return Ok(());
        };
        let mut quorum = self.quorum.lock().unwrap();
        quorum.commits.check_image(&process.core.image());
        if process.is_controller() && quorum.leader() == Some(index) {
            self.controller = index;
        }
        quorum.commits.wrong().cloned().map_or(Ok(()), Err)
    }

    /// Disconnects the controller from the other voters, in one or both directions, and has them
    /// elect another one.
    pub fn replace_by_vote(&mut self) -> bool {
        let index = self.controller;
        let controller = Node::Broker(index);
        let mut quorum = self.quorum.lock().unwrap();
        let others = quorum.others(index);
        let [there, back] = self.rng.choice([[true, true], [true, false], [false, true]]).unwrap();
        for other in &others {
            quorum.links[index][*other] &= !there;
            quorum.links[*other][index] &= !back;
        }
        if quorum.leader() != Some(index) || !quorum.replace(index) {
            return false;
        }
        drop(quorum);
        self.count_fault(Fault::ReplacedController, index);
        let others = others.into_iter().map(Node::Broker);
        let both = others.flat_map(|it| [(there, (controller, it)), (back, (it, controller))]);
        let blocked_links: Vec<(Node, Node)> =
            both.filter(|(is_blocked, _)| *is_blocked).map(|(_, link)| link).collect();
        self.network.blocked_links.extend(&blocked_links);
        self.break_connections(index, |node| {
            blocked_links.iter().any(|(from, to)| *from == node || *to == node)
        });
        self.repair_later(Repair::Links(blocked_links));
        true
    }
}
