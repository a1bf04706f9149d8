//! Settings with a counterpart, their precedence, those that are ignored or refused, and hints.

use std::path::Path;

use thalweg_config::{BrokerConfig, ConfigSources, counterparts_table};
use thalweg_units::{ByteSize, Millis};

use super::{container, errors, file, is_refused, joined, load, variables};

/// The settings that Kafka 3.9 and 4 ship for a single node, whatever their quorum.
const USUAL: &str = "\
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/data/kafka
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
";

const KRAFT: &str = "\
process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL
";

#[test]
fn usual_single_node_is_one_broker() {
    for quorum in [
        "controller.quorum.voters=1@localhost:9093\nadvertised.listeners=PLAINTEXT://localhost:9092",
        "controller.quorum.bootstrap.servers=localhost:9093\n\
         advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
    ] {
        let config = load(&file(&format!("{USUAL}{KRAFT}{quorum}")));
        assert_eq!(joined(&config.listeners), "0.0.0.0:9092?advertised=localhost:9092");
        assert!(config.join.is_empty() && config.broker_id().get() == 1);
        assert_eq!(config.data_dirs, [Path::new("/data/kafka")]);
        assert_eq!(config.topic_defaults["retention.ms"], "604800000");
        assert_eq!(config.storage.retention_check_interval_ms, Millis::minutes(5));
        let ignored = "ignored settings of Kafka: num.io.threads, num.network.threads, \
            num.recovery.threads.per.data.dir, offsets.topic.replication.factor, socket.receive.buffer.bytes, \
            socket.send.buffer.bytes, transaction.state.log.min.isr, transaction.state.log.replication.factor";
        assert_eq!(config.warnings, [ignored]);
    }
    let config = load(&file(&format!("{USUAL}broker.id=0\nzookeeper.connect=localhost:2181")));
    assert_eq!(config.broker_id().get(), 0);
    assert!(config.warnings[0].contains("a cluster of its own"), "{:?}", config.warnings);
}

/// `BLESS=1` updates the page.
#[test]
fn page_has_the_table_of_counterparts() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/migrate/kafka-settings.md");
    let page = std::fs::read_to_string(&path).unwrap();
    let (before, _) = page.split_once("| Kafka | Thalweg |\n").unwrap();
    let expected = format!("{before}{}\n<!-- /generated -->\n", counterparts_table());
    if std::env::var_os("BLESS").is_some() {
        std::fs::write(&path, expected).unwrap();
    } else {
        assert!(page == expected, "the table differs; run this test with BLESS=1");
    }
}

#[test]
fn each_counterpart_gets_the_value() {
    let table = counterparts_table();
    let rows = table.lines().skip(2).map(|row| row.split('`').collect::<Vec<_>>());
    let mut checked = 0;
    for row in rows.filter(|row| !["listeners", "join"].contains(&row[3])) {
        let kafkas = row[1];
        let ours = row[3];
        let unit = match kafkas.rsplit('.').next() {
            Some("hours") => "h",
            Some("minutes") => "min",
            _ => "",
        };
        let own = |value: &str| {
            let config =
                BrokerConfig::load(&ConfigSources::new().set(format!("{ours}={value}{unit}")));
            config.ok().filter(|config| *config != BrokerConfig::default())
        };
        let values =
            ["2", "20000", "2000000", "false", "compact", "gzip", "LogAppendTime", "0.25", "a:1"];
        let (value, expected) = values.iter().find_map(|it| Some((it, own(it)?))).unwrap();
        let mut found = load(&file(&format!("{kafkas}={value}")));
        // One setting of Kafka limits timestamps in both directions.
        assert!(expected.topic_defaults.iter().all(|(key, it)| found.topic_defaults[key] == *it));
        found.topic_defaults = expected.topic_defaults.clone();
        found.warnings.clone_from(&expected.warnings);
        // Kafka's files have no units, so their numbers are never refused.
        let expected =
            BrokerConfig { has_kafka_settings: true, default_in_seconds: None, ..expected };
        assert_eq!(found, expected, "{kafkas}");
        checked += 1;
    }
    assert!(checked > 50, "{checked}");
}

#[test]
fn finest_unit_of_retention_applies() {
    for (text, expected) in [
        ("log.retention.ms=5000\nlog.retention.minutes=2\nlog.retention.hours=1", "5000"),
        ("log.retention.minutes=2\nlog.retention.hours=1", "120000"),
        ("log.retention.hours=1\nlog.retention.ms=", "3600000"),
        ("log.retention.hours=-1", "-1"),
        ("log.retention.hours=1\nlog.retention.ms=-7", "-1"),
        ("log.retention.hours=2147483647", "7730941129200000"),
    ] {
        assert_eq!(load(&file(text)).topic_defaults["retention.ms"], expected, "{text}");
    }
    is_refused(&file("log.retention.hours=0"), "or -1 for no limit");
    let empty = container(&[("KAFKA_LOG_RETENTION_HOURS", "")]);
    let empty = load(&empty.text("server.properties", "log.retention.hours=-1"));
    assert_eq!(empty.topic_defaults["retention.ms"], "-1");
    let both = container(&[("KAFKA_LOG_RETENTION_HOURS", "1")]);
    let both = load(&both.text("server.properties", "log.retention.minutes=2"));
    assert_eq!(both.topic_defaults["retention.ms"], "120000");
    assert_eq!(both.warnings, ["ignored settings of Kafka: KAFKA_LOG_RETENTION_HOURS"]);
}

#[test]
fn special_values_mean_what_they_mean_in_kafka() {
    let config = load(&file("broker.id=-1\nlog.dir=/c\nlog.dirs=/a, /b ,\nlog.cleanup.policy="));
    assert_eq!(config.node_id, None);
    assert_eq!(config.data_dirs, [Path::new("/a"), Path::new("/b")]);
    assert_eq!(config.topic_defaults["cleanup.policy"], "");
}

#[test]
fn limit_beyond_our_range_becomes_the_nearest() {
    let config = load(&file(
        "max.connections=2147483647\nconnections.max.idle.ms=-1\nsocket.request.max.bytes=2147483647\n\
         log.cleaner.io.max.bytes.per.second=1.7976931348623157E308\ngroup.min.session.timeout.ms=1",
    ));
    assert_eq!(config.limits.connections_max, 1_000_000);
    assert_eq!(config.limits.connection_idle_ms_max, Millis::hours(24 * 365));
    assert_eq!(config.limits.frame_bytes_max, ByteSize::gib(1));
    assert_eq!(config.storage.compaction_bytes_per_second_max, Some(ByteSize::gib(64)));
    assert_eq!(config.groups.classic_session_timeout_ms_min, Millis::new(100));
    let expected = "server.properties:1: max.connections=2147483647 is outside of the range of \
        limits.connections_max, which is set to 1000000";
    assert!(config.warnings.iter().any(|it| it == expected), "{:?}", config.warnings);
    is_refused(&file("max.connections.per.ip=0"), "cannot admit only some addresses");
    is_refused(&file("group.initial.rebalance.delay.ms=-1"), "a whole number of 0 or more");
}

#[test]
fn own_settings_take_precedence() {
    let rack = |sources: &ConfigSources| load(sources).rack.unwrap();
    let variable = container(&[("KAFKA_BROKER_RACK", "variable")]);
    let with_file = |text: &str| variable.clone().text("server.properties", text);
    assert_eq!(rack(&with_file("broker.rack=file")), "variable");
    assert_eq!(rack(&with_file("rack=own\nbroker.rack=file")), "own");
    assert_eq!(rack(&variable.clone().text("broker.toml", "rack = \"own\"")), "own");
    assert_eq!(rack(&variable.clone().environment(variables(&[("THALWEG_RACK", "own")]))), "own");
    assert_eq!(rack(&variable.clone().set("rack=own")), "own");
    assert_eq!(rack(&variable.clone().default_for("--join", "rack", "default")), "variable");
    let config = load(
        &file("num.partitions=x\nlisteners=PLAINTEXT://:1")
            .set("default_partitions=2")
            .set("listeners=a:2"),
    );
    assert!(config.default_partitions == 2 && joined(&config.listeners) == "a:2");
}

#[test]
fn ignored_settings_are_named_without_values() {
    let text = "ssl.key.password=hunter2\nexample.jaas=Login required\n  hunter2=\"x\";\nlog.cleaner.enable=false";
    let expected = [
        "server.properties:4: despite log.cleaner.enable, topics with cleanup.policy=compact are compacted",
        "ignored settings of Kafka: example.jaas, server.properties:3, log.cleaner.enable, ssl.key.password",
    ];
    assert_eq!(load(&file(text)).warnings, expected);
}

#[test]
fn name_of_kafka_gets_its_counterpart_as_hint() {
    let retention = "\"topic_defaults.retention.ms\", which needs the unit, as in 24h";
    for (name, expected) in [
        ("log.retention.hours", retention),
        ("topic_defaults.log.retention.hours", retention),
        ("KAFKA_LOG_RETENTION_HOURS", retention),
        ("broker.id", "\"node_id\""),
        ("message.max.bytes", "\"topic_defaults.max.message.bytes\""),
        ("retention.ms", "\"topic_defaults.retention.ms\""),
        ("advertised.listeners", "\"listeners\" for it, a list with HOST:PORT?advertised="),
        ("controller.quorum.voters", "\"join\""),
        ("ssl.keystore.location", "\"tls.cert_file\""),
        ("ssl.keystore.type", "the sections tls, access and oidc"),
        ("num.io.threads", "no counterpart"),
    ] {
        is_refused(&ConfigSources::new().set(format!("{name}=1")), expected);
    }
    is_refused(&ConfigSources::new().text("broker.toml", "log.retention.hours = 1"), retention);
    assert!(!errors(&ConfigSources::new().set("ssl.key.password=hunter2"))[0].contains("hunter2"));
    is_refused(&container(&[("THALWEG_NUM_PARTITIONS", "1")]), "\"default_partitions\"");
}

#[test]
fn broker_without_a_folder_gets_a_warning() {
    let sources = container(&[("KAFKA_LISTENERS", "PLAINTEXT://:9092")]);
    assert!(load(&sources).warnings[0].starts_with("log.dirs is not set"));
    assert_eq!(load(&sources.set("data_dirs=/a")).warnings, [""; 0]);
}

#[test]
fn topics_to_create_are_read_with_any_usual_separator() {
    let topics = |text| container(&[("KAFKA_CREATE_TOPICS", text)]);
    for text in [
        "a:6:1,b:1:3:compact,delete,c:2",
        "a:6:1\nb:1:3:compact,delete\nc:2:\n",
        "a:6:1; b:1:3:compact,delete|c:2",
    ] {
        assert_eq!(joined(&load(&topics(text)).create_topics), "a:6:1 b:1:3:compact,delete c:2");
    }
}

#[test]
fn malformed_topics_of_the_variable_stop_no_start() {
    for (text, expected, skipped) in [
        ("orders,b", "orders:4 b:4", 0),
        ("\"a:1:1\"", "a:1:1", 0),
        ("'a:-1:-1:compact'", "a:4::compact", 0),
        ("a:1:1:compact --config=x", "a:1:1:compact", 1),
        ("a:1:1 --partitions 3,b:2", "a:1:1 b:2", 2),
        ("a:1:1:compact,b:x:1:compact,delete", "a:1:1:compact", 2),
        ("a:0:1,a:1:x,a:1:1:keep,a/b:1:1,a:1:1:compact:1,true", "", 6),
        ("a:1,a:2", "a:1", 1),
    ] {
        let variables = [("KAFKA_CREATE_TOPICS", text), ("KAFKA_NUM_PARTITIONS", "4")];
        let config = load(&container(&variables));
        assert_eq!(joined(&config.create_topics), expected);
        let warnings = config.warnings.iter().filter(|it| it.contains("is skipped"));
        assert_eq!(warnings.count(), skipped, "{text}: {:?}", config.warnings);
    }
}

#[test]
fn malformed_topics_of_the_setting_are_refused() {
    let topics = |text: &str| ConfigSources::new().set(format!("create_topics={text}"));
    for wrong in ["a", "a:0:1", "a:1:x", "a:1:1:keep", "a/b:1:1", "a:1:1:compact:1", "a:1,delete"] {
        is_refused(&topics(wrong), "NAME:PARTITIONS");
    }
    is_refused(&topics("a:1,a:2"), "named twice");
}
