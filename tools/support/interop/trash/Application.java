import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** An application of trial.py with Kafka's own clients: Application BROKERS TOPIC SWITCHES */
public class Application {
    private static final Duration POLL = Duration.ofMillis(500);
    private static final int PARTITIONS = 2;
    private static final int KEYS = 8;
    private static String brokers;
    private static String topic;
    private static Path switches;

    public static void main(String[] arguments) {
        brokers = arguments[0];
        topic = arguments[1];
        switches = Path.of(arguments[2]);
        whileConsuming("classic", () -> readWithOffsets("classic", "classic"));
        whileConsuming("consumer", () -> readWithOffsets("consumer", "consumer"));
        whileConsuming("assigned", () -> readWithOffsets("assigned", "classic"));
        whileConsuming("share", Application::share);
        produce();
    }

    private static void produce() {
        Map<String, Object> settings = Map.of("bootstrap.servers", brokers);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int number = 0; ; number++) {
                String value = ProcessHandle.current().pid() + "-" + number;
                try {
                    producer.send(new ProducerRecord<>(topic, "key-" + number % KEYS, value), (stored, error) ->
                            report("producer", error == null ? "acknowledged " + value : "error " + error));
                } catch (KafkaException error) {
                    report("producer", "error " + error);
                }
                pause();
            }
        }
    }

    private static void readWithOffsets(String role, String protocol) {
        Map<String, Object> settings = Map.of("bootstrap.servers", brokers, "group.id", topic + "-" + role,
                "group.protocol", protocol, "enable.auto.commit", false);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            if (role.equals("assigned")) {
                consumer.assign(IntStream.range(0, PARTITIONS).mapToObj(it -> new TopicPartition(topic, it)).toList());
            } else {
                consumer.subscribe(List.of(topic));
            }
            read(role, () -> consumer.poll(POLL), consumer::commitSync);
        }
    }

    private static void share() {
        Map<String, Object> settings = Map.of("bootstrap.servers", brokers, "group.id", topic + "-share");
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            read("share", () -> consumer.poll(POLL), () -> consumer.commitSync().values().forEach(result -> {
                if (result.isPresent()) throw result.get();
            }));
        }
    }

    private static void read(String role, Supplier<ConsumerRecords<String, String>> poll, Runnable commit) {
        while (Files.exists(switches.resolve(role))) {
            try {
                var records = poll.get();
                if (records.isEmpty()) continue;
                records.forEach(record -> report(role, "read " + record.value()));
                commit.run();
                report(role, "committed");
            } catch (RuntimeException error) {
                report(role, "error " + error);
                pause();
            }
        }
    }

    private static void whileConsuming(String role, Runnable consumer) {
        new Thread(() -> {
            while (true) {
                if (Files.exists(switches.resolve(role))) {
                    consumer.run();
                    report(role, "stopped");
                }
                pause();
            }
        }).start();
    }

    private static void report(String role, String event) {
        System.out.print(role + " " + event.replace('\n', ' ') + "\n");
    }

    private static void pause() {
        try {
            Thread.sleep(250);
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }
}
