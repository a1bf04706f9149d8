// A Flink job with the exactly-once sink for Kafka, in a cluster inside this process:
//
//   java FlinkCopy <brokers> <input topic> <output topic> <folder for checkpoints>
//
// After a kill it continues from the newest checkpoint, and the sink commits that checkpoint's transactions again.

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Map;
import java.util.Optional;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.typeinfo.TypeInformation;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.reader.deserializer.KafkaRecordDeserializationSchema;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.Collector;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;

public class FlinkCopy {
    public static void main(String[] args) throws Exception {
        String output = args[2];
        Path checkpoints = Files.createDirectories(Path.of(args[3]));
        Configuration settings = Configuration.fromMap(Map.of(
            "execution.checkpointing.interval", "500 ms",
            "execution.checkpointing.dir", checkpoints.toUri().toString(),
            "execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION",
            "parallelism.default", "2",
            "rest.bind-address", "127.0.0.1"));
        newestCheckpoint(checkpoints).ifPresent(folder -> settings.setString("execution.state-recovery.path", folder.toUri().toString()));

        var source = KafkaSource.<Tuple2<byte[], byte[]>>builder()
            .setBootstrapServers(args[0])
            .setTopics(args[1])
            .setDeserializer(new KeyAndValue())
            .build();
        var sink = KafkaSink.<Tuple2<byte[], byte[]>>builder()
            .setBootstrapServers(args[0])
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("flink")
            .setRecordSerializer((record, context, timestamp) -> new ProducerRecord<>(output, record.f0, record.f1))
            .build();
        var environment = StreamExecutionEnvironment.getExecutionEnvironment(settings);
        environment.fromSource(source, WatermarkStrategy.noWatermarks(), "input").uid("input").sinkTo(sink).uid("output");
        environment.execute();
    }

    /** A complete checkpoint is a folder `chk-NUMBER` with the file `_metadata`. The numbers rise across restarts. */
    private static Optional<Path> newestCheckpoint(Path checkpoints) throws IOException {
        try (var files = Files.walk(checkpoints)) {
            return files.filter(file -> file.endsWith("_metadata"))
                .map(Path::getParent)
                .max(Comparator.comparingLong(folder -> Long.parseLong(folder.getFileName().toString().substring("chk-".length()))));
        }
    }

    private static final class KeyAndValue implements KafkaRecordDeserializationSchema<Tuple2<byte[], byte[]>> {
        private static final long serialVersionUID = 1;

        @Override
        public void deserialize(ConsumerRecord<byte[], byte[]> record, Collector<Tuple2<byte[], byte[]>> collector) {
            collector.collect(Tuple2.of(record.key(), record.value()));
        }

        @Override
        public TypeInformation<Tuple2<byte[], byte[]>> getProducedType() {
            return Types.TUPLE(Types.PRIMITIVE_ARRAY(Types.BYTE), Types.PRIMITIVE_ARRAY(Types.BYTE));
        }
    }
}
