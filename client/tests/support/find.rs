//! Searches in the fake broker, which pass one offset for each request and find nothing.

use thalweg_protocol::native::{ApiError, FindRecordsRequest, FindRecordsResponse};
use thalweg_protocol::{ErrorCode, Offset};

use super::State;

pub(super) fn find_records(
    state: &State,
    broker: i32,
    request: &FindRecordsRequest,
) -> Result<FindRecordsResponse, ApiError> {
    let topic = state.topics.values().find(|topic| topic.id == request.topic);
    let topic = topic.ok_or_else(|| ApiError::new(ErrorCode::UnknownTopic, "no such topic"))?;
    let log = &topic.partitions[usize::try_from(request.partition.get()).unwrap()];
    if usize::try_from(broker) != Ok(log.leader) {
        return Err(ApiError::new(ErrorCode::NotLeader, "another broker leads"));
    }
    let end = request.end.min(Offset::new(log.log_end));
    let start = request.start.min(end);
    let resume = end.plus(-1).max(start);
    Ok(FindRecordsResponse {
        start,
        end,
        resume,
        bytes_read: 1,
        damaged: vec![],
        hits: vec![],
        undecoded: 0,
    })
}
