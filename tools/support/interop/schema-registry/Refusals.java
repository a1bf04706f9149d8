// Java's producers, with the arguments and records that refusals.py describes.

import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Refusals {
    private static final Set<Integer> INVALID = Set.of(2, 10, 21);

    private static String brokers;
    private static String topic;

    public static void main(String[] args) throws InterruptedException {
        brokers = args[0];
        topic = args[1];
        try (var batching = producer("linger.ms", "10000")) {
            send(batching, 0);
            send(batching, 1, 2, 3);
            send(batching, 4);
        }
        // Here, further batches are in flight behind the invalid batch.
        try (var single = producer("batch.size", "0")) {
            send(single, IntStream.range(5, 20).toArray());
        }
        try (var transactional = producer("transactional.id", topic)) {
            transactional.initTransactions();
            transact(transactional, 20, 21);
            transact(transactional, 22);
        }
    }

    private static KafkaProducer<String, byte[]> producer(String setting, String value) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", brokers, "enable.idempotence", true));
        settings.put(setting, value);
        return new KafkaProducer<>(settings, new StringSerializer(), new ByteArraySerializer());
    }

    private static void send(KafkaProducer<String, byte[]> producer, int... numbers) throws InterruptedException {
        Map<Integer, Future<RecordMetadata>> results = new LinkedHashMap<>();
        for (int number : numbers) {
            var record = record(number);
            // Even with `batch.size=0`, a batch has room for a second record of a few bytes.
            record.headers().add("padding", new byte[200]);
            results.put(number, producer.send(record));
        }
        producer.flush();
        for (var result : results.entrySet()) {
            String outcome = "stored";
            try {
                result.getValue().get();
            } catch (ExecutionException error) {
                outcome = error.getCause().getClass().getSimpleName();
            }
            System.out.println(result.getKey() + " " + outcome);
        }
    }

    private static ProducerRecord<String, byte[]> record(int number) {
        if (INVALID.contains(number)) {
            return new ProducerRecord<>(topic, "plain".getBytes(StandardCharsets.UTF_8));
        }
        return new ProducerRecord<>(topic, Integer.toString(number), new byte[] {0, 0, 0, 0, 1, 2});
    }

    private static void transact(KafkaProducer<String, byte[]> producer, int... numbers) throws InterruptedException {
        producer.beginTransaction();
        for (int number : numbers) {
            send(producer, number);
        }
        try {
            producer.commitTransaction();
            System.out.println("committed");
        } catch (KafkaException error) {
            producer.abortTransaction();
            System.out.println("aborted");
        }
    }
}
