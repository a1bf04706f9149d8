//! A cluster of the release without voters opens with this one, and gets three voters without an
//! operator.
//!
//! `tests/golden/cluster` has the data folders of three brokers of commit `620f3c50` after a clean
//! stop, with metadata version 2. The topic "events" has the numbers 0 to 9 on all of them, and
//! keeps them for ever. The brokers listened on the ports 1 to 3, so that this test calls no broker
//! of another test.

use std::path::Path;

use thalweg_cluster::METADATA_VERSION_MIN;
use thalweg_harness::copy_folder;
use thalweg_test::internal::cluster::{Cluster, in_sync, publish, read, voters_until};

#[tokio::test]
async fn cluster_without_voters_gets_three() {
    let mut cluster = Cluster::start(0);
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/cluster");
    for number in 1..=3 {
        copy_folder(&golden.join(number.to_string()), &cluster.config(number).data_dirs[0]);
        cluster.start_broker(number);
        assert_eq!(cluster.image(number).metadata_version(), METADATA_VERSION_MIN);
    }
    let client = cluster.client();
    voters_until(&client, 3).await;
    in_sync(&client, 3).await;

    cluster.abandon_broker(1);
    publish(&client.producer().build().await.unwrap(), 10..20).await;
    assert_eq!(read(&client, 20).await, (0..20).collect::<Vec<_>>());
}
