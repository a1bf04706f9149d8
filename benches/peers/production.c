// Many producers and consumer groups on many partitions, with librdkafka:
//
//   production <settings, as name=value>
//
// Creates the topics, connects, and prints `ready`. Then each line of input starts a round with the same clients, which ends with
// a line of output:
//
//   time <records a second> <milliseconds>    the figures as clients.sh describes them, and then the records and the brokers' CPU
//                                             seconds of the whole round, until the groups have read its last record
//   count <records a second> <milliseconds>   the brokers' system calls, context switches, and calls of fsync and fdatasync for
//                                             one record; or `-` and the reason why they cannot be counted
//
// Latency counts from the time at which a record was due until a consumer has it, once for each group.
//
// The partitions belong to several topics, and a producer writes to one topic, as a service does. That also keeps the client
// cheap: librdkafka visits all partitions of a producer whenever it sends.

#include "client.h"
#include "counters.h"

constexpr long SECOND = 1'000'000'000;
// Sleep at least this long, so that the schedule costs little at high rates. The delay counts as latency.
constexpr int SLEEP_NANOS_MIN = 500'000;

// The first bytes of a value.
struct stamp {
    long due, is_measured;
};

static int topic_count, producer_count, group_count;
static rd_kafka_t **producers;
// Each producer's handle of its topic. Producer `n` writes to the topic `n % topic_count`.
static rd_kafka_topic_t **outputs;
// Records since the start; `arrived` counts a record once for each group.
static long sent, arrived;

static const char *numbered(const char *prefix, int index) {
    static char name[64];
    snprintf(name, sizeof(name), "%s-%d", prefix, index);
    return name;
}

static long arrivals() { return __atomic_load_n(&arrived, __ATOMIC_ACQUIRE); }

static void create_topics() {
    rd_kafka_t *admin = client(RD_KAFKA_PRODUCER, "allow.auto.create.topics", "false", nullptr);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(admin);
    for (int topic = 0; topic < topic_count; topic++)
        create_topic(admin, queue, numbered("production", topic), partitions / topic_count);
    for (int topic = 0; topic < topic_count; topic++)
        await_leaders(admin, numbered("production", topic), partitions / topic_count);
    rd_kafka_queue_destroy(queue);
    rd_kafka_destroy(admin);
}

// Acknowledgements, linger and requests in flight are the defaults of Kafka's own client. Idempotence is off, as in librdkafka.
static void start_producers() {
    producers = calloc(producer_count, sizeof(*producers));
    outputs = calloc(producer_count, sizeof(*outputs));
    if (!producers || !outputs)
        fail("not enough memory");
    for (int index = 0; index < producer_count; index++) {
        rd_kafka_t *producer = client(RD_KAFKA_PRODUCER, "acks", "all", "linger.ms", "5", "max.in.flight", "5",
                                      "delivery.report.only.error", "true", nullptr);
        producers[index] = producer;
        outputs[index] = rd_kafka_topic_new(producer, numbered("production", index % topic_count), nullptr);
    }
}

static void *consume(void *consumer) {
    for (;;) {
        struct stamp stamp;
        rd_kafka_message_t *record = rd_kafka_consumer_poll(consumer, 1000);
        if (!record)
            continue;
        if (record->err)
            fail("cannot read: %s", rd_kafka_message_errstr(record));
        if (record->len != size)
            fail("record of %zu bytes instead of %zu", record->len, size);
        memcpy(&stamp, record->payload, sizeof(stamp));
        if (stamp.is_measured) {
            long index = __atomic_fetch_add(&latency_count, 1, __ATOMIC_RELAXED);
            if (index >= LATENCIES_MAX)
                fail("more than %d latencies in a round; choose a shorter round", LATENCIES_MAX);
            latencies[index] = now() - stamp.due;
        }
        rd_kafka_message_destroy(record);
        __atomic_add_fetch(&arrived, 1, __ATOMIC_RELEASE);
    }
    return nullptr;
}

// Whether every consumer has partitions, and every group has all partitions.
static int is_balanced(rd_kafka_t **consumers, int count) {
    int assigned = 0, busy = 0;
    for (int index = 0; index < count; index++) {
        rd_kafka_topic_partition_list_t *assignment;
        if (rd_kafka_assignment(consumers[index], &assignment))
            return 0;
        assigned += assignment->cnt;
        busy += assignment->cnt > 0;
        rd_kafka_topic_partition_list_destroy(assignment);
    }
    return busy == count && assigned == partitions * group_count;
}

// The members commit their offsets every five seconds, which is the default.
static void start_groups() {
    int count = group_count * (int)number("members");
    rd_kafka_t *consumers[count];
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(topic_count);
    for (int topic = 0; topic < topic_count; topic++)
        rd_kafka_topic_partition_list_add(topics, numbered("production", topic), RD_KAFKA_PARTITION_UA);
    for (int index = 0; index < count; index++) {
        pthread_t thread;
        consumers[index] = client(RD_KAFKA_CONSUMER, "group.id", numbered("group", index % group_count), "auto.offset.reset",
                                  "earliest", "fetch.queue.backoff.ms", "10", nullptr);
        rd_kafka_poll_set_consumer(consumers[index]);
        if (rd_kafka_subscribe(consumers[index], topics) || pthread_create(&thread, nullptr, consume, consumers[index]))
            fail("cannot start consumer %d", index);
    }
    rd_kafka_topic_partition_list_destroy(topics);
    for (long deadline = now() + 90 * SECOND; !is_balanced(consumers, count); usleep(100000))
        if (now() > deadline)
            fail("the groups have not shared the partitions after 90 seconds");
}

static void send_record(int producer, int partition, struct stamp stamp) {
    memcpy(value, &stamp, sizeof(stamp));
    if (rd_kafka_produce(outputs[producer], partition, RD_KAFKA_MSG_F_COPY, value, size, nullptr, 0, nullptr))
        fail("cannot produce: %s", rd_kafka_err2str(rd_kafka_last_error()));
    sent++;
}

// Waits until the groups have read everything, so that no round inherits a backlog.
static void drain() {
    for (long deadline = now() + 90 * SECOND; arrivals() < sent * group_count && now() < deadline; usleep(10000))
        for (int index = 0; index < producer_count; index++)
            rd_kafka_poll(producers[index], 0);
    if (arrivals() != sent * group_count)
        fail("%d groups have read %ld records, but %ld were sent", group_count, arrivals(), sent);
}

// Sends the records from `first` until before `end` of a round, each when it is due. Each record goes to a random producer and
// partition, as records with keys do.
static void send_at_rate(long started, long rate, long first, long end, int is_measured) {
    for (long index = first; index < end; index++) {
        long due = started + index * SECOND / rate, early = due - now();
        if (early > 0)
            usleep((early > SLEEP_NANOS_MIN ? early : SLEEP_NANOS_MIN) / 1000 + 1);
        send_record(random() % producer_count, random() % (partitions / topic_count), (struct stamp){due, is_measured});
    }
}

// A lead-in of a tenth of the round has no latencies. The achieved rate counts the records that arrive while the measured records
// are sent.
static void time_round(long rate, long measured) {
    double seconds_before = broker_seconds();
    long lead_in = measured / 10, started = now();
    latency_count = 0;
    send_at_rate(started, rate, 0, lead_in, 0);
    struct usage before = usage();
    long arrived_before = arrivals();
    send_at_rate(started, rate, lead_in, lead_in + measured, 1);
    print_work(before, rate_since(before, arrivals() - arrived_before) / group_count, measured);
    drain();
    double seconds = broker_seconds() - seconds_before;
    print_latencies();
    printf(" %ld %.6f\n", lead_in + measured, seconds);
}

static void count_round(long rate, long records) {
    if (!open_counters())
        return;
    struct counts before = read_counters();
    send_at_rate(now(), rate, 0, records, 0);
    drain();
    struct counts after = read_counters();
    close_counters();
    double each[EVENT_COUNT];
    for (enum event event = 0; event < EVENT_COUNT; event++)
        each[event] = (double)(after.of[event] - before.of[event]) / records;
    printf("%.1f %.1f %.2f\n", each[SYSTEM_CALLS], each[CONTEXT_SWITCHES], each[FSYNCS] + each[FDATASYNCS]);
}

int main(int count, char **args) {
    char command[8];
    long rate, millis;
    if (count < 2)
        fail("usage: production NAME=VALUE...");
    prepare(args + 1);
    topic_count = (int)number("topics"), producer_count = (int)number("producers"), group_count = (int)number("groups");
    if (size < sizeof(struct stamp) || topic_count < 1 || partitions % topic_count || producer_count < topic_count)
        fail("expected records of at least %zu bytes, topics of equal size, and a producer for each", sizeof(struct stamp));
    setvbuf(stdout, nullptr, _IOLBF, 0);
    create_topics();
    start_groups();
    start_producers();
    // Open every connection, and write to every log.
    for (int producer = 0; producer < producer_count; producer++)
        for (int partition = 0; partition < partitions / topic_count; partition++)
            send_record(producer, partition, (struct stamp){0, 0});
    drain();
    puts("ready");
    while (scanf("%7s %ld %ld", command, &rate, &millis) == 3) {
        long records = rate * millis < 1000 ? 1 : rate * millis / 1000;
        if (!strcmp(command, "count"))
            count_round(rate, records);
        else
            time_round(rate, records);
    }
    // The brokers are discarded, so the clients need no orderly end.
    _exit(0);
}
