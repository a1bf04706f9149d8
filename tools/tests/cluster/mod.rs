//! Tests with three real broker processes that clients can continue when one of the brokers fails.
//!
//! - `commands`: A single `thalweg produce` and a single `thalweg consume --group` continue while
//!   three leaders are killed, each with a batch in flight: every line arrives once, and in order
//!   per key.
//! - `chaos`: Faults of every kind hit the controller and leaders. A checker judges all that
//!   producers, consumers, a group, transactional copiers and the workers of a queue have seen.
//!   Most topics are tiered, and their store fails, too. With `ALL=1` the cluster is secured, and
//!   also has a compacted topic, rival schemas, mirrors, erasures and backups.
//! - `checking`: `cluster check` and `/can-stop` refuse a stop that the cluster cannot afford.
//!   `cluster status` and `top` name dead and sick brokers without waiting for them.
//! - `leaders`: Leaders are killed, paused and isolated under load. No acknowledged record is lost,
//!   duplicated or reordered, in topics of each kind and with every codec; the copy of each broker
//!   is checked.
//! - `controller`: The same as `leaders` when one controller after the other is killed or stopped.
//! - `corrections`: A broker that is cut off removes nothing by its old settings, and a requested
//!   compaction reaches every replica.
//! - `crash_of_all`: All brokers are killed, and one disk has a wrong bit, lacks its last bytes, or
//!   is an older copy. No record is lost, and a replica that halts prints a command that works.
//! - `damage`: A new replica can copy a log with damaged records on its leader's disk: it gets them
//!   from another replica, or reports them as lost.
//! - `described`: Commands show the same lag through every broker, and name a controller that does
//!   not answer and lost replicas.
//! - `erasure`: Records are erased under kills, power cuts, damage, moves and uploads. No file of a
//!   broker, the store or a backup has them afterwards, and all other records are unchanged.
//! - `log_level`: The log level changes on all brokers at once, and no level logs a secret.
//! - `majority`: With two of three voters killed, records stay readable, and `/readyz` and the
//!   commands name the problem.
//! - `passing_topics`: Thousands of short-lived topics pass through the trash of a default broker.
//! - `power_cut`: The same as `leaders` when one broker loses power, or all do.
//! - `registry`: Rival schemas are registered at all brokers while the leader of `_schemas` is
//!   killed. No confirmed schema is lost, no id is given twice, and no two rivals are admitted.
//! - `folders`: Folders on one file system share its space, and the mount point of a missing disk
//!   gets no replica.
//! - `room`: Moves, further replicas, merges, restores and mirrors leave the last space of a disk.
//! - `removal`: A broker that was removed while it was isolated stops when it reaches the others.
//! - `sick`: A broker with a blocked port, a slow or hanging disk, or repeated crashes loses its
//!   duties and names the cause. A leader that is cut off sends Kafka's clients away.
//! - `bad_network`: A broker that loses a fifth of its packets loses its duties, too. A cut ends
//!   the connections of followers.
//! - `forming`: New brokers with the same `join` list form a cluster, but not while one of them is
//!   missing.
//! - `backup`: A backup of a cluster under load is restored beside it, and grows back to three
//!   replicas.
//! - `growing`: One broker grows into a balanced cluster of five, retires a broker and replaces the
//!   replicas of a dead one, under load from both protocols.
//! - `kubernetes`: The pods of the Helm chart run in network namespaces. They are updated, lost and
//!   scaled under load.
//! - `copy`: A copy of a broker's folder becomes a new cluster beside the running original.
//! - `tiering`: Tiered topics keep their history through elections, moves, a recovery and a full
//!   disk, and leave no needless object in the store.
//! - `stop_table`: Each kind of topic goes on under each kind of stop if it fits, and resumes after
//!   the hint otherwise.
//! - `trash`: A topic is deleted under load, and restored after the kill of a leader. No record is
//!   lost, and its group and its queue continue.
//! - `standby`: Three brokers follow a source while brokers and copiers are killed, and take over
//!   after a failover.
//! - `upgrade`: Brokers of this and of the earlier release run in one cluster, and can be
//!   downgraded until the metadata version is raised. A cluster goes from open to enforced without
//!   a failed send.
//! - `recordings`: The data folders, backups and stores that each release has written open whole.
//! - `failover`: Writes continue after each of these faults; prints how soon.
//!
//! `N` is the number of faults in `chaos`, `leaders`, `registry`, `standby` and `failover`, and
//! `MINUTES` the length of `chaos`. `SEED` determines which brokers fail. `SECONDS` is the time for
//! which `commands` writes 5,000 lines per second.

mod backup;
mod bad_network;
pub mod brokers;
mod chaos;
mod checking;
mod clocks;
mod commands;
mod controller;
mod copy;
mod corrections;
mod crash_of_all;
mod damage;
mod described;
mod erasure;
mod failover;
mod faults;
mod feed;
mod floods;
mod folders;
mod forming;
mod growing;
pub mod keys;
mod kubernetes;
mod leaders;
mod log_level;
mod majority;
mod namespaces;
#[cfg(feature = "defects")]
mod passing_topics;
mod power_cut;
mod racks;
mod readers;
mod recordings;
mod registry;
mod removal;
mod restored;
mod room;
mod sick;
mod small_installation;
mod source;
mod standby;
mod stop_table;
mod stored;
mod tiering;
mod trash;
mod upgrade;
mod workload;
