import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** Kafka's own clients for one side of the migration. */
final class Cluster {
    final String address;
    final Admin admin;

    Cluster(String address) {
        this.address = address;
        admin = Admin.create(settings("default.api.timeout.ms", 300_000));
    }

    /** The address, and pairs of names and values. */
    Map<String, Object> settings(Object... pairs) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", address, "enable.metrics.push", false));
        for (int index = 0; index < pairs.length; index += 2) settings.put((String) pairs[index], pairs[index + 1]);
        return settings;
    }

    KafkaProducer<String, String> producer(Object... pairs) {
        return new KafkaProducer<>(settings(pairs), new StringSerializer(), new StringSerializer());
    }

    KafkaConsumer<String, String> consumer(Object... pairs) {
        var settings = settings(pairs);
        settings.putIfAbsent("auto.offset.reset", "none");
        settings.put("fetch.max.wait.ms", 50);
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    /** Reads a topic from its start to its present end. The records are sorted by partition and offset. */
    List<ConsumerRecord<String, String>> read(String topic, String isolation) {
        try (var consumer = consumer("isolation.level", isolation, "allow.auto.create.topics", false)) {
            var partitions = consumer.partitionsFor(topic).stream().map(it -> new TopicPartition(topic, it.partition())).toList();
            require(!partitions.isEmpty(), address + " has no topic " + topic);
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            var ends = consumer.endOffsets(partitions);
            var records = new ArrayList<ConsumerRecord<String, String>>();
            long deadline = System.nanoTime() + PATIENCE.toNanos();
            while (partitions.stream().anyMatch(it -> consumer.position(it) < ends.get(it))) {
                require(System.nanoTime() < deadline, "a reader of " + topic + " at " + address + " is held back");
                consumer.poll(Duration.ofMillis(50)).forEach(records::add);
            }
            records.sort(Comparator.comparing(ConsumerRecord::partition));
            return records;
        }
    }

    /** The start or the end of each partition of a topic. */
    Map<TopicPartition, Long> offsets(String topic, OffsetSpec which) throws Exception {
        var partitions = admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions();
        var asked = partitions.stream().collect(Collectors.toMap(it -> new TopicPartition(topic, it.partition()), it -> which));
        var listed = admin.listOffsets(asked).all().get();
        return listed.entrySet().stream().collect(Collectors.toMap(Map.Entry::getKey, it -> it.getValue().offset()));
    }

    static String headers(ConsumerRecord<String, String> record) {
        return Arrays.stream(record.headers().toArray())
            .map(it -> it.key() + "=" + new String(it.value(), StandardCharsets.UTF_8))
            .collect(Collectors.joining(","));
    }

    static final Duration PATIENCE = Duration.ofMinutes(3);

    static void require(boolean condition, String failure) {
        if (!condition) throw new IllegalStateException(failure);
    }

    /** Repeats a check until it returns without an exception. */
    static <T> T await(Callable<T> check) throws Exception {
        for (long deadline = System.nanoTime() + PATIENCE.toNanos(); ; Thread.sleep(300)) {
            try {
                return check.call();
            } catch (Exception failure) {
                if (System.nanoTime() > deadline) throw failure;
            }
        }
    }

    static void until(String expected, Callable<Boolean> condition) throws Exception {
        await(() -> {
            require(condition.call(), "expected: " + expected);
            return null;
        });
    }
}
