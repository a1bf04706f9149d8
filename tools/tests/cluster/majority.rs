//! Two of three voters are killed: committed records stay readable, and `/readyz` and the commands
//! name the problem.

use thalweg_client::Admin;
use thalweg_harness::{Broker, run, thalweg, until};

use super::brokers::{BROKERS, Cluster, id, lead, place, voters};

const RECORDS: &str = "one\ntwo\n";

/// With `--count`, because a leader that may have been replaced does not report the end of its log.
const READ: &[&str] = &["consume", "events", "--from", "beginning", "--count", "2"];

/// Checks the answers of the only broker that runs. `controller` is the expected text about the
/// controller.
async fn names_the_problem(survivor: &Broker, lost: [usize; 2], controller: &str) {
    until("/readyz names the majority", || {
        let (status, body) = survivor.get("/readyz");
        assert_eq!(status, 200, "{body}");
        body.contains("a majority of the voters must run").then_some(())
    })
    .await;

    let first = id(lost[0].min(lost[1]));
    let second = id(lost[0].max(lost[1]));
    let count = format!(
        "1 of the 3 voters answers, and a majority is 2; no answer from brokers {first}, {second}"
    );
    let ways_out = ["start the voters that are down", "`thalweg cluster recover --help`"];
    let status = survivor.run(&["cluster", "status"]).good().stdout;
    assert!(status.starts_with(&format!("NO MAJORITY: {count}.")), "{status}");
    for text in [controller, "changes of topics wait", ways_out[0], ways_out[1]] {
        assert!(status.contains(text), "{text:?} is missing: {status}");
    }
    let status = survivor.run(&["cluster", "status", "--output", "json"]).good().json();
    assert_eq!(status["voters"], 3, "{status}");
    assert_eq!(status["voters_answering"], 1, "{status}");
    assert_eq!(status["majority_answers"], false, "{status}");

    let create = ["topic", "create", &format!("without-{first}-{second}"), "--timeout", "1s"];
    survivor
        .run(&create)
        .failed(1, &[&format!("error: no majority: {count}"), ways_out[0], ways_out[1]]);
    assert_eq!(survivor.run(READ).good().stdout, RECORDS);
}

/// Makes the broker `distance` places after the controller the leader, and kills the others, the
/// controller last. Returns the indexes of the survivor and of the others.
async fn lose_majority(
    cluster: &mut Cluster,
    admin: &Admin,
    distance: usize,
) -> (usize, [usize; 2]) {
    voters(admin).await;
    let controller = place(admin.describe_cluster().await.unwrap().controller);
    let survivor = (controller + distance) % BROKERS;
    lead(admin, &["events"], survivor).await;
    // The survivor has applied its election once it serves the records.
    assert_eq!(cluster.broker(survivor).run(READ).good().stdout, RECORDS);
    until("the survivor is ready", || cluster.broker(survivor).get("/readyz").0 == 200).await;
    let lost = [1, 2].map(|step| (survivor + step) % BROKERS);
    for place in lost {
        cluster.kill(place);
    }
    (survivor, lost)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn lost_majority_is_named_and_records_stay_readable() {
    let mut cluster = Cluster::start(&[]);
    let admin = cluster.client().admin();
    voters(&admin).await;
    cluster.run(&["topic", "create", "events", "--partitions", "1"]).good();
    cluster.broker(0).run_with(&["produce", "events"], RECORDS.as_bytes()).good();

    let (survivor, lost) = lose_majority(&mut cluster, &admin, 0).await;
    names_the_problem(cluster.broker(survivor), lost, "answers, but cannot change anything").await;
    cluster.start_together(&lost);

    let (survivor, lost) = lose_majority(&mut cluster, &admin, 1).await;
    names_the_problem(cluster.broker(survivor), lost, "is among them").await;
    // One voter is lost, one runs and one is only stopped: a start is enough.
    let recover = ["cluster", "recover", "--unsafe-alone", "--yes", "--data-dir"];
    run(thalweg().args(recover).arg(cluster.data(lost[0])), b"")
        .failed(1, &["with it 2 of the 3 voters would run", "that restores the majority"]);
    cluster.start_together(&lost[..1]);
    cluster.run(&["topic", "create", "late", "-r", "1", "--timeout", "1m"]).good();
}
