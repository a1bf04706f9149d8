// Decodes Avro for Connect, because Maven Central does not have Confluent's converter. It does less than that converter: it
// knows its one flat schema, and asks no registry.
//
// It also times the sink. After the last record it prints `measured RECORDS SECONDS CPU_SECONDS` for all but the first tenth of
// the records, so that neither the start nor the wait for a commit counts.

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.Date;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.io.BinaryDecoder;
import org.apache.avro.io.DecoderFactory;
import org.apache.kafka.connect.data.Field;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.data.SchemaBuilder;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.data.Timestamp;
import org.apache.kafka.connect.storage.Converter;

public class OrderConverter implements Converter {
    static final int PREFIX_BYTES = 5;
    // Of all tasks.
    static final AtomicLong converted = new AtomicLong();
    static volatile long beganNanos;
    static volatile Duration beganCpuTime;

    long records;
    Schema schema;
    GenericDatumReader<GenericRecord> reader;
    BinaryDecoder decoder;
    GenericRecord order;

    @Override
    public void configure(Map<String, ?> settings, boolean isKey) {
        records = Long.parseLong((String) settings.get("records"));
        try {
            var avro = new org.apache.avro.Schema.Parser().parse(new File((String) settings.get("schema.file")));
            var struct = SchemaBuilder.struct();
            avro.getFields().forEach(field -> struct.field(field.name(), connectType(field.schema()).build()));
            schema = struct.build();
            reader = new GenericDatumReader<>(avro);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    static SchemaBuilder connectType(org.apache.avro.Schema avro) {
        return switch (avro.getType()) {
            case UNION -> connectType(avro.getTypes().getLast()).optional();
            case BOOLEAN -> SchemaBuilder.bool();
            case INT -> SchemaBuilder.int32();
            case LONG -> avro.getLogicalType() == null ? SchemaBuilder.int64() : Timestamp.builder();
            case FLOAT -> SchemaBuilder.float32();
            case DOUBLE -> SchemaBuilder.float64();
            case STRING -> SchemaBuilder.string();
            default -> throw new IllegalArgumentException("no conversion for " + avro);
        };
    }

    @Override
    public SchemaAndValue toConnectData(String topic, byte[] bytes) {
        decoder = DecoderFactory.get().binaryDecoder(bytes, PREFIX_BYTES, bytes.length - PREFIX_BYTES, decoder);
        try {
            order = reader.read(order, decoder);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        var struct = new Struct(schema);
        for (Field field : schema.fields()) {
            struct.put(field, switch (order.get(field.index())) {
                case null -> null;
                case CharSequence text -> text.toString();
                case Long milliseconds when Timestamp.LOGICAL_NAME.equals(field.schema().name()) -> new Date(milliseconds);
                case Object other -> other;
            });
        }
        count();
        return new SchemaAndValue(schema, struct);
    }

    void count() {
        long number = converted.incrementAndGet();
        if (number == records / 10) {
            beganNanos = System.nanoTime();
            beganCpuTime = cpuTime();
        } else if (number == records) {
            double seconds = (System.nanoTime() - beganNanos) / 1e9;
            double cpuSeconds = cpuTime().minus(beganCpuTime).toNanos() / 1e9;
            IO.println("measured " + (records - records / 10) + " " + seconds + " " + cpuSeconds);
        }
    }

    static Duration cpuTime() {
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow();
    }

    @Override
    public byte[] fromConnectData(String topic, Schema schema, Object value) {
        throw new UnsupportedOperationException("only for sinks");
    }
}
