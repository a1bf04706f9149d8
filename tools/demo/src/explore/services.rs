//! The topics of the demo, and the consumer groups that read and write them.

use std::sync::Arc;
use std::time::Duration;

use thalweg_client::{
    Admin, Client, ConsumedRecord, Consumer, NewTopic, Producer, Record, StartAt,
};
use thalweg_command::runtime::spawn;
use thalweg_operations::failure::Failure;
use tokio::time::sleep;

use super::schema::SummarySchema;
use crate::events::Feature;
use crate::publish::TOPIC;

/// The earthquakes of at least [`STRONG_MAGNITUDE`], in Avro.
pub(super) const STRONG_TOPIC: &str = "strong-earthquakes";
const STRONG_MAGNITUDE: f64 = 4.0;

/// The country or state of a strong earthquake, if its place ends with such a name.
pub(super) const REGION_HEADER: &str = "region";

/// Fewer than the strong earthquakes of the first week.
const REPORTED_RECORDS: usize = 100;

/// The latest earthquake of each network.
const LATEST_TOPIC: &str = "latest-by-network";

/// With this time for each record, two members manage about half of the events.
const ARCHIVE_DELAY: Duration = Duration::from_millis(140);

/// Shorter than the default, so that the charts of lag are smooth.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);

/// The pause of a member after an error.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);

/// A consumer group of the earthquakes.
#[derive(Clone, Copy, Debug)]
enum Service {
    /// Copies strong earthquakes to their topic.
    Alerts,
    /// Keeps the latest earthquake of each network.
    Dashboard,
    /// Is too slow, and falls behind.
    Archive,
}

impl Service {
    const fn group(self) -> &'static str {
        match self {
            Self::Alerts => "alerts",
            Self::Dashboard => "dashboard",
            Self::Archive => "archive",
        }
    }

    async fn process(
        self,
        record: &ConsumedRecord,
        producer: &Producer,
        schema: &SummarySchema,
    ) -> Result<(), Failure> {
        let value = record.value.as_deref().unwrap_or_default();
        // The user may publish anything.
        let Ok(Feature { id, properties }) = serde_json::from_slice(value) else { return Ok(()) };
        let place = properties.place.unwrap_or_default();
        let summary =
            serde_json::json!({ "magnitude": properties.mag, "place": place }).to_string();
        match self {
            Self::Alerts if properties.mag >= Some(STRONG_MAGNITUDE) => {
                let avro = schema.encode(&summary)?;
                let mut output = Record::to(STRONG_TOPIC).key(&id).value(&avro);
                if let Some((_, region)) = place.rsplit_once(", ") {
                    output = output.header(REGION_HEADER, region);
                }
                drop(producer.send(output).await?);
            }
            Self::Alerts => {}
            Self::Dashboard => {
                let output = Record::to(LATEST_TOPIC).key(&properties.net).value(&summary);
                drop(producer.send(output).await?);
            }
            Self::Archive => sleep(ARCHIVE_DELAY).await,
        }
        Ok(())
    }

    async fn run(self, mut consumer: Consumer, producer: Producer, schema: Arc<SummarySchema>) {
        while let Some(record) = consumer.next().await {
            let is_processed = match record {
                Ok(record) => self.process(&record, &producer, &schema).await.is_ok(),
                Err(_) => false,
            };
            if !is_processed {
                sleep(RETRY_DELAY).await;
            }
        }
    }
}

/// Creates the topics, with limits that let the demo run for days.
pub(super) async fn create_topics(admin: &Admin) -> Result<(), Failure> {
    for (name, partitions, policy) in
        [(TOPIC, 6, "delete"), (STRONG_TOPIC, 3, "delete"), (LATEST_TOPIC, 1, "compact")]
    {
        let topic = NewTopic::new(name)
            .partitions(partitions)
            .replication_factor(3)
            .config("cleanup.policy", policy)
            .config("segment.bytes", "8388608")
            .config("retention.bytes", "16777216");
        admin.create_topic(topic).await?;
    }
    Ok(())
}

/// Starts the members of all groups, each in a task and with a client of its own.
pub(super) async fn start(
    bootstrap: &str,
    producer: &Producer,
    schema: SummarySchema,
) -> Result<(), Failure> {
    let schema = Arc::new(schema);
    for (service, members) in [(Service::Alerts, 2), (Service::Dashboard, 1), (Service::Archive, 2)]
    {
        for number in 1..=members {
            let name = format!("{}-{number}", service.group());
            let client = Client::builder().bootstrap(bootstrap).client_name(name).build()?;
            // The first week lies in a few large batches, which the archive would read one
            // partition after the other.
            let start = match service {
                Service::Archive => StartAt::Latest,
                Service::Alerts | Service::Dashboard => StartAt::Earliest,
            };
            let member = client.consumer().group(service.group()).subscribe([TOPIC]);
            let consumer = member.start_at(start).auto_commit(COMMIT_INTERVAL).build().await?;
            spawn(service.run(consumer, producer.clone(), Arc::clone(&schema)));
        }
    }
    Ok(())
}

/// Leaves a group without members: it reads some strong earthquakes, commits and ends.
pub(super) async fn report_once(client: &Client) -> Result<(), Failure> {
    let member = client.consumer().group("weekly-report").subscribe([STRONG_TOPIC]);
    let mut consumer = member.build().await?;
    for _ in 0..REPORTED_RECORDS {
        consumer.next().await.transpose()?;
    }
    consumer.commit().await?;
    Ok(consumer.close().await?)
}
