//! Recognizes clients that need the format of messages before Kafka 0.11. Most of them only assume
//! an old broker by default, so the log names the settings that correct this.

use thalweg_protocol::kafka::ApiKey;

pub(crate) const OLD_FORMAT_ADVICE: &str = "the client uses the format of messages before Kafka 0.11: set \
    its version of Kafka to 2.1.0 or later (sarama: Version; Telegraf: kafka_version in inputs, version in \
    outputs; kafka-python: api_version; librdkafka: api.version.request=true), or upgrade its library";

/// Whether this version of a request, or its response, carries records in that format.
pub(crate) fn has_old_format(api: ApiKey, version: i16) -> bool {
    matches!(api, ApiKey::Produce | ApiKey::Fetch)
        && (0..*api.versions().start()).contains(&version)
}
