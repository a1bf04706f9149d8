// One workload for Kafka, with its own Java client, as a single line of figures of the measured part alone:
//
//   java -cp <classes and Kafka's jars> Workload produce|consume|ack|read|rate|transact <settings, as name=value>
//
// clients.sh describes the line. The topic is made before and deleted after. This JVM is new in each round, so every
// workload first runs a warm-up that is longer than the measured part. Not Kafka's own perf tests: they make random bytes
// for each record, which costs more than sending it, and tell latencies in whole milliseconds.

import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class Workload {
    private static final String TOPIC = "bench";

    private final Map<String, String> given = new HashMap<>();
    private final int partitions;
    private final byte[] value;
    private final long warmUpNanos;
    private final long measuredNanos;

    private Workload(String[] args) {
        for (String arg : Arrays.asList(args).subList(1, args.length)) {
            given.put(arg.split("=", 2)[0], arg.split("=", 2)[1]);
        }
        partitions = (int) number("partitions");
        value = new byte[(int) number("size")];
        new java.util.Random(7).nextBytes(value);
        measuredNanos = number("millis") * 1_000_000;
        warmUpNanos = 2 * measuredNanos;
    }

    public static void main(String[] args) throws Exception {
        Workload workload = new Workload(args);
        try (Admin admin = Admin.create(workload.settings())) {
            admin.createTopics(List.of(workload.topic())).all().get();
            try {
                switch (args[0]) {
                    case "produce" -> workload.produce();
                    case "consume" -> workload.consume();
                    case "ack", "read" -> workload.oneAtATime(args[0].equals("read"));
                    case "rate" -> workload.atRate();
                    case "transact" -> workload.transactions();
                    default -> throw new IllegalArgumentException(args[0]);
                }
            } finally {
                admin.deleteTopics(List.of(TOPIC)).all().get();
            }
        }
    }

    /** With a replica on each broker, and two of them needed for an answer if there are more. */
    private NewTopic topic() {
        Map<String, String> settings = new HashMap<>();
        // Thalweg flushes before each answer unless it is told not to. Kafka's default is the second value.
        settings.put("flush.messages", given.get("flushed").equals("yes") ? "1" : String.valueOf(Long.MAX_VALUE));
        int replicas = brokers().length;
        settings.put("min.insync.replicas", String.valueOf(Math.min(replicas, 2)));
        return new NewTopic(TOPIC, partitions, (short) replicas).configs(settings);
    }

    private void produce() throws Exception {
        long records = number("records");
        try (var producer = producer(batches())) {
            send(producer, records / 2, warmUpNanos);
            Spent spent = new Spent();
            long sent = send(producer, records, measuredNanos);
            System.out.println(spent.figures(spent.rate(sent), sent));
        }
    }

    private void consume() throws Exception {
        long records = number("records");
        // The second pass begins only when the last fetch of the first pass has ended.
        try (var producer = producer(batches()); var consumer = consumer("10")) {
            send(producer, records, Long.MAX_VALUE);
            var all = IntStream.range(0, partitions).mapToObj(at -> new TopicPartition(TOPIC, at)).toList();
            consumer.assign(all);
            read(consumer, all, records);
            Spent spent = new Spent();
            read(consumer, all, records);
            System.out.println(spent.figures(spent.rate(records), records));
        }
    }

    private void oneAtATime(boolean reads) throws Exception {
        long[] nanos = new long[10_000_000];
        int count = 0;
        try (var producer = producer(Map.of("linger.ms", "0")); var consumer = consumer("500")) {
            TopicPartition partition = new TopicPartition(TOPIC, 0);
            consumer.assign(List.of(partition));
            consumer.seekToBeginning(List.of(partition));
            Spent spent = null;
            long started = System.nanoTime();
            long sent;
            while ((sent = System.nanoTime()) - started < warmUpNanos + measuredNanos && count < nanos.length) {
                if (spent == null && sent - started > warmUpNanos) {
                    spent = new Spent();
                }
                var answer = producer.send(new ProducerRecord<>(TOPIC, 0, null, value));
                if (reads) {
                    while (consumer.poll(Duration.ofSeconds(5)).isEmpty()) {
                        // Nothing yet.
                    }
                } else {
                    answer.get();
                }
                if (spent != null) {
                    nanos[count++] = System.nanoTime() - sent;
                }
            }
            System.out.println(spent.figures(spent.rate(count), count) + " " + percentiles(nanos, count));
        }
    }

    /**
     * Latency counts from the moment at which a record was due, whenever it was sent. The achieved rate counts the
     * acknowledgements that arrive while the measured records are sent: it is below the offered rate if a backlog grows.
     */
    private void atRate() throws Exception {
        double nanosEach = 1e9 / number("rate");
        int warm = (int) (warmUpNanos / nanosEach), all = warm + (int) (measuredNanos / nanosEach);
        long[] nanos = new long[all];
        AtomicInteger count = new AtomicInteger(), delivered = new AtomicInteger();
        // Batches may grow to 1 MB, as with the other clients; the default would limit the rate. With many partitions they
        // are smaller, because this client allocates each batch at its full size.
        String batchBytes = String.valueOf(Math.max(16_384, 1_000_000 / partitions));
        try (var producer = producer(Map.of("linger.ms", "0", "batch.size", batchBytes))) {
            Spent spent = null;
            long started = System.nanoTime();
            for (int place = 0; place < all; place++) {
                if (place == warm) {
                    spent = new Spent();
                    delivered.set(0);
                }
                long due = started + (long) (place * nanosEach), early;
                while ((early = due - System.nanoTime()) > 0) {
                    LockSupport.parkNanos(early);
                }
                boolean measured = place >= warm;
                producer.send(new ProducerRecord<>(TOPIC, place % partitions, null, value), (answer, error) -> {
                    stopOn(error);
                    delivered.incrementAndGet();
                    if (measured) {
                        nanos[count.getAndIncrement()] = System.nanoTime() - due;
                    }
                });
            }
            double achieved = spent.rate(delivered.get());
            producer.flush();
            System.out.println(spent.figures(achieved, all - warm) + " " + percentiles(nanos, count.get()));
        }
    }

    /** Begins the next transaction when the commit of the previous transaction is acknowledged. */
    private void transactions() {
        long[] nanos = new long[1_000_000];
        int count = 0;
        try (var producer = producer(Map.of("transactional.id", TOPIC))) {
            producer.initTransactions();
            for (long started = System.nanoTime(); System.nanoTime() - started < warmUpNanos;) {
                transact(producer);
            }
            Spent spent = new Spent();
            for (long began; (began = System.nanoTime()) - spent.started < measuredNanos && count < nanos.length;) {
                transact(producer);
                nanos[count++] = System.nanoTime() - began;
            }
            System.out.println(spent.figures(spent.rate(count), count) + " " + percentiles(nanos, count));
        }
    }

    private void transact(KafkaProducer<byte[], byte[]> producer) {
        long records = number("records");
        producer.beginTransaction();
        for (int sent = 0; sent < records; sent++) {
            producer.send(new ProducerRecord<>(TOPIC, sent % partitions, null, value));
        }
        // Otherwise the client's sender can, in rare cases, send the commit before the records.
        producer.flush();
        producer.commitTransaction();
    }

    /** Stops after the records or after the time, and returns the number of records that were sent. */
    private long send(KafkaProducer<byte[], byte[]> producer, long records, long nanos) {
        long started = System.nanoTime(), sent = 0;
        for (; sent < records && (sent % 1000 != 0 || System.nanoTime() - started < nanos); sent++) {
            producer.send(new ProducerRecord<>(TOPIC, value), (answer, error) -> stopOn(error));
        }
        producer.flush();
        return sent;
    }

    private static void read(KafkaConsumer<byte[], byte[]> consumer, List<TopicPartition> all, long records) {
        consumer.seekToBeginning(all);
        long read = 0, bytes = 0;
        while (read < records) {
            for (var record : consumer.poll(Duration.ofSeconds(5))) {
                read++;
                bytes += record.value().length;
            }
        }
        if (bytes == 0) {
            throw new IllegalStateException("no bytes in " + read + " records");
        }
    }

    private static void stopOn(Exception error) {
        if (error != null) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    private Properties settings() {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", given.get("address"));
        return settings;
    }

    private Map<String, String> batches() {
        if (given.get("batch").equals("default")) {
            return Map.of();
        }
        return Map.of("batch.size", given.get("batch"), "linger.ms", "5", "buffer.memory", "67108864", "max.request.size", "8388608");
    }

    private KafkaProducer<byte[], byte[]> producer(Map<String, String> more) {
        Properties settings = settings();
        settings.put("acks", "all");
        settings.putAll(more);
        return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    }

    private KafkaConsumer<byte[], byte[]> consumer(String fetchWaitMillis) {
        Properties settings = settings();
        settings.put("fetch.max.wait.ms", fetchWaitMillis);
        settings.putAll(Map.of("fetch.min.bytes", "1", "max.partition.fetch.bytes", "4194304",
            "fetch.max.bytes", "67108864", "receive.buffer.bytes", "2097152", "max.poll.records", "10000"));
        return new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    /** The brokers' processes: a topic has a replica on each. */
    private String[] brokers() {
        return given.get("pids").split(" ");
    }

    private long number(String name) {
        return Long.parseLong(given.get(name));
    }

    private static String percentiles(long[] nanos, int count) {
        long[] sorted = Arrays.copyOf(nanos, count);
        Arrays.sort(sorted);
        return "%.1f %.1f %.1f".formatted(at(sorted, 0.5), at(sorted, 0.99), at(sorted, 0.999));
    }

    private static double at(long[] sorted, double part) {
        return sorted[Math.min(sorted.length - 1, (int) (sorted.length * part))] / 1000.0;
    }

    /** Time and CPU time since it was made. */
    private final class Spent {
        private final long started = System.nanoTime();
        private final double broker = brokerSeconds();
        private final double client = clientSeconds();

        private double rate(long records) {
            return records * 1e9 / (System.nanoTime() - started);
        }

        private String figures(double rate, long records) {
            return "%.1f %d %.2f %.2f".formatted(rate, records, brokerSeconds() - broker, clientSeconds() - client);
        }

        private double brokerSeconds() throws RuntimeException {
            try {
                long ticks = 0;
                for (String pid : brokers()) {
                    String stat = Files.readString(Path.of("/proc/" + pid + "/stat"));
                    String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
                    ticks += Long.parseLong(fields[11]) + Long.parseLong(fields[12]);
                }
                return ticks / 100.0;
            } catch (java.io.IOException error) {
                throw new java.io.UncheckedIOException(error);
            }
        }

        private static double clientSeconds() {
            var system = (com.sun.management.OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
            return system.getProcessCpuTime() / 1e9;
        }
    }
}
