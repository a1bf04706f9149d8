//! Two members of a consumer group that read while leaders and coordinators fail.

use thalweg_client::{Client, Event, GroupEvent};
use thalweg_harness::until;
use thalweg_test::history::{Action, Journal, Operation, coverage};
use tokio::sync::watch;
use tokio::task::JoinSet;

pub const GROUP: &str = "readers";
const MEMBERS: usize = 2;
const TOPICS: [&str; 2] = ["synced", "replicated"];

pub struct Readers {
    journal: Journal,
    stop: watch::Sender<bool>,
    tasks: JoinSet<()>,
}

impl Readers {
    pub fn start(client: &Client, journal: &Journal) -> Self {
        let stop = watch::Sender::new(false);
        let mut tasks = JoinSet::new();
        for _ in 0..MEMBERS {
            tasks.spawn(member(client.clone(), journal.clone(), stop.subscribe()));
        }
        Self { journal: journal.clone(), stop, tasks }
    }

    /// Waits until all sent records were read. Fails if a member has lost partitions, or a record
    /// was read again.
    pub async fn finish(mut self) {
        let is_sent = |it: &&Operation| {
            matches!(it.action, Action::Send { .. }) && TOPICS.contains(&it.partition.topic)
        };
        let sent = self.journal.judge(|history| history.iter().filter(is_sent).count());
        let read = || self.journal.judge(|history| coverage(history, GROUP));
        until("the group has read everything", || read().records >= sent).await;
        self.stop.send_replace(true);
        while let Some(ended) = self.tasks.join_next().await {
            ended.unwrap();
        }
        self.journal.check_problems();
        assert_eq!(read().overlaps, [], "read again");
    }
}

async fn member(client: Client, journal: Journal, mut stop: watch::Receiver<bool>) {
    let mut consumer = client.consumer().group(GROUP).subscribe(TOPICS).build().await.unwrap();
    let reader = journal.reader(Some(GROUP));
    loop {
        let event = tokio::select! {
            _ = stop.wait_for(|stop| *stop) => break,
            event = consumer.next_event() => event.unwrap().unwrap(),
        };
        journal.add_event(reader, &event);
        if let Event::Group(GroupEvent::Lost { partitions, reason }) = event {
            journal.add_problem(format!("{reader} lost {} partitions: {reason}", partitions.len()));
        }
    }
    consumer.close().await.unwrap();
}
