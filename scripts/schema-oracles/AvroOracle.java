import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;

import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/**
 * Reads lines with a reader's and a writer's schema, and a tab between them. Prints the verdict of
 * Avro's own check for each line, a tab, and the reader's schema as Avro prints it.
 */
public final class AvroOracle {
    public static void main(String[] arguments) throws IOException {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        input.lines().map(line -> answer(line.split("\t"))).forEach(System.out::println);
    }

    private static String answer(String[] texts) {
        Schema reader;
        Schema writer;
        try {
            reader = new Schema.Parser().parse(texts[0]);
            writer = new Schema.Parser().parse(texts[1]);
        } catch (RuntimeException error) {
            return "INVALID\t" + String.valueOf(error.getMessage()).replace('\n', ' ');
        }
        try {
            return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType() + "\t" + reader;
        } catch (RuntimeException error) {
            // The aliases of one field match several fields of the writer.
            return "INCOMPATIBLE\t" + reader;
        }
    }
}
