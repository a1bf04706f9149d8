//! Backups of a mirror, before and after its promotion.

use thalweg_client::Client;
use thalweg_protocol::ProducerId;
use tokio::runtime::Runtime;

use super::copier::{Copier, in_transaction, mirror, record};
use super::{Site, values};

#[test]
fn restored_mirror_has_its_offsets_and_takes_writes() {
    let site = Site::start();
    let runtime = Runtime::new().unwrap();
    let copier = runtime.block_on(async {
        let client = Client::builder().bootstrap(&site.broker.address).build().unwrap();
        let copier = Copier::create(client, mirror().config("retention.ms", "-1")).await;
        copier
            .copy(
                0,
                &[record(3, "a"), in_transaction(5, ProducerId::new(0), "open"), record(9, "b")],
            )
            .await;
        copier
    });
    // The restore aborts the open transaction. The promotion also appends a seal.
    for (name, own_offset) in [("mirror", 11), ("promoted", 12)] {
        site.run("backup create backup").good();
        assert_eq!(site.manifest()["format"], 2);
        let restored = site.restored(name);
        restored.run_with(&["produce", "t"], b"own\n").good();
        let read = restored
            .run(&["consume", "t", "--from", "beginning", "--count", "3", "--format", "%o=%v "])
            .good();
        assert_eq!(
            read.stdout.split_whitespace().collect::<Vec<_>>(),
            ["3=a", "9=b", &format!("{own_offset}=own")]
        );
        runtime.block_on(copier.promote());
    }
}

#[test]
fn standby_with_transactions_is_backed_up_only_with_consent() {
    let source = Site::start();
    let standby = Site::start();
    let copy = || standby.run(&format!("migrate --once --from {}", source.broker.address)).good();
    source.run("topic create events --partitions 2").good();
    source.produce("events", "plain\n");
    copy();
    standby.run("backup create backup").good();

    source.produce("events --transaction shop", "one\ntwo\n");
    assert_eq!(values(&source.broker, "events").lines().count(), 3);
    copy();
    let refusal = ["mirror events", "[partial-transactions]", "back up the source"];
    standby.run("backup create backup").failed(1, &refusal);
    source.run("backup create backup").good();
    standby.run("backup create backup --accept partial-transactions").good();
    // An update that copies no marker has the same transactions.
    standby.run("backup create backup").failed(1, &refusal);
}
