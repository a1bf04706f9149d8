//! Twenty teams share three secured brokers, with the settings of the manual's page about that. In
//! turn, one team floods, backfills, reconnects in a loop, and creates partitions. Each time, one
//! command names it first, and the producers of the calm teams get no error.
//!
//! Each misdeed has a team of its own, so that an earlier load cannot pass for a later one.

use std::time::Duration;

use serde_json::Value;
use thalweg_client::{Client, ErrorCode, NewTopic, Record, StartAt, Tls};
use thalweg_harness::{until_async, within};
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, block_in_place};
use tokio_util::sync::CancellationToken;

use super::{Secured, start_broker};

const TEAMS: usize = 20;
const MISDEEDS: usize = 4;
const PASSWORD: &str = "the password of a team";

const QUOTAS: &str = "--produce 10MiB --consume 20MiB --request-percentage 50 --connections 200";
const RULES: [(&str, &str); 7] = [
    ("space_limit", "20%"),
    ("partitions.max", "200"),
    ("replicas.min", "3"),
    ("retention.ms.max", "30d"),
    ("segment.ms.min", "10min"),
    ("segment.bytes.min", "16MiB"),
    ("max.message.bytes.max", "2MiB"),
];

#[derive(Clone)]
struct Team {
    name: String,
    address: String,
    tls: Tls,
}

impl Team {
    async fn add(secured: &Secured, number: usize) -> Self {
        let name = format!("team-{number:02}");
        let roles = format!("--manage {name}.* --write {name}.* --read {name}.*");
        let rules = RULES.map(|(rule, value)| format!("{rule}.{name}.*={value}")).join(" ");
        block_in_place(|| {
            secured
                .run(&format!("user add {name} {roles} --new-password-file team.password"))
                .good();
            secured.run(&format!("cluster set {rules}")).good();
        });
        let tls = Tls::new().ca_file(secured.path("ca.pem"));
        let team = Self { name, address: secured.broker.address.clone(), tls };
        let topic = NewTopic::new(team.topic()).partitions(1);
        team.client("setup").admin().create_topic(topic).await.unwrap();
        team
    }

    fn topic(&self) -> String {
        format!("{}.events", self.name)
    }

    fn client(&self, client_id: &str) -> Client {
        let builder = Client::builder().bootstrap(self.address.clone()).client_name(client_id);
        builder.tls(self.tls.clone()).password(&self.name, PASSWORD).build().unwrap()
    }

    /// Sends a record every half second, and returns their number. Any error fails the test.
    async fn work_calmly(self, stop: CancellationToken) -> usize {
        let producer = self.client("shop").producer().build().await.unwrap();
        let mut sent = 0;
        while !stop.is_cancelled() {
            producer.send(Record::to(&self.topic()).value("order")).await.unwrap().await.unwrap();
            sent += 1;
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        sent
    }

    async fn flood(self, records: usize) {
        let producer = self.client("flood").producer().build().await.unwrap();
        let value: Vec<u8> = std::iter::repeat_with(|| fastrand::u8(..)).take(500_000).collect();
        for _ in 0..records {
            producer.send(Record::to(&self.topic()).value(&value)).await.unwrap().await.unwrap();
        }
    }

    async fn backfill(self, records: usize) {
        let client = self.client("backfill");
        loop {
            let consumer = client.consumer().topic(self.topic(), StartAt::Earliest);
            let mut consumer = consumer.build().await.unwrap();
            for _ in 0..records {
                consumer.next().await.unwrap().unwrap();
            }
        }
    }

    /// Each connection has a new client id, so only the sum of the user shows the load.
    async fn reconnect(self) {
        for number in 0..u64::MAX {
            let admin = self.client(&format!("page-{number}")).admin();
            admin.describe_topic_metadata(&self.topic()).await.unwrap();
        }
    }

    /// Asks for 3,000 partitions, and reports how many requests the rule has refused.
    async fn create_partitions(self, refusals: oneshot::Sender<usize>) {
        let admin = self.client("operator").admin();
        let mut refused = 0;
        for number in 0..20 {
            let topic = NewTopic::new(format!("{}.wide-{number}", self.name)).partitions(150);
            let code = admin.create_topic(topic).await.err().and_then(|error| error.code());
            refused += usize::from(code == Some(ErrorCode::PolicyViolation));
        }
        refusals.send(refused).unwrap();
    }
}

/// Waits until the command names the team first, and shows its misdeed in the field `figure`.
async fn until_first(secured: &Secured, team: &Team, figure: &str) {
    let named = until_async("the team is first", async || {
        // The command's own connections are a load, too.
        tokio::time::sleep(Duration::from_secs(1)).await;
        let ran = block_in_place(|| secured.run("client list --by user --output json"));
        let rows: Value = serde_json::from_str(&ran.stdout).unwrap_or_default();
        let is_named = rows[0]["user"] == *team.name && rows[0][figure].as_f64() > Some(0.0);
        if is_named { Ok(()) } else { Err(rows[0].clone()) }
    });
    named.await;
}

/// Ends a misdeed that must have lasted until now.
async fn end(misdeed: JoinHandle<()>) {
    misdeed.abort();
    assert!(misdeed.await.unwrap_err().is_cancelled());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: runs three brokers and twenty teams for a minute"]
async fn one_command_names_the_team_and_others_go_on() {
    const HISTORY: usize = 10;
    let secured = Secured::start();
    let settings = [&secured.settings[..], &[format!("join={}", secured.broker.address)]].concat();
    let _others = ["second", "third"].map(|name| start_broker(&secured.path(name), &settings, &[]));
    secured.write("team.password", PASSWORD);
    secured.run(&format!("quota set * {QUOTAS}")).good();
    let mut teams = Vec::new();
    for number in 0..TEAMS {
        teams.push(Team::add(&secured, number).await);
    }
    teams[1].clone().flood(HISTORY).await;
    let stop = CancellationToken::new();
    let work = |team: &Team| tokio::spawn(team.clone().work_calmly(stop.clone()));
    let calm: Vec<_> = teams[MISDEEDS..].iter().map(work).collect();

    let flood = tokio::spawn(teams[0].clone().flood(usize::MAX));
    until_first(&secured, &teams[0], "written_bytes_per_second").await;
    end(flood).await;
    let backfill = tokio::spawn(teams[1].clone().backfill(HISTORY));
    until_first(&secured, &teams[1], "read_bytes_per_second").await;
    end(backfill).await;
    let reconnects = tokio::spawn(teams[2].clone().reconnect());
    until_first(&secured, &teams[2], "connects_per_second").await;
    end(reconnects).await;
    let (sender, refusals) = oneshot::channel();
    tokio::spawn(teams[3].clone().create_partitions(sender));
    until_first(&secured, &teams[3], "created_partitions_per_second").await;
    assert_eq!(refusals.await.unwrap(), 19);

    stop.cancel();
    for (team, producer) in teams[MISDEEDS..].iter().zip(calm) {
        let sent = within(producer).await.unwrap();
        let topic = team.client("audit").admin().describe_topic(&team.topic()).await.unwrap();
        assert!(sent > 0, "{}", team.name);
        assert_eq!(
            topic.partitions[0].log_end.get(),
            i64::try_from(sent).unwrap(),
            "{}",
            team.name
        );
    }
}
