import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The writer of tiering.sh: Writer BROKERS TOPIC RECORD_KIB FOLDER. Prints the partition, the offset and the value of each
 * committed record. Any exception ends it, which fails the run.
 *
 * <p>In each round, two producers interleave their transactions, and one transaction in five is aborted. A round begins when
 * the file "permit" appears in the folder. After the file "enough" has appeared, each partition gets the value "end".
 */
public class Writer {
    private static final int PIECES = 2, RECORDS_PER_PIECE = 72, PATIENCE_MS = 180_000;

    private record Sent(Future<RecordMetadata> place, String value) {}

    private final KafkaProducer<String, String> producer;
    private final String topic;
    private final int partitions;
    private final List<Sent> sent = new ArrayList<>();

    private Writer(String brokers, String topic, String id) {
        Map<String, Object> settings = Map.of("bootstrap.servers", brokers, "transactional.id", id, "batch.size", 262_144, "linger.ms", 1_000,
                "max.block.ms", PATIENCE_MS, "delivery.timeout.ms", PATIENCE_MS, "transaction.timeout.ms", PATIENCE_MS);
        this.producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        this.topic = topic;
        this.partitions = producer.partitionsFor(topic).size();
        producer.initTransactions();
    }

    private void send(String value) {
        sent.add(new Sent(producer.send(new ProducerRecord<>(topic, sent.size() % partitions, null, value)), value));
    }

    private void commit() throws Exception {
        producer.commitTransaction();
        for (Sent record : sent) {
            RecordMetadata place = record.place().get();
            if (!place.hasOffset()) {
                throw new IllegalStateException("an acknowledgement has no offset");
            }
            System.out.print(place.partition() + " " + place.offset() + " " + record.value() + "\n");
        }
        sent.clear();
    }

    private void abort() {
        producer.abortTransaction();
        sent.clear();
    }

    public static void main(String[] arguments) throws Exception {
        List<Writer> writers = List.of(new Writer(arguments[0], arguments[1], "one"), new Writer(arguments[0], arguments[1], "two"));
        // Base64 makes four characters of three bytes.
        byte[] bytes = new byte[Integer.parseInt(arguments[2]) * 768];
        Path folder = Path.of(arguments[3]);
        Random random = new Random(1);
        int transactions = 0;
        while (!Files.exists(folder.resolve("enough"))) {
            if (!Files.deleteIfExists(folder.resolve("permit"))) {
                Thread.sleep(10);
                continue;
            }
            writers.forEach(writer -> writer.producer.beginTransaction());
            for (int piece = 0; piece < PIECES * writers.size(); piece++) {
                Writer writer = writers.get(piece % writers.size());
                for (int count = 0; count < RECORDS_PER_PIECE; count++) {
                    random.nextBytes(bytes);
                    writer.send(Base64.getEncoder().encodeToString(bytes));
                }
                // Without this, an abort would drop the records before they are stored.
                writer.producer.flush();
            }
            for (Writer writer : writers) {
                if (++transactions % 5 == 0) {
                    writer.abort();
                } else {
                    writer.commit();
                }
            }
        }
        Writer last = writers.get(0);
        last.producer.beginTransaction();
        for (int partition = 0; partition < last.partitions; partition++) {
            last.send("end");
        }
        last.commit();
        writers.forEach(writer -> writer.producer.close());
        if (transactions >= 5) {
            System.err.println("aborted " + transactions / 5 + " of " + transactions + " transactions");
        }
    }
}
