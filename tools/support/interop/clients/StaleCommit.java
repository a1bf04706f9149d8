import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Tests Java's consumer with commits that get error 113. To be run by stale_proxy.py.
 *
 * Arguments: the proxy, the topic.
 */
class StaleCommit {
    private static final int COUNT = 3;
    private static final int NEVER_MS = 3_600_000;

    private static String proxy;
    private static TopicPartition partition;
    private static List<String> emptyTopic;

    public static void main(String[] arguments) {
        proxy = arguments[0];
        partition = new TopicPartition(arguments[1], 0);
        emptyTopic = List.of(arguments[1] + "-empty");

        // The application gets the error, and has to commit again.
        try (var consumer = read("manual", Map.of("enable.auto.commit", false))) {
            try {
                consumer.commitSync();
                throw new AssertionError("the manual commit has succeeded");
            } catch (CommitFailedException expected) {
            }
            if (isCommitted(consumer)) throw new AssertionError("the refused commit is stored");
            consumer.commitSync();
            if (!isCommitted(consumer)) throw new AssertionError("the second manual commit is not stored");
        }

        try (var consumer = read("periodic", Map.of("auto.commit.interval.ms", 500))) {
            pollUntil(consumer, "no periodic commit is stored", () -> isCommitted(consumer));
        }

        // No later commit could make up for the one before a partition is revoked: the client has to repeat it.
        try (var consumer = read("revoked", Map.of("auto.commit.interval.ms", NEVER_MS))) {
            consumer.subscribe(emptyTopic);
            pollUntil(consumer, "the commit of a revoked partition is not stored", () -> isCommitted(consumer));
        }
    }

    /** A consumer that has read the topic, which it did not own in its first epoch. */
    private static KafkaConsumer<String, String> read(String kind, Map<String, Object> more) {
        var settings = new HashMap<>(more);
        settings.put("bootstrap.servers", proxy);
        settings.put("group.id", partition.topic() + "-" + kind);
        settings.put("group.protocol", "consumer");
        settings.put("auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(emptyTopic);
        pollUntil(consumer, "no partition is assigned", () -> !consumer.assignment().isEmpty());
        consumer.subscribe(List.of(partition.topic()));
        pollUntil(consumer, "records are missing",
            () -> consumer.assignment().contains(partition) && consumer.position(partition) == COUNT);
        return consumer;
    }

    private static void pollUntil(KafkaConsumer<?, ?> consumer, String what, BooleanSupplier holds) {
        long end = System.nanoTime() + 30_000_000_000L;
        while (!holds.getAsBoolean()) {
            if (System.nanoTime() > end) throw new AssertionError(what);
            consumer.poll(Duration.ofMillis(100));
        }
    }

    private static boolean isCommitted(KafkaConsumer<?, ?> consumer) {
        var committed = consumer.committed(Set.of(partition)).get(partition);
        return committed != null && committed.offset() == COUNT;
    }
}
