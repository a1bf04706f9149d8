//! `thalweg serve` with Kafka's `server.properties`, its variables, and its data.

use std::path::Path;
use std::process::Command;

use thalweg_harness::{Broker, ClosedPort, run, thalweg, until_blocking};

fn serve() -> Command {
    let mut command = thalweg();
    command.args(["serve", "--output", "json", "--http", "off"]);
    command.args(["--set", "storage.free_bytes_min=1MiB"]);
    command
}

/// A single node in the notation of Windows, with a letter that is not ASCII.
fn properties(data: &Path) -> String {
    let text = format!(
        "# Knoten für Tests\nprocess.roles=broker,controller\nnode.id : 0\n\
         controller.quorum.voters=0@localhost:9093\n! Port 0 is any free one.\n\
         listeners=CONTROLLER://127.0.0.1:9093,\\\n    PLAINTEXT://127.0.0.1:0\n\
         advertised.listeners=PLAINTEXT://127.0.0.1:0\nbroker.rack=Zürich\nnum.partitions 3  \n\
         ssl.key.password=hunter2\nlog.dirs={}\n",
        data.display()
    );
    text.replace('\n', "\r\n")
}

#[test]
fn properties_start_a_broker_however_they_were_saved() {
    let encodings: [fn(&str) -> Vec<u8>; 3] = [
        |text| format!("\u{FEFF}{text}").into_bytes(),
        |text| format!("\u{FEFF}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |text| text.chars().map(|char| u8::try_from(char).unwrap()).collect(),
    ];
    for encode in encodings {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("server.properties");
        let data = folder.path().join("data");
        std::fs::write(&file, encode(&properties(&data))).unwrap();
        let broker = Broker::spawn(serve().arg("--config").arg(file), &data);
        let created = broker.run(&["topic", "create", "events"]).good().stdout;
        assert_eq!(created, "created topic events with 3 partitions\n");
        broker.run_with(&["produce", "events"], b"line").good();
        let status = broker.run(&["cluster", "status", "--output", "json"]).good().json();
        let shown = &status["brokers"][0];
        assert!(shown["broker"] == 0 && shown["rack"] == "Zürich", "{status}");
        broker.log_until("ignored settings of Kafka: ssl.key.password\n");
        assert!(data.join("metadata").exists() && !broker.log().contains("hunter2"));
    }
}

#[test]
#[ignore = "slow: a start waits for a second broker"]
fn wanted_topic_waits_for_its_brokers() {
    let folder = tempfile::tempdir().unwrap();
    let broker =
        Broker::start_set(&folder.path().join("first"), &["create_topics=copied:1:2"], &[]);
    broker.log_until("as many brokers as they have replicas");
    let join = format!("join={}", broker.address);
    let _second = Broker::start_set(&folder.path().join("second"), &[&join], &[]);
    broker.log_until("topic=copied");
    let copied = broker.run(&["topic", "describe", "copied", "--output", "json"]).good().json();
    assert_eq!(copied["partitions"][0]["replicas"].as_array().unwrap().len(), 2);
}

#[test]
fn topics_of_the_variable_exist_after_the_start() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let mut command = serve();
    command.args(["--kafka-env", "--listen", "127.0.0.1:0"]).env("KAFKA_LOG_DIRS", &data);
    command.env("KAFKA_CREATE_TOPICS", "requests:6:1,accounts:1:1:compact");
    let broker = Broker::spawn(&mut command, &data);
    broker.log_until("topic=accounts");
    let requests = broker.run(&["topic", "describe", "requests", "--output", "json"]).good().json();
    assert_eq!(requests["partitions"].as_array().unwrap().len(), 6);
    broker.run_with(&["produce", "accounts"], b"no key").failed(1, &["compact"]);
}

#[test]
fn variables_without_the_option_are_pointed_out() {
    let folder = tempfile::tempdir().unwrap();
    let variables = [("KAFKA_LISTENERS", "SSL://:1")];
    let broker = Broker::start_set(&folder.path().join("data"), &[], &variables);
    broker.log_until("count only with --kafka-env: KAFKA_LISTENERS");
    run(serve().arg("--kafka-env").envs(variables), b"")
        .failed(2, &["KAFKA_LISTENERS", "needs ssl.keystore.location"]);
}

#[test]
#[ignore = "slow: runs real processes"]
fn three_containers_form_one_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let ports = [(); 3].map(|()| ClosedPort::reserve());
    let voters: Vec<_> = (0..).zip(&ports).map(|(id, it)| format!("{id}@{}", it.address)).collect();
    let launch = |id: usize| {
        let data = folder.path().join(id.to_string());
        let listeners = format!("CONTROLLER://{},PLAINTEXT://127.0.0.1:0", ports[id].address);
        let mut command = serve();
        command.arg("--kafka-env").env("KAFKA_LOG_DIRS", &data).envs([
            ("CLUSTER_ID", "q1Sh-9_ISia_zwGINzRvyQ"),
            ("KAFKA_NODE_ID", &id.to_string()),
            ("KAFKA_PROCESS_ROLES", "broker,controller"),
            ("KAFKA_LISTENERS", &listeners),
            ("KAFKA_CONTROLLER_QUORUM_VOTERS", &voters.join(",")),
        ]);
        Broker::launch(&mut command, &data)
    };
    let mut brokers = [0, 1, 2].map(launch);
    brokers.iter_mut().for_each(Broker::wait_until_ready);
    until_blocking("a topic with three replicas", || {
        brokers[0].run(&["topic", "create", "events", "--replication-factor", "3"]).code == 0
    });
    brokers[1].run_with(&["produce", "events"], b"line").good();
    assert_eq!(brokers[2].run(&["consume", "events"]).good().stdout, "line\n");
}

#[test]
fn data_of_kafka_is_recognised_and_not_changed() {
    for identity in ["#\nnode.id=1\nversion=1\ncluster.id=q1Sh\n", "#\nversion=0\nbroker.id=0\n"] {
        let folder = tempfile::tempdir().unwrap();
        let new = folder.path().join("new");
        let old = folder.path().join("old");
        std::fs::create_dir(&old).unwrap();
        std::fs::write(old.join("meta.properties"), identity).unwrap();
        let mut command = serve();
        command.args(["--kafka-env", "--listen", "127.0.0.1:0"]);
        command.env("KAFKA_LOG_DIRS", format!("{},{}", new.display(), old.display()));
        run(&mut command, b"").failed(1, &[old.to_str().unwrap(), "holds the data of Kafka"]);
        assert_eq!(std::fs::read_to_string(old.join("meta.properties")).unwrap(), identity);
        assert!(std::fs::read_dir(&old).unwrap().count() == 1 && !new.exists());
    }
}
