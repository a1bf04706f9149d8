//! Fills a real file system. Writes must be rejected with a specific error, reads and deletes must
//! keep working, and writes must resume without a restart once there is space.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::time::{Duration, Instant};

use thalweg_client::Client;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, Turn, runtime, say, thalweg, until_blocking};
use thalweg_launcher::process::{self, ANY_PORT};
use thalweg_shutdown::MountedImage;

use super::clients::{client, create, short_timeout_producer};
use crate::load::topic::{SMALL, Topic};

/// A topic that must lose nothing and is read all the time.
const KEPT: &str = "kept";

/// A topic that fills the disk and is then deleted.
const LARGE: &str = "large";

/// Writes must resume within this time after space was freed. That is twenty times what it normally
/// takes, so this is not a benchmark.
const RESUME_MAX: Duration = Duration::from_secs(5);

fn serve(data: &Path, log: &Path) -> Broker {
    let mut command = thalweg();
    process::serve(&mut command, data, ANY_PORT, ANY_PORT, &["storage.free_bytes_min=4MiB"]);
    Broker::spawn(&mut command, log)
}

/// Fills the file until the file system rejects a write, and returns that error.
fn stuff(path: &Path) -> io::Error {
    let mut file = File::create(path).unwrap();
    let mut piece = vec![1; 1 << 20];
    let mut last = None;
    loop {
        match file.write_all(&piece).and_then(|()| file.sync_data()) {
            Ok(()) => {}
            Err(error) if piece.len() > 1 => {
                piece.truncate(piece.len() / 2);
                last = Some(error);
            }
            Err(error) => return last.unwrap_or(error),
        }
    }
}

/// Publishes to the large topic until the broker reports full storage. On a stalled machine, a
/// record may time out before the broker has reported anything.
async fn fill(client: &Client) {
    let producer = short_timeout_producer(client).await;
    let mut large = Topic::new(LARGE);
    let mut last = None;
    for _ in 0..2_000 {
        if let Err(error) = large.publish(&producer, 0, 500_000).await {
            if format!("{error:?}").contains("storage full") {
                return;
            }
            last = Some(error);
        }
    }
    panic!("vacuous: a gigabyte went into 192 MiB: {last:?}");
}

/// Publishes a record for which there is no space, and checks that the producer gives up and
/// reports the reason.
async fn refused(client: &Client, topic: &mut Topic) {
    let mut told = Vec::new();
    for _ in 0..20 {
        let producer = short_timeout_producer(client).await;
        let sent = topic.publish(&producer, 0, SMALL).await;
        told.push(format!("{:?}", sent.unwrap_err()));
        if told.iter().any(|error| error.contains("storage full")) {
            return;
        }
    }
    panic!("the broker did not report full storage: {told:?}");
}

/// Waits until a record is acknowledged again, and returns how long that took.
async fn resumes(client: &Client, topic: &mut Topic) -> Duration {
    let began = Instant::now();
    let producer = client.producer().linger(Duration::ZERO).build().await.unwrap();
    topic.publish(&producer, 0, SMALL).await.unwrap();
    began.elapsed()
}

#[test]
#[ignore = "needs root"]
fn full_disk_serves_reads_and_recovers() {
    // The tests that write most could delay the syncs whose time this test limits.
    let _turn = Turn::take();
    let image = MountedImage::create().unwrap();
    let log = image.beside("broker");
    let mut broker = serve(&image.mount_point().join("data"), &log);
    broker.run(&["cluster", "set", "share_disks=false"]).good();
    let runtime = runtime();
    let mut topic = Topic::new(KEPT);
    let client = client(&broker);
    runtime.block_on(async {
        create(&client, KEPT, 1, &[]).await;
        create(&client, LARGE, 1, &[("segment.bytes", "8388608")]).await;
        topic.publish_many(&client, 0, 500, 1_000).await;
    });

    // First the broker's own records fill the disk up to the reserve that it keeps free.
    runtime.block_on(fill(&client));
    broker.metrics_until("it is not ready", |now| now.sum("thalweg_ready", "") < 0.5);
    assert_eq!(broker.get("/readyz").0, 503);
    runtime.block_on(topic.check(&client));

    // Then another file fills the rest, while the broker has to serve reads and deletes.
    let filler = image.mount_point().join("filler");
    let said = stuff(&filler);
    assert_eq!(said.kind(), io::ErrorKind::StorageFull, "vacuous: {said}");
    runtime.block_on(refused(&client, &mut topic));
    runtime.block_on(topic.check(&client));
    runtime.block_on(client.admin().delete_topic(LARGE)).unwrap();
    let took = runtime.block_on(resumes(&client, &mut topic));
    assert!(took < RESUME_MAX, "writing resumed after {took:?} only");
    broker.metrics_until("it is ready again", |now| now.sum("thalweg_ready", "") > 0.5);

    std::fs::remove_file(filler).unwrap();
    let stored = runtime.block_on(topic.check(&client));
    assert!(broker.is_up());
    assert_eq!(broker.stop(), 0, "{}", broker.log());
    drop(client);
    // The records must also survive a restart.
    let broker = serve(&image.mount_point().join("data"), &log);
    runtime.block_on(topic.check(&super::clients::client(&broker)));
    say(&format!(
        "FAULTS full disk: {said}; {stored} records kept and read throughout, writing resumed {} ms after the delete",
        took.as_millis()
    ));
}

#[test]
#[ignore = "needs root"]
fn console_shows_a_full_disk_and_frees_it() {
    let _turn = Turn::take();
    let image = MountedImage::create().unwrap();
    let broker = serve(&image.mount_point().join("data"), &image.beside("broker"));
    broker.run(&["topic", "create", KEPT, LARGE, "--partitions", "1"]).good();
    broker.run_with(&["produce", KEPT], b"first record\n").good();
    let records = format!("{}\n", "x".repeat(100_000)).repeat(200);
    broker.run_with(&["produce", LARGE, "--compression", "none"], records.as_bytes()).good();
    let said = stuff(&image.mount_point().join("filler"));
    assert_eq!(said.kind(), io::ErrorKind::StorageFull, "vacuous: {said}");

    let http = Http::of(&broker);
    let until_overview_says = |text: &str| {
        until_blocking(text, || http.get("/").good().text().contains(text));
    };
    until_overview_says("The disk of broker 1 is full");
    let disks = http.get("/disks").good().text();
    assert!(disks.contains(">full<") && disks.contains("/topics/large"), "{disks}");
    assert!(http.get("/topics/kept/0/0").good().text().contains("first record"));
    // The browser sends the same form again, once there is space.
    let publish = || http.form("/topics/kept/publish", &[("form_token", "t"), ("value", "second")]);
    publish().failed(507, &["full", "publish-form"]);

    let form = http.get("/topics/large/delete-records?before=end").good().text();
    let mut fields = hidden_fields(&form);
    fields.push(("confirm", LARGE));
    http.form("/topics/large/delete-records", &fields).good();
    until_overview_says("The cluster is healthy");
    assert_eq!(publish().status, 303);
    assert_eq!(broker.run(&["consume", KEPT]).good().stdout, "first record\nsecond\n");
}

/// The hidden fields of the form that confirms a deletion.
fn hidden_fields(page: &str) -> Vec<(&str, &str)> {
    let form = page.split_once(" id=\"delete-form\"").unwrap().1.split_once("</form>").unwrap().0;
    let inputs = form.split("type=\"hidden\" name=\"").skip(1);
    let fields = inputs.map(|input| input.split_once("\" value=\"").unwrap());
    fields.map(|(name, rest)| (name, rest.split_once('"').unwrap().0)).collect()
}
