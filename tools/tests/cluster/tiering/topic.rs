//! A tiered topic with one partition, in which each record names its offset.

use std::fmt::Write;
use std::ops::Range;

use thalweg_client::admin::PartitionTiers;
use thalweg_client::{Admin, AlterTopic, Client, NewTopic, Offset};
use thalweg_harness::{Ran, run, thalweg, until_async};

pub const NAME: &str = "history";

pub const ENABLE: &str = "remote.storage.enable";

/// The disks keep little more than the active segment, which has about 70 records.
const SETTINGS: [(&str, &str); 3] =
    [("local.retention.bytes", "1"), ("segment.bytes", "16384"), ("max.message.bytes", "8192")];

pub struct TieredTestTopic {
    pub admin: Admin,
    addresses: String,
}

impl TieredTestTopic {
    /// The topic on the brokers with these addresses, whether it exists or not.
    pub fn at(addresses: &str) -> Self {
        let admin = Client::builder().bootstrap(addresses).build().unwrap().admin();
        Self { admin, addresses: addresses.to_owned() }
    }

    /// The request for the topic, without tiering.
    pub fn untiered(replicas: i16) -> NewTopic {
        let new = NewTopic::new(NAME).partitions(1).replication_factor(replicas);
        SETTINGS.into_iter().fold(new, |new, (key, value)| new.config(key, value))
    }

    pub async fn create(addresses: &str, replicas: i16) -> Self {
        let topic = Self::at(addresses);
        topic.admin.create_topic(Self::untiered(replicas).config(ENABLE, "true")).await.unwrap();
        topic
    }

    pub async fn set(&self, settings: &[(&str, &str)]) {
        let change = settings.iter().fold(AlterTopic::new(NAME), |all, it| all.set(it.0, it.1));
        self.admin.alter_topic(change).await.unwrap();
    }

    fn run(&self, args: &[&str], input: &str) -> Ran {
        let mut command = thalweg();
        command.args(args).args(["--broker", &self.addresses, "--timeout", "2m"]);
        run(&mut command, input.as_bytes())
    }

    pub fn append(&self, offsets: Range<i64>) {
        self.run(&["produce", NAME, "--batch-bytes", "4KiB"], &lines(offsets)).good();
    }

    /// Appends records, and waits until a catalog has them and the first of them has left the
    /// leader's disk.
    pub async fn archive(&self, offsets: Range<i64>) -> PartitionTiers {
        self.append(offsets.clone());
        self.until_archived(offsets).await
    }

    pub async fn until_archived(&self, offsets: Range<i64>) -> PartitionTiers {
        self.until("the records are only in the store", |it| {
            it.saved_end == Some(Offset::new(offsets.end)) && it.local_start.get() > offsets.start
        })
        .await
    }

    /// The values that a consumer from the beginning gets.
    pub fn read(&self) -> String {
        self.run(&["consume", NAME], "").good().stdout
    }

    /// Checks that a consumer from the beginning gets exactly these records.
    #[track_caller]
    pub fn assert_holds(&self, offsets: Range<i64>) {
        let read = self.read();
        let ends = (read.lines().next(), read.lines().last());
        let count = read.lines().count();
        assert!(read == lines(offsets.clone()), "expected {offsets:?}, read {count}: {ends:?}");
    }

    /// Waits until the leader reports tiers that satisfy the condition.
    pub async fn until(
        &self,
        what: &str,
        holds: impl Fn(&PartitionTiers) -> bool,
    ) -> PartitionTiers {
        until_async(what, async || match self.admin.describe_tiers(NAME).await {
            Ok(mut all) if all.first().is_some_and(&holds) => Ok(all.remove(0)),
            other => Err(other),
        })
        .await
    }

    pub async fn tiers(&self) -> PartitionTiers {
        self.until("the leader responds", |_| true).await
    }
}

/// The values at these offsets, each with 200 bytes.
pub fn lines(offsets: Range<i64>) -> String {
    offsets.fold(String::new(), |mut text, offset| {
        writeln!(text, "{offset:.<200}").unwrap();
        text
    })
}

/// Has the leader check every byte of a partition in the store. Returns the number of objects.
pub async fn verify(admin: &Admin, topic: &str, partition: i32) -> u32 {
    let mut next = Some(Offset::ZERO);
    let mut objects = 0;
    while let Some(from) = next {
        let step = async || admin.verify_remote(topic, partition, from, true).await;
        let verified = until_async("the leader verifies its objects", step).await;
        assert!(verified.damaged.is_empty(), "{verified:?}");
        next = verified.next;
        objects += verified.objects;
    }
    objects
}
