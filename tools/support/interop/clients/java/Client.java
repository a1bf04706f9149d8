import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs one step of ../steps.sh with Kafka's own client: Client java STEP BROKER TOPIC [CODEC or COUNT] */
class Client {
    private static String broker;
    private static String topic;

    public static void main(String[] arguments) throws Exception {
        broker = arguments[2];
        topic = arguments[3];
        switch (arguments[1]) {
            case "create" -> create();
            case "produce" -> produce(arguments[4]);
            case "read" -> read(Integer.parseInt(arguments[4]));
            case "member" -> member();
            case "listen" -> listen(List.of(arguments).subList(4, arguments.length));
            case "transact" -> transact();
            case "admin" -> admin();
            default -> throw new IllegalArgumentException("no step " + arguments[1]);
        }
    }

    private static void create() throws Exception {
        try (var client = Admin.create(Map.of("bootstrap.servers", broker))) {
            client.createTopics(List.of(new NewTopic(topic, 6, (short) 1))).all().get();
        }
    }

    private static void produce(String codec) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", broker, "compression.type", codec);
        var sent = new ArrayList<Future<?>>();
        try (var producer = new KafkaProducer<>(Login.with(settings), new StringSerializer(), new StringSerializer())) {
            var lines = new BufferedReader(new InputStreamReader(System.in));
            for (String line; (line = lines.readLine()) != null; ) sent.add(producer.send(parse(line)));
        }
        for (var record : sent) record.get();
    }

    private static void read(int count) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", broker);
        try (var consumer = new KafkaConsumer<>(Login.with(settings), new StringDeserializer(), new StringDeserializer())) {
            var partitions = IntStream.range(0, 6).mapToObj(it -> new TopicPartition(topic, it)).toList();
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            while (count > 0) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    show(record);
                    count--;
                }
            }
        }
    }

    private static void member() throws Exception {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", broker, "group.id", topic, "auto.offset.reset", "earliest",
            "session.timeout.ms", 10_000, "auto.commit.interval.ms", 500);
        subscribe(List.of(topic), settings);
    }

    private static void listen(List<String> words) throws Exception {
        var topics = List.of(topic.split(","));
        var settings = new HashMap<String, Object>(
            Map.of("bootstrap.servers", broker, "group.id", topics.get(0), "metadata.max.age.ms", 10_000));
        if (words.contains("uncommitted")) settings.put("enable.auto.commit", false);
        if (words.contains("consumer")) settings.put("group.protocol", "consumer");
        subscribe(topics, settings);
    }

    private static void subscribe(List<String> topics, Map<String, Object> settings) throws Exception {
        var thread = Thread.currentThread();
        try (var consumer = new KafkaConsumer<>(Login.with(settings), new StringDeserializer(), new StringDeserializer())) {
            // Ends a member as a user would, so that it leaves its group.
            Runtime.getRuntime().addShutdownHook(new Thread(() -> {
                consumer.wakeup();
                try {
                    thread.join();
                } catch (InterruptedException ignored) {
                }
            }));
            consumer.subscribe(topics);
            while (true) consumer.poll(Duration.ofSeconds(1)).forEach(Client::show);
        } catch (WakeupException ended) {
        }
    }

    private static void transact() throws Exception {
        Map<String, Object> writing = Map.of("bootstrap.servers", broker, "transactional.id", topic);
        Map<String, Object> reading = Map.of(
            "bootstrap.servers", broker, "group.id", topic, "enable.auto.commit", false, "isolation.level", "read_committed");
        var partition = new TopicPartition(topic, 0);
        try (var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions();
            int offset = 0;
            for (var value : List.of("first", "aborted", "last")) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>(topic, value)).get();
                if (++offset <= 2) {
                    producer.sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(offset)), consumer.groupMetadata());
                }
                if (value.equals("aborted")) producer.abortTransaction();
                else producer.commitTransaction();
            }
            consumer.assign(List.of(partition));
            consumer.seekToBeginning(List.of(partition));
            for (int count = 0; count < 4; ) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println(record.value());
                    count++;
                }
            }
        }
    }

    private static void admin() throws Exception {
        try (var client = Admin.create(Map.of("bootstrap.servers", broker))) {
            client.createPartitions(Map.of(topic, NewPartitions.increaseTo(8))).all().get();
            var partitions = client.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions();
            System.out.println("partitions " + partitions.size());
            var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
            var retention = new AlterConfigOp(new ConfigEntry("retention.ms", "3600000"), AlterConfigOp.OpType.SET);
            client.incrementalAlterConfigs(Map.of(resource, List.of(retention))).all().get();
            var configs = client.describeConfigs(List.of(resource)).all().get().get(resource);
            System.out.println("retention.ms " + configs.get("retention.ms").value());
            var committed = client.listConsumerGroupOffsets(topic).partitionsToOffsetAndMetadata().get().values();
            System.out.println("committed " + committed.stream().mapToLong(it -> it.offset()).sum());
            client.deleteConsumerGroups(List.of(topic)).all().get();
            System.out.println("group deleted");
            client.deleteTopics(List.of(topic)).all().get();
            System.out.println("topic deleted");
        }
    }

    /** A line as key, value and headers; ../steps.sh describes the lines. */
    private static ProducerRecord<String, String> parse(String line) {
        var fields = line.split("\t");
        var headers = Stream.of(fields[2].split(",")).map(pair -> pair.split("=")).map(pair -> {
            var value = data(pair[1]);
            return (Header) new RecordHeader(pair[0], value == null ? null : value.getBytes());
        });
        return new ProducerRecord<>(topic, null, data(fields[0]), data(fields[1]), headers.toList());
    }

    private static void show(ConsumerRecord<String, String> record) {
        var headers = Stream.of(record.headers().toArray())
            .map(it -> it.key() + "=" + (it.value() == null ? "NULL" : new String(it.value())));
        System.out.println(String.join("\t", "" + record.partition(), text(record.key()), text(record.value()),
            headers.collect(Collectors.joining(","))));
    }

    private static String data(String text) {
        return text.equals("NULL") ? null : text;
    }

    private static String text(String data) {
        return data == null ? "NULL" : data;
    }
}
