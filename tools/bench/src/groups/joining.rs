//! The time until a new group is stable if all its members join at the same time.

use std::path::Path;
use std::sync::{Arc, Mutex};

use futures_util::future::try_join_all;
use thalweg_client::GroupEvent;
use thalweg_client::admin::GroupState;
use thalweg_command::runtime::spawn;
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use thalweg_safeguards::MutexExt;
use tokio::task::JoinHandle;

use super::super::figure::Figure;
use super::broker::{GroupBroker, wait_until};
use super::member;
use super::options::GroupsArgs;

/// The sizes of the measured groups, each with its target in seconds.
const SIZES: [(u16, f64); 3] = [(10, 1.0), (100, 1.0), (1_000, 5.0)];

const PARTITIONS_PER_MEMBER: usize = 2;

/// The number of partitions that each member owns.
#[derive(Clone)]
struct Owned(Arc<Mutex<Vec<usize>>>);

impl Owned {
    fn apply(&self, member: usize, event: &GroupEvent) {
        let mut all = self.0.locked();
        let Some(owned) = all.get_mut(member) else { return };
        match event {
            GroupEvent::Assigned { partitions } => *owned += partitions.len(),
            GroupEvent::Revoked { partitions, .. } | GroupEvent::Lost { partitions, .. } => {
                *owned = owned.saturating_sub(partitions.len());
            }
            _ => {}
        }
    }

    fn is_balanced(&self) -> bool {
        let all = self.0.locked();
        all.iter().all(|owned| *owned == PARTITIONS_PER_MEMBER)
    }
}

/// Measures groups of several sizes, one after the other.
pub(super) async fn measure(args: &GroupsArgs, folder: &Path) -> Result<Vec<Figure>, Failure> {
    let broker = GroupBroker::start(folder, &[]).await?;
    // Creates `__consumer_offsets`, for which the first group must wait.
    let first = join(&broker, 1).await?;
    let mut figures =
        vec![Figure::new("until the first group of a new broker is stable", first, "s")];
    for (members, aim) in SIZES.into_iter().filter(|(members, _)| *members <= args.members) {
        let seconds = join(&broker, usize::from(members)).await?;
        let what = format!("until a group of {members} is stable");
        figures.push(Figure::new(what, seconds, "s").at_most(aim));
    }
    broker.kill()?;
    Ok(figures)
}

/// Seconds until each member owns its partitions and the coordinator reports a stable group.
async fn join(broker: &GroupBroker, members: usize) -> Result<f64, Failure> {
    let name = format!("join-{members}");
    let partitions = i32::try_from(members * PARTITIONS_PER_MEMBER).unwrap_or(i32::MAX);
    broker.create_topic(&name, partitions).await?;
    let owned = Owned(Arc::new(Mutex::new(vec![0; members])));
    let mut builders = Vec::new();
    for member in 0..members {
        let owned = owned.clone();
        let builder = member::builder(broker, &name, &name)?;
        builders.push(builder.on_group_event(move |event| owned.apply(member, event)));
    }
    let admin = broker.client()?.admin();
    // Connects the admin client before the measurement starts. The members' own connections are
    // part of it.
    admin.describe_topic(&name).await?;
    let started = Started::now();
    let reading = try_join_all(builders.into_iter().map(|builder| async {
        let mut consumer = builder.build().await?;
        Ok::<JoinHandle<()>, Failure>(spawn(
            async move { while consumer.next().await.is_some() {} },
        ))
    }));
    let reading = reading.await?;
    wait_until("the group is stable", async || {
        Ok(owned.is_balanced()
            && admin.describe_group(&name).await?.group.state == GroupState::Stable)
    })
    .await?;
    let elapsed = started.elapsed();
    for reader in reading {
        reader.abort();
    }
    Ok(elapsed.as_secs_f64())
}
