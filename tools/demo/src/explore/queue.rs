//! A queue that notifies the region of each strong earthquake. Those on the open sea have no
//! region, and become dead letters.

use thalweg_client::{Client, Job};
use thalweg_command::runtime::spawn;
use thalweg_operations::failure::Failure;
use thalweg_operations::queues::{self, QueueOptions, QueueRequest};
use tokio::time::sleep;

use super::services::{REGION_HEADER, RETRY_DELAY, STRONG_TOPIC};

const QUEUE: &str = "notifications";

/// Creates the queue, and starts its worker in a task.
pub(super) async fn start(bootstrap: &str) -> Result<(), Failure> {
    let client = Client::builder().bootstrap(bootstrap).client_name("notifier").build()?;
    let options = QueueOptions { topics: vec![STRONG_TOPIC.to_owned()], ..QueueOptions::default() };
    let request = QueueRequest { group: QUEUE.to_owned(), if_not_exists: false, options };
    queues::create(&client.admin(), &request).await?;
    let mut worker = client.worker(QUEUE).concurrency(16).build().await?;
    spawn(async move {
        while let Some(job) = worker.next().await {
            match job {
                Ok(job) => drop(spawn(notify(job))),
                Err(_) => sleep(RETRY_DELAY).await,
            }
        }
    });
    Ok(())
}

async fn notify(job: Job) {
    let confirmation = if job.record().headers.last(REGION_HEADER).is_some() {
        job.accept()
    } else {
        job.reject("the place names no region to notify")
    };
    // After a failure the job runs again.
    drop(confirmation.await);
}
