//! The brokers of one month, each on a staged machine. Unlike those of the suite `cluster`, their
//! number changes, and several fleets run side by side.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::process::Signal;
use thalweg_client::TimestampMs;
use thalweg_harness::shim::Shim;
use thalweg_harness::{Broker, ClosedPort, Ran, built, closed_ports, program, run, thalweg};
use thalweg_launcher::process;
use thalweg_safeguards::staged;
use thalweg_storage::checkpoint::{self, CheckpointFormat};
use thalweg_storage::fs::OsFileSystem;

use super::calendar::Calendar;

/// The only settings without their defaults: limits that fit the machine and its small disks, and
/// the times that the fast clock does not shorten.
fn settings(tick: Duration) -> [String; 8] {
    let ms = tick.as_millis();
    [
        format!("storage.free_bytes_min={FREE_MEBIBYTES_MIN}MiB"),
        format!("storage.retention_check_interval_ms={ms}"),
        format!("storage.compaction_check_interval_ms={ms}"),
        format!("groups.cleanup_interval_ms={}", 2 * ms),
        format!("groups.lag_interval_ms={ms}"),
        // Faults that are days apart must not count as flapping.
        "quarantine_ms=0".to_owned(),
        // A busy machine must fence no broker.
        "broker_session_timeout_ms=6s".to_owned(),
        // A broker rightly warns if the system allows too few open files for its connections.
        "limits.connections_max=200".to_owned(),
    ]
}

/// The space for the segments of a disk. It is small, so that a flood is cheap.
const ROOM_BYTES: u64 = 24 << 20;

/// The second disk of the first machine has this much less room.
const SMALLER_BY_MEBIBYTES: u64 = 6;

/// The setting `storage.free_bytes_min`. Writes resume a tenth above it, which with its default
/// would be more than the whole disk.
pub const FREE_MEBIBYTES_MIN: u64 = 32;

/// The size of a healthy disk.
pub const DISK_MEBIBYTES: u64 = FREE_MEBIBYTES_MIN + (ROOM_BYTES >> 20);

pub struct Disk {
    /// Its log directory.
    pub path: PathBuf,
}

impl Disk {
    /// The value of the staged machine by which this disk is smaller than the others.
    fn lacking_file(&self) -> PathBuf {
        format!("{}-lacks-mebibytes", self.path.display()).into()
    }

    /// The space for its segments while it is healthy.
    pub fn room_bytes(&self) -> u64 {
        ROOM_BYTES - (self.lacking_file().metadata().map_or(0, |file| file.len()) << 20)
    }

    /// The share of that space which its segments take.
    pub fn used_percent(&self) -> u64 {
        self.used_bytes() * 100 / self.room_bytes()
    }

    pub fn used_bytes(&self) -> u64 {
        staged::segment_bytes(&self.path)
    }
}

pub struct FleetMachine {
    /// `None` while the broker is down.
    pub broker: Option<Broker>,
    pub shim: Shim,
    pub rack: usize,
    /// The number of its disks, from its next start on.
    pub disk_count: usize,
    folder: PathBuf,
    ports: [ClosedPort; 2],
    is_retired: bool,
    /// The length of the part of the log that was taken.
    taken_bytes: usize,
}

impl FleetMachine {
    /// The first log directory, which has the metadata.
    fn data(&self) -> PathBuf {
        self.folder.join("data-1")
    }

    pub fn disks(&self) -> impl Iterator<Item = Disk> {
        (1..=self.disk_count)
            .map(|number| Disk { path: self.folder.join(format!("data-{number}")) })
    }

    pub fn set_disk_size(&self, mebibytes: u64) {
        let path = self.folder.join("disk-mebibytes");
        File::options().create(true).append(true).open(path).unwrap().set_len(mebibytes).unwrap();
    }

    /// The last trusted time that the broker has stored. It renews that time every ten minutes.
    pub fn stored_time(&self) -> Option<TimestampMs> {
        let format = CheckpointFormat { tag: *b"CLCK", version: 2, bytes_max: 1_024 };
        let path = self.data().join("clock.checkpoint");
        let stored = checkpoint::read(&OsFileSystem, &path, &format).unwrap()?;
        Some(TimestampMs::new(i64::from_be_bytes(*stored.content.first_chunk()?)))
    }

    /// The log of all starts.
    pub fn log(&self) -> String {
        fs::read_to_string(self.data().with_extension("broker.log")).unwrap()
    }
}

pub struct Fleet {
    folder: PathBuf,
    settings: [String; 8],
    /// By the ids of their brokers.
    machines: BTreeMap<usize, FleetMachine>,
}

impl Fleet {
    pub fn form(folder: &Path, brokers: usize, tick: Duration, calendar: &Calendar) -> Self {
        let mut fleet =
            Self { folder: folder.to_owned(), settings: settings(tick), machines: BTreeMap::new() };
        let ids: Vec<_> = (0..brokers).map(|rack| fleet.add_machine(rack, calendar)).collect();
        let smaller = fleet.machine(ids[0]).disks().last().unwrap();
        File::create(smaller.lacking_file()).unwrap().set_len(SMALLER_BY_MEBIBYTES).unwrap();
        fleet.start(&ids);
        fleet
    }

    /// Returns the id of its broker, which is not started yet.
    pub fn add_machine(&mut self, rack: usize, calendar: &Calendar) -> usize {
        let id = self.machines.len() + 1;
        let folder = self.folder.join(format!("broker-{id}"));
        fs::create_dir(&folder).unwrap();
        calendar.install(&folder);
        let machine = FleetMachine {
            broker: None,
            shim: Shim::build(),
            rack,
            disk_count: 2,
            folder,
            ports: closed_ports(),
            is_retired: false,
            taken_bytes: 0,
        };
        machine.shim.omit_syncs();
        machine.set_disk_size(DISK_MEBIBYTES);
        self.machines.insert(id, machine);
        id
    }

    /// The machines in service, with the ids of their brokers.
    pub fn machines(&self) -> impl Iterator<Item = (usize, &FleetMachine)> {
        let all = self.machines.iter().map(|(id, machine)| (*id, machine));
        all.filter(|(_, machine)| !machine.is_retired)
    }

    pub fn ids(&self) -> Vec<usize> {
        self.machines().map(|(id, _)| id).collect()
    }

    pub fn machine(&mut self, id: usize) -> &mut FleetMachine {
        self.machines.get_mut(&id).unwrap()
    }

    pub fn broker(&mut self, id: usize) -> &mut Broker {
        self.machine(id).broker.as_mut().unwrap()
    }

    /// Starts these brokers together, and waits until they are ready.
    pub fn start(&mut self, ids: &[usize]) {
        for &id in ids {
            let machine = &self.machines[&id];
            let data = machine.data();
            let [listen, http] = &machine.ports;
            let mut command = program(&built("thalweg"));
            let settings = self.settings.each_ref().map(String::as_str);
            process::serve(&mut command, &data, &listen.address, &http.address, &settings);
            for disk in machine.disks().skip(1) {
                command.arg("--data-dir").arg(disk.path);
            }
            command.args(["--rack", &format!("zone-{}", machine.rack)]);
            command.env("STAGED_MACHINE", &machine.folder).envs(machine.shim.variables());
            command.envs(std::env::var("DEFECT").map(|defect| ("THALWEG_DEFECT", defect)));
            if self.machines.len() > 1 {
                command.args(["--node-id", &id.to_string(), "--join", &self.addresses()]);
            }
            self.machine(id).broker = Some(Broker::launch(&mut command, &data));
        }
        for &id in ids {
            self.broker(id).wait_until_ready();
        }
    }

    /// Stops a broker as the manual says: once the cluster can spare it.
    pub fn stop(&mut self, id: usize) {
        self.run(&format!("cluster check --stop {id} --wait")).good();
        self.broker(id).signal(Signal::TERM);
        self.await_exit(id);
    }

    pub fn await_exit(&mut self, id: usize) {
        let mut broker = self.machine(id).broker.take().unwrap();
        assert_eq!(broker.stop_after_signal(), 0, "the exit code of broker {id}");
    }

    pub fn kill(&mut self, id: usize) {
        self.machine(id).broker.take().unwrap().kill();
    }

    pub fn retire(&mut self, id: usize) {
        self.run(&format!("cluster retire {id}")).good();
        self.await_exit(id);
        self.machine(id).is_retired = true;
    }

    pub fn addresses(&self) -> String {
        let addresses = self.machines().map(|(_, machine)| machine.ports[0].address.as_str());
        addresses.collect::<Vec<_>>().join(",")
    }

    /// Runs a client command, whose arguments are separated by spaces.
    pub fn run(&self, line: &str) -> Ran {
        self.run_with(line, b"")
    }

    pub fn run_with(&self, line: &str, input: &[u8]) -> Ran {
        let mut command = thalweg();
        command.env("THALWEG_BROKER", self.addresses()).args(line.split(' '));
        run(command.args(["--timeout", "2m"]), input)
    }

    /// The warnings and errors that brokers have logged since the last call.
    pub fn take_warnings(&mut self) -> Vec<String> {
        let mut warnings = Vec::new();
        for (id, machine) in &mut self.machines {
            let log = machine.log();
            let end = log.rfind('\n').map_or(0, |last| last + 1);
            let lines = log[machine.taken_bytes..end].lines();
            let loud = lines.filter(|line| line.contains(" WARN ") || line.contains(" ERROR "));
            warnings.extend(loud.map(|line| format!("broker {id}: {line}")));
            machine.taken_bytes = end;
        }
        warnings
    }
}
