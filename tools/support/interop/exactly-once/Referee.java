// Feeds numbered records to an application, and checks its copies as a `read_committed` reader:
//
//   java Referee <brokers> <input topic> <output topic>
//
// Each key has the values 0, 1, 2 and so on. The referee ends with 1 as soon as a copy is repeated, missing or out of order.
// It answers each line of its standard input with one line:
//
//   progress   waits until the copy of a record that is sent after this command has arrived, for each key
//   finish     stops feeding, waits for all copies, and prints "<records> <aborted records>"

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Referee {
    private static final int KEYS = 12;
    private static final Duration PATIENCE = Duration.ofMinutes(3);

    private final String brokers;
    private final String input;
    private final String output;
    /** How many records each key has been given. */
    private final AtomicLong sent = new AtomicLong();
    /** By key: how many copies have arrived. */
    private final AtomicLongArray arrived = new AtomicLongArray(KEYS);
    private volatile boolean feeds = true;

    private Referee(String[] args) {
        brokers = args[0];
        input = args[1];
        output = args[2];
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error.toString()));
        Referee referee = new Referee(args);
        Thread feeder = new Thread(referee::feed);
        feeder.start();
        new Thread(referee::check).start();
        var commands = new BufferedReader(new InputStreamReader(System.in));
        while ("progress".equals(commands.readLine())) {
            referee.await(referee.sent.get() + 2);
            System.out.println(referee.sent.get() * KEYS);
        }
        referee.feeds = false;
        feeder.join();
        referee.await(referee.sent.get());
        long records = referee.sent.get() * KEYS;
        System.out.println(records + " " + (referee.countUncommitted() - records));
        Runtime.getRuntime().halt(0);
    }

    private void feed() {
        Map<String, Object> settings = Map.of("bootstrap.servers", brokers);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            while (feeds) {
                for (int key = 0; key < KEYS; key++) {
                    producer.send(new ProducerRecord<>(input, "" + key, "" + sent.get()), (stored, error) -> {
                        if (error != null) {
                            fail("an input record was not stored: " + error);
                        }
                    });
                }
                sent.incrementAndGet();
                pause();
            }
        }
    }

    private void check() {
        try (var consumer = reader("read_committed")) {
            while (true) {
                for (var copy : consumer.poll(Duration.ofSeconds(1))) {
                    int key = Integer.parseInt(copy.key());
                    if (Long.parseLong(copy.value()) != arrived.get(key)) {
                        fail("key %d has the value %s instead of %d, at offset %d of %s-%d".formatted(
                            key, copy.value(), arrived.get(key), copy.offset(), output, copy.partition()));
                    }
                    arrived.incrementAndGet(key);
                }
            }
        }
    }

    private void await(long copies) {
        long started = System.nanoTime();
        while (IntStream.range(0, KEYS).anyMatch(key -> arrived.get(key) < copies)) {
            if (System.nanoTime() - started > PATIENCE.toNanos()) {
                fail("after %d s, the keys have %s copies instead of %d".formatted(PATIENCE.toSeconds(), arrived, copies));
            }
            pause();
        }
    }

    /** Counts the aborted records, too. They show that kills have interrupted transactions. */
    private long countUncommitted() {
        try (var consumer = reader("read_uncommitted")) {
            long records = 0;
            var ends = consumer.endOffsets(consumer.assignment());
            while (ends.keySet().stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
                records += consumer.poll(Duration.ofMillis(100)).count();
            }
            return records;
        }
    }

    private KafkaConsumer<String, String> reader(String isolation) {
        Map<String, Object> settings = Map.of("bootstrap.servers", brokers, "isolation.level", isolation, "auto.offset.reset", "none");
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        List<TopicPartition> partitions =
            consumer.partitionsFor(output).stream().map(found -> new TopicPartition(output, found.partition())).toList();
        consumer.assign(partitions);
        partitions.forEach(partition -> consumer.seek(partition, 0));
        return consumer;
    }

    private static void pause() {
        LockSupport.parkNanos(Duration.ofMillis(50).toNanos());
    }

    private static void fail(String problem) {
        System.err.println("FAILED: " + problem);
        Runtime.getRuntime().halt(1);
    }
}
