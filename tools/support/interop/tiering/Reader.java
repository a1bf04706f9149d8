import java.time.Duration;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A reader of tiering.sh: Reader BROKERS TOPIC. Ends when each partition has given the value "end". */
public class Reader {
    public static void main(String[] arguments) {
        Map<String, Object> settings =
                Map.of("bootstrap.servers", arguments[0], "isolation.level", "read_committed", "auto.offset.reset", "none");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            var partitions = consumer.partitionsFor(arguments[1]).stream().map(it -> new TopicPartition(it.topic(), it.partition())).toList();
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            for (int ended = 0; ended < partitions.size(); ) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.print(record.partition() + " " + record.offset() + " " + record.value() + "\n");
                    ended += record.value().equals("end") ? 1 : 0;
                }
            }
        }
    }
}
