// A worker of workers.sh with librdkafka's share consumer: librdkafka BROKERS QUEUE

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "rdkafka.h"

static void fail(const char *message) {
    fprintf(stderr, "%s\n", message);
    exit(1);
}

static rd_kafka_share_t *subscribe(const char *brokers, const char *queue) {
    char error[512];
    const char *settings[][2] = {
        {"bootstrap.servers", brokers}, {"group.id", queue}, {"share.acknowledgement.mode", "explicit"}, {"max.poll.records", "5"}};
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    for (size_t index = 0; index < sizeof(settings) / sizeof(*settings); index++)
        if (rd_kafka_conf_set(conf, settings[index][0], settings[index][1], error, sizeof(error)))
            fail(error);
    rd_kafka_share_t *consumer = rd_kafka_share_consumer_new(conf, error, sizeof(error));
    if (!consumer)
        fail(error);
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(topics, queue, RD_KAFKA_PARTITION_UA);
    if (rd_kafka_share_subscribe(consumer, topics))
        fail("cannot subscribe");
    rd_kafka_topic_partition_list_destroy(topics);
    return consumer;
}

static rd_kafka_share_AcknowledgeType_t verdict(const char *value, size_t attempt) {
    const char *plan = strrchr(value, ':') + 1;
    switch (plan[(attempt < strlen(plan) ? attempt : strlen(plan)) - 1]) {
        case 'a': return RD_KAFKA_SHARE_ACKNOWLEDGE_TYPE_ACCEPT;
        case 'x': return RD_KAFKA_SHARE_ACKNOWLEDGE_TYPE_REJECT;
        default: return RD_KAFKA_SHARE_ACKNOWLEDGE_TYPE_RELEASE;
    }
}

static void work(rd_kafka_share_t *consumer, rd_kafka_message_t *record) {
    char value[64];
    struct timespec now;
    if (record->err)
        fail(rd_kafka_message_errstr(record));
    int attempt = rd_kafka_message_delivery_count(record);
    snprintf(value, sizeof(value), "%.*s", (int)record->len, (const char *)record->payload);
    clock_gettime(CLOCK_REALTIME, &now);
    printf("%ld librdkafka %d %s\n", now.tv_sec * 1000 + now.tv_nsec / 1000000, attempt, value);
    usleep(20000);
    rd_kafka_resp_err_t error = rd_kafka_share_acknowledge_type(consumer, record, verdict(value, attempt));
    if (error)
        fail(rd_kafka_err2str(error));
}

int main(int count, char **args) {
    if (count != 3)
        fail("usage: librdkafka BROKERS QUEUE");
    setvbuf(stdout, nullptr, _IOLBF, 0);
    rd_kafka_share_t *consumer = subscribe(args[1], args[2]);
    for (;;) {
        rd_kafka_messages_t *records = nullptr;
        rd_kafka_error_t *error = rd_kafka_share_poll(consumer, 1000, &records);
        if (error) {
            if (rd_kafka_error_is_fatal(error))
                fail(rd_kafka_error_string(error));
            fprintf(stderr, "poll: %s\n", rd_kafka_error_string(error));
            rd_kafka_error_destroy(error);
        }
        for (size_t index = 0; index < rd_kafka_messages_count(records); index++)
            work(consumer, rd_kafka_messages_get(records, index));
        rd_kafka_messages_destroy(records);
    }
}
