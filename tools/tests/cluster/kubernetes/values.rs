//! The objects that values lead to, where running the pods does not show them.

use serde_json::{Value, json};

use super::chart::{Release, items, selects, template, text};

fn args(release: &Release) -> Vec<&str> {
    items(&release.pod_template()["spec"]["containers"][0]["args"]).iter().map(text).collect()
}

#[test]
#[ignore = "needs Helm"]
fn values_that_do_not_fit_are_refused() {
    let external = |more: Value| json!({ "auth": { "enabled": true }, "external": more });
    let mut eleven = external(json!({ "enabled": true, "type": "NodePort" }));
    eleven["replicas"] = json!(11);
    for (values, text) in [
        (json!({ "replica": 3 }), "replica"),
        (json!({ "replicas": 0 }), "replicas"),
        (json!({ "clusterId": "production" }), "clusterId"),
        (json!({ "settings": { "node_id": 1 } }), "settings.node_id cannot be changed"),
        (json!({ "settings": { "tls": { "mode": "mutual" } } }), "no client certificate"),
        (json!({ "settings": { "tls.key_password": "x" } }), "set tls.key_password_file"),
        (json!({ "settings": { "access.mode": "enforce" } }), "needs auth.enabled"),
        (json!({ "external": { "enabled": true, "domain": "a.example" } }), "allowWithoutLogin"),
        (external(json!({ "enabled": true })), "needs external.domain"),
        (external(json!({ "firstNodePort": 30_091 })), "firstNodePort"),
        (eleven, "at most 10 brokers"),
        (json!({ "auth": { "enabled": true }, "serviceMonitor": { "enabled": true } }), "a login"),
    ] {
        template(&values).failed(1, &[text]);
    }
}

#[test]
#[ignore = "needs Helm"]
fn settings_and_node_ports_reach_the_command_line() {
    let release = Release::render(&json!({
        "auth": { "enabled": true },
        "clusterId": "6f3f2e0c-7c2a-4a57-9d0b-0c7a2c1f5b11",
        "external": { "enabled": true, "type": "NodePort" },
        "console": { "mode": "read", "hosts": ["a.example", "b.example"] },
        "settings": {
            "access": { "mode": "report", "super_users": ["CN=ops,O=Example", "root"] },
            "topic_defaults.retention.ms": 604_800_000,
            "auto_create_topics": false,
        },
    }));
    let args = args(&release);
    for expected in [
        "--set=cluster_id=6f3f2e0c-7c2a-4a57-9d0b-0c7a2c1f5b11",
        "--set=access.mode=report",
        "--set=access.super_users=CN=ops,O=Example;root",
        "--set=topic_defaults.retention.ms=604800000",
        "--set=auto_create_topics=false",
        "--set=http_api=read",
        "--set=http_hosts=a.example,b.example",
        "--listen=0.0.0.0:9094?advertised=$(NODE_IP):3009$(THALWEG_NODE_ID)",
    ] {
        assert!(args.contains(&expected), "{expected} is missing in {args:?}");
    }
    assert!(!args.contains(&"--set=access.mode=enforce"), "{args:?}");
    let ports = release.all("Service").filter_map(|it| it["spec"]["ports"][0]["nodePort"].as_u64());
    assert_eq!(ports.collect::<Vec<_>>(), [30_090, 30_091, 30_092]);
}

#[test]
#[ignore = "needs Helm"]
fn selectors_find_the_brokers_and_nothing_else() {
    let release = Release::render(&json!({ "serviceMonitor": { "enabled": true } }));
    let (broker, drain) = (release.pod_template(), &release.only("Job")["spec"]["template"]);
    let mut selectors: Vec<_> = release.all("Service").map(|it| &it["spec"]["selector"]).collect();
    selectors.push(&release.only("StatefulSet")["spec"]["selector"]["matchLabels"]);
    selectors.push(&release.only("PodDisruptionBudget")["spec"]["selector"]["matchLabels"]);
    selectors.push(&broker["spec"]["topologySpreadConstraints"][0]["labelSelector"]["matchLabels"]);
    for selector in selectors {
        assert!(selects(selector, broker) && !selects(selector, drain), "{selector}");
    }
    // Each broker is scraped once, also while it is not ready.
    let monitor = &release.only("ServiceMonitor")["spec"];
    let is_scraped = |service: &&Value| selects(&monitor["selector"]["matchLabels"], service);
    let scraped: Vec<_> = release.all("Service").filter(is_scraped).collect();
    let [service] = scraped.as_slice() else { panic!("{scraped:?}") };
    assert_eq!(service["spec"]["publishNotReadyAddresses"], true);
    let ports = items(&service["spec"]["ports"]);
    assert!(ports.iter().any(|port| port["name"] == monitor["endpoints"][0]["port"]));
    assert_eq!(service["metadata"]["labels"][text(&monitor["jobLabel"])], "thalweg");
}

#[test]
#[ignore = "needs Helm"]
fn clients_of_a_single_broker_reach_no_other_pod() {
    let release = Release::render(&json!({ "replicas": 1 }));
    let service = release.all("Service").find(|it| it["metadata"]["name"] == "thalweg").unwrap();
    assert_eq!(service["spec"]["selector"]["statefulset.kubernetes.io/pod-name"], "thalweg-0");
}

#[test]
#[ignore = "needs Helm"]
fn ingress_has_a_service_of_ready_brokers() {
    let release = Release::render(&json!({ "console": { "mode": "read" } }));
    let service = release.all("Service").find(|it| it["metadata"]["name"] == "thalweg").unwrap();
    assert_eq!(service["spec"]["publishNotReadyAddresses"], Value::Null);
    let http = json!({ "name": "http", "port": 9644, "targetPort": "http" });
    assert!(items(&service["spec"]["ports"]).contains(&http), "{service}");
}

#[test]
#[ignore = "needs Helm"]
fn old_and_new_external_dns_find_the_name() {
    let release = Release::render(&json!({
        "replicas": 1,
        "external": { "enabled": true, "domain": "kafka.example", "allowWithoutLogin": true },
    }));
    let service = release.all("Service").find(|it| it["spec"]["type"] == "LoadBalancer").unwrap();
    let expected = json!({
        "external-dns.kubernetes.io/hostname": "thalweg-0.kafka.example",
        "external-dns.alpha.kubernetes.io/hostname": "thalweg-0.kafka.example",
    });
    assert_eq!(service["metadata"]["annotations"], expected);
}

#[test]
#[ignore = "needs Helm"]
fn deleted_pods_return_with_the_newest_template() {
    let release = Release::render(&json!({}));
    let strategy = &release.only("StatefulSet")["spec"]["updateStrategy"];
    assert_eq!(*strategy, json!({ "type": "RollingUpdate", "rollingUpdate": { "partition": 0 } }));
}

/// Kubernetes starts no pod whose required Secret is missing, and an older revision may name a Secret that is gone.
#[test]
#[ignore = "needs Helm"]
fn job_starts_without_its_secrets() {
    let values = json!({ "auth": { "enabled": true }, "tls": { "existingSecret": "gone" } });
    let release = Release::render(&values);
    let volume = &release.only("Job")["spec"]["template"]["spec"]["volumes"][0];
    let secrets = items(&volume["projected"]["sources"]).iter().filter_map(|it| it.get("secret"));
    assert_eq!(secrets.map(|it| &it["optional"]).collect::<Vec<_>>(), [true, true]);
}
