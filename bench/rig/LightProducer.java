package rig;

import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.function.Consumer;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.InitProducerIdRequestData;
import org.apache.kafka.common.message.InitProducerIdResponseData;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.message.ProduceResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;
import org.apache.kafka.common.utils.Utils;

/**
 * Sends the requests of Java's default producer for a fraction of its CPU time. It is idempotent, and has five requests
 * in flight to each broker, with one batch of up to 16 KiB for each partition. It retries nothing.
 */
final class LightProducer implements AutoCloseable {
    static final long LINGER_NANOS = 5_000_000;
    private static final int BATCH_BYTES = 16_384, REQUEST_BYTES = 1 << 20, IN_FLIGHT = 5;
    private static final int BATCH_HEADER_BYTES = 61, RECORD_HEADER_BYTES = 9;
    private static final short PRODUCE_VERSION = 8, INIT_VERSION = 1;

    interface Listener {
        void stored(String topic, int partition, long offset, long timestamp, byte[] key, byte[] value);
    }

    private record Entry(long timestamp, byte[] key, byte[] value) {}

    private static final class Partition {
        final Queue<Entry> queued = new ArrayDeque<>();
        Broker leader;
        String topic;
        int index, sequence;
    }

    private final Map<String, Partition[]> topics = new HashMap<>();
    private final Map<Node, Broker> brokers = new HashMap<>();
    private final Listener listener;
    private final Consumer<Throwable> onFailure;
    private final long id;

    LightProducer(List<PartitionInfo> partitions, Listener listener, Consumer<Throwable> onFailure) throws IOException, InterruptedException {
        this.listener = listener;
        this.onFailure = onFailure;
        Map<String, Integer> counts = new HashMap<>();
        for (var info : partitions) counts.merge(info.topic(), 1, Integer::sum);
        for (var info : partitions) {
            if (!brokers.containsKey(info.leader())) brokers.put(info.leader(), new Broker(info.leader()));
            var partition = new Partition();
            partition.leader = brokers.get(info.leader());
            partition.topic = info.topic();
            partition.index = info.partition();
            topics.computeIfAbsent(info.topic(), name -> new Partition[counts.get(name)])[info.partition()] = partition;
        }
        id = brokers.values().iterator().next().newProducerId();
        for (Broker broker : brokers.values()) broker.start();
    }

    /** The record waits for the next flush or response. */
    void send(String topic, byte[] key, byte[] value) {
        Partition[] partitions = topics.get(topic);
        Partition partition = partitions[Utils.toPositive(Utils.murmur2(key)) % partitions.length];
        synchronized (partition.leader) {
            partition.queued.add(new Entry(System.currentTimeMillis(), key, value));
            partition.leader.waiting.add(partition);
        }
    }

    void flush() throws IOException {
        for (Broker broker : brokers.values()) broker.flush();
    }

    /** Waits for all responses. */
    @Override
    public void close() throws IOException, InterruptedException {
        flush();
        for (Broker broker : brokers.values()) {
            while (broker.isAlive() && broker.isBusy()) Thread.sleep(10);
            broker.channel.close();
            broker.join();
        }
    }

    private final class Broker extends Thread {
        final SocketChannel channel;
        final Set<Partition> waiting = new LinkedHashSet<>();
        private final DataInputStream input;
        private final Queue<Map<Partition, List<Entry>>> inFlight = new ArrayDeque<>();

        Broker(Node node) throws IOException {
            channel = SocketChannel.open(new InetSocketAddress(node.host(), node.port()));
            channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
            input = new DataInputStream(new BufferedInputStream(channel.socket().getInputStream()));
        }

        private void write(ApiKeys api, short version, ApiMessage body) throws IOException {
            var header = new RequestHeader(api, version, "light", 0);
            ByteBuffer bytes = RequestUtils.serialize(header.data(), header.headerVersion(), body, version);
            ByteBuffer[] frame = {ByteBuffer.allocate(Integer.BYTES).putInt(0, bytes.remaining()), bytes};
            while (bytes.hasRemaining()) channel.write(frame);
        }

        private ByteBufferAccessor read() throws IOException {
            byte[] frame = new byte[input.readInt()];
            input.readFully(frame);
            return new ByteBufferAccessor(ByteBuffer.wrap(frame).position(Integer.BYTES));
        }

        /** Apache Kafka refuses until it has fetched its first block of IDs. */
        long newProducerId() throws IOException, InterruptedException {
            for (int attempt = 1; ; attempt++) {
                write(ApiKeys.INIT_PRODUCER_ID, INIT_VERSION, new InitProducerIdRequestData().setTransactionalId(null));
                var response = new InitProducerIdResponseData(read(), INIT_VERSION);
                if (response.errorCode() == 0) return response.producerId();
                boolean loading = response.errorCode() == Errors.COORDINATOR_LOAD_IN_PROGRESS.code();
                if (!loading || attempt == 300) throw new IOException(response.toString());
                Thread.sleep(100);
            }
        }

        synchronized boolean isBusy() {
            return !inFlight.isEmpty();
        }

        synchronized void flush() throws IOException {
            while (!waiting.isEmpty() && inFlight.size() < IN_FLIGHT) {
                var request = new ProduceRequestData().setAcks((short) -1).setTimeoutMs(120_000);
                Map<String, ProduceRequestData.TopicProduceData> data = new HashMap<>();
                Map<Partition, List<Entry>> batches = new HashMap<>();
                int bytes = 0;
                for (Partition partition : List.copyOf(waiting)) {
                    if (bytes > REQUEST_BYTES - BATCH_BYTES) break;
                    List<Entry> batch = takeBatch(partition);
                    var each = batch.stream().map(entry -> new SimpleRecord(entry.timestamp, entry.key, entry.value));
                    var records = MemoryRecords.withIdempotentRecords(Compression.NONE, id, (short) 0, partition.sequence, each.toArray(SimpleRecord[]::new));
                    partition.sequence += batch.size();
                    bytes += records.sizeInBytes();
                    batches.put(partition, batch);
                    data.computeIfAbsent(partition.topic, name -> new ProduceRequestData.TopicProduceData().setName(name))
                        .partitionData()
                        .add(new ProduceRequestData.PartitionProduceData().setIndex(partition.index).setRecords(records));
                }
                data.values().forEach(request.topicData()::mustAdd);
                inFlight.add(batches);
                write(ApiKeys.PRODUCE, PRODUCE_VERSION, request);
            }
        }

        /** A partition that has more goes to the end of the line. */
        private List<Entry> takeBatch(Partition partition) {
            List<Entry> batch = new ArrayList<>();
            for (int bytes = BATCH_HEADER_BYTES; !partition.queued.isEmpty(); ) {
                bytes += RECORD_HEADER_BYTES + partition.queued.peek().key.length + partition.queued.peek().value.length;
                if (bytes > BATCH_BYTES && !batch.isEmpty()) break;
                batch.add(partition.queued.remove());
            }
            waiting.remove(partition);
            if (!partition.queued.isEmpty()) waiting.add(partition);
            return batch;
        }

        private synchronized void complete(ProduceResponseData response) throws IOException {
            Map<Partition, List<Entry>> batches = inFlight.remove();
            for (var topic : response.responses()) {
                for (var one : topic.partitionResponses()) {
                    if (one.errorCode() != 0) throw new IOException(topic.name() + ": " + one);
                    long offset = one.baseOffset();
                    for (Entry entry : batches.get(topics.get(topic.name())[one.index()])) {
                        listener.stored(topic.name(), one.index(), offset++, entry.timestamp, entry.key, entry.value);
                    }
                }
            }
            flush();
        }

        @Override
        public void run() {
            try {
                while (true) complete(new ProduceResponseData(read(), PRODUCE_VERSION));
            } catch (IOException | RuntimeException e) {
                if (channel.isOpen()) onFailure.accept(e);
            }
        }
    }
}
