import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Three consumers with `group.protocol=consumer` share a topic, and one of them is killed. Every record must be read once, and
 * every commit must succeed, also while partitions move.
 *
 * `commitSync` throws on error 113 (StaleCommit.java). So the broker accepts an earlier epoch for partitions that the member
 * still owns (ADR 16), and a 113 fails this test.
 *
 * Arguments: the broker.
 */
class NewConsumer {
    private static final String SOURCE = "tools/support/interop/clients/NewConsumer.java";
    private static final String TOPIC = "java-new-consumer";
    private static final int PARTITIONS = 6;
    private static final int COUNT = 600;

    /** How often each record was read. */
    private static final Map<String, Integer> read = new ConcurrentHashMap<>();

    public static void main(String[] arguments) throws Exception {
        var settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("group.id", "java-new-consumer-group");
        settings.put("group.protocol", "consumer");
        settings.put("auto.offset.reset", "earliest");
        settings.put("enable.auto.commit", "false");
        if (arguments.length > 1) {
            consume(settings);
            return;
        }
        try (var admin = Admin.create(settings)) {
            admin.createTopics(List.of(new NewTopic(TOPIC, PARTITIONS, (short) -1))).all().get(30, TimeUnit.SECONDS);
            share(settings, admin);
        }
        System.out.println(2 * COUNT + " records, 3 consumers, 1 killed");
    }

    private static void share(Properties settings, Admin admin) throws Exception {
        var members = new ArrayList<Member>();
        try {
            members.add(new Member(settings));
            until("the first consumer has no partitions", () -> members.get(0).owned > 0);
            // The others join while the first one reads and commits.
            members.add(new Member(settings));
            members.add(new Member(settings));
            produce(settings, 0);
            until("records are missing", () -> read.size() == COUNT);
            until("a consumer has no partitions", () -> members.stream().allMatch(member -> member.owned > 0));
            members.get(0).process.destroyForcibly();
            produce(settings, COUNT);
            until("records are missing after a consumer was killed", () -> read.size() == 2 * COUNT);
            for (var member : members.subList(1, 3)) member.end();
        } finally {
            members.forEach(member -> member.process.destroyForcibly());
        }
        long repeated = read.values().stream().filter(count -> count > 1).count();
        if (repeated > 0) throw new AssertionError(repeated + " records were read twice");
        var offsets = admin.listConsumerGroupOffsets(settings.getProperty("group.id")).partitionsToOffsetAndMetadata();
        long committed = offsets.get().values().stream().mapToLong(it -> it.offset()).sum();
        if (committed != 2 * COUNT) throw new AssertionError(committed + " records are committed");
    }

    /** Reads until the input ends. Prints the number of partitions, and each record after its commit. */
    private static void consume(Properties settings) throws IOException {
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(TOPIC));
            var owned = new HashSet<TopicPartition>();
            while (System.in.available() == 0) {
                var records = consumer.poll(Duration.ofMillis(100));
                if (!owned.equals(consumer.assignment())) {
                    owned = new HashSet<>(consumer.assignment());
                    System.out.println("owns " + owned.size());
                }
                if (records.isEmpty()) continue;
                consumer.commitSync();
                records.forEach(record -> System.out.println("read " + record.value()));
            }
        }
    }

    /** A consumer in a process of its own. */
    private static class Member {
        final Process process;
        final Thread reader;
        volatile int owned;

        Member(Properties settings) throws IOException {
            var java = ProcessHandle.current().info().command().orElseThrow();
            var command = List.of(java, "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
                "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", System.getProperty("java.class.path"), SOURCE,
                settings.getProperty("bootstrap.servers"), "member");
            process = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
            reader = new Thread(() -> process.inputReader().lines().forEach(this::follow));
            reader.start();
        }

        private void follow(String line) {
            var words = line.split(" ");
            if (words[0].equals("read")) read.merge(words[1], 1, Integer::sum);
            else owned = Integer.parseInt(words[1]);
        }

        void end() throws Exception {
            process.outputWriter().append('\n').flush();
            if (!process.waitFor(30, TimeUnit.SECONDS) || process.exitValue() != 0) {
                throw new AssertionError("a consumer has failed");
            }
            reader.join();
        }
    }

    private static void produce(Properties settings, int start) throws Exception {
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int number = start; number < start + COUNT; number++) {
                producer.send(new ProducerRecord<>(TOPIC, number % PARTITIONS, null, "" + number));
                // Leaves time for partitions to move in between.
                Thread.sleep(5);
            }
        }
    }

    private static void until(String what, BooleanSupplier holds) throws InterruptedException {
        long end = System.nanoTime() + 120_000_000_000L;
        while (!holds.getAsBoolean()) {
            if (System.nanoTime() > end) throw new AssertionError(what);
            Thread.sleep(50);
        }
    }
}
