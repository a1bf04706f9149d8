//! Kills a broker after it has appended a record and before it responds. The sync that the response
//! waits for is blocked, so this does not depend on timing.

use std::time::Duration;

use thalweg_client::{Producer, Receipt, Record};
use thalweg_harness::shim::Shim;
use thalweg_harness::{Broker, DEADLINE};
use thalweg_test::history::{Journal, RecordId, Sending, Violation, check_strictly};
use tokio::time::timeout;

use super::workload::{LASTING, PADDING_BYTES, TOPIC, client};

/// Kills a broker that has stored a record but not acknowledged it, and restarts it, optionally
/// with a planted defect. The producer then resends the record. Returns all violations.
pub async fn kill_before_answer(defect: Option<&str>) -> Vec<Violation> {
    let folder = tempfile::tempdir().unwrap();
    let shim = Shim::build();
    let variables = shim.variables();
    let variables = variables.each_ref().map(|(name, value)| (*name, value.as_str()));
    let mut broker = Broker::start_set(&folder.path().join("data"), &[], &variables);
    broker.run(&["topic", "create", TOPIC]).good();
    let producer = client(&broker.address).producer().linger(Duration::ZERO).build().await.unwrap();
    let journal = Journal::start(&[TOPIC]);
    let send = |number| send(&producer, &journal, RecordId { producer: LASTING, number });

    answer(send(0).await).await;
    shim.hold_syncs();
    let unanswered = send(1).await;
    let produced = "thalweg_produced_records_total";
    broker.metrics_until("the record is stored", |now| now.sum(produced, TOPIC) > 1.5);
    broker.kill();

    let broker = broker.restart_with(defect);
    answer(unanswered).await;
    journal.read_to_end(&client(&broker.address)).await;
    journal.judge(check_strictly)
}

async fn send(producer: &Producer, journal: &Journal, id: RecordId) -> (Sending, Receipt) {
    let sending = journal.send(TOPIC, Some(0), id);
    let value = id.value(PADDING_BYTES);
    (sending, producer.send(Record::to(TOPIC).partition(0).value(&value)).await.unwrap())
}

async fn answer((sending, receipt): (Sending, Receipt)) {
    sending.acknowledge(timeout(DEADLINE, receipt).await.expect("no answer").unwrap());
}
