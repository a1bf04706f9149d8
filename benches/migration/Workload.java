import java.io.File;
import java.nio.ByteBuffer;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * The clients of migration.sh: Workload KAFKA THALWEG STEP ARGUMENTS.
 *
 * <pre>
 * fill TOPIC PARTITIONS MIB    creates a topic in Kafka, and writes so many MiB of values
 * copy LOG COMMAND...          runs a copier until `backlog` is copied; prints MB/s, CPU ms for a GB, and peak MiB
 * follow SECONDS ROUNDS        writes 10 MB/s to `live`; prints for each round p50 and p99 in ms at Thalweg, then at Kafka
 * </pre>
 */
public class Workload {
    private static final int VALUE_BYTES = 1024, PARTITIONS = 12, RECORDS_PER_SECOND = 10_000_000 / VALUE_BYTES, WARM_UP_SECONDS = 12;
    private static final long PATIENCE_NANOS = TimeUnit.MINUTES.toNanos(10);

    private static String kafka, thalweg;

    public static void main(String[] arguments) {
        kafka = arguments[0];
        thalweg = arguments[1];
        try {
            switch (arguments[2]) {
                case "fill" -> fill(arguments[3], Integer.parseInt(arguments[4]), Integer.parseInt(arguments[5]));
                case "copy" -> copy(new File(arguments[3]), List.of(arguments).subList(4, arguments.length));
                case "follow" -> follow(Integer.parseInt(arguments[3]), Integer.parseInt(arguments[4]));
                default -> throw new IllegalArgumentException("no step " + arguments[2]);
            }
            System.exit(0);
        } catch (Exception failure) {
            failure.printStackTrace();
            System.exit(1);
        }
    }

    /** Text that lz4 compresses to about a third, as it does with JSON. */
    private static byte[][] values() {
        var random = new Random(1);
        var values = new byte[4096][];
        for (int index = 0; index < values.length; index++) {
            var text = new StringBuilder();
            while (text.length() < VALUE_BYTES) {
                text.append("{\"customer\":").append(random.nextInt(1_000_000)).append(",\"status\":\"delivered\",\"total\":");
                text.append(random.nextInt(10_000)).append("},");
            }
            values[index] = Arrays.copyOf(text.toString().getBytes(), VALUE_BYTES);
        }
        return values;
    }

    private static Admin admin(String address) {
        return Admin.create(Map.of("bootstrap.servers", address, "default.api.timeout.ms", 300_000, "retry.backoff.ms", 10,
            "retry.backoff.max.ms", 10));
    }

    private static KafkaProducer<byte[], byte[]> create(String topic, int partitions, int lingerMs) throws Exception {
        try (var admin = admin(kafka)) {
            while (admin.describeCluster().nodes().get().isEmpty()) Thread.sleep(100);
            admin.createTopics(List.of(new NewTopic(topic, partitions, (short) 1))).all().get();
            awaitEnd(admin, topic, partitions);
        }
        Map<String, Object> settings = Map.of("bootstrap.servers", kafka, "compression.type", "lz4", "linger.ms", lingerMs,
            "batch.size", partitions > PARTITIONS ? 16_384 : 131_072);
        return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    }

    private static void fill(String topic, int partitions, int mib) throws Exception {
        var values = values();
        try (var producer = create(topic, partitions, 100)) {
            for (int number = 0; number < ((long) mib << 20) / VALUE_BYTES; number++) {
                producer.send(new ProducerRecord<>(topic, number % partitions, null, values[number % values.length]), Workload::check);
            }
        }
    }

    private static void check(RecordMetadata written, Exception failure) {
        if (failure == null) return;
        failure.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    private static List<TopicPartition> partitions(String topic, int count) {
        return IntStream.range(0, count).mapToObj(it -> new TopicPartition(topic, it)).toList();
    }

    /** The sum of the ends, or -1 while the topic is missing. */
    private static long end(Admin admin, String topic, int partitions) throws Exception {
        if (!admin.listTopics().names().get().contains(topic)) return -1;
        var asked = partitions(topic, partitions).stream().collect(Collectors.toMap(it -> it, it -> OffsetSpec.latest()));
        return admin.listOffsets(asked).all().get().values().stream().mapToLong(it -> it.offset()).sum();
    }

    private static long awaitEnd(Admin admin, String topic, int partitions) throws Exception {
        for (long began = System.nanoTime(); System.nanoTime() - began < PATIENCE_NANOS; Thread.sleep(100)) {
            long end = end(admin, topic, partitions);
            if (end >= 0) return end;
        }
        throw new TimeoutException("there is no topic " + topic);
    }

    private record Sample(long records, long nanos, Duration cpu) {}

    private static void copy(File log, List<String> command) throws Exception {
        Admin source = admin(kafka), target = admin(thalweg);
        long total = awaitEnd(source, "backlog", PARTITIONS), began = System.nanoTime();
        end(target, "backlog", PARTITIONS);
        var copier = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(log).start();
        try {
            Sample first = null, last = null;
            for (; last == null || last.records < total; Thread.sleep(20)) {
                if (!copier.isAlive() || System.nanoTime() - began > PATIENCE_NANOS) throw new IllegalStateException("no full copy");
                last = new Sample(end(target, "backlog", PARTITIONS), System.nanoTime(), copier.info().totalCpuDuration().orElseThrow());
                if (first == null && last.records > 0) first = last;
            }
            if (first == last) throw new IllegalStateException("the backlog is too small to be measured; raise MIB");
            double bytes = (double) (last.records - first.records) * VALUE_BYTES;
            var status = Files.readAllLines(Path.of("/proc/" + copier.pid() + "/status")).stream();
            long peakKib = Long.parseLong(status.filter(it -> it.startsWith("VmHWM")).findAny().orElseThrow().replaceAll("\\D", ""));
            System.out.printf("%.1f %.1f %d%n",
                bytes * 1e3 / (last.nanos - first.nanos), last.cpu.minus(first.cpu).toMillis() * 1e9 / bytes, peakKib / 1024);
        } finally {
            copier.destroyForcibly().waitFor();
        }
    }

    private static void follow(int seconds, int rounds) throws Exception {
        var values = values();
        var producer = create("live", PARTITIONS, 5);
        awaitEnd(admin(thalweg), "live", PARTITIONS);
        int count = (WARM_UP_SECONDS + rounds * seconds) * RECORDS_PER_SECOND;
        var threads = Executors.newCachedThreadPool();
        var readers = Stream.of(thalweg, kafka).map(address -> threads.submit(() -> delays(address, count))).toList();
        long began = System.nanoTime();
        for (int number = 0; number < count; number++) {
            // The delay counts from the scheduled time, so that a stall of the producer is not hidden.
            long due = began + number * 1_000_000_000L / RECORDS_PER_SECOND;
            if (due > System.nanoTime()) LockSupport.parkNanos(1_000_000);
            byte[] key = ByteBuffer.allocate(12).putInt(number).putLong(Math.min(due, System.nanoTime())).array();
            producer.send(new ProducerRecord<>("live", number % PARTITIONS, key, values[number % values.length]), Workload::check);
        }
        for (int round = 0; round < rounds; round++) {
            var line = new StringJoiner(" ");
            int first = (WARM_UP_SECONDS + round * seconds) * RECORDS_PER_SECOND;
            for (var reader : readers) {
                long[] all = reader.get(PATIENCE_NANOS, TimeUnit.NANOSECONDS);
                long[] delays = Arrays.stream(all, first, first + seconds * RECORDS_PER_SECOND).sorted().toArray();
                line.add("%.1f %.1f".formatted(delays[delays.length / 2] / 1e6, delays[delays.length / 100 * 99] / 1e6));
            }
            System.out.println(line);
        }
    }

    /** The delay of each record in nanoseconds. */
    private static long[] delays(String address, int count) {
        var consumer = new KafkaConsumer<>(Map.<String, Object>of("bootstrap.servers", address, "auto.offset.reset", "earliest"),
            new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.assign(partitions("live", PARTITIONS));
        var delays = new long[count];
        for (int read = 0; read < count; ) {
            var records = consumer.poll(Duration.ofSeconds(1));
            long now = System.nanoTime();
            for (var record : records) {
                var key = ByteBuffer.wrap(record.key());
                delays[key.getInt()] = now - key.getLong();
            }
            read += records.count();
        }
        return delays;
    }
}
