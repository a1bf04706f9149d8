//! Registers schemas at all brokers while the leader of `_schemas` is killed or paused.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use serde_json::{Value, json};
use thalweg_client::{Admin, Client};
use thalweg_harness::{number, say, until, until_async};

use crate::brokers::{BROKERS, Cluster, in_sync, place, voters};

const TOPIC: &str = "_schemas";

/// No field of one of these types can be read as another.
const RIVALS: [&str; BROKERS] = ["int", "string", "boolean"];

/// The subjects that are contested between two kills.
const SUBJECTS_BETWEEN_KILLS: u64 = 10;

#[derive(Default)]
struct Progress {
    /// The subject for which all writers compete.
    subject: AtomicU64,
    is_over: AtomicBool,
}

#[derive(Default)]
struct Seen {
    confirmed: Vec<Value>,
    refused: usize,
}

/// `None` if the cluster has not answered in time.
async fn call(admin: &Admin, method: &str, path: &str, body: String) -> Option<(u16, Value)> {
    let response =
        admin.call_registry(method, path, body).await.ok().filter(|it| it.status != 500)?;
    Some((response.status, serde_json::from_slice(&response.body).unwrap()))
}

async fn compete(address: String, kind: &str, progress: Arc<Progress>) -> Seen {
    let connect = || Client::builder().bootstrap(address.as_str()).build().unwrap().admin();
    let (mut admin, mut seen) = (connect(), Seen::default());
    while !progress.is_over.load(Ordering::Relaxed) {
        let subject = progress.subject.load(Ordering::Relaxed);
        let fields = json!([{ "name": "value", "type": kind }]);
        let schema =
            json!({ "type": "record", "name": format!("Order{subject}"), "fields": fields });
        let body = json!({ "schema": schema.to_string() }).to_string();
        match call(&admin, "POST", &format!("/subjects/s{subject}/versions"), body).await {
            Some((200, version)) => {
                // A new client knows no leader, and so begins at this writer's broker.
                let (fresh, path) = (connect(), format!("/schemas/ids/{}", version["id"]));
                if let Some((_, read)) = call(&fresh, "GET", &path, String::new()).await {
                    assert_eq!(read["schema"], version["schema"], "{path}: {read}");
                    admin = fresh;
                }
                seen.confirmed.push(version);
            }
            Some((409, _)) => seen.refused += 1,
            Some(other) => panic!("{other:?}"),
            None => continue,
        }
        progress.subject.fetch_max(subject + 1, Ordering::Relaxed);
    }
    seen
}

/// Kills the leader `N` times, or twice.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn registrations_outlast_their_leaders() {
    let mut cluster = Cluster::start(&[]);
    let (admin, progress) = (cluster.client().admin(), Arc::new(Progress::default()));
    voters(&admin).await;
    let writer =
        |place| tokio::spawn(compete(cluster.address(place), RIVALS[place], Arc::clone(&progress)));
    let writers: Vec<_> = (0..BROKERS).map(writer).collect();
    let go_on = async || {
        let subject = || progress.subject.load(Ordering::Relaxed);
        let wanted = subject() + SUBJECTS_BETWEEN_KILLS;
        until("registrations go on", || subject() >= wanted).await;
    };
    go_on().await;
    let kills = number("N").unwrap_or(2);
    for _ in 0..kills {
        let leader = place(in_sync(&admin, TOPIC).await.partitions[0].leader);
        cluster.kill(leader);
        go_on().await;
        cluster.start_one(leader);
        voters(&admin).await;
    }
    progress.is_over.store(true, Ordering::Relaxed);
    let mut all = Seen::default();
    for writer in writers {
        let seen = writer.await.unwrap();
        all.confirmed.extend(seen.confirmed);
        all.refused += seen.refused;
    }

    let (_, stored) = call(&admin, "GET", "/schemas", String::new()).await.unwrap();
    let stored = stored.as_array().unwrap();
    let by_subject: BTreeMap<_, _> = stored.iter().map(|it| (it["subject"].as_str(), it)).collect();
    assert_eq!(by_subject.len(), stored.len(), "a subject has two rival versions");
    let ids: BTreeSet<_> = stored.iter().map(|it| it["id"].as_i64()).collect();
    assert_eq!(ids.len(), stored.len(), "an id is given twice");
    for version in &all.confirmed {
        assert_eq!(
            by_subject.get(&version["subject"].as_str()),
            Some(&version),
            "a confirmed schema is lost"
        );
    }
    assert!(all.refused > 0, "vacuous: no rivals have met");
    say(&format!(
        "{kills} kills: {} schemas are confirmed, {} rivals refused",
        all.confirmed.len(),
        all.refused
    ));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn deposed_leader_does_not_call_a_new_id_unknown() {
    let mut cluster = Cluster::start(&[]);
    let admin = cluster.client().admin();
    voters(&admin).await;
    let register = async |schema: &str| {
        let body = json!({ "schema": schema }).to_string();
        let attempt = async || call(&admin, "POST", "/subjects/s/versions", body.clone()).await;
        until_async("the schema is registered", attempt).await.1
    };
    let first = register("\"int\"").await;
    let leader = place(in_sync(&admin, TOPIC).await.partitions[0].leader);
    // This client knows no other broker, so its call waits at the paused leader.
    let patient = Client::builder().bootstrap(cluster.address(leader)).build().unwrap().admin();
    let read = async |version: &Value| {
        call(&patient, "GET", &format!("/schemas/ids/{}", version["id"]), String::new()).await
    };
    assert_eq!(read(&first).await.unwrap().0, 200);

    cluster.pause(leader);
    let second = register("\"long\"").await;
    let resume = async {
        tokio::task::yield_now().await;
        cluster.resume(leader);
    };
    let (found, ()) = tokio::join!(read(&second), resume);
    assert_eq!(found.unwrap().1["schema"], "\"long\"");
}
