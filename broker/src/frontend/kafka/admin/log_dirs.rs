//! Shows the log directories of this broker and the replicas in them, and moves replicas between
//! them.

use thalweg_protocol::TopicName;
use thalweg_protocol::kafka::alter_replica_log_dirs::{
    AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, MovedPartition, MovedTopic, TargetDir,
};
use thalweg_protocol::kafka::describe_log_dirs::{
    DescribeLogDirsRequest, DescribeLogDirsResponse, DescribedLogDir, LogDirPartition, LogDirTopic,
};
use thalweg_protocol::kafka::{ApiKey, ErrorCode};
use thalweg_protocol::native::NamedReplica;
use thalweg_service::api::Failure;
use thalweg_service::api::cluster::disk_moves::{OrderEach, OrderResults};
use thalweg_service::api::cluster::log_dirs::{DescribedReplicaSize, LogDir, Request, Response};
use thalweg_service::replication::DiskMoveRefusal;

use crate::frontend::kafka::error::{error_code, kafka_error};
use crate::frontend::kafka::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply};

impl Translate for AlterReplicaLogDirsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let request =
            OrderEach(self.dirs.iter().map(|dir| (dir.path.clone(), named(dir))).collect());
        context.begin(request, move |result| moved(self.dirs, &result))
    }
}

fn named(dir: &TargetDir) -> Vec<NamedReplica> {
    let mut replicas = Vec::new();
    for topic in &dir.topics {
        // No topic has a longer name, which each of its partitions would repeat.
        let name = if topic.name.len() <= TopicName::CHARS_MAX { topic.name.as_str() } else { "" };
        let replica = |&partition| NamedReplica { topic: name.to_owned(), partition };
        replicas.extend(topic.partitions.iter().map(replica));
    }
    replicas
}

fn moved(
    dirs: Vec<TargetDir>,
    result: &Result<OrderResults, Failure>,
) -> Reply<AlterReplicaLogDirsResponse> {
    let of_all = error_code(ApiKey::AlterReplicaLogDirs, result);
    let mut each = result.iter().flatten();
    let mut results = Vec::new();
    for topic in dirs.into_iter().flat_map(|dir| dir.topics) {
        let partitions = topic.partitions.into_iter().map(|partition_index| {
            let refusal = each.next().and_then(|result| result.as_ref().err());
            MovedPartition { partition_index, error_code: refusal.map_or(of_all, refusal_code) }
        });
        results.push(MovedTopic { topic_name: topic.name, partitions: partitions.collect() });
    }
    let refusals = result.iter().flatten().filter_map(|result| result.as_ref().err());
    let codes =
        refusals.map(|_| DiskMoveRefusal::CODE).chain(result.as_ref().err().map(|it| it.code));
    Reply::new(codes.collect(), AlterReplicaLogDirsResponse { results, ..Default::default() })
}

const fn refusal_code(refusal: &DiskMoveRefusal) -> ErrorCode {
    match refusal {
        DiskMoveRefusal::UnknownFolder { .. } => ErrorCode::LOG_DIR_NOT_FOUND,
        DiskMoveRefusal::UnknownPartition { .. } => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        // Kafka's tool repeats the request until a move between brokers has added the replica.
        DiskMoveRefusal::NoReplica { .. } => ErrorCode::REPLICA_NOT_AVAILABLE,
        _ => ErrorCode::KAFKA_STORAGE_ERROR,
    }
}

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
    for DescribedReplicaSize { topic, partition, size } in directory.replicas.unwrap_or_default() {
        let partition = LogDirPartition {
            partition_index: partition,
            partition_size: number(size.bytes),
            offset_lag: size.lag,
            is_future_key: size.is_future,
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
