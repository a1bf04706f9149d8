//! All habits. The first row that fits a command and a value applies.
//!
//! `docs/develop/command-line.md` shows the most common rows.

use super::habit::Meaning::{Clash, Hint, Implies, Means, Needless, Operand, Verb};
use super::habit::{Habit, Meaning};

const fn row(typed: &'static str, commands: &'static str, meaning: Meaning) -> Habit {
    Habit { typed, commands, meaning }
}

const ALL: &str = "";
const READERS: &str = "consume|find";

const BROKER: &str = "--bootstrap-server|--bootstrap-servers|--broker-list|--brokers|-b *";
const CLIENT_SETTING: &str = "--command-config|--consumer.config|--producer.config|-F|\
    --command-property|--consumer-property|--producer-property|-X *";

/// The commands that begin with the name of a topic.
const OF_TOPIC: &str = "produce|consume|find|erase|republish|topic create|topic describe|\
    topic alter|topic compact|topic delete|topic delete-records|cluster move|cluster elect|\
    remote verify|migrate status|migrate rescue|migrate forget";

#[rustfmt::skip]
pub(super) const HABITS: &[Habit] = &[
    // The connection.
    row(BROKER, "migrate status|migrate forget", Means("--broker=*")),
    row(BROKER, "migrate", Hint("--from HOST:PORT names the source, and --broker HOST:PORT the target")),
    row(BROKER, "serve", Hint("--listen HOST:PORT sets this broker's address, and --join HOST:PORT names its cluster")),
    row(BROKER, "ready", Hint("--http HOST:PORT names the broker's HTTP port; `thalweg cluster status` asks its port for clients")),
    row(BROKER, ALL, Means("--broker=*")),
    row("--zookeeper *", ALL, Hint("Thalweg has no ZooKeeper; --broker HOST:PORT names a broker")),

    // Commands that other tools write as options.
    row("-C", ALL, Verb("consume")),
    row("-P", ALL, Verb("produce")),
    row("-L", ALL, Hint("`thalweg cluster status` shows the brokers, and `thalweg topic list` the topics")),
    row("--list", "topic|group|queue|acl|user|quota|transaction|schema|context", Verb("list")),
    row("--describe", "topic|group|queue|transaction|schema", Verb("describe")),
    row("--describe", "acl|user|quota", Verb("list")),
    row("--create", "topic|queue", Verb("create")),
    row("--alter", "topic|queue|quota", Verb("alter")),
    row("--delete", "topic|group|queue", Verb("delete")),
    row("--reset-offsets", "group", Verb("reset")),
    row("--delete-offsets", "group", Verb("delete-offsets")),
    row("--add", "acl", Verb("add")),
    row("--remove", "acl", Verb("remove")),

    // Names.
    row("--topic|-t *", OF_TOPIC, Operand),
    row("--topic|-t *", ALL, Means("--topic=*")),
    row("--topic|-t *", "topic list", Hint("`thalweg topic describe NAME` shows one topic")),
    row("--topic|-t *", "work", Hint("a worker names only its queue; `thalweg queue create QUEUE --topic TOPIC` creates that")),
    row("--topic|-t *", "schema", Hint("name the subject, which usually is TOPIC-value or TOPIC-key")),
    row("--group|-g|-G *", "group|queue|work", Operand),
    row("--group|-g|-G *", ALL, Means("--group=*")),
    row("--transactional-id *", "transaction", Operand),
    row("--transactional-id *", "produce", Means("--transaction=*")),
    row("--partition|-p *", "cluster move|cluster elect", Hint("write the partition after its topic: orders:0")),
    row("--partition|-p *", ALL, Means("--partition=*")),

    // Reading.
    row("--from-beginning", READERS, Implies("--from=beginning")),
    row("--offset|-o start", READERS, Means("--from=beginning")),
    row("--offset|-o stored", "consume", Hint("--group NAME continues at the offsets of that group")),
    row("--offset|-o s@*", READERS, Means("--from=@*")),
    row("--offset|-o e@*", READERS, Means("--until=@*")),
    row("--offset|-o -*", "consume", Means("--last=*")),
    row("-o json", ALL, Means("--output=json")),
    row("-o table", ALL, Means("--output=table")),
    row("--offset|-o *", READERS, Means("--from=*")),
    row("--offset|-o *", "topic delete-records", Hint("--before OFFSET deletes the records before this offset")),
    row("--offset|-o *", "group reset", Means("--to-offset=*")),
    row("--max-messages|--num|-c *", READERS, Means("--count=*")),
    row("--timeout-ms *", "consume", Means("--exit-when-idle=*ms")),
    row("--timeout-ms *", "produce", Means("--delivery-timeout=*ms")),
    row("--timeout-ms *", ALL, Means("--timeout=*ms")),
    row("--isolation-level *", READERS, Means("--isolation=*")),
    row("--include|--whitelist *", "consume", Means("--pattern=*")),
    row("--consumer-property|--command-property|-X group.id=*", "consume", Means("--group=*")),
    row("--consumer-property|--command-property|-X auto.offset.reset=*", "consume", Implies("--from=*")),
    row("--consumer-property|--command-property|-X isolation.level=*", "consume", Means("--isolation=*")),
    row("--property|--formatter-property print.key=true", "consume", Implies("--format=%k\\t%v")),
    row("--property|--formatter-property key.separator=*", "consume", Means("--format=%k*%v")),
    row("--property|--formatter-property|--formatter|-K|-D *", "consume", Hint("--format chooses the fields and their separators, such as --format '%p %o %k:%v'")),
    row("-f *%*", "consume", Clash("-f means --follow here; --format takes a pattern, with %v for the value")),
    row("-f *", "find", Means("--format=*")),
    row("-J", READERS, Means("--format=json")),
    row("-C|-e|-q|-u", "consume", Needless),

    // Writing.
    row("--property|--reader-property parse.key=true", "produce", Implies("--key-separator=\\t")),
    row("--property|--reader-property key.separator=*", "produce", Means("--key-separator=*")),
    row("--property|--reader-property *", "produce", Hint("--key-separator and --header give keys and headers; with --format json, each line has its own")),
    row("-K *", "produce", Means("--key-separator=*")),
    row("-H *", "produce", Means("--header=*")),
    row("-l *", "produce", Means("--file=*")),
    row("--compression-codec|-z *", "produce", Means("--compression=*")),
    row("--request-required-acks 0", "produce", Means("--acks=none")),
    row("--request-required-acks 1", "produce", Means("--acks=leader")),
    row("--request-required-acks -1", "produce", Means("--acks=all")),
    row("--request-required-acks *", "produce", Means("--acks=*")),
    row("-P", "produce", Needless),

    // Administration.
    row("--replicas *", "topic", Means("--replication-factor=*")),
    row("--add-config *", "topic|queue", Means("--config=*")),
    row("--delete-config *", "topic|queue", Means("--reset=*")),
    row("--under-replicated-partitions|--unavailable-partitions|--under-min-isr-partitions", "topic", Hint("`thalweg cluster check` names the partitions that lack replicas or a leader")),
    row("--members|--offsets|--state", "group describe", Needless),
    row("--all-groups", "group list", Needless),
    row("--all-groups", "group", Hint("name the groups; `thalweg group list` shows all groups with their lag")),
    row("--all-topics", "group reset", Needless),
    row("--to-datetime *", "group reset", Means("--to-time=*")),
    row("--from *", "group reset", Hint("--to takes the new position, such as --to 1h")),
    row("--reason *", "queue redrive", Hint("`thalweg queue letters QUEUE --reason TEXT` lists those letters; name their positions here, such as 0/17")),
    row("--allow-principal|--deny-principal|--principal|--operation *", "acl", Hint("the user and the operations are arguments: `thalweg acl add billing read,write --topic orders`, with --deny for a denial")),

    // The settings that no earlier row has translated.
    row(CLIENT_SETTING, ALL, Hint("commands take options instead of Kafka's settings, such as --ca-file, --user and --password-file; `thalweg context add` stores those")),
];
