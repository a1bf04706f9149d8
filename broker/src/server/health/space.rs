//! Measures the logs of each disk for the forecast of its space.

use std::sync::Arc;

use thalweg_cluster::{Image, MetadataHandle, StopsInForce};
use thalweg_partition::{Directory, FORECAST_INTERVAL, Forecaster, MeasuredLog, PartitionTable};
use thalweg_runtime::Clock;
use thalweg_service::replication::usable_bytes;

/// Runs as long as the broker.
pub(in crate::server) async fn forecast_space(
    table: &PartitionTable,
    metadata: &MetadataHandle,
    clock: &dyn Clock,
) {
    let forecasters = |directories: Vec<_>| {
        let of_each = directories.into_iter().map(|directory| (directory, Forecaster::default()));
        (of_each.collect::<Vec<(&Arc<Directory>, _)>>(), Forecaster::default())
    };
    let mut disks: Vec<_> = table.disks().into_iter().map(forecasters).collect();
    loop {
        let image = metadata.image();
        let stops = StopsInForce::of(&image);
        // The growth is shown for each directory, and their logs fill the disk together.
        for (directories, of_disk) in &mut disks {
            let usable = directories.iter().find_map(|(it, _)| usable_bytes(it.dir())).unwrap_or(0);
            let mut all_logs = Vec::new();
            for (directory, forecaster) in &mut *directories {
                let logs = logs_in_sync(table, directory, &image);
                forecaster.measure(&logs, usable, clock.now());
                directory.set_growth(forecaster.growth());
                all_logs.extend(logs);
            }
            all_logs.retain(|log| !is_stopped(log, &stops, &image));
            let forecast = of_disk.measure(&all_logs, usable, clock.now());
            for (directory, _) in &*directories {
                directory.set_forecast(forecast.clone());
            }
        }
        drop(image);
        tokio::time::sleep(FORECAST_INTERVAL).await;
    }
}

/// A stopped partition takes no records, so its past growth predicts nothing.
fn is_stopped(log: &MeasuredLog, stops: &StopsInForce, image: &Image) -> bool {
    let entry = image.topic(log.topic_partition.topic).zip(image.partition(log.topic_partition));
    entry.is_some_and(|(topic, partition)| stops.holding(topic, partition).is_some())
}

/// A replica that catches up grows fast, but only to the size of its leader.
fn logs_in_sync(table: &PartitionTable, directory: &Directory, image: &Image) -> Vec<MeasuredLog> {
    let mut replicas = table.held_by(directory.dir().directory_id());
    replicas.retain(|replica| {
        image
            .partition(replica.topic_partition())
            .is_some_and(|entry| entry.isr.contains(&table.me()))
    });
    let logs = replicas.iter().map(|replica| MeasuredLog {
        topic_partition: replica.topic_partition(),
        bytes: replica.reader().bytes_on_disk(),
        options: replica.settings().log.clone(),
    });
    logs.collect()
}
