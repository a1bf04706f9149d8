// Settings, clocks, figures, clients and topics of the programs that drive brokers with librdkafka.

#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "rdkafka.h"

constexpr int LATENCIES_MAX = 10'000'000;

static char **settings;
static int partitions;
static size_t size;
static char *value;

static long *latencies;
static long latency_count;
static long delivered;

static void fail(const char *format, ...) {
    va_list args;
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
    exit(1);
}

static const char *setting(const char *name) {
    size_t length = strlen(name);
    for (char **at = settings; *at; at++)
        if (!strncmp(*at, name, length) && (*at)[length] == '=')
            return *at + length + 1;
    fail("missing setting: %s=", name);
    return nullptr;
}

static long number(const char *name) { return atol(setting(name)); }

static long nanos(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1000000000L + now.tv_nsec;
}

static long now() { return nanos(CLOCK_MONOTONIC); }

// The clock of a process counts nanoseconds, whereas /proc has only ticks of 10 ms.
static double process_seconds(long pid) {
    clockid_t clock;
    struct timespec used;
    if (clock_getcpuclockid((pid_t)pid, &clock) || clock_gettime(clock, &used))
        fail("cannot read the CPU time of the broker with the process id %ld", pid);
    return used.tv_sec + used.tv_nsec / 1e9;
}

// CPU time of all brokers. The setting `pids` separates their ids by spaces.
static double broker_seconds() {
    double seconds = 0;
    for (char *rest = (char *)setting("pids"); *rest;)
        seconds += process_seconds(strtol(rest, &rest, 10));
    return seconds;
}

static int broker_count() {
    int count = 1;
    for (const char *rest = setting("pids"); *rest; rest++)
        count += *rest == ' ';
    return count;
}

// The time that has been used until now.
struct usage {
    long started;
    double broker, client;
};

static struct usage usage() {
    return (struct usage){now(), broker_seconds(), nanos(CLOCK_PROCESS_CPUTIME_ID) / 1e9};
}

static double rate_since(struct usage before, long records) { return records * 1e9 / (now() - before.started); }

// Appends the start and the end of the measured part, and the brokers' ids, to the file that MEASURED_PARTS names. The times are
// nanoseconds of the monotonic clock, so they select the samples of `perf record --clockid monotonic`.
static void log_measured_part(long started, long ended) {
    const char *path = getenv("MEASURED_PARTS");
    if (!path)
        return;
    FILE *file = fopen(path, "a");
    if (!file || fprintf(file, "%ld %ld %s\n", started, ended, setting("pids")) < 0 || fclose(file))
        fail("cannot append to %s", path);
}

static void print_work(struct usage before, double rate, long records) {
    struct usage after = usage();
    log_measured_part(before.started, after.started);
    printf("%.1f %ld %.6f %.6f", rate, records, after.broker - before.broker, after.client - before.client);
}

static int ascending(const void *left, const void *right) {
    long a = *(const long *)left, b = *(const long *)right;
    return (a > b) - (a < b);
}

static void print_latencies() {
    double parts[] = {0.5, 0.99, 0.999};
    if (!latency_count)
        fail("no record was measured");
    qsort(latencies, latency_count, sizeof(*latencies), ascending);
    for (int part = 0; part < 3; part++)
        printf(" %.1f", latencies[(long)(latency_count * parts[part])] / 1000.0);
}

// The opaque value of a record is the time from which on its latency counts; nullptr: it is not measured.
static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *record, void *opaque) {
    (void)client, (void)opaque;
    if (record->err)
        fail("record not stored: %s", rd_kafka_err2str(record->err));
    if (record->_private)
        latencies[latency_count++] = now() - (long)record->_private;
    __atomic_add_fetch(&delivered, 1, __ATOMIC_RELEASE);
}

// configure <names and values of settings>: the list ends with nullptr.
static rd_kafka_conf_t *configure(const char *const *pairs) {
    char error[512];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    for (; *pairs; pairs += 2)
        if (rd_kafka_conf_set(conf, pairs[0], pairs[1], error, sizeof(error)))
            fail("%s", error);
    if (rd_kafka_conf_set(conf, "bootstrap.servers", setting("address"), error, sizeof(error)))
        fail("%s", error);
    const char *ca_file = getenv("CA_FILE");
    if (ca_file && (rd_kafka_conf_set(conf, "security.protocol", "SSL", error, sizeof(error)) ||
                    rd_kafka_conf_set(conf, "ssl.ca.location", ca_file, error, sizeof(error))))
        fail("%s", error);
    return conf;
}

static rd_kafka_t *client_of(rd_kafka_type_t type, rd_kafka_conf_t *conf) {
    char error[512];
    if (type == RD_KAFKA_PRODUCER)
        rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    rd_kafka_t *made = rd_kafka_new(type, conf, error, sizeof(error));
    if (!made)
        fail("%s", error);
    return made;
}

// client <type> <names and values of settings>...: the list ends with nullptr.
#define client(type, ...) client_of(type, configure((const char *[]){__VA_ARGS__}))

// Waits for the response to a request that creates or deletes the topic.
static void await_topic(rd_kafka_queue_t *queue) {
    size_t count = 0;
    rd_kafka_event_t *event = rd_kafka_queue_poll(queue, 60000);
    if (!event || rd_kafka_event_error(event))
        fail("topic: %s", event ? rd_kafka_event_error_string(event) : "no response within a minute");
    const rd_kafka_topic_result_t **topics = nullptr;
    if (rd_kafka_event_type(event) == RD_KAFKA_EVENT_CREATETOPICS_RESULT)
        topics = rd_kafka_CreateTopics_result_topics(rd_kafka_event_CreateTopics_result(event), &count);
    else
        topics = rd_kafka_DeleteTopics_result_topics(rd_kafka_event_DeleteTopics_result(event), &count);
    if (count != 1 || rd_kafka_topic_result_error(topics[0]))
        fail("topic: %s", count == 1 ? rd_kafka_topic_result_error_string(topics[0]) : "not in the response");
    rd_kafka_event_destroy(event);
}

static void create_topic(rd_kafka_t *admin, rd_kafka_queue_t *queue, const char *name, int count) {
    char error[512];
    int flushed = !strcmp(setting("flushed"), "yes");
    rd_kafka_NewTopic_t *topic = rd_kafka_NewTopic_new(name, count, broker_count(), error, sizeof(error));
    if (!topic)
        fail("%s", error);
    // Thalweg flushes before each acknowledgement unless it is told not to. Kafka's default is the second value.
    rd_kafka_NewTopic_set_config(topic, "flush.messages", flushed ? "1" : "9223372036854775807");
    rd_kafka_NewTopic_set_config(topic, "min.insync.replicas", broker_count() > 1 ? "2" : "1");
    rd_kafka_NewTopic_set_config(topic, "max.message.bytes", "8388608");
    rd_kafka_CreateTopics(admin, &topic, 1, nullptr, queue);
    await_topic(queue);
    rd_kafka_NewTopic_destroy(topic);
}

// Waits until the leader of every partition answers, so that the creation of the topic is not measured.
static void await_leaders(rd_kafka_t *admin, const char *name, int count) {
    long deadline = now() + 60000000000L;
    for (int partition = 0; partition < count;) {
        int64_t low, high;
        if (!rd_kafka_query_watermark_offsets(admin, name, partition, &low, &high, 200))
            partition++;
        else if (now() > deadline)
            fail("partition %d has no leader after a minute", partition);
        else
            usleep(10000);
    }
}

// Takes the settings, and makes the value of the records.
static void prepare(char **args) {
    settings = args;
    partitions = (int)number("partitions");
    size = number("size");
    value = malloc(size);
    latencies = malloc(LATENCIES_MAX * sizeof(*latencies));
    if (!value || !latencies)
        fail("not enough memory");
    srandom(7);
    for (size_t at = 0; at < size; at++)
        value[at] = (char)random();
}
