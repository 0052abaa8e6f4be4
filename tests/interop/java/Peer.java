import com.fasterxml.jackson.databind.JsonNode;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.SimpleRecord;
import software.amazon.awssdk.auth.credentials.EnvironmentVariableCredentialsProvider;
import software.amazon.awssdk.http.urlconnection.UrlConnectionHttpClient;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.S3Client;

/**
 * A second implementation of the format, for tests. It is not Ursa. Arguments: S3 endpoint and bucket. Reads one JSON
 * command per line and prints {"result": ...} or {"error": ...} for each.
 */
public final class Peer {
    private final S3Client s3;
    private final String bucket;
    private final Map<String, Meta> clients = new HashMap<>();
    private Engine engine;
    private Catalog catalog;

    private Peer(String endpoint, String bucket) {
        this.bucket = bucket;
        s3 = S3Client.builder().endpointOverride(URI.create(endpoint)).region(Region.US_EAST_1).forcePathStyle(true)
            .credentialsProvider(EnvironmentVariableCredentialsProvider.create())
            .httpClientBuilder(UrlConnectionHttpClient.builder()).build();
    }

    public static void main(String[] arguments) throws Exception {
        Peer peer = new Peer(arguments[0], arguments[1]);
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null;) {
            Map<String, Object> response;
            try {
                response = Collections.singletonMap("result", peer.run(Format.JSON.readTree(line)));
            } catch (Exception e) {
                response = Map.of("error", e.toString());
            }
            System.out.println(Format.JSON.writeValueAsString(response));
        }
        System.exit(0);
    }

    private Meta client(String address) throws Exception {
        if (!clients.containsKey(address)) {
            clients.put(address, new Meta(address));
        }
        return clients.get(address);
    }

    private Object run(JsonNode command) throws Exception {
        long log = command.path("log").asLong();
        long offset = command.path("offset").asLong();
        String stream = command.path("stream").asText();
        String key = command.path("key").asText();
        switch (command.get("op").asText()) {
            case "connect" -> {
                String prefix = command.get("prefix").asText();
                engine = new Engine(client(command.get("address").asText()), new Store(s3, bucket, prefix + "/wal"),
                    new Store(s3, bucket, prefix + "/compacted"));
                catalog = new Catalog(engine.meta);
            }
            case "disconnect" -> {
                for (Meta meta : clients.values()) {
                    meta.close();
                }
                clients.clear();
            }
            case "create" -> {
                return catalog.create(stream, command.get("partitions").asInt());
            }
            case "logs" -> {
                return catalog.logs(stream);
            }
            case "append" -> {
                return append(command.get("entries"), command.path("codec").asText("none"));
            }
            case "read" -> {
                return read(log, offset, "default/" + stream);
            }
            case "compact" -> {
                Engine.Range range = engine.range(log, offset, command.get("records").asInt());
                engine.install(log, range, engine.writeRange(log, range, "default/" + stream, 2));
                return range.end();
            }
            case "trim" -> {
                return engine.softTrim(log, offset);
            }
            case "hard_trim" -> hardTrim(log, offset, "default/" + stream);
            case "fence" -> engine.fence(log);
            case "lease" -> {
                return engine.lease(log);
            }
            case "release" -> engine.release(log, key);
            case "has_fence" -> {
                return engine.meta.get("" + log, "/stream-write-fences/" + log, Meta.Cmp.EQUAL) != null;
            }
            case "put" -> client(command.get("address").asText()).create(command.path("partition").textValue(), key,
                Engine.utf8(command.get("value").asText()), command.path("ephemeral").asBoolean());
            case "import" -> engine.meta.put("" + log, key, HexFormat.of().parseHex(command.get("hex").asText()));
            default -> throw new IllegalArgumentException(command.toString());
        }
        return null;
    }

    /** Writes one WAL object. Each entry is [log, [value, ...]] and becomes one record batch. */
    private List<Engine.Ack> append(JsonNode entries, String codec) throws Exception {
        List<Format.Append> appends = new ArrayList<>();
        Map<Long, String> leases = new HashMap<>();
        try {
            for (JsonNode entry : entries) {
                long log = entry.get(0).asLong();
                if (!leases.containsKey(log)) {
                    leases.put(log, engine.lease(log));
                }
                List<SimpleRecord> records = new ArrayList<>();
                for (JsonNode value : entry.get(1)) {
                    records.add(new SimpleRecord(System.currentTimeMillis(), Engine.utf8(value.asText())));
                }
                ByteBuffer batch = MemoryRecords.withRecords(Compression.of(codec).build(),
                    records.toArray(SimpleRecord[]::new)).buffer();
                byte[] payload = new byte[batch.remaining()];
                batch.get(payload);
                appends.add(new Format.Append(log, records.size(), payload));
            }
            return engine.append(appends);
        } finally {
            for (var lease : leases.entrySet()) {
                engine.release(lease.getKey(), lease.getValue());
            }
        }
    }

    private List<Object> read(long log, long from, String directory) throws Exception {
        List<Object> entries = new ArrayList<>();
        for (Engine.Read entry : engine.read(log, from, directory)) {
            List<String> values = new ArrayList<>();
            for (var batch : MemoryRecords.readableRecords(ByteBuffer.wrap(entry.payload())).batches()) {
                batch.ensureValid();
                if (batch.baseOffset() != 0) {
                    throw new IllegalStateException("stored batch has a base offset");
                }
                int count = batch.countOrNull();
                if (count < 1 || count != batch.lastOffset() + 1 || batch.isControlBatch() || batch.isTransactional()) {
                    throw new IllegalStateException("stored batch violates Appendix A: " + batch);
                }
                int first = values.size();
                for (var record : batch) {
                    if (record.offset() != values.size() - first) {
                        throw new IllegalStateException("stored batch has a gap");
                    }
                    values.add(!record.hasValue() ? null : StandardCharsets.UTF_8.decode(record.value()).toString());
                }
            }
            if (values.size() != entry.header().records()) {
                throw new IllegalStateException("record count does not match the payload");
            }
            entries.add(Map.of("header", entry.header(), "type", entry.from(), "values", values));
        }
        return entries;
    }

    /** Removes the PARQUET record that ends at `end`, and everything before it. */
    private void hardTrim(long log, long end, String directory) throws Exception {
        for (Format.FileRef file : Format.files(Format.decode(engine.covering(log, end - 1).value()))) {
            engine.compacted.delete(directory + "/" + file.name());
            engine.compacted.delete(directory + "/" + file.name().replace(".parquet", ".index"));
        }
        engine.hardTrim(log, end);
    }
}
