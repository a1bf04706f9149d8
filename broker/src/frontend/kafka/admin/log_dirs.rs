//! Shows the log directories of this broker and the replicas in them.

use thalweg_protocol::kafka::ApiKey;
use thalweg_protocol::kafka::describe_log_dirs::{
    DescribeLogDirsRequest, DescribeLogDirsResponse, DescribedLogDir, LogDirPartition, LogDirTopic,
};

use crate::api::cluster::log_dirs::{LogDir, Replica, Request, Response};
use crate::frontend::kafka::error::{error_code, kafka_error};
use crate::frontend::kafka::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply};

impl Translate for DescribeLogDirsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let topics = self.topics.map(|topics| {
            topics.into_iter().map(|topic| (topic.topic, topic.partitions)).collect()
        });
        context.begin(Request { topics }, |result| match result {
            Ok(Response { directories }) => {
                let failures = directories.iter().filter_map(|it| it.replicas.as_ref().err());
                let error_codes = failures.map(|failure| failure.code).collect();
                let results = directories.into_iter().map(describe).collect();
                Reply::new(error_codes, DescribeLogDirsResponse { results, ..Default::default() })
            }
            Err(failure) => {
                let error_code = kafka_error(ApiKey::DescribeLogDirs, &failure);
                let response = DescribeLogDirsResponse { error_code, ..Default::default() };
                Reply::new(vec![failure.code], response)
            }
        })
    }
}

fn describe(directory: LogDir) -> DescribedLogDir {
    let error_code = error_code(ApiKey::DescribeLogDirs, &directory.replicas);
    let mut topics: Vec<LogDirTopic> = Vec::new();
    for Replica { topic, partition, bytes, lag } in directory.replicas.unwrap_or_default() {
        let partition = LogDirPartition {
            partition_index: partition,
            partition_size: number(bytes),
            offset_lag: lag,
            is_future_key: false,
        };
        match topics.last_mut().filter(|last| last.name == topic.as_str()) {
            Some(last) => last.partitions.push(partition),
            None => {
                topics.push(LogDirTopic { name: topic.to_string(), partitions: vec![partition] });
            }
        }
    }
    let (total_bytes, usable_bytes) =
        directory.space.map_or((-1, -1), |(total, free)| (number(total), number(free)));
    DescribedLogDir {
        error_code,
        log_dir: directory.path,
        topics,
        total_bytes,
        usable_bytes,
        is_cordoned: false,
    }
}

fn number(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}
