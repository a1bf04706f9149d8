// Iceberg's own REST catalog for tests, over its JDBC catalog, with the tables in FOLDER/lake.
//
//   ForeignCatalog HOST:PORT FOLDER
//
// Acts as the catalog's owner, too: for each name of a table in its input, it merges the table's files, expires the earlier
// snapshots, and prints the name.

import java.net.InetSocketAddress;
import java.util.Map;
import java.util.UUID;
import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.FileFormat;
import org.apache.iceberg.Table;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.data.GenericFileWriterFactory;
import org.apache.iceberg.data.IcebergGenerics;
import org.apache.iceberg.encryption.EncryptedFiles;
import org.apache.iceberg.jdbc.JdbcCatalog;
import org.apache.iceberg.rest.RESTCatalogAdapter;
import org.apache.iceberg.rest.RESTCatalogServlet;
import org.eclipse.jetty.ee10.servlet.ServletContextHandler;
import org.eclipse.jetty.server.Server;

public class ForeignCatalog {
    public static void main(String[] arguments) throws Exception {
        var catalog = new JdbcCatalog();
        catalog.setConf(new Configuration());
        catalog.initialize("foreign", Map.of(
                "uri", "jdbc:sqlite:" + arguments[1] + "/catalog.db",
                "warehouse", "file://" + arguments[1] + "/lake",
                "jdbc.schema-version", "V1",
                // SQLite has one writer at a time.
                "clients", "1",
                // The owner's commit competes with several appends a second.
                "table-default.commit.retry.num-retries", "100",
                "table-default.commit.retry.max-wait-ms", "200"));

        String[] address = arguments[0].split(":");
        var server = new Server(new InetSocketAddress(address[0], Integer.parseInt(address[1])));
        var context = new ServletContextHandler();
        context.addServlet(new RESTCatalogServlet(new RESTCatalogAdapter(catalog)), "/*");
        server.setHandler(context);
        server.start();
        try {
            for (String name; (name = IO.readln()) != null; ) {
                merge(catalog.loadTable(TableIdentifier.of("topics", name)));
                IO.println(name);
            }
        } finally {
            server.stop();
        }
    }

    static void merge(Table table) throws Exception {
        long began = System.currentTimeMillis();
        long snapshot = table.currentSnapshot().snapshotId();
        var file = table.io().newOutputFile(table.locationProvider().newDataLocation(UUID.randomUUID() + ".parquet"));
        var writer = new GenericFileWriterFactory.Builder(table).dataFileFormat(FileFormat.PARQUET).build()
                .newDataWriter(EncryptedFiles.plainAsEncryptedOutput(file), table.spec(), null);
        try (writer; var rows = IcebergGenerics.read(table).build()) {
            rows.forEach(writer::write);
        }
        var rewrite = table.newRewrite().validateFromSnapshot(snapshot).addFile(writer.toDataFile());
        try (var tasks = table.newScan().useSnapshot(snapshot).planFiles()) {
            tasks.forEach(task -> rewrite.deleteFile(task.file()));
        }
        rewrite.commit();
        table.expireSnapshots().expireOlderThan(began).commit();
    }
}
