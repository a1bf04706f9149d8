//! Copies a topic exactly once, with its values in upper case.
//!
//! Each transaction commits the output together with the offsets of its input. So the process and
//! the brokers may be killed at any time: no record is lost or copied twice. The id names the
//! group, its static member and the transactions, so a new process replaces the old one within
//! seconds.
//!
//! `cargo run -p thalweg-client --example copy_exactly_once -- 127.0.0.1:9092 input output copier`

use std::error::Error;
use std::time::Duration;

use thalweg_client::{Client, Record, shutdown_signal};

/// After a crash, the group keeps the partitions of the old process for this long.
const SESSION_TIMEOUT: Duration = Duration::from_secs(4);

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [bootstrap, input, topic, id] = arguments.as_slice() else {
        return Err("usage: copy_exactly_once BOOTSTRAP INPUT_TOPIC OUTPUT_TOPIC ID".into());
    };
    let client = Client::builder().bootstrap(bootstrap.as_str()).client_name(id).build()?;
    // The producer comes first: it aborts the old process's transaction, for which readers wait.
    let producer = client.producer().transactional(id).await?;
    let builder = client.consumer().group(id).instance(id).subscribe([input]).manual_commit();
    let builder = builder.session_timeout(SESSION_TIMEOUT);
    let consumer = loop {
        match builder.clone().build().await {
            // The session of the old process may outlast the first attempt.
            Err(error) if error.is_temporary() => eprintln!("{error}"),
            built => break built?,
        }
    };
    let process = producer.transform(consumer).until(shutdown_signal());
    let copied = process.run(async |mut record, output| {
        record.value = record.value.map(|value| value.to_ascii_uppercase().into());
        output.send(Record::copy_of(&record).to(topic));
        Ok(())
    });
    Ok(copied.await?)
}
