// A reader of tiering.sh: librdkafka BROKERS TOPIC PARTITIONS. Ends when each partition has given the value "end".

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "rdkafka.h"

static void fail(const char *message) {
    fprintf(stderr, "%s\n", message);
    exit(1);
}

static rd_kafka_t *assign(const char *brokers, const char *topic, int partitions) {
    char error[512];
    const char *settings[][2] = {{"bootstrap.servers", brokers}, {"group.id", "unused"},         {"enable.auto.commit", "false"},
                                 {"auto.offset.reset", "error"}, {"isolation.level", "read_committed"}, {"check.crcs", "true"},
                                 {"fetch.queue.backoff.ms", "10"}};
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    for (size_t index = 0; index < sizeof(settings) / sizeof(*settings); index++)
        if (rd_kafka_conf_set(conf, settings[index][0], settings[index][1], error, sizeof(error)))
            fail(error);
    rd_kafka_t *consumer = rd_kafka_new(RD_KAFKA_CONSUMER, conf, error, sizeof(error));
    if (!consumer)
        fail(error);
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(partitions);
    for (int partition = 0; partition < partitions; partition++)
        rd_kafka_topic_partition_list_add(list, topic, partition)->offset = RD_KAFKA_OFFSET_BEGINNING;
    if (rd_kafka_assign(consumer, list))
        fail("cannot assign the partitions");
    rd_kafka_topic_partition_list_destroy(list);
    return consumer;
}

int main(int count, char **args) {
    if (count != 4)
        fail("usage: librdkafka BROKERS TOPIC PARTITIONS");
    int partitions = atoi(args[3]);
    rd_kafka_t *consumer = assign(args[1], args[2], partitions);
    for (int ended = 0; ended < partitions;) {
        rd_kafka_message_t *record = rd_kafka_consumer_poll(consumer, 1000);
        if (!record)
            continue;
        if (record->err)
            fail(rd_kafka_message_errstr(record));
        printf("%" PRId32 " %" PRId64 " %.*s\n", record->partition, record->offset, (int)record->len, (const char *)record->payload);
        ended += record->len == 3 && !memcmp(record->payload, "end", 3);
        rd_kafka_message_destroy(record);
    }
}
