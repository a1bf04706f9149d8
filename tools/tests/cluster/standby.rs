//! Three brokers follow a source through two copiers, while brokers of both clusters and the
//! copiers are killed. `verify` passes, and after a failover under load no reader is held back and
//! no group is beyond its log.

use std::time::Duration;

use thalweg_harness::{number, say, until_async};

use super::brokers::{Cluster, in_sync, place, voters};
use super::source::{COUNTED, GROUP, Source, check_takeover};

const PAUSE: Duration = Duration::from_millis(20);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn standby_follows_through_kills_and_takes_over() {
    let mut standby = Cluster::start(&["groups.offsets_partitions=2"]);
    let client = standby.client();
    voters(&client.admin()).await;
    let mut source = Source::start(&standby.folder().join("source"), PAUSE).await;
    let mut copiers = [source.start_copier(&standby, &[]), source.start_copier(&standby, &[])];
    source.until_followed(&client).await;

    for kill in 0..usize::try_from(number("N").unwrap_or(3)).unwrap() {
        let leader = in_sync(&client.admin(), COUNTED).await.partitions[0].leader;
        match kill % 5 {
            1 | 4 => {
                copiers[kill % 2].kill();
                copiers[kill % 2] = source.start_copier(&standby, &[]);
            }
            2 => {
                source.broker.kill();
                source.broker = source.broker.restart();
            }
            _ => {
                let place = place(leader);
                standby.kill(place);
                source.until_followed(&client).await;
                standby.start_one(place);
            }
        }
        source.until_followed(&client).await;
        for copier in &mut copiers {
            copier.assert_runs();
        }
        say(&format!("the standby follows after kill {}", kill + 1));
    }
    until_async("the group is copied", async || {
        client.admin().group_offsets(GROUP).await.is_ok_and(|it| !it.is_empty())
    })
    .await;
    source.verify(&standby, &["--skip", "groups"]);

    source.broker.kill();
    source.stop_writers().await;
    standby.run(&["migrate", "promote", "--all", "--force", "--yes", "--timeout", "1m"]).good();
    check_takeover(&standby).await;
}
