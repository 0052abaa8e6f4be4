import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/** Streams of the namespace "default", in the records that Ursa keeps in its two metadata stores. */
record Catalog(Meta catalog, Engine engine) {
    private static final String GENERATOR = "/stream-id-generator";

    private static byte[] bytes(JsonNode node) throws Exception {
        return Format.JSON.writeValueAsBytes(node);
    }

    private static JsonNode load(Meta meta, String partition, String key) throws Exception {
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
        return "/streams/default/" + name + "-partition-" + partition;
    }

    private static String mappingName(String name, int partition) {
        return "lakestream-native/default/" + name + "/partition-" + partition;
    }

    List<Long> create(String name, int partitions) throws Exception {
        Meta index = engine.meta;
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
        catalog.create(null, "/admin/streams/_namespaces/default", Engine.utf8("{\"properties\":{}}"), false);
        catalog.create(null, configKey(name), bytes(inState(config, "PROVISIONING")), false);
        for (int i = 0; i < partitions; i++) {
            long log = index.put(null, GENERATOR, new byte[0]).version();
            index.create(GENERATOR, GENERATOR + "/" + mappingName(name, i), bytes(Format.JSON.createObjectNode()
                .put("version", 1).put("state", "ACTIVE").put("streamId", log).put("incarnationId", incarnation)
                .put("ownerToken", owner).put("ownerGeneration", 1)), false);
            index.put(null, "/stream-id/" + log,
                bytes(Format.JSON.createObjectNode().put("key", mappingName(name, i))));
            ObjectNode partition = Format.JSON.createObjectNode().put("streamId", log);
            partition.putObject("properties");
            catalog.put(null, partitionKey(name, i), bytes(partition.putNull("terminatedOffset")
                .put("registrationIncarnationId", incarnation).put("registrationOwnerToken", owner)
                .put("registrationOwnerGeneration", 1).put("deleted", false)));
        }
        catalog.put(null, configKey(name), bytes(config));
        return logs(name);
    }

    private static ObjectNode inState(ObjectNode config, String state) {
        return config.deepCopy().put("_provisioning", true).put("_provisioningState", state);
    }

    /** The logs of an active stream, after checking that all of its records agree and are in the right store. */
    List<Long> logs(String name) throws Exception {
        JsonNode config = load(catalog, null, configKey(name));
        int partitions = config.get("partitions").intValue();
        String incarnation = config.get("_incarnationId").textValue();
        require(config.get("_creationKind").textValue().equals("NATIVE_CREATE"), "creation kind");
        require(!config.has("_provisioning"), "state");
        require(config.at("/partitioning/config/numPartitions").asText().equals("" + partitions), "partition count");
        List<Long> logs = new ArrayList<>();
        for (int i = 0; i < partitions; i++) {
            JsonNode partition = load(catalog, null, partitionKey(name, i));
            long log = partition.get("streamId").longValue();
            JsonNode mapping = load(engine.meta, GENERATOR, GENERATOR + "/" + mappingName(name, i));
            require(partition.get("registrationIncarnationId").textValue().equals(incarnation), "partition's owner");
            require(mapping.get("incarnationId").textValue().equals(incarnation), "mapping's owner");
            require(mapping.get("streamId").longValue() == log, "mapping");
            require(load(engine.meta, null, "/stream-id/" + log).get("key").asText().equals(mappingName(name, i)),
                "registration");
            logs.add(log);
        }
        return logs;
    }

    /** Unlike Lakestream, writes the tombstone last and keeps the partition records, marked as deleted. */
    void drop(String name) throws Exception {
        List<Long> logs = logs(name);
        ObjectNode config = (ObjectNode) load(catalog, null, configKey(name));
        config.put("_metadataSourceOwnerToken", config.get("_ownerToken").textValue())
            .put("_metadataSourceGeneration", 1).put("_ownerToken", UUID.randomUUID().toString())
            .put("_ownerGeneration", 2).put("_purgeRequested", true);
        catalog.put(null, configKey(name), bytes(inState(config, "ABORTING")));
        for (int i = 0; i < logs.size(); i++) {
            String mappingKey = GENERATOR + "/" + mappingName(name, i);
            ObjectNode partition = (ObjectNode) load(catalog, null, partitionKey(name, i));
            catalog.put(null, partitionKey(name, i), bytes(partition.put("deleted", true)));
            ObjectNode mapping = (ObjectNode) load(engine.meta, GENERATOR, mappingKey);
            engine.meta.put(GENERATOR, mappingKey, bytes(mapping.put("state", "TOMBSTONE")));
            engine.deleteLog(logs.get(i));
        }
        catalog.put(null, "/admin/streams/_tombstones/default/" + name, bytes(inState(config, "DROPPED")));
        catalog.delete(null, configKey(name));
    }
}
