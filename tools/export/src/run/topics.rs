//! Runs a task for each topic of a run, and finds the new topics of a pattern.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use thalweg_client::{ErrorCode, StartAt};
use thalweg_operations::topics::{ChosenTopics, TopicRegex};
use thalweg_operations::{Failure, FailureKind};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::exporter::{ExportJob, TableExporter};
use super::resources::ExportResources;

/// The bounds of the pause between two listings of the topics.
const LISTING_PAUSE_MIN: Duration = Duration::from_millis(100);
const LISTING_PAUSE_MAX: Duration = Duration::from_mins(1);

/// Ends with the last table. Each table reports its own result as an event.
pub(super) async fn export_topics(
    resources: Arc<ExportResources>,
    mut topics: BTreeSet<String>,
    pattern: Option<TopicRegex>,
    mut from: Option<StartAt>,
) -> Result<(), Failure> {
    let mut tables = JoinSet::new();
    let awaits_topic = pattern.is_some();
    let start = |topic: String, from| {
        let job = ExportJob { topic: topic.clone(), from, awaits_topic };
        TableExporter::run(Arc::clone(&resources), job).map(|()| topic)
    };
    for topic in &topics {
        tables.spawn(start(topic.clone(), from));
    }
    if let Some(pattern) = pattern {
        while let Some(listed) = matching(&resources, &pattern, &mut from).await? {
            // A stopped table starts again. If none runs, the process ends, so that its
            // supervisor starts it with the current credentials.
            let had_tables = !tables.is_empty();
            while let Some(ended) = tables.try_join_next() {
                topics.remove(&ended.map_err(Failure::from_error)?);
            }
            if had_tables && tables.is_empty() {
                break;
            }
            for topic in listed {
                if topics.insert(topic.clone()) {
                    tables.spawn(start(topic, from));
                }
            }
            from = None;
            if !resources.options.follow || !pause(&resources).await {
                break;
            }
        }
    }
    while let Some(ended) = tables.join_next().await {
        ended.map_err(Failure::from_error)?;
    }
    Ok(())
}

/// The topics of a pattern. A run that follows accepts an empty list, and waits for the end of an
/// outage; `None` if it is stopped meanwhile.
async fn matching(
    resources: &ExportResources,
    pattern: &TopicRegex,
    from: &mut Option<StartAt>,
) -> Result<Option<Vec<String>>, Failure> {
    let mut has_warned = false;
    loop {
        let failure = match list(resources, pattern, from).await {
            Err(failure) if resources.options.follow => failure,
            names => return names.map(Some),
        };
        if failure.kind() == FailureKind::Refused(ErrorCode::UnknownTopic) {
            return Ok(Some(Vec::new()));
        }
        if !failure.kind().is_retriable() {
            return Err(failure);
        }
        if !std::mem::replace(&mut has_warned, true) {
            let cause = failure.into_advised_text();
            resources.note(format!("warning: the search for topics waits: {cause}")).await;
        }
        if !pause(resources).await {
            return Ok(None);
        }
    }
}

/// Also drops `from` if the pattern has a table. A topic without one has then appeared since the
/// first run, so all its records are new.
async fn list(
    resources: &ExportResources,
    pattern: &TopicRegex,
    from: &mut Option<StartAt>,
) -> Result<Vec<String>, Failure> {
    if from.is_some() && resources.tables.names().await?.iter().any(|it| pattern.matches(it)) {
        *from = None;
        let reason = "the pattern has tables, so further tables begin at the first record";
        resources.note(format!("note: {reason}, and not at --from")).await;
    }
    let topics = ChosenTopics::Matching { pattern: pattern.clone(), excluded: Vec::new() };
    topics.names(&resources.client.admin()).await
}

/// Returns false if the run is stopping.
async fn pause(resources: &ExportResources) -> bool {
    let pause = resources.options.interval.clamp(LISTING_PAUSE_MIN, LISTING_PAUSE_MAX);
    resources.stop.run_until_cancelled(sleep(pause)).await.is_some()
}
