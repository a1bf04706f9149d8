//! The objects that values lead to, where running the pods does not show them.

use serde_json::{Value, json};
use thalweg_harness::{run, thalweg};

use super::chart::{Release, items, selects, template, text};

fn args(release: &Release) -> Vec<&str> {
    items(&release.pod_template()["spec"]["containers"][0]["args"]).iter().map(text).collect()
}

/// The values of a cluster without logins, with one more section.
fn open(section: &str, values: Value) -> Value {
    let mut all = json!({ "auth": { "enabled": false } });
    all[section] = values;
    all
}

/// `scripts/helm-check.sh` checks that upgrades keep the mode.
#[test]
#[ignore = "needs Helm"]
fn new_cluster_is_open_only_by_a_decision() {
    for (values, mode) in [
        (json!({}), "enforce"),
        (json!({ "auth": { "enabled": false } }), "open"),
        (json!({ "settings": { "access": { "mode": "open" } } }), "open"),
    ] {
        let release = Release::render(&values);
        let args = args(&release);
        assert!(args.contains(&format!("--set=access.mode={mode}").as_str()), "{args:?}");
        assert_eq!(args.iter().any(|it| it.contains("admin_password")), mode == "enforce");
    }
}

#[test]
#[ignore = "needs Helm"]
fn values_that_do_not_fit_are_refused() {
    let external = |more: Value| json!({ "auth": { "enabled": true }, "external": more });
    let bucket = |url: &str| json!({ "url": url, "existingSecret": "keys" });
    let mut eleven = external(json!({ "enabled": true, "type": "NodePort" }));
    eleven["replicas"] = json!(11);
    for (values, text) in [
        (json!({ "replica": 3 }), "replica"),
        (json!({ "replicas": 0 }), "replicas"),
        (json!({ "clusterId": "production" }), "clusterId"),
        (json!({ "settings": { "node_id": 1 } }), "settings.node_id cannot be changed"),
        (json!({ "settings": { "tls": { "mode": "mutual" } } }), "no client certificate"),
        (json!({ "settings": { "tls.key_password": "x" } }), "set tls.key_password_file"),
        (open("settings", json!({ "access.mode": "enforce" })), "needs auth.enabled"),
        (open("external", json!({ "enabled": true, "domain": "a.example" })), "allowWithoutLogin"),
        (external(json!({ "enabled": true })), "needs external.domain"),
        (external(json!({ "firstNodePort": 30_091 })), "firstNodePort"),
        (eleven, "at most 10 brokers"),
        (json!({ "auth": { "enabled": true }, "serviceMonitor": { "enabled": true } }), "a login"),
        (json!({ "tiering": { "url": "bucket" } }), "url"),
        (json!({ "tiering": { "url": "s3://a/b" } }), "set tiering.existingSecret"),
        (json!({ "tiering": { "url": "file:///store" } }), "shared by all pods"),
        (json!({ "tiering": { "caKey": "ca.crt" } }), "needs tiering.existingSecret"),
        (json!({ "migrate": { "tokenKey": "token" } }), "needs migrate.existingSecret"),
        (json!({ "backup": { "url": "s3://a/b" } }), "set backup.existingSecret"),
        (
            json!({ "tiering": bucket("s3://a/b/"), "backup": bucket("s3://a/b/c") }),
            "prefix of its own",
        ),
        (json!({ "auth": { "enabled": true }, "backup": bucket("s3://a/b") }), "only over TLS"),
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
fn registry_gets_a_port_and_the_names_of_its_service() {
    let has_port = |release: &Release| {
        release
            .all("Service")
            .any(|it| items(&it["spec"]["ports"]).iter().any(|it| it["port"] == 8081))
    };
    assert!(!has_port(&Release::render(&json!({}))));
    let release =
        Release::render(&json!({ "schemaRegistry": { "enabled": true, "hosts": ["a.example"] } }));
    let args = args(&release);
    assert!(
        has_port(&release) && args.contains(&"--set=schema_registry.listen=0.0.0.0:8081"),
        "{args:?}"
    );
    let hosts = args.iter().find_map(|it| it.strip_prefix("--set=http_hosts=")).unwrap();
    assert!(hosts.ends_with(".svc.cluster.local,a.example"), "{hosts}");
    assert!(!args.iter().any(|it| it.contains("http_api")), "{args:?}");
}

/// Checks that the pod's volume has each file that its arguments name, and returns the arguments.
fn args_with_their_files(pod: &Value) -> Vec<&str> {
    let sources = items(&pod["spec"]["volumes"][0]["projected"]["sources"]);
    let files = sources.iter().flat_map(|it| items(&it["secret"]["items"]));
    let files: Vec<_> = files.map(|it| text(&it["path"])).collect();
    let args: Vec<_> = items(&pod["spec"]["containers"][0]["args"]).iter().map(text).collect();
    for (_, file) in args.iter().filter_map(|it| it.split_once("=/etc/thalweg/")) {
        assert!(files.contains(&file), "{file} is missing in {files:?}");
    }
    args
}

#[test]
#[ignore = "needs Helm"]
fn brokers_and_backups_get_their_buckets() {
    let bucket = |url: &str| json!({ "url": url, "region": "north", "existingSecret": "keys", "caKey": "ca" });
    let mut values = open("tiering", bucket("s3://a/b"));
    values["backup"] = bucket("s3://a/backup");
    let release = Release::render(&values);
    let args = args_with_their_files(release.pod_template());
    for setting in ["url=s3://a/b", "region=north", "credentials_file=", "ca_file="] {
        let start = format!("--set=tiering.{setting}");
        assert!(args.iter().any(|it| it.starts_with(&start)), "{setting} is missing in {args:?}");
    }
    assert!(!args.iter().any(|it| it.contains("cloud_identity")), "{args:?}");

    let job = &release.only("CronJob")["spec"]["jobTemplate"]["spec"]["template"];
    assert!(!selects(&release.only("StatefulSet")["spec"]["selector"]["matchLabels"], job));
    let args = args_with_their_files(job);
    assert_eq!((&args[..3], args.len()), (&["backup", "create", "s3://a/backup"][..], 6));
    // The command knows all options: it stops at the help, before any request.
    run(thalweg().args(args).arg("--help"), b"").good();
}

#[test]
#[ignore = "needs Helm"]
fn cloud_identity_comes_with_the_service_account() {
    let bucket = |url: &str| json!({ "url": url, "cloudIdentity": true });
    let values = json!({ "serviceAccountName": "log", "tiering": bucket("gs://a/b"), "backup": bucket("gs://c"), "tls": { "existingSecret": "tls" } });
    let release = Release::render(&values);
    let job = &release.only("CronJob")["spec"]["jobTemplate"]["spec"]["template"];
    for (pod, option) in [
        (release.pod_template(), "--set=tiering.cloud_identity=true"),
        (job, "--store-cloud-identity"),
    ] {
        assert_eq!(pod["spec"]["serviceAccountName"], "log");
        assert!(args_with_their_files(pod).contains(&option), "{pod}");
    }
    assert_eq!(Release::render(&json!({})).all("CronJob").count(), 0);
}

#[test]
#[ignore = "needs Helm"]
fn copier_gets_its_source_and_is_scraped() {
    let migrate = json!({ "from": "a:1,b:1", "existingSecret": "source", "tokenKey": "token" });
    let monitor = json!({ "enabled": true, "existingSecret": "prometheus" });
    let release = Release::render(&json!({ "migrate": migrate, "serviceMonitor": monitor }));
    let pod = &release.only("Deployment")["spec"]["template"];
    let args = args_with_their_files(pod);
    let expected = [
        "migrate",
        "--from=a:1,b:1",
        "--from-config=/etc/thalweg-source/client.properties",
        "--from-token-file=/etc/thalweg-source/token",
        "--follow-access",
        "--metrics=0.0.0.0:9650",
    ];
    assert_eq!(args, expected);
    assert_eq!(pod["spec"]["volumes"][1]["secret"]["secretName"], "source");
    // The command knows all options: it stops at the help, before any request.
    run(thalweg().args(args).arg("--help"), b"").good();

    assert!(release.all("Service").all(|it| !selects(&it["spec"]["selector"], pod)));
    let scraped = &release.only("PodMonitor")["spec"]["selector"]["matchLabels"];
    assert!(selects(scraped, pod) && !selects(scraped, release.pod_template()));
    assert_eq!(Release::render(&json!({})).all("Deployment").count(), 0);
}

#[test]
#[ignore = "needs Helm"]
fn selectors_find_the_brokers_and_nothing_else() {
    let release = Release::render(&open("serviceMonitor", json!({ "enabled": true })));
    let broker = release.pod_template();
    let drain = &release.only("Job")["spec"]["template"];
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
        "auth": { "enabled": false },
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

/// Kubernetes starts no pod whose required Secret is missing, and an older revision may name a
/// Secret that is gone.
#[test]
#[ignore = "needs Helm"]
fn job_starts_without_its_secrets() {
    let values = json!({ "auth": { "enabled": true }, "tls": { "existingSecret": "gone" } });
    let release = Release::render(&values);
    let volume = &release.only("Job")["spec"]["template"]["spec"]["volumes"][0];
    let secrets = items(&volume["projected"]["sources"]).iter().filter_map(|it| it.get("secret"));
    assert_eq!(secrets.map(|it| &it["optional"]).collect::<Vec<_>>(), [true, true]);
}
