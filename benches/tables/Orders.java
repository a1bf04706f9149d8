// Writes random orders in Avro, with the registry's prefix.
//
//   Orders BROKER SCHEMA_FILE SCHEMA_ID RECORDS PAUSE_MS TOPIC...
//
// The topics get equal shares of the records, one after the other.

import java.io.ByteArrayOutputStream;
import java.io.File;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.UUID;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.BinaryEncoder;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class Orders {
    static final String[] COUNTRIES = {"BR", "CN", "DE", "FR", "GB", "IN", "JP", "NG", "PL", "US"};
    static final String[] STATES = {"placed", "paid", "shipped", "returned"};

    public static void main(String[] arguments) throws Exception {
        var schema = new Schema.Parser().parse(new File(arguments[1]));
        byte[] prefix = ByteBuffer.allocate(5).put((byte) 0).putInt(Integer.parseInt(arguments[2])).array();
        long records = Long.parseLong(arguments[3]);
        long pauseMs = Long.parseLong(arguments[4]);
        var topics = List.of(arguments).subList(5, arguments.length);
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "compression.type", "lz4",
                "batch.size", 262144, "linger.ms", pauseMs == 0 ? 50 : 0);

        var random = new SplittableRandom(1);
        var writer = new GenericDatumWriter<GenericData.Record>(schema);
        var bytes = new ByteArrayOutputStream();
        BinaryEncoder encoder = EncoderFactory.get().binaryEncoder(bytes, null);
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (long id = 0; id < records; id++) {
                bytes.reset();
                bytes.write(prefix);
                writer.write(order(schema, id, random), encoder);
                encoder.flush();
                producer.send(new ProducerRecord<>(topics.get((int) (id * topics.size() / records)), bytes.toByteArray()));
                if (pauseMs > 0) {
                    Thread.sleep(pauseMs);
                }
            }
        }
    }

    static GenericData.Record order(Schema schema, long id, SplittableRandom random) {
        long customer = random.nextLong(1_000_000);
        int quantity = random.nextInt(1, 10);
        double price = random.nextInt(100, 50_000) / 100.0;
        boolean hasCoupon = random.nextInt(5) == 0;
        Object[] values = {
            id,
            1_790_000_000_000L + id * 10 + random.nextInt(1000),
            customer,
            new UUID(random.nextLong(), random.nextLong()).toString(),
            "customer-" + customer + "@example.com",
            COUNTRIES[random.nextInt(COUNTRIES.length)],
            "city-" + random.nextInt(2000),
            STATES[random.nextInt(STATES.length)],
            random.nextInt(20_000),
            quantity,
            random.nextInt(30),
            price,
            price * quantity,
            random.nextFloat(-90, 90),
            random.nextFloat(-180, 180),
            random.nextInt(10) == 0,
            random.nextInt(4) == 0,
            hasCoupon ? "SAVE" + random.nextInt(100) : null,
            random.nextBoolean() ? "https://example.com/campaigns/" + random.nextInt(500) : null,
            hasCoupon ? price / 10 : null,
        };
        var order = new GenericData.Record(schema);
        for (int index = 0; index < values.length; index++) {
            order.put(index, values[index]);
        }
        return order;
    }
}
