import io.oxia.client.api.GetResult;
import io.oxia.client.api.OxiaClientBuilder;
import io.oxia.client.api.SyncOxiaClient;
import io.oxia.client.api.exceptions.KeyAlreadyExistsException;
import io.oxia.client.api.exceptions.UnexpectedVersionIdException;
import io.oxia.client.api.options.DeleteOption;
import io.oxia.client.api.options.DeleteRangeOption;
import io.oxia.client.api.options.GetOption;
import io.oxia.client.api.options.PutOption;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** The metadata store's primitives on Oxia's own Java client. With a null partition, the key routes itself. */
final class Meta implements AutoCloseable {
    record Rec(String key, byte[] value, long version, long created) {}

    enum Cmp { EQUAL, FLOOR, HIGHER }

    private final SyncOxiaClient client;

    Meta(String address) throws Exception {
        client = OxiaClientBuilder.create(address).namespace("default").syncClient();
    }

    private Rec write(String partition, String key, byte[] value, PutOption... options) throws Exception {
        Set<PutOption> all = new HashSet<>(Arrays.asList(options));
        if (partition != null) {
            all.add(PutOption.PartitionKey(partition));
        }
        var result = client.put(key, value, all);
        return new Rec(result.key(), value, result.version().versionId(), result.version().createdTimestamp());
    }

    Rec get(String partition, String key, Cmp how) {
        Set<GetOption> options = new HashSet<>();
        if (partition != null) {
            options.add(GetOption.PartitionKey(partition));
        }
        options.add(switch (how) {
            case EQUAL -> GetOption.ComparisonEqual;
            case FLOOR -> GetOption.ComparisonFloor;
            case HIGHER -> GetOption.ComparisonHigher;
        });
        GetResult found = client.get(key, options);
        return found == null ? null
            : new Rec(found.key(), found.value(), found.version().versionId(), found.version().createdTimestamp());
    }

    Rec put(String partition, String key, byte[] value) throws Exception {
        return write(partition, key, value);
    }

    /** Returns null if the key exists. */
    Rec create(String partition, String key, byte[] value, boolean ephemeral) throws Exception {
        try {
            return ephemeral ? write(partition, key, value, PutOption.IfRecordDoesNotExist, PutOption.AsEphemeralRecord)
                : write(partition, key, value, PutOption.IfRecordDoesNotExist);
        } catch (KeyAlreadyExistsException e) {
            return null;
        }
    }

    /** Returns null if the version differs. */
    Rec swap(String partition, String key, byte[] value, long version) throws Exception {
        try {
            return write(partition, key, value, PutOption.IfVersionIdEquals(version));
        } catch (UnexpectedVersionIdException e) {
            return null;
        }
    }

    boolean delete(String partition, String key) throws Exception {
        return partition == null ? client.delete(key)
            : client.delete(key, Set.of(DeleteOption.PartitionKey(partition)));
    }

    void deleteRange(String partition, String from, String to) {
        client.deleteRange(from, to, Set.of(DeleteRangeOption.PartitionKey(partition)));
    }

    Rec sequence(String partition, String prefix, long first, long second, byte[] value) throws Exception {
        return write(partition, prefix, value, PutOption.SequenceKeysDeltas(List.of(first, second)));
    }

    @Override
    public void close() throws Exception {
        client.close();
    }
}
