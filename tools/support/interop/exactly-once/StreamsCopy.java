// Kafka Streams with `exactly_once_v2`:
//
//   java StreamsCopy <brokers> <input topic> <output topic> <folder for state>
//
// The value of a copy is the number of earlier records with its key, from a state store. So the copies are right only if the
// store, which is restored from its changelog topic after a kill, has also counted each record exactly once.

import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;

public class StreamsCopy {
    public static void main(String[] args) {
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(args[1], Consumed.with(Serdes.String(), Serdes.String()))
            .groupByKey()
            .count()
            .toStream()
            .mapValues(count -> String.valueOf(count - 1))
            .to(args[2], Produced.with(Serdes.String(), Serdes.String()));

        Properties settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        settings.put("application.id", "streams");
        settings.put("state.dir", args[3]);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("commit.interval.ms", "500");
        // A cache would combine the updates of a key.
        settings.put("statestore.cache.max.bytes", "0");
        // A static member replaces its killed predecessor at once.
        settings.put("group.instance.id", "streams");
        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        // An error that Streams cannot handle by itself must fail the run.
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
    }
}
