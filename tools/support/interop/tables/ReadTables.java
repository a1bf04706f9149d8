// Prints the rows of tables in a REST catalog, each as a line `["TABLE", ROW]`.
//
//   ReadTables SETTINGS_AS_JSON TABLE...
//
// A value of a type that JSON lacks is `{"$TYPE": "TEXT"}`.

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.data.IcebergGenerics;
import org.apache.iceberg.data.Record;
import org.apache.iceberg.rest.RESTCatalog;
import org.apache.iceberg.util.ByteBuffers;

public class ReadTables {
    public static void main(String[] arguments) throws Exception {
        var json = new ObjectMapper();
        try (var catalog = new RESTCatalog()) {
            catalog.setConf(new Configuration());
            catalog.initialize("lake", json.readValue(arguments[0], new TypeReference<Map<String, String>>() {}));
            for (String name : List.of(arguments).subList(1, arguments.length)) {
                try (var rows = IcebergGenerics.read(catalog.loadTable(TableIdentifier.of("topics", name))).build()) {
                    for (Record row : rows) {
                        System.out.println(json.writeValueAsString(List.of(name, tagged(row))));
                    }
                }
            }
        }
    }

    static Object tagged(Object value) {
        return switch (value) {
            case null -> null;
            case Record record -> {
                var fields = new HashMap<String, Object>();
                record.struct().fields().forEach(field -> fields.put(field.name(), tagged(record.getField(field.name()))));
                yield fields;
            }
            case Map<?, ?> map -> {
                var entries = new HashMap<Object, Object>();
                map.forEach((key, entry) -> entries.put(key, tagged(entry)));
                yield entries;
            }
            case List<?> list -> list.stream().map(ReadTables::tagged).toList();
            case ByteBuffer bytes -> Map.of("$binary", HexFormat.of().formatHex(ByteBuffers.toByteArray(bytes)));
            case LocalDate date -> Map.of("$date", date.toString());
            case BigDecimal decimal -> Map.of("$decimal", decimal.toString());
            case Float number -> tagged(number.doubleValue());
            case Double number -> Map.of("$double", number.toString());
            case LocalTime time -> Map.of("$time", time.toString());
            case LocalDateTime _, OffsetDateTime _ -> Map.of("$timestamp", value.toString());
            default -> value;
        };
    }
}
