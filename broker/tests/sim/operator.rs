//! The operator: repairs that no broker can make alone.

use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::ControllerRequest;
use thalweg_protocol::TopicPartition;

use crate::faults::Fault;
use crate::invariants::CheckResult;
use crate::machine::{DiskSpeed, broker_of};
use crate::messages::Node;
use crate::network::Conditions;
use crate::world::{Event, World};

/// The repair that ends a lasting fault.
#[derive(Debug)]
pub enum Repair {
    Network,
    Links(Vec<(Node, Node)>),
    Disk(usize),
}

impl World {
    pub fn repair(&mut self, repair: Repair) {
        match repair {
            Repair::Network => self.network.conditions = Conditions::GOOD,
            Repair::Links(links) => self.network.blocked_links.retain(|link| !links.contains(link)),
            Repair::Disk(index) => {
                self.machines[index].speed = DiskSpeed::NORMAL;
                self.machines[index].disk.set_capacity(None);
            }
        }
    }

    /// Restarts brokers whose disks have failed, and rebuilds missing replicas.
    pub fn operate(&mut self) -> CheckResult {
        self.add(self.now + Duration::from_secs(1), Event::Operate);
        for index in 0..self.machines.len() {
            // A restart also moves an armed fault to another machine.
            if self.machines[index].has_failed()
                || self.machines[index].is_armed_in_vain(self.written_partitions())
            {
                let downtime = self.choose_downtime();
                self.kill(index, downtime);
            }
            if self.machines[index].armed.is_some_and(|it| it.fault == Fault::FullDisk) {
                // Other files on the disk use up the space that is left.
                let disk = &self.machines[index].disk;
                disk.set_capacity(Some(disk.used_bytes()));
            }
            // Often leave it to the balancer.
            if self.moves.is_none() || self.rng.u8(..5) == 0 {
                self.rebuild(index)?;
            }
        }
        self.replace_controller();
        self.tend_store()?;
        if self.moves.is_some() {
            self.restore_settings()?;
            self.remove_leavers()?;
            self.delete_lost_topic(|_, _| false)?;
            self.check_stalls()?;
        }
        Ok(())
    }

    /// Has the controller rebuild the replicas that the machine's new disk lacks.
    fn rebuild(&mut self, index: usize) -> CheckResult {
        let machine = &self.machines[index];
        let broker = broker_of(index);
        let incarnation = machine.incarnation();
        let process = machine.process.as_ref().filter(|_| machine.may_lack_replicas);
        let Some(table) = process.and_then(|it| Some(Arc::clone(&it.replicas.as_ref()?.table)))
        else {
            return Ok(());
        };
        let Some(controller) = &mut self.machines[self.controller].process else { return Ok(()) };
        let image = controller.core.image();
        if image.broker(broker).is_none_or(|it| it.incarnation != incarnation || it.fenced) {
            // Its logs are not open yet.
            return Ok(());
        }
        let ours = image.partitions().filter(|(_, entry)| entry.replica(broker).is_some());
        let ours = ours.map(|(topic, entry)| TopicPartition::new(topic.id, entry.index));
        let partitions: Vec<TopicPartition> =
            ours.filter(|topic_partition| table.get(*topic_partition).is_err()).collect();
        if partitions.is_empty() {
            self.machines[index].may_lack_replicas = false;
            return Ok(());
        }
        let request = ControllerRequest::Rebuild { broker, partitions: partitions.clone() };
        let response = controller.change(&request);
        self.history.log(Node::Broker(index), || format!("rebuild: {response:?}"));
        self.check_node(Node::Broker(self.controller))?;
        self.delete_lost_topic(|holder, missing| holder == broker && partitions.contains(&missing))
    }
}
