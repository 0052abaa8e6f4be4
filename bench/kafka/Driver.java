import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's load tools in one JVM, so that the client is warm too. Each input line is a command; several commands
 * joined by " & " run at the same time. The output of a line ends with "done" or "failed".
 */
public final class Driver {
    private static volatile boolean failed;

    public static void main(String[] unused) throws Exception {
        Exit.setExitProcedure((code, message) -> failed |= code != 0);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            failed = false;
            List<Thread> threads = Arrays.stream(line.split(" & ")).map(c -> new Thread(() -> run(c.split(" ")))).toList();
            threads.forEach(Thread::start);
            for (Thread thread : threads) thread.join();
            System.out.println(failed ? "failed" : "done");
        }
    }

    private static void run(String[] words) {
        try {
            switch (words[0]) {
                case "verify" -> verify(words[1], words[2], Long.parseLong(words[3]), Path.of(words[4]));
                case "touch" -> touch(words[1], words[2], Path.of(words[3]));
                case "latency" -> latency(words[1], words[2], Integer.parseInt(words[3]), Integer.parseInt(words[4]));
                default -> Class.forName("org.apache.kafka.tools." + words[0])
                        .getMethod("main", String[].class)
                        .invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
            }
        } catch (Exception e) {
            e.printStackTrace(System.out);
            failed = true;
        }
    }

    private static KafkaConsumer<byte[], byte[]> consumeAll(String address, String topic) {
        var consumer = new KafkaConsumer<>(
                Map.of("bootstrap.servers", address, "auto.offset.reset", "earliest", "max.poll.records", 10000),
                new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.assign(consumer.partitionsFor(topic).stream().map(p -> new TopicPartition(topic, p.partition())).toList());
        return consumer;
    }

    /** The topic must hold exactly `count` records at consecutive offsets, each of them a line of `payloads`. */
    private static void verify(String address, String topic, long count, Path payloads) throws Exception {
        Set<ByteBuffer> known = new HashSet<>();
        for (String line : Files.readAllLines(payloads)) known.add(ByteBuffer.wrap(line.getBytes()));
        try (var consumer = consumeAll(address, topic)) {
            long stored = consumer.endOffsets(consumer.assignment()).values().stream().mapToLong(end -> end).sum();
            if (stored != count) throw new IllegalStateException(stored + " records stored, " + count + " sent");
            long[] next = new long[consumer.assignment().size()];
            for (long seen = 0; seen < count; ) {
                var records = consumer.poll(Duration.ofSeconds(60));
                if (records.isEmpty()) throw new IllegalStateException("stalled after " + seen + " records");
                for (var record : records) {
                    if (record.offset() != next[record.partition()]++ || !known.contains(ByteBuffer.wrap(record.value()))) {
                        throw new IllegalStateException("wrong record at " + record.partition() + ":" + record.offset());
                    }
                    seen++;
                }
            }
        }
    }

    /** Sends the first line of `payloads` to each partition. */
    private static void touch(String address, String topic, Path payloads) throws Exception {
        byte[] value = Files.readAllLines(payloads).get(0).getBytes();
        Map<String, Object> properties = Map.of("bootstrap.servers", address, "batch.size", 2048, "linger.ms", 100);
        try (var producer = new KafkaProducer<>(properties, new ByteArraySerializer(), new ByteArraySerializer())) {
            var sent = producer.partitionsFor(topic).stream()
                    .map(p -> producer.send(new ProducerRecord<>(topic, p.partition(), null, value))).toList();
            for (var acknowledgement : sent) acknowledgement.get();
        }
    }

    /** End-to-end latency at a fixed rate, from when each record was due. Kafka's own tool sends one at a time. */
    private static void latency(String address, String topic, int rate, int count) throws Exception {
        int warmUp = rate / 2;
        long[] latencies = new long[count];
        try (var consumer = consumeAll(address, topic);
                var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", address, "linger.ms", 0),
                        new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.partitionsFor(topic);
            Thread sender = new Thread(() -> {
                byte[] filler = new byte[1024];
                new Random(1).nextBytes(filler);
                long start = System.nanoTime();
                for (int i = 0; i < warmUp + count; i++) {
                    long due = start + i * 1_000_000_000L / rate;
                    while (System.nanoTime() < due) LockSupport.parkNanos(due - System.nanoTime());
                    producer.send(new ProducerRecord<>(topic, ByteBuffer.wrap(filler.clone()).putLong(due).putInt(i).array()));
                }
            });
            sender.start();
            for (int seen = 0; seen < warmUp + count; ) {
                var records = consumer.poll(Duration.ofSeconds(60));
                if (records.isEmpty()) throw new IllegalStateException("stalled after " + seen + " records");
                for (var record : records) {
                    ByteBuffer value = ByteBuffer.wrap(record.value());
                    long elapsed = System.nanoTime() - value.getLong();
                    int index = value.getInt() - warmUp;
                    if (index >= 0) latencies[index] = elapsed;
                    seen++;
                }
            }
            sender.join();
        }
        Arrays.sort(latencies);
        if (latencies[0] == 0) throw new IllegalStateException("a record was lost and another repeated");
        System.out.println("p50=" + latencies[count / 2] / 1e6 + " p99=" + latencies[count * 99 / 100] / 1e6);
    }
}
