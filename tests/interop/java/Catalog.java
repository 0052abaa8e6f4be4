import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/** Streams of the namespace "default", in Ursa's records. */
record Catalog(Meta meta) {
    private static final String GENERATOR = "/stream-id-generator";

    private static byte[] bytes(JsonNode node) throws Exception {
        return Format.JSON.writeValueAsBytes(node);
    }

    private JsonNode load(String partition, String key) throws Exception {
        Meta.Rec record = meta.get(partition, key, Meta.Cmp.EQUAL);
        if (record == null) {
            throw new IllegalStateException("no record " + key);
        }
        return Format.JSON.readTree(record.value());
    }

    private static void require(boolean condition, String what) {
        if (!condition) {
            throw new IllegalStateException("catalog records disagree: " + what);
        }
    }

    private static String configKey(String name) {
        return "/admin/streams/default/" + name;
    }

    private static String partitionKey(String name, int partition) {
        return "/streams/" + logName(name, partition);
    }

    private static String logName(String name, int partition) {
        return "default/" + name + "-partition-" + partition;
    }

    List<Long> create(String name, int partitions) throws Exception {
        String incarnation = UUID.randomUUID().toString();
        String owner = UUID.randomUUID().toString();
        ObjectNode config = Format.JSON.createObjectNode().put("partitions", partitions);
        config.putObject("properties");
        config.putObject("streamConfig").putObject("properties");
        config.putObject("partitioning").put("strategy", "INDEXED").putObject("config")
            .put("numPartitions", Integer.toString(partitions));
        config.putObject("schema").put("schemaType", "NONE").putObject("properties");
        config.put("_incarnationId", incarnation).put("_ownerToken", owner).put("_ownerGeneration", 1)
            .put("_creationKind", "NATIVE_CREATE");
        for (int i = 0; i < partitions; i++) {
            long log = meta.put(null, GENERATOR, new byte[0]).version();
            meta.create(GENERATOR, GENERATOR + "/" + logName(name, i), bytes(Format.JSON.createObjectNode()
                .put("version", 1).put("state", "ACTIVE").put("streamId", log).put("incarnationId", incarnation)
                .put("ownerToken", owner).put("ownerGeneration", 1)), false);
            meta.put(null, "/stream-id/" + log,
                bytes(Format.JSON.createObjectNode().put("key", logName(name, i))));
            ObjectNode partition = Format.JSON.createObjectNode().put("streamId", log);
            partition.putObject("properties");
            meta.put(null, partitionKey(name, i), bytes(partition.putNull("terminatedOffset")
                .put("registrationIncarnationId", incarnation).put("registrationOwnerToken", owner)
                .put("registrationOwnerGeneration", 1).put("deleted", false)));
        }
        meta.put(null, configKey(name), bytes(config));
        return logs(name);
    }

    /** The logs of an active stream, after checking that all of its records agree. */
    List<Long> logs(String name) throws Exception {
        JsonNode config = load(null, configKey(name));
        int partitions = config.get("partitions").intValue();
        String incarnation = config.get("_incarnationId").textValue();
        require(config.get("_creationKind").textValue().equals("NATIVE_CREATE"), "creation kind");
        require(!config.has("_provisioning"), "state");
        require(config.at("/partitioning/config/numPartitions").asText().equals("" + partitions), "partition count");
        List<Long> logs = new ArrayList<>();
        for (int i = 0; i < partitions; i++) {
            JsonNode partition = load(null, partitionKey(name, i));
            long log = partition.get("streamId").longValue();
            String registered = load(null, "/stream-id/" + log).get("key").asText();
            JsonNode mapping = load(GENERATOR, GENERATOR + "/" + registered);
            require(partition.get("registrationIncarnationId").textValue().equals(incarnation), "partition's owner");
            require(mapping.get("incarnationId").textValue().equals(incarnation), "mapping's owner");
            require(mapping.get("streamId").longValue() == log, "mapping");
            logs.add(log);
        }
        return logs;
    }
}
