//! Three brokers in network namespaces, whose packets nftables drops.

use std::path::Path;
use std::process::Command;

use thalweg_client::{Admin, Client};
use thalweg_harness::{Broker, built, program, run, runtime, until, until_async};
use thalweg_launcher::process;

use super::brokers::{BROKERS, id, in_sync, lead, place, voters};
use super::namespaces::{PodLink, PodNetwork, isolated};
use super::sick::{TOPIC, has_no_duties, is_ready, is_sick, others, shows};
use super::stored::check;
use super::workload::{create_topics, start_load};

/// A broker and its machine. The process ends before the link does.
struct Machine {
    broker: Broker,
    link: PodLink,
}

impl Machine {
    fn nft(&self, commands: &str) -> String {
        let mut command = enter(&self.link);
        run(command.args(["nft", commands]), b"").good().stdout
    }

    /// Drops the arriving (`input`) or the leaving (`output`) packets that match the condition.
    fn drop_packets(&self, hook: &str, condition: &str) {
        self.nft(&format!(
            "add table ip faults; add chain ip faults {hook} {{ type filter hook {hook} priority 0; \
             }}; add rule ip faults {hook} {condition} counter drop"
        ));
    }

    fn heal(&self) {
        let rules = self.nft("list table ip faults");
        assert!(!rules.contains("counter packets 0 "), "nothing was dropped: {rules}");
        self.nft("delete table ip faults");
    }
}

fn enter(link: &PodLink) -> Command {
    let mut command = program(Path::new("nsenter"));
    command.arg(format!("--net={}", link.namespace()));
    command
}

async fn start(folder: &Path, mut network: PodNetwork, setting: &str) -> (Vec<Machine>, Client) {
    let secret = folder.join("secret");
    std::fs::write(&secret, "a secret that is long enough for a cluster").unwrap();
    let mut machines: Vec<Machine> = Vec::new();
    for place in 0..BROKERS {
        let link = network.connect();
        let data = folder.join(format!("broker-{}", id(place)));
        let [listen, http] = [9092, 9644].map(|port| format!("{}:{port}", link.address()));
        let mut command = enter(&link);
        command.arg(built("thalweg"));
        let settings =
            ["access.mode=open", "storage.free_bytes_min=1MiB", "initial_balance=off", setting];
        process::serve(&mut command, &data, &listen, &http, &settings);
        command.arg("--cluster-secret-file").arg(&secret);
        command.args(machines.first().into_iter().flat_map(|it| ["--join", &it.broker.address]));
        machines.push(Machine { broker: Broker::spawn(&mut command, &data), link });
    }
    let addresses: Vec<_> = machines.iter().map(|machine| &*machine.broker.address).collect();
    let client = Client::builder().bootstrap(addresses.join(",")).build().unwrap();
    voters(&client.admin()).await;
    create_topics(&client, &[TOPIC]).await;
    (machines, client)
}

async fn controller(admin: &Admin) -> usize {
    let described = until_async("a broker answers", async || admin.describe_cluster().await).await;
    place(described.controller)
}

/// The leader `distance` places after the controller loses a fifth of its packets at `hook`.
async fn is_replaced(folder: &Path, network: PodNetwork, distance: usize, hook: &str) {
    let (machines, client) = start(folder, network, "quarantine_ms=1s").await;
    let admin = client.admin();
    let victim = (controller(&admin).await + distance) % BROKERS;
    lead(&admin, &[TOPIC], victim).await;
    let load = start_load(&client, &[TOPIC]).await;
    load.goes_on().await;
    // The test's own connections are spared, so that it can look at the broker.
    let peers = others(victim).map(|other| machines[other].link.address().to_string()).join(", ");
    let end = if hook == "input" { "saddr" } else { "daddr" };
    machines[victim].drop_packets(hook, &format!("ip {end} {{ {peers} }} numgen random mod 5 0"));
    is_sick(&machines[victim].broker, "packet_loss", "its network loses packets").await;
    has_no_duties(&admin, victim).await;
    until_async("another broker is the controller", async || controller(&admin).await != victim)
        .await;
    load.goes_on().await;
    machines[victim].heal();
    in_sync(&admin, TOPIC).await;
    is_ready(&machines[victim].broker).await;
    for other in others(victim) {
        let log = machines[other].broker.log();
        assert!(!log.contains("in quarantine, because its network"), "{log}");
    }
    check(&client, &load.finish().await.journal).await;
}

#[test]
#[ignore = "needs root and nftables"]
fn lossy_leader_is_replaced() {
    isolated(|folder, network| {
        runtime().block_on(is_replaced(folder, network, 1, "input"));
    });
}

#[test]
#[ignore = "needs root and nftables"]
fn lossy_controller_is_replaced() {
    isolated(|folder, network| {
        runtime().block_on(is_replaced(folder, network, 0, "output"));
    });
}

/// The controller's own probes and heartbeats show nothing of this loss.
#[test]
#[ignore = "needs root and nftables"]
fn one_end_of_a_lossy_link_is_replaced() {
    isolated(|folder, network| {
        runtime().block_on(async {
            let (machines, client) = start(folder, network, "quarantine_ms=1s").await;
            let admin = client.admin();
            let [leader, follower] = others(controller(&admin).await);
            lead(&admin, &[TOPIC], leader).await;
            let load = start_load(&client, &[TOPIC]).await;
            load.goes_on().await;
            let address = machines[follower].link.address();
            let condition = format!("ip saddr {address} numgen random mod 4 0");
            machines[leader].drop_packets("input", &condition);
            let victim = until("one end is in quarantine", || {
                [leader, follower]
                    .into_iter()
                    .find(|end| shows(&machines[*end].broker, "packet_loss"))
            })
            .await;
            has_no_duties(&admin, victim).await;
            load.goes_on().await;
            machines[leader].heal();
            in_sync(&admin, TOPIC).await;
            check(&client, &load.finish().await.journal).await;
        });
    });
}

/// A connection that outlived the cut would wait for TCP's next retransmission after it.
#[test]
#[ignore = "needs root and nftables"]
fn cut_ends_the_connection_of_a_follower() {
    isolated(|folder, network| {
        runtime().block_on(async {
            let setting = "log.level=info,thalweg_service::replication::fetcher=debug";
            let (machines, client) = start(folder, network, setting).await;
            let [leader, follower] = others(controller(&client.admin()).await);
            lead(&client.admin(), &[TOPIC], leader).await;
            let load = start_load(&client, &[TOPIC]).await;
            load.goes_on().await;
            let from_follower = format!("ip saddr {}", machines[follower].link.address());
            machines[leader].drop_packets("input", &from_follower);
            until("the kernel ends the connection", || {
                let is_ended = |line: &str| {
                    line.contains("replica fetch failed") && line.contains("timed out (os error")
                };
                machines[follower].broker.log().lines().any(is_ended)
            })
            .await;
            machines[leader].heal();
            load.goes_on().await;
            check(&client, &load.finish().await.journal).await;
        });
    });
}
