//! Backups of a mirror, before and after its promotion.

use thalweg_client::Client;
use thalweg_protocol::ProducerId;
use tokio::runtime::Runtime;

use super::Site;
use super::copier::{Copier, in_transaction, mirror, record};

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
