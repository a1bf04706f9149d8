// A Flink job that prints a topic, in a cluster inside this process: java FlinkPrint <brokers> <topic> [committed]
//
// Flink assigns the partitions itself, and commits at each checkpoint. Checkpoints have no default interval. The job
// begins at the log start, or with `committed` at the group's offsets.

import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

public class FlinkPrint {
    public static void main(String[] args) throws Exception {
        Configuration settings = Configuration.fromMap(Map.of(
            "execution.checkpointing.interval", "60 s",
            "parallelism.default", "1",
            "rest.bind-address", "127.0.0.1"));
        var source = KafkaSource.<String>builder()
            .setBootstrapServers(args[0])
            .setTopics(args[1])
            .setGroupId(args[1])
            .setStartingOffsets(args.length > 2 ? OffsetsInitializer.committedOffsets() : OffsetsInitializer.earliest())
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        var environment = StreamExecutionEnvironment.getExecutionEnvironment(settings);
        environment.fromSource(source, WatermarkStrategy.noWatermarks(), "input").print();
        environment.execute();
    }
}
