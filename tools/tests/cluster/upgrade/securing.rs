//! Three brokers of the earlier release go from open to enforced by the steps of
//! `docs/security/migration.md`, and then get new certificates and a new password for the admin.
//! Producers run all the time, and fail the test if a send fails.

use std::fs;

use serde_json::Value;
use thalweg_client::{Admin, Client};
use thalweg_harness::{Ran, run, thalweg, until};

use super::{UPGRADE, old_program};
use crate::cluster::brokers::{BROKERS, Cluster, in_sync, lead, voters};
use crate::cluster::keys::Keys;
use crate::cluster::readers::{GROUP, Readers};
use crate::cluster::stored::check;
use crate::cluster::workload::{COMPACTED, TOPICS, create_topics, start_load};
use crate::load::Load;

/// The topics of the clients before and after their move to TLS and a login.
const OPEN_TOPICS: [&str; 1] = [COMPACTED];
const SECURED_TOPICS: [&str; 2] = ["synced", "replicated"];

/// A cluster with the files of `thalweg security init --migrate`.
struct Migration {
    cluster: Cluster,
    keys: Keys,
}

impl Migration {
    fn begin(mut cluster: Cluster) -> Self {
        let keys = Keys::init(&["--migrate"]);
        cluster.configure(keys.file_of_brokers("broker.toml"));
        Self { cluster, keys }
    }

    /// Restarts one broker after the other with this build and the current configuration.
    async fn roll(&mut self, admin: &Admin, load: &Load) {
        for place in 0..BROKERS {
            self.cluster.stop_one(place);
            self.cluster.install(place, None);
            self.cluster.start_one(place);
            voters(admin).await;
            for topic in TOPICS {
                in_sync(admin, topic).await;
            }
            load.goes_on().await;
        }
    }

    fn enforce(&self) {
        let file = self.keys.file_of_brokers("broker.toml");
        let text = fs::read_to_string(&file).unwrap();
        let text =
            text.replace("\"optional\"", "\"required\"").replace("\"report\"", "\"enforce\"");
        let lines = text.lines().filter(|line| !line.starts_with("cluster_secret_previous_file"));
        fs::write(file, lines.collect::<Vec<_>>().join("\n")).unwrap();
    }

    fn as_admin(&self, args: &[&str]) -> Ran {
        let mut command = self.cluster.command(args);
        self.keys.log_in(&mut command);
        run(&mut command, b"")
    }

    fn admin(&self) -> Client {
        self.keys.admin(&self.cluster.addresses())
    }

    fn add_application(&self) -> Client {
        let roles = SECURED_TOPICS.map(|topic| ["--write", topic, "--read", topic]).concat();
        let add =
            ["user", "add", "application", "--group", GROUP, "--output", "json", "--timeout", "1m"];
        let added = self.as_admin(&[&add[..], &roles].concat()).good().json();
        let client = self.keys.client(&self.cluster.addresses());
        client.password("application", added["password"].as_str().unwrap()).build().unwrap()
    }

    /// A field of `thalweg security status` for each broker, or null where there is no answer.
    fn status(&self, pointer: &str) -> [Value; BROKERS] {
        let ran = self.as_admin(&["security", "status", "--output", "json", "--timeout", "1m"]);
        let status: Value = serde_json::from_str(&ran.stdout).unwrap_or_default();
        let field = |place| status.pointer(&format!("/brokers/{place}/status{pointer}")).cloned();
        std::array::from_fn(|place| field(place).unwrap_or_default())
    }

    async fn status_until(&self, pointer: &str, holds: impl Fn(&Value) -> bool) -> Value {
        until(&format!("all brokers report the right {pointer}"), || {
            let fields = self.status(pointer);
            if fields.iter().all(&holds) { Ok(fields[0].clone()) } else { Err(fields) }
        })
        .await
    }

    async fn renew_certificates(&self) {
        let expiry = "/listeners/0/certificate_expires_at";
        let before = self.status_until(expiry, |at| !at.is_null()).await;
        let mut renew = thalweg();
        renew.args(["security", "cert"]).arg(self.keys.folder()).args(["--renew", "--days", "100"]);
        run(&mut renew, b"").good();
        self.status_until(expiry, |at| !at.is_null() && *at != before).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the earlier release"]
async fn cluster_is_secured_under_load() {
    let cluster = Cluster::start_release(&old_program());
    let anonymous = cluster.client();
    voters(&anonymous.admin()).await;
    create_topics(&anonymous, &TOPICS).await;
    let open_load = start_load(&anonymous, &OPEN_TOPICS).await;

    let mut migration = Migration::begin(cluster);
    migration.roll(&anonymous.admin(), &open_load).await;
    migration.as_admin(UPGRADE).good();
    let application = migration.add_application();
    let is_anonymous = |client: &Value| client["tls"] == false && client["user"] == "ANONYMOUS";
    let lists_anonymous =
        |all: &Value| all.as_array().is_some_and(|all| all.iter().any(is_anonymous));
    until("the status names the plain clients", || {
        let clients = migration.status("/clients");
        if clients.iter().any(lists_anonymous) { Ok(()) } else { Err(clients) }
    })
    .await;
    let load = start_load(&application, &SECURED_TOPICS).await;
    let readers = Readers::start(&application, load.journal());
    let sent_openly = open_load.finish().await.journal;

    migration.enforce();
    migration.roll(&migration.admin().admin(), &load).await;
    migration.status_until("/access_mode", |mode| mode == "enforce").await;
    migration.status_until("/tls_mode", |mode| mode == "required").await;
    migration.cluster.run(&["topic", "list"]).failed(1, &["--ca-file"]);

    migration.renew_certificates().await;
    fs::write(migration.keys.file_of_brokers("admin.password"), "a password for a lost one\n")
        .unwrap();
    migration.status_until("/caller", |caller| !caller.is_null()).await;
    // Brokers and clients open new connections, and so check the new certificates.
    let admin = migration.admin();
    migration.roll(&admin.admin(), &load).await;

    let sent = load.finish().await.journal;
    readers.finish().await;
    for place in 0..BROKERS {
        // Consumers read from leaders, so this checks the copy of each broker.
        lead(&admin.admin(), &TOPICS, place).await;
        check(&admin, &sent_openly).await;
        check(&application, &sent).await;
    }
    migration.cluster.stop();
}
