import java.io.*;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ExecutionException;
import java.util.function.Predicate;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.PolicyViolationException;

/**
 * All applications of `make migrate`, in one JVM. The arguments are the addresses of Kafka and of Thalweg, a folder, and the number of
 * Kafka's brokers. It reads one order on each line, and replies with "ok" and perhaps a summary, or with the failure.
 */
public class Applications {
    private static final TopicPartition FIRST_ACCOUNTS = new TopicPartition("accounts", 0);

    private static Cluster kafka, thalweg;
    private static Path folder;
    private static short brokers;
    private static final Services services = new Services();
    private static KafkaProducer<String, String> openTransaction;
    /** A position in the middle of `accounts`, with Kafka's leader epoch. */
    private static OffsetAndMetadata position;

    public static void main(String[] arguments) throws Exception {
        kafka = new Cluster(arguments[0]);
        thalweg = new Cluster(arguments[1]);
        folder = Path.of(arguments[2]);
        brokers = Short.parseShort(arguments[3]);
        Cluster.until("Kafka starts", () -> kafka.admin.describeCluster().nodes().get().size() == brokers);
        var orders = new BufferedReader(new InputStreamReader(System.in));
        for (String order; (order = orders.readLine()) != null; ) {
            try {
                System.out.println(("ok " + obey(order)).trim());
            } catch (Exception failure) {
                failure.printStackTrace();
                System.out.println(failure.toString().replace('\n', ' '));
            }
        }
        System.exit(0);
    }

    private static String obey(String order) throws Exception {
        switch (order) {
            case "secure" -> History.secure(kafka, Files.readString(folder.resolve("migrate.password")).trim());
            case "fill" -> openTransaction = History.fill(kafka, brokers);
            case "fill-share-group" ->
                Cluster.await(() -> kafka.admin.alterShareGroupOffsets("jobs", Map.of(History.FIRST_ORDERS, 55L)).all().get());
            case "start-at-kafka" -> startAtKafka();
            case "await-mirrors" -> awaitMirrors();
            case "pause", "resume" -> services.isPaused = order.equals("pause");
            case "compare" -> { return compare(Set.of()); }
            case "compare-the-rest" -> { return compareTheRest(); }
            case "end-transaction" -> openTransaction.commitTransaction();
            case "await-groups" -> awaitGroups();
            case "stop-billing" -> services.stop("billing");
            case "start-billing" -> startBilling();
            case "stop-orders" -> services.stop("orders");
            case "start-orders" -> services.startProducer(thalweg, "orders");
            case "stop-streams" -> stopStreams();
            case "start-streams" -> startStreams();
            case "stop-clicks" -> services.stop("clicks");
            case "start-clicks" -> startClicks();
            case "await-replicas" -> awaitInSync(ids -> ids.size() == brokers);
            case "await-cut-off" -> awaitInSync(ids -> !ids.contains(2));
            case "prepare-way-back" -> prepareWayBack();
            case "check-way-back" -> { return checkWayBack(); }
            case "check" -> { return check(); }
            case "check-share-group" -> { return checkShareGroup(); }
            case "export" -> export();
            default -> throw new IllegalArgumentException("no such order");
        }
        return "";
    }

    private static void startAtKafka() throws Exception {
        var middle = kafka.read("accounts", "read_uncommitted").get(5);
        position = new OffsetAndMetadata(middle.offset() + 1, Optional.of(middle.leaderEpoch().orElseThrow()), "");
        services.startProducer(kafka, "orders");
        services.startProducer(kafka, "clicks");
        services.startBilling(kafka, "earliest");
        services.startStreams(kafka, folder.resolve("streams"));
        Cluster.until("Streams counts", () -> !kafka.read("counts", "read_committed").isEmpty() && !services.billed.isEmpty());
    }

    /** Returns when the copier has followed a running producer. */
    private static void awaitMirrors() throws Exception {
        Cluster.until("the copier begins", () -> !thalweg.read("clicks", "read_uncommitted").isEmpty());
        awaitMore("clicks");
    }

    /** The copier holds the offsets of groups back while a transaction is open in the source. */
    private static void awaitGroups() throws Exception {
        Cluster.until("the offsets of groups are copied",
            () -> !thalweg.admin.listConsumerGroupOffsets("audit").partitionsToOffsetAndMetadata().get().isEmpty());
    }

    /** Compares the topics that are still mirrors. Their producers must pause. */
    private static String compare(Set<String> promoted) throws Exception {
        var topics = new TreeSet<>(kafka.admin.listTopics().names().get());
        topics.removeAll(promoted);
        int records = 0;
        for (String topic : topics) {
            records += Cluster.await(() -> compare(topic, "read_committed"));
            // Each side removes aborted records and replaced values at its own time.
            if (!isCompacted(topic)) Cluster.await(() -> compare(topic, "read_uncommitted"));
            for (var which : List.of(OffsetSpec.earliest(), OffsetSpec.latest())) {
                Cluster.until("equal ends of " + topic, () -> kafka.offsets(topic, which).equals(thalweg.offsets(topic, which)));
            }
        }
        checkSeek();
        return "Kafka's consumer reads the same " + records + " records of " + topics.size() + " topics on both sides";
    }

    private static boolean isCompacted(String topic) {
        return List.of("accounts", "ledger").contains(topic) || topic.endsWith("-changelog");
    }

    private static int compare(String topic, String isolation) {
        var originals = describe(kafka.read(topic, isolation), isCompacted(topic));
        requireEqual(originals, describe(thalweg.read(topic, isolation), isCompacted(topic)), topic + " with " + isolation);
        return originals.size();
    }

    /** The group continues on the mirror, which still refuses producers. */
    private static void startBilling() throws Exception {
        int billed = services.billed.size();
        services.startBilling(thalweg, "none");
        Cluster.until("billing reads the mirror", () -> services.billed.size() > billed);
        try (var producer = thalweg.producer()) {
            producer.send(History.record("orders", 0, "early", "early")).get();
            throw new IllegalStateException("the mirror has accepted a record");
        } catch (ExecutionException refusal) {
            if (!(refusal.getCause() instanceof PolicyViolationException)) throw refusal;
        }
    }

    private static String compareTheRest() throws Exception {
        services.isPaused = true;
        String summary = compare(Set.of("orders"));
        services.isPaused = false;
        return summary;
    }

    /** Leaves input that Streams has not read. */
    private static void stopStreams() throws Exception {
        services.stop("streams");
        awaitMore("clicks");
    }

    /** Streams reads the mirror of a topic whose producer still writes to Kafka. */
    private static void startStreams() throws Exception {
        int counted = thalweg.read("counts", "read_committed").size();
        services.startStreams(thalweg, folder.resolve("streams"));
        Cluster.until("Streams counts at Thalweg", () -> thalweg.read("counts", "read_committed").size() > counted);
    }

    /** Each attempt has a new client, which asks the first broker. That broker is never cut off. */
    private static void awaitInSync(Predicate<List<Integer>> holds) throws Exception {
        Cluster.until("the in-sync replicas change", () -> {
            try (var consumer = kafka.consumer("bootstrap.servers", kafka.address.split(",")[0])) {
                var partitions = consumer.listTopics().values().stream().flatMap(List::stream);
                return partitions.allMatch(it -> holds.test(Arrays.stream(it.inSyncReplicas()).map(Node::id).toList()));
            }
        });
    }

    /** Moves the group `billing` back into the records of Thalweg, behind an aborted and a committed transaction. */
    private static void prepareWayBack() throws Exception {
        try (var producer = thalweg.producer("transactional.id", "way-back")) {
            producer.initTransactions();
            for (String value : List.of("aborted", "read", "unread")) {
                producer.beginTransaction();
                long offset = producer.send(History.record("orders", 0, "back", value)).get().offset();
                if (value.equals("aborted")) producer.abortTransaction(); else producer.commitTransaction();
                var position = Map.of(History.FIRST_ORDERS, new OffsetAndMetadata(offset));
                thalweg.admin.alterConsumerGroupOffsets("billing", position).all().get();
            }
        }
    }

    private static String checkWayBack() throws Exception {
        int records = 0;
        for (String topic : List.of("orders", "clicks", "counts")) {
            var expected = withoutOffsets(thalweg.read(topic, "read_committed"));
            requireEqual(expected, withoutOffsets(kafka.read(topic, "read_committed")), topic + " after the way back");
            records += expected.size();
        }
        var positions = kafka.admin.listConsumerGroupOffsets("billing").partitionsToOffsetAndMetadata().get();
        var unread = kafka.read("orders", "read_committed").stream()
            .filter(it -> it.offset() >= positions.get(new TopicPartition("orders", it.partition())).offset());
        requireEqual(List.of("unread"), unread.map(ConsumerRecord::value).toList(), "the records that billing has left");
        return "Kafka has each of " + records + " records once, and billing continues at its record";
    }

    private static List<String> withoutOffsets(List<ConsumerRecord<String, String>> records) {
        return records.stream().map(it -> describe(it).replaceFirst("/[0-9]+", "")).toList();
    }

    private static void startClicks() throws Exception {
        services.startProducer(thalweg, "clicks");
        try (var producer = thalweg.producer()) {
            History.appendAccounts(producer, "promoted");
        }
    }

    private static void awaitMore(String topic) throws Exception {
        var values = services.written.get(topic);
        int count = values.size() + 10;
        Cluster.until("the producer of " + topic + " goes on", () -> values.size() >= count);
    }

    private static String check() throws Exception {
        for (String topic : List.of("orders", "clicks")) {
            awaitMore(topic);
            services.stop(topic);
            var values = thalweg.read(topic, "read_committed").stream().map(ConsumerRecord::value);
            requireEqual(sorted(services.written.get(topic)), sorted(values.filter(it -> it.startsWith("live")).toList()), topic);
        }
        var orders = sorted(describe(thalweg.read("orders", "read_committed"), false));
        Cluster.until("billing catches up", () -> services.billed.size() >= orders.size());
        services.stop("billing");
        requireEqual(orders, sorted(services.billed), "the records of billing");
        var audited = thalweg.admin.listConsumerGroupOffsets("audit").partitionsToOffsetAndMetadata().get();
        Cluster.require(audited.equals(Map.of(History.FIRST_ORDERS, History.AUDITED)), "audit has " + audited);
        checkSeek();
        return "billing has read " + orders.size() + " records once; " + checkCounts();
    }

    /** The counts of each key must be 1, 2, 3 and so on. */
    private static String checkCounts() throws Exception {
        int clicks = services.written.get("clicks").size();
        Cluster.until("Streams catches up", () -> thalweg.read("counts", "read_committed").size() >= clicks);
        services.stop("streams");
        var counts = thalweg.read("counts", "read_committed");
        var expected = new HashMap<String, Integer>();
        for (var count : counts) {
            int next = expected.merge(count.key(), 1, Integer::sum);
            Cluster.require(count.value().equals(String.valueOf(next)), "expected the count " + next + " in " + describe(count));
        }
        for (int digit = 0; digit < 10; digit++) {
            Cluster.require(expected.get(String.valueOf(digit)) == (clicks + 9 - digit) / 10, clicks + " clicks gave " + expected);
        }
        int before = kafka.read("counts", "read_committed").size();
        return "Streams has counted " + before + " clicks at Kafka and " + (clicks - before) + " here, each once";
    }

    private static String checkShareGroup() throws Exception {
        var listed = thalweg.admin.listShareGroupOffsets(Map.of("jobs", new ListShareGroupOffsetsSpec()));
        var start = listed.partitionsToOffsetInfo("jobs").get().get(History.FIRST_ORDERS);
        Cluster.require(start != null && start.startOffset() == 55, "the share group starts at " + start);
        return "the share group keeps its start offset";
    }

    /** A consumer that has stored an epoch of Kafka must neither wait nor go back. */
    private static void checkSeek() throws Exception {
        var expected = offsetsBehindPosition();
        try (var consumer = thalweg.consumer()) {
            consumer.assign(List.of(FIRST_ACCOUNTS));
            consumer.seek(FIRST_ACCOUNTS, position);
            var offsets = new ArrayList<String>();
            for (long deadline = System.nanoTime() + Cluster.PATIENCE.toNanos(); offsets.size() < expected.size(); ) {
                Cluster.require(System.nanoTime() < deadline, "a seek to " + position + " waits");
                consumer.poll(Duration.ofMillis(100)).forEach(it -> offsets.add(String.valueOf(it.offset())));
            }
            requireEqual(expected, offsets, "the offsets after a seek to " + position);
        }
    }

    private static List<String> offsetsBehindPosition() {
        var records = thalweg.read("accounts", "read_uncommitted").stream();
        return records.filter(it -> it.partition() == 0 && it.offset() >= position.offset()).map(it -> "" + it.offset()).toList();
    }

    /** Writes the files with which readers.sh judges other clients. */
    private static void export() throws Exception {
        var records = thalweg.read("accounts", "read_uncommitted");
        var first = records.stream().filter(it -> it.partition() == 0).map(ConsumerRecord::offset).toList();
        int last = first.size() - 1;
        Cluster.require(first.get(last) - first.get(last - 1) == 2, "accounts has no seal before its last record: " + first);
        Cluster.require(first.get(last - 1) - first.get(0) >= last, "accounts has no gap: " + first);
        var lines = records.stream().map(it ->
            String.join("\t", "" + it.partition(), it.key(), Objects.toString(it.value(), "NULL"), Cluster.headers(it)));
        Files.write(folder.resolve("accounts.txt"), lines.toList());
        Files.write(folder.resolve("offsets.txt"), offsetsBehindPosition());
        Files.writeString(folder.resolve("position.txt"), position.offset() + " " + position.leaderEpoch().orElseThrow() + "\n");
    }

    static String describe(ConsumerRecord<String, String> it) {
        String value = it.value() == null || it.value().length() < 100 ? it.value() : "hash " + it.value().hashCode();
        return "%d/%d %s %d %s=%s %s".formatted(
            it.partition(), it.offset(), it.timestampType(), it.timestamp(), it.key(), value, Cluster.headers(it));
    }

    private static List<String> describe(List<ConsumerRecord<String, String>> records, boolean onlyLastOfKey) {
        var lines = new TreeMap<String, String>();
        for (var it : records) lines.put(onlyLastOfKey ? it.key() : "%3d %9d".formatted(it.partition(), it.offset()), describe(it));
        Cluster.require(onlyLastOfKey || lines.size() == records.size(), "an offset was read twice");
        return List.copyOf(lines.values());
    }

    private static List<String> sorted(List<String> lines) {
        return lines.stream().sorted().toList();
    }

    private static void requireEqual(List<String> expected, List<String> found, String subject) {
        int index = Arrays.mismatch(expected.toArray(), found.toArray());
        if (index < 0) return;
        throw new IllegalStateException("%s: expected %s, found %s".formatted(subject,
            index < expected.size() ? expected.get(index) : "the end", index < found.size() ? found.get(index) : "the end"));
    }
}
