//! The Helm chart, without a Kubernetes cluster: the rendered pods run as processes, each in a
//! network namespace and a root folder of its own. `control.rs` and `pod.rs` stand in for
//! Kubernetes. Each start of a pod has a new address.

mod chart;
mod control;
mod pod;
mod values;

use std::path::Path;

use rustix::process::Signal;
use serde_json::{Value, json};
use thalweg_client::{Client, Tls};
use thalweg_harness::{run, runtime, say, thalweg, until, until_async, wait};

use self::chart::{Release, items};
use self::control::Kubernetes;
use super::namespaces::isolated;
use super::stored::check;
use super::workload::{create_topics, start_load};

const TOPICS: [&str; 1] = ["synced"];
const POD_DOMAIN: &str = "thalweg-brokers.streams.svc.cluster.local";

/// The defaults without logins. A busy machine or a small disk does not take brokers out of
/// service.
fn plain(replicas: usize) -> Value {
    json!({
        "replicas": replicas,
        "auth": { "enabled": false },
        "settings": { "quarantine_ms": 0, "storage": { "free_bytes_min": "1MiB" } },
    })
}

fn secured(replicas: usize) -> Value {
    let mut values = plain(replicas);
    values["tls"] = json!({ "existingSecret": "thalweg-tls" });
    values["auth"] = json!({ "enabled": true });
    values["external"] = json!({ "enabled": true, "domain": "kafka.example" });
    values
}

/// Creates the Secret for TLS as the manual does. Returns a client outside of the cluster.
fn secure(kubernetes: &mut Kubernetes, folder: &Path) -> Client {
    let bootstrap = "thalweg.streams.svc.cluster.local";
    let hosts = format!("{bootstrap},*.{POD_DOMAIN},*.kafka.example");
    for (command, hosts) in [("init", bootstrap), ("cert", hosts.as_str())] {
        let mut security = thalweg();
        security.args(["security", command, "ca", "--hosts", hosts]);
        run(security.current_dir(folder).env("XDG_CONFIG_HOME", folder), b"").good();
    }
    let ca = folder.join("ca/ca.pem");
    let own = folder.join(format!("ca/{bootstrap}/broker.pem"));
    for (key, file) in [("ca.crt", &ca), ("tls.crt", &own), ("tls.key", &own)] {
        kubernetes.secrets.insert(("thalweg-tls".into(), key.into()), std::fs::read(file).unwrap());
    }
    let password = kubernetes.secrets[&("thalweg-admin".into(), "password".into())].clone();
    let brokers = [0, 1, 2].map(|index| format!("thalweg-{index}.kafka.example:9094")).join(",");
    let builder = Client::builder().bootstrap(&brokers).tls(Tls::new().ca_file(ca));
    builder.password("admin", String::from_utf8(password).unwrap()).build().unwrap()
}

/// Waits until the cluster has exactly these brokers, each with its rack.
async fn until_members(kubernetes: &Kubernetes, expected: Value) {
    until(&format!("the brokers are {expected}"), || {
        let status = kubernetes.exec(0, "cluster status --output json").good().json();
        let brokers = items(&status["brokers"]).iter();
        let found: Value = brokers.map(|it| json!([it["broker"], it["rack"]])).collect();
        (found == expected).then_some(()).ok_or(found)
    })
    .await;
}

/// Replaces all pods in Kubernetes' order. The first one is deleted while another pod is down.
async fn update_while_a_pod_is_down(kubernetes: &mut Kubernetes) {
    kubernetes.kill(0);
    let mut hook = kubernetes.begin_deletion(2);
    until("the hook waits", || {
        let has_ended = hook.try_wait().unwrap().is_some();
        let log = kubernetes.pods[&2].pod.log("hook");
        assert!(!has_ended, "the hook has let a second broker stop: {log}");
        log.contains("waiting: ")
    })
    .await;
    kubernetes.start(0);
    kubernetes.finish_deletion(2, hook);
    kubernetes.start_missing().await;
    for index in [1, 0] {
        kubernetes.replace(index).await;
    }
}

/// Adds a fourth broker, moves replicas to it, and scales down again.
async fn scale_up_and_down(kubernetes: &mut Kubernetes) {
    let template = kubernetes.release.pod_template().clone();
    kubernetes.upgrade(&secured(4)).unwrap();
    assert_eq!(kubernetes.release.pod_template(), &template, "scaling restarts no broker");
    kubernetes.start_missing().await;
    // Only the drain keeps these records.
    kubernetes.exec(0, "topic create single -r 1").good();
    let mut produce = kubernetes.pods[&0].pod.exec(&["thalweg", "produce", "single"]);
    run(&mut produce, b"only copy\n").good();
    kubernetes.exec(0, "cluster move single --to 3 --wait").good();
    kubernetes.exec(0, "cluster move synced:0 --to 3,0,1 --wait").good();

    let refusal = kubernetes.upgrade(&secured(2)).unwrap_err();
    assert!(refusal.contains("these topics have more replicas: synced (3)"), "{refusal}");
    let moves = kubernetes.exec(0, "cluster moves --output json").good().json();
    assert_eq!(moves["drains"], json!([]), "the refused hook leaves no drain behind");

    kubernetes.upgrade(&secured(3)).unwrap();
    assert!(wait(&mut kubernetes.pods.get_mut(&3).unwrap().container).success());
    kubernetes.kill(3);
    kubernetes.delete_claim(3);
    assert_eq!(kubernetes.exec(0, "consume single").good().stdout, "only copy\n");
}

#[test]
#[ignore = "needs root and Helm"]
fn secured_cluster_keeps_its_records() {
    isolated(|folder, network| {
        runtime().block_on(async {
            let mut kubernetes = Kubernetes::new(folder, network, &secured(3));
            kubernetes.zones = vec!["a", "b", "c", "a"];
            let client = secure(&mut kubernetes, folder);
            kubernetes.start_missing().await;
            create_topics(&client, &TOPICS).await;
            let load = start_load(&client, &TOPICS).await;
            load.goes_on().await;

            say("a rolling update");
            update_while_a_pod_is_down(&mut kubernetes).await;
            load.goes_on().await;

            say("all pods are lost at once");
            kubernetes.pods.clear();
            kubernetes.start_missing().await;
            // The certificate has no addresses, so the brokers must call each other by their names.
            for running in kubernetes.pods.values() {
                let log = running.pod.log("container");
                assert!(!log.contains("refused this side's certificate"), "{log}");
            }
            load.goes_on().await;

            say("a pod has lost its volume");
            kubernetes.exec(0, "cluster check --stop 1 --wait").good();
            kubernetes.kill(1);
            kubernetes.delete_claim(1);
            kubernetes.start_missing().await;
            load.goes_on().await;

            say("four brokers, and three again");
            scale_up_and_down(&mut kubernetes).await;
            until_members(&kubernetes, json!([[0, "a"], [1, "b"], [2, "c"]])).await;
            load.goes_on().await;
            kubernetes.exec(0, "cluster check --wait").good();
            check(&client, &load.finish().await.journal).await;
        });
    });
}

/// `helm uninstall` deletes the Services and all pods at once. A hook that waits for the other
/// brokers must notice that, although its pod keeps its own name, and must not mistake brokers that
/// are down for it.
async fn uninstall(kubernetes: &mut Kubernetes) {
    const ALONE: &str = "no other broker's name resolves";
    let names: Vec<_> = (kubernetes.pods.iter())
        .map(|(index, it)| (it.pod.link.address(), format!("thalweg-{index}.{POD_DOMAIN}")))
        .collect();
    for index in [1, 2] {
        let container = &mut kubernetes.pods.get_mut(&index).unwrap().container;
        container.signal(Signal::KILL).unwrap();
        wait(container);
    }
    let pod = &kubernetes.pods[&0].pod;
    let shorten =
        |word| if word == "--unreachable-max=15s" { "--unreachable-max=4s" } else { word };
    let words: Vec<&str> = pod.pre_stop().into_iter().map(shorten).collect();
    let mut hook = pod.spawn(&mut pod.exec(&words), "hook");
    // On a busy machine the four seconds may pass before the first answer.
    let has_begun = || pod.log("hook").contains("waiting: ") || hook.try_wait().unwrap().is_some();
    until("the hook waits", has_begun).await;
    assert!(!pod.log("hook").contains(ALONE), "{}", pod.log("hook"));
    kubernetes.network.publish(names.into_iter().take(1));
    assert_eq!(wait(&mut hook).code(), Some(1), "{}", pod.log("hook"));
}

#[test]
#[ignore = "needs root and Helm"]
fn single_broker_grows_and_is_uninstalled() {
    isolated(|folder, network| {
        runtime().block_on(async {
            let mut kubernetes = Kubernetes::new(folder, network, &plain(1));
            kubernetes.start_missing().await;
            let client = Client::builder().bootstrap(format!("thalweg-0.{POD_DOMAIN}:9092"));
            let client = client.build().unwrap();
            create_topics(&client, &TOPICS).await;
            let load = start_load(&client, &TOPICS).await;
            load.goes_on().await;

            // The first pod is replaced, because it gets `--join`.
            kubernetes.release = Release::render(&plain(3));
            kubernetes.start_missing().await;
            kubernetes.replace(0).await;
            until_members(&kubernetes, json!([[0, null], [1, null], [2, null]])).await;
            until_async("the topic has grown", async || {
                let topic = client.admin().describe_topic(TOPICS[0]).await;
                topic.is_ok_and(|it| it.partitions.iter().all(|partition| partition.isr.len() == 3))
            })
            .await;
            load.goes_on().await;
            check(&client, &load.finish().await.journal).await;
            uninstall(&mut kubernetes).await;
        });
    });
}

#[test]
#[ignore = "needs root and Helm"]
fn rollback_needs_brokers_only_to_drain() {
    isolated(|folder, network| {
        runtime().block_on(async {
            let mut with_logins = plain(2);
            with_logins["auth"] = json!({});
            let mut kubernetes = Kubernetes::new(folder, network, &with_logins);

            say("no broker runs, and none leaves");
            for values in [&plain(2), &with_logins] {
                kubernetes.upgrade(values).unwrap();
            }

            say("a broker leaves, and the older revision has no logins");
            kubernetes.start_missing().await;
            until_members(&kubernetes, json!([[0, null], [1, null]])).await;
            kubernetes.upgrade(&plain(1)).unwrap();
            until_members(&kubernetes, json!([[0, null]])).await;
        });
    });
}
