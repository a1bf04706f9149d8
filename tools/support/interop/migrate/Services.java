import java.nio.file.Path;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;

/** The programs that keep running during the migration. Each is stopped at Kafka, and started again at Thalweg. */
final class Services {
    /** The values that were acknowledged, by topic. */
    final Map<String, List<String>> written = Map.of("orders", new CopyOnWriteArrayList<>(), "clicks", new CopyOnWriteArrayList<>());
    /** Each record that the group `billing` has read. */
    final List<String> billed = new CopyOnWriteArrayList<>();
    /** Whether the producers wait. */
    volatile boolean isPaused;

    private final Map<String, Callable<?>> stops = new HashMap<>();

    private interface Loop {
        void run(BooleanSupplier goesOn) throws Exception;
    }

    /** Throws the exception with which the program has ended, if any. */
    void stop(String name) throws Exception {
        stops.remove(name).call();
    }

    private void start(String name, Loop loop) {
        var goesOn = new AtomicBoolean(true);
        var task = new FutureTask<Void>(() -> {
            loop.run(goesOn::get);
            return null;
        });
        new Thread(task, name).start();
        stops.put(name, () -> {
            goesOn.set(false);
            return task.get();
        });
    }

    void startProducer(Cluster cluster, String topic) {
        start(topic, goesOn -> {
            try (var producer = cluster.producer()) {
                for (var values = written.get(topic); goesOn.getAsBoolean(); Thread.sleep(50)) {
                    if (isPaused) continue;
                    String value = "live " + values.size();
                    producer.send(History.record(topic, null, "key-" + values.size(), value)).get();
                    values.add(value);
                }
            }
        });
    }

    /** At Thalweg, the group fails without a copied offset. */
    void startBilling(Cluster cluster, String reset) {
        start("billing", goesOn -> {
            try (var consumer = cluster.consumer("group.id", "billing", "auto.offset.reset", reset,
                "isolation.level", "read_committed", "auto.commit.interval.ms", 500)) {
                consumer.subscribe(List.of("orders"));
                while (goesOn.getAsBoolean()) {
                    consumer.poll(Duration.ofMillis(200)).forEach(it -> billed.add(Applications.describe(it)));
                }
                consumer.commitSync();
            }
        });
    }

    /** Counts the clicks by the last character of their keys, and writes each new count. */
    void startStreams(Cluster cluster, Path state) {
        var builder = new StreamsBuilder();
        builder.stream("clicks", Consumed.with(Serdes.String(), Serdes.String()))
            .groupBy((key, value) -> key.substring(key.length() - 1), Grouped.with(Serdes.String(), Serdes.String()))
            .count()
            .toStream()
            .mapValues(count -> String.valueOf(count))
            .to("counts", Produced.with(Serdes.String(), Serdes.String()));
        var settings = cluster.settings("application.id", "streams", "processing.guarantee", "exactly_once_v2",
            "state.dir", state.toString(), "commit.interval.ms", 500, "repartition.purge.interval.ms", 2000,
            // A cache would combine the updates of a key.
            "statestore.cache.max.bytes", 0,
            // Streams does not leave its group, so the promotion waits for this time.
            "session.timeout.ms", 10_000, "transaction.timeout.ms", 60_000);
        var streams = new KafkaStreams(builder.build(), new StreamsConfig(settings));
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
        stops.put("streams", () -> {
            Cluster.require(streams.state().isRunningOrRebalancing(), "Kafka Streams has failed");
            streams.close();
            return null;
        });
    }
}
