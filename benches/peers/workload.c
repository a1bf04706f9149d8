// One workload for a broker that speaks Kafka's protocol, with librdkafka, as a single line of figures of the measured part:
//
//   workload produce|produce-full|consume|fill|fresh|old|ack|read|rate|transact|queue <settings, as name=value>
//
// clients.sh describes the line. The topic is created before and deleted after, with a replica on each broker. Each workload
// first warms up the client and its connections.
//
// `produce-full` sends only full batches, whose size therefore does not depend on the number of partitions.
//
// `consume` times the second pass of one reader. `fresh` times the first pass of several groups. `fill` and `old` are the halves
// of `fresh`; they keep the topic, so that its records can age between them.

#include <stdatomic.h>

#include "client.h"

constexpr int POLLED_MAX = 10'000;

static const char *topic_name;
static long warm_up_nanos, measured_nanos;
// The number of consecutive records that go to the same partition.
static long run_length = 1;

static rd_kafka_t *batching_producer() {
    return client(RD_KAFKA_PRODUCER, "acks", "all", "batch.size", setting("batch"), "batch.num.messages", "1000000",
                  "linger.ms", "5", "message.max.bytes", "8388608", "queue.buffering.max.messages", "1000000",
                  "queue.buffering.max.kbytes", "65536", nullptr);
}

// Each run of records is one batch, and no batch leaves before it is full.
static rd_kafka_t *full_batch_producer() {
    char records[24];
    run_length = number("batch") / size;
    snprintf(records, sizeof(records), "%ld", run_length);
    return client(RD_KAFKA_PRODUCER, "acks", "all", "batch.num.messages", records, "linger.ms", "10000",
                  "queue.buffering.max.messages", "1000000", "queue.buffering.max.kbytes", "65536", nullptr);
}

// Five requests in flight, as in Kafka's own client. Without a limit each record becomes a request, and Kafka, which serves
// one request of a connection at a time, would be measured by the queue in its socket.
static rd_kafka_t *eager_producer() {
    return client(RD_KAFKA_PRODUCER, "acks", "all", "linger.ms", "0", "max.in.flight", "5",
                  "queue.buffering.max.messages", "1000000", nullptr);
}

// The client pauses for only 10 ms when its queue is full, instead of a second.
static rd_kafka_t *consumer(const char *group_id, const char *fetch_wait_ms) {
    return client(RD_KAFKA_CONSUMER, "group.id", group_id, "enable.auto.commit", "false", "fetch.message.max.bytes", "4194304",
                  "fetch.max.bytes", "67108864", "receive.message.max.bytes", "100000000", "queued.min.messages", "1000000",
                  "fetch.queue.backoff.ms", "10", "fetch.wait.max.ms", fetch_wait_ms, nullptr);
}

// produce <due>: waits while the client's queue is full.
static void produce(rd_kafka_t *producer, int partition, long due) {
    rd_kafka_resp_err_t error;
    while ((error = rd_kafka_producev(producer, RD_KAFKA_V_TOPIC(topic_name), RD_KAFKA_V_PARTITION(partition),
                                      RD_KAFKA_V_VALUE(value, size), RD_KAFKA_V_OPAQUE((void *)due), RD_KAFKA_V_END))) {
        if (error != RD_KAFKA_RESP_ERR__QUEUE_FULL)
            fail("cannot produce: %s", rd_kafka_err2str(error));
        rd_kafka_poll(producer, 10);
    }
}

static void flush(rd_kafka_t *producer) {
    if (rd_kafka_flush(producer, 60000))
        fail("records not acknowledged within a minute");
}

// Spreads the records evenly. A topic object spares the lookup of the topic's name for each record.
// Stops after `records` or at the deadline, and returns the number of records that were sent.
static long send_all(rd_kafka_t *producer, long records, long deadline) {
    rd_kafka_topic_t *topic = rd_kafka_topic_new(producer, topic_name, nullptr);
    long sent = 0;
    for (; sent < records && (sent % 1000 || now() < deadline); sent++) {
        while (rd_kafka_produce(topic, sent / run_length % partitions, 0, value, size, nullptr, 0, nullptr)) {
            if (rd_kafka_last_error() != RD_KAFKA_RESP_ERR__QUEUE_FULL)
                fail("cannot produce: %s", rd_kafka_err2str(rd_kafka_last_error()));
            rd_kafka_poll(producer, 10);
        }
        if (sent % 1000 == 0)
            rd_kafka_poll(producer, 0);
    }
    flush(producer);
    rd_kafka_topic_destroy(topic);
    return sent;
}

static void assign(rd_kafka_t *consumer, int count, int64_t offset) {
    rd_kafka_topic_partition_list_t *all = rd_kafka_topic_partition_list_new(count);
    for (int partition = 0; partition < count; partition++)
        rd_kafka_topic_partition_list_add(all, topic_name, partition)->offset = offset;
    rd_kafka_resp_err_t error = rd_kafka_assign(consumer, all);
    if (error)
        fail("cannot assign: %s", rd_kafka_err2str(error));
    rd_kafka_topic_partition_list_destroy(all);
}

static void read_all(rd_kafka_t *consumer, long records) {
    rd_kafka_message_t *polled[POLLED_MAX];
    long read = 0;
    assign(consumer, partitions, RD_KAFKA_OFFSET_BEGINNING);
    rd_kafka_queue_t *queue = rd_kafka_queue_get_consumer(consumer);
    while (read < records) {
        // The call waits until it has as many records as it was asked for.
        long wanted = records - read < POLLED_MAX ? records - read : POLLED_MAX;
        ssize_t count = rd_kafka_consume_batch_queue(queue, 10000, polled, wanted);
        if (count <= 0)
            fail("nothing to read after %ld of %ld records", read, records);
        for (ssize_t at = 0; at < count; at++) {
            if (polled[at]->err)
                fail("cannot read: %s", rd_kafka_message_errstr(polled[at]));
            if (polled[at]->len != size)
                fail("record of %zu bytes instead of %zu", polled[at]->len, size);
            rd_kafka_message_destroy(polled[at]);
        }
        read += count;
    }
    rd_kafka_queue_destroy(queue);
}

static void run_produce(rd_kafka_t *producer) {
    long records = number("records");
    send_all(producer, records / 4, now() + warm_up_nanos);
    struct usage before = usage();
    long sent = send_all(producer, records, now() + measured_nanos);
    print_work(before, rate_since(before, sent), sent);
    rd_kafka_destroy(producer);
}

static void run_fill() {
    rd_kafka_t *producer = batching_producer();
    send_all(producer, number("records"), LONG_MAX);
    rd_kafka_destroy(producer);
}

static void run_consume() {
    long records = number("records");
    run_fill();
    // The second pass begins only when the last fetch of the first pass has ended.
    rd_kafka_t *reader = consumer(topic_name, "10");
    read_all(reader, records);
    struct usage before = usage();
    read_all(reader, records);
    print_work(before, rate_since(before, records), records);
    rd_kafka_destroy(reader);
}

static void *read_as_group(void *reader) {
    read_all(reader, number("records"));
    return nullptr;
}

// All groups read the whole topic at the same time, and each delivery counts as a record. A group is one consumer that assigns
// the partitions to itself. It connects beforehand, but reads no record: the broker would remember the verification.
static void run_first_pass() {
    long groups = number("groups"), deliveries = groups * number("records");
    rd_kafka_t *readers[groups];
    pthread_t threads[groups];
    for (long index = 0; index < groups; index++) {
        char group_id[32];
        snprintf(group_id, sizeof(group_id), "readers-%ld", index);
        readers[index] = consumer(group_id, "10");
        await_leaders(readers[index], topic_name, partitions);
    }
    struct usage before = usage();
    for (long index = 0; index < groups; index++)
        if (pthread_create(&threads[index], nullptr, read_as_group, readers[index]))
            fail("cannot start group %ld", index);
    for (long index = 0; index < groups; index++)
        pthread_join(threads[index], nullptr);
    print_work(before, rate_since(before, deliveries), deliveries);
    for (long index = 0; index < groups; index++)
        rd_kafka_destroy(readers[index]);
}

static void run_fresh() {
    run_fill();
    run_first_pass();
}

// Sends the next record when the one before is acknowledged, or, if `reads`, when it was read.
static void run_one_at_a_time(int reads) {
    rd_kafka_t *producer = eager_producer(), *reader = consumer(topic_name, "500");
    assign(reader, 1, RD_KAFKA_OFFSET_BEGINNING);
    struct usage before = {0};
    long started = now(), sent;
    int is_connected = 0;
    while ((sent = now()) - started < warm_up_nanos + measured_nanos && latency_count < LATENCIES_MAX) {
        if (!before.started && sent - started > warm_up_nanos)
            before = usage();
        long seen = delivered;
        produce(producer, 0, 0);
        if (reads) {
            rd_kafka_message_t *record = rd_kafka_consumer_poll(reader, 10000);
            if (!record || record->err)
                fail("cannot read: %s", record ? rd_kafka_message_errstr(record) : "no record within ten seconds");
            rd_kafka_message_destroy(record);
            rd_kafka_poll(producer, 0);
        } else {
            while (delivered == seen)
                rd_kafka_poll(producer, 10000);
        }
        if (before.started)
            latencies[latency_count++] = now() - sent;
        // The first record waits for the connections; the warm-up begins after it.
        if (!is_connected)
            started = now();
        is_connected = 1;
    }
    print_work(before, rate_since(before, latency_count), latency_count);
    print_latencies();
    flush(producer);
    rd_kafka_destroy(producer);
    rd_kafka_destroy(reader);
}

static void require(rd_kafka_error_t *error) {
    if (error)
        fail("transaction: %s", rd_kafka_error_string(error));
}

static void transact(rd_kafka_t *producer, long records) {
    require(rd_kafka_begin_transaction(producer));
    for (long sent = 0; sent < records; sent++)
        produce(producer, sent % partitions, 0);
    require(rd_kafka_commit_transaction(producer, 60000));
}

// Begins the next transaction when the commit of the previous transaction is acknowledged.
static void run_transactions() {
    long records = number("records"), began;
    rd_kafka_t *producer = client(RD_KAFKA_PRODUCER, "transactional.id", topic_name, nullptr);
    require(rd_kafka_init_transactions(producer, 60000));
    // The first transaction waits for the connections; the warm-up begins after it.
    transact(producer, records);
    for (long started = now(); now() - started < warm_up_nanos;)
        transact(producer, records);
    struct usage before = usage();
    while ((began = now()) - before.started < measured_nanos) {
        transact(producer, records);
        latencies[latency_count++] = now() - began;
    }
    print_work(before, rate_since(before, latency_count), latency_count);
    print_latencies();
    rd_kafka_destroy(producer);
}

static volatile int polling = 1;

static void *poll_deliveries(void *producer) {
    while (polling)
        rd_kafka_poll(producer, 10);
    return nullptr;
}

// Latency counts from the moment at which a record was due, whenever it was sent. The achieved rate counts the
// acknowledgements that arrive while the measured records are sent: it is below the offered rate if a backlog grows.
static void run_at_rate() {
    double nanos_each = 1e9 / number("rate");
    long warm = warm_up_nanos / nanos_each, all = warm + (long)(measured_nanos / nanos_each);
    rd_kafka_t *producer = eager_producer();
    pthread_t poller;
    struct usage before = {0};
    // Connects, and creates the queue of each partition.
    for (int partition = 0; partition < partitions; partition++)
        produce(producer, partition, 0);
    flush(producer);
    pthread_create(&poller, nullptr, poll_deliveries, producer);
    long started = now(), delivered_before = 0;
    for (long place = 0; place < all; place++) {
        if (place == warm) {
            before = usage();
            delivered_before = __atomic_load_n(&delivered, __ATOMIC_ACQUIRE);
        }
        long due = started + (long)(place * nanos_each);
        struct timespec until = {due / 1000000000L, due % 1000000000L};
        if (due > now())
            clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, nullptr);
        produce(producer, place % partitions, place >= warm ? due : 0);
    }
    double achieved = rate_since(before, __atomic_load_n(&delivered, __ATOMIC_ACQUIRE) - delivered_before);
    while (__atomic_load_n(&delivered, __ATOMIC_ACQUIRE) < all + partitions) {
        if (now() - started > 3 * (warm_up_nanos + measured_nanos) + 60000000000L)
            fail("records not acknowledged within a minute");
        usleep(1000);
    }
    polling = 0;
    pthread_join(poller, nullptr);
    print_work(before, achieved, all - warm);
    print_latencies();
    rd_kafka_destroy(producer);
}

// The state that the workers of a queue share. `received` counts first deliveries, and `joined` the workers that have had one.
static struct {
    char name[32];
    atomic_long received, joined;
    atomic_bool is_paused, is_stopped;
} group;

static void start_group_at_earliest(rd_kafka_t *admin, rd_kafka_queue_t *queue) {
    size_t count;
    rd_kafka_ConfigResource_t *resource = rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_GROUP, group.name);
    if (rd_kafka_ConfigResource_add_incremental_config(resource, "share.auto.offset.reset", RD_KAFKA_ALTER_CONFIG_OP_TYPE_SET,
                                                       "earliest"))
        fail("cannot choose the start of the queue");
    rd_kafka_IncrementalAlterConfigs(admin, &resource, 1, nullptr, queue);
    rd_kafka_event_t *event = rd_kafka_queue_poll(queue, 60000);
    if (!event || rd_kafka_event_error(event))
        fail("group: %s", event ? rd_kafka_event_error_string(event) : "no response within a minute");
    const rd_kafka_ConfigResource_t **results =
        rd_kafka_IncrementalAlterConfigs_result_resources(rd_kafka_event_IncrementalAlterConfigs_result(event), &count);
    if (count != 1 || rd_kafka_ConfigResource_error(results[0]))
        fail("group: %s", count == 1 ? rd_kafka_ConfigResource_error_string(results[0]) : "not in the response");
    rd_kafka_event_destroy(event);
    rd_kafka_ConfigResource_destroy(resource);
}

static rd_kafka_share_t *share_consumer() {
    char error[512];
    const char *pairs[] = {"group.id", group.name, "max.poll.records", setting("fetch"), "log_level", "3", nullptr};
    rd_kafka_share_t *consumer = rd_kafka_share_consumer_new(configure(pairs), error, sizeof(error));
    if (!consumer)
        fail("%s", error);
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(topics, topic_name, RD_KAFKA_PARTITION_UA);
    if (rd_kafka_share_subscribe(consumer, topics))
        fail("cannot subscribe");
    rd_kafka_topic_partition_list_destroy(topics);
    return consumer;
}

// Each poll accepts the records of the previous poll.
static void *work(void *consumer) {
    for (int has_joined = 0; !group.is_stopped;) {
        rd_kafka_messages_t *records = nullptr;
        long first_deliveries = 0;
        while (group.is_paused)
            usleep(5000);
        rd_kafka_error_t *error = rd_kafka_share_poll(consumer, 100, &records);
        if (error)
            fail("cannot receive: %s", rd_kafka_error_string(error));
        for (size_t index = 0; index < rd_kafka_messages_count(records); index++) {
            rd_kafka_message_t *record = rd_kafka_messages_get(records, index);
            if (record->err || record->len != size)
                fail("record of %zu bytes instead of %zu: %s", record->len, size, rd_kafka_err2str(record->err));
            first_deliveries += rd_kafka_message_delivery_count(record) == 1;
        }
        rd_kafka_messages_destroy(records);
        group.received += first_deliveries;
        if (first_deliveries && !has_joined)
            group.joined += has_joined = 1;
    }
    rd_kafka_share_destroy(consumer);
    return nullptr;
}

// Waits until the workers have received so many records, but not beyond the deadline.
static void await_received(long records, long deadline) {
    while (group.received < records && now() < deadline)
        usleep(1000);
}

// Kafka assigns partitions only with a later heartbeat. So the warm-up lasts until every worker has received a record.
static void warm_up_workers(rd_kafka_t *producer, long workers) {
    for (long sent = 0, started = now(), deadline = started + 60000000000L;
         group.joined < workers || now() - started < warm_up_nanos;) {
        sent += send_all(producer, workers * number("fetch"), LONG_MAX);
        await_received(sent, deadline);
        if (now() > deadline)
            fail("after a minute, %ld of %ld workers have received %ld of %ld records", group.joined, workers, group.received, sent);
    }
}

// Share consumers work off a backlog. A batch has at most the records of one fetch, because Kafka acquires whole batches.
static void run_queue(rd_kafka_t *admin, rd_kafka_queue_t *queue) {
    long workers = number("workers");
    pthread_t threads[workers];
    rd_kafka_t *producer = client(RD_KAFKA_PRODUCER, "acks", "all", "batch.num.messages", setting("fetch"), nullptr);
    snprintf(group.name, sizeof(group.name), "workers-%ld", now());
    start_group_at_earliest(admin, queue);
    for (long index = 0; index < workers; index++)
        if (pthread_create(&threads[index], nullptr, work, share_consumer()))
            fail("cannot start worker %ld", index);
    warm_up_workers(producer, workers);
    group.is_paused = 1;
    long expected = group.received;
    expected += send_all(producer, number("records"), LONG_MAX);

    struct usage before = usage();
    long received_before = group.received;
    group.is_paused = 0;
    await_received(expected, now() + measured_nanos);
    long received = group.received - received_before;
    if (!received)
        fail("the workers have received no record of the backlog");
    print_work(before, rate_since(before, received), received);

    group.is_stopped = 1;
    for (long index = 0; index < workers; index++)
        pthread_join(threads[index], nullptr);
    rd_kafka_destroy(producer);
}

static void delete_topic(rd_kafka_t *admin, rd_kafka_queue_t *queue) {
    rd_kafka_DeleteTopic_t *topic = rd_kafka_DeleteTopic_new(topic_name);
    rd_kafka_DeleteTopics(admin, &topic, 1, nullptr, queue);
    await_topic(queue);
    rd_kafka_DeleteTopic_destroy(topic);
}

int main(int count, char **args) {
    if (count < 2)
        fail("usage: workload produce|produce-full|consume|fill|fresh|old|ack|read|rate|transact|queue NAME=VALUE...");
    prepare(args + 2);
    topic_name = setting("topic");
    measured_nanos = number("millis") * 1000000L;
    warm_up_nanos = measured_nanos / 4;

    rd_kafka_t *admin = client(RD_KAFKA_PRODUCER, "allow.auto.create.topics", "false", nullptr);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(admin);
    int fills = !strcmp(args[1], "fill");
    int reads_old = !strcmp(args[1], "old");
    if (!reads_old)
        create_topic(admin, queue, topic_name, partitions);
    await_leaders(admin, topic_name, partitions);
    if (!strcmp(args[1], "produce"))
        run_produce(batching_producer());
    else if (!strcmp(args[1], "produce-full"))
        run_produce(full_batch_producer());
    else if (!strcmp(args[1], "consume"))
        run_consume();
    else if (fills)
        run_fill();
    else if (!strcmp(args[1], "fresh"))
        run_fresh();
    else if (reads_old)
        run_first_pass();
    else if (!strcmp(args[1], "ack"))
        run_one_at_a_time(0);
    else if (!strcmp(args[1], "read"))
        run_one_at_a_time(1);
    else if (!strcmp(args[1], "rate"))
        run_at_rate();
    else if (!strcmp(args[1], "transact"))
        run_transactions();
    else if (!strcmp(args[1], "queue"))
        run_queue(admin, queue);
    else
        fail("unknown workload: %s", args[1]);
    putchar('\n');
    if (!fills && !reads_old)
        delete_topic(admin, queue);
    rd_kafka_queue_destroy(queue);
    rd_kafka_destroy(admin);
    return 0;
}
