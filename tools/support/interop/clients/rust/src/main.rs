//! Runs one step of ../steps.sh with one of Rust's clients: kafka-clients CLIENT STEP BROKER TOPIC [CODEC or COUNT]

mod login;
mod rdkafka;
mod rskafka;

use std::{env, io, thread};

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

struct Record {
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    headers: Vec<(String, Option<Vec<u8>>)>,
}

#[tokio::main]
async fn main() {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [client, step, broker, topic, rest @ ..] = arguments.as_slice() else {
        panic!("expected CLIENT STEP BROKER TOPIC [CODEC or COUNT]");
    };
    let mut left = usize::MAX;
    if step == "read" {
        left = rest[0].parse().unwrap();
    }
    // Says whether to read on.
    let show = move |partition, record| {
        show(partition, record);
        left -= 1;
        left > 0
    };
    match (client.as_str(), step.as_str()) {
        ("rdkafka", "create") => rdkafka::create(broker, topic).await,
        ("rdkafka", "produce") => rdkafka::produce(broker, topic, &rest[0], records()).await,
        ("rdkafka", "read") => rdkafka::read(broker, topic, show).await,
        ("rdkafka", "member") => {
            // Ends a member as a user would, so that it leaves its group.
            let mut end = signal(SignalKind::terminate()).unwrap();
            tokio::select! {
                () = rdkafka::member(broker, topic, show) => {}
                _ = end.recv() => {}
            }
        }
        ("rdkafka", "transact") => rdkafka::transact(broker, topic).await,
        ("rdkafka", "admin") => rdkafka::admin(broker, topic).await,
        ("rskafka", "create") => rskafka::create(broker, topic).await,
        ("rskafka", "produce") => rskafka::produce(broker, topic, &rest[0], records()).await,
        ("rskafka", "read") => rskafka::read(broker, topic, show).await,
        ("rskafka", "admin") => rskafka::admin(broker, topic).await,
        _ => panic!("{client} has no step {step}"),
    }
}

/// The lines of the input as key, value and headers; ../steps.sh describes them.
fn records() -> mpsc::Receiver<Record> {
    let (sender, records) = mpsc::channel(1000);
    thread::spawn(move || {
        for line in io::stdin().lines() {
            let line = line.unwrap();
            let [key, value, headers] = line.split('\t').collect::<Vec<_>>()[..] else {
                panic!("expected key, value and headers: {line}");
            };
            let pairs = headers.split(',').map(|pair| pair.split_once('=').unwrap());
            let headers = pairs.map(|(name, value)| (name.to_owned(), data(value))).collect();
            sender.blocking_send(Record { key: data(key), value: data(value), headers }).unwrap();
        }
    });
    records
}

fn show(partition: i32, record: Record) {
    let pairs = record.headers.into_iter().map(|(name, value)| format!("{name}={}", text(value)));
    let headers = pairs.collect::<Vec<_>>().join(",");
    println!("{partition}\t{}\t{}\t{headers}", text(record.key), text(record.value));
}

fn data(text: &str) -> Option<Vec<u8>> {
    (text != "NULL").then(|| text.into())
}

fn text(data: Option<Vec<u8>>) -> String {
    data.map_or("NULL".into(), |data| String::from_utf8(data).unwrap())
}
