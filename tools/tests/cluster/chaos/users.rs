//! The users of the secured cluster: the application, which has only the rights that it needs, and
//! a visitor.

use thalweg_client::{Client, ClientBuilder};
use thalweg_harness::until_async;

use super::visitors::FORBIDDEN;
use super::workers::{JOBS, LETTERS};
use super::{ALL_TOPICS, copiers, kafka, mirrors, readers, workers};
use crate::cluster::brokers::{BROKERS, Cluster};
use crate::cluster::keys::Keys;
use crate::cluster::registry;
use crate::cluster::source::{COUNTED, LEDGER};
use crate::cluster::workload::COMPACTED;

const APPLICATION: &str = "application";
const VISITOR: &str = "visitor";

pub struct Users {
    pub keys: Keys,
    /// The passwords.
    application: String,
    visitor: String,
}

impl Users {
    /// Adds the users, and waits until all brokers know them.
    pub async fn add(cluster: &Cluster) -> Self {
        let run = |line: &str| {
            let line = format!("{line} --output json --timeout 1m");
            cluster.run(&line.split_whitespace().collect::<Vec<_>>()).good()
        };
        let add = |line: &str| {
            run(&format!("user add {line}")).json()["password"].as_str().unwrap().to_owned()
        };
        run(&format!("acl add {VISITOR} read,write --topic {FORBIDDEN} --deny"));
        let ids = options(
            "--transactional-id",
            &[&format!("{}*", copiers::ID_PREFIX), workers::PRODUCER],
        );
        run(&format!("acl add {APPLICATION} write {ids}"));
        let queues = options("--group", &[workers::GROUP, mirrors::QUEUE]);
        run(&format!("acl add {APPLICATION} alter-configs {queues}"));
        let own = [&ALL_TOPICS[..], &[JOBS, LETTERS, COMPACTED, kafka::TOPIC]].concat();
        let roles = [
            options("--write", &[&own[..], &[registry::TOPIC]].concat()),
            options("--read", &[&own[..], &[COUNTED, LEDGER]].concat()),
            options("--group", &[readers::GROUP, copiers::GROUP, kafka::GROUP]),
            queues,
        ];
        let users = Self {
            keys: cluster.keys().unwrap().clone(),
            visitor: add(&format!("{VISITOR} --write * --read *")),
            application: add(&format!("{APPLICATION} {}", roles.join(" "))),
        };
        for place in 0..BROKERS {
            let connect = || users.application(&cluster.address(place)).build().unwrap().admin();
            until_async("the application logs in", async || connect().list_topics().await).await;
        }
        users
    }

    pub fn application(&self, addresses: &str) -> ClientBuilder {
        self.keys.client(addresses).password(APPLICATION, &self.application)
    }

    /// The application with the TLS of the proxies instead of its own, so that they can hold back
    /// its acknowledgements.
    pub fn application_without_tls(&self, addresses: &str) -> Client {
        Client::builder()
            .bootstrap(addresses)
            .password(APPLICATION, &self.application)
            .build()
            .unwrap()
    }

    /// The application in Kafka's protocol.
    pub fn kafka_application(&self, addresses: &str) -> kafka::Router {
        kafka::Router::new(addresses, self.keys.tls(), APPLICATION, &self.application)
    }

    pub fn visitor(&self, addresses: &str) -> Client {
        self.keys.client(addresses).password(VISITOR, &self.visitor).build().unwrap()
    }
}

/// The option once for each value.
fn options(option: &str, values: &[&str]) -> String {
    values.iter().flat_map(|value| [option, value]).collect::<Vec<_>>().join(" ")
}
