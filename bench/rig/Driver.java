package rig;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's load tools in one JVM, so that the client is warm too. Each input line is a command; several commands
 * joined by " & " run at the same time. The output of a line ends with "done" or "failed". A line that starts with
 * "job" starts a Job instead, and has no output.
 */
public final class Driver {
    private static volatile boolean failed;

    public static void main(String[] unused) throws Exception {
        Exit.setExitProcedure((code, message) -> failed |= code != 0);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            if (line.startsWith("job\t")) {
                new Thread(new Job(line.split("\t"))).start();
                continue;
            }
            failed = false;
            List<Thread> threads = Arrays.stream(line.split(" & ")).map(c -> new Thread(() -> run(c.split(" ")))).toList();
            threads.forEach(Thread::start);
            for (Thread thread : threads) thread.join();
            System.out.println(failed ? "failed" : "done");
        }
        System.exit(0);
    }

    private static void run(String[] words) {
        try {
            switch (words[0]) {
                case "verify" -> verify(words[1], words[2], Long.parseLong(words[3]), Path.of(words[4]));
                case "wait" -> sendAndWait(words[1], words[2], Integer.parseInt(words[3]), Double.parseDouble(words[4]));
                case "verify-waited" -> verifyWaited(words[1], words[2], Long.parseLong(words[3]));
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

    /** 200 bytes that differ for each producer and number. */
    private static byte[] waitedValue(int producer, int number) {
        byte[] value = new byte[200];
        new Random((long) producer << 32 | number).nextBytes(value);
        return ByteBuffer.wrap(value).putInt(producer).putInt(number).array();
    }

    /** Each producer waits for every record. The first second, in which they connect, is left out of the rate. */
    private static void sendAndWait(String address, String topic, int producers, double seconds) throws Exception {
        Map<String, Object> properties = Map.of("bootstrap.servers", address, "acks", "all", "linger.ms", 0);
        var connected = new CyclicBarrier(producers);
        var sent = new AtomicLong();
        var timed = new AtomicLong();
        List<Callable<Void>> loops = IntStream.range(0, producers).<Callable<Void>>mapToObj(id -> () -> {
            try (var producer = new KafkaProducer<>(properties, new ByteArraySerializer(), new ByteArraySerializer())) {
                int partition = id % producer.partitionsFor(topic).size();
                connected.await(60, TimeUnit.SECONDS);
                long start = System.nanoTime() + 1_000_000_000L, end = start + (long) (seconds * 1e9);
                for (int number = 0; System.nanoTime() < end; number++) {
                    producer.send(new ProducerRecord<>(topic, partition, null, waitedValue(id, number))).get();
                    sent.incrementAndGet();
                    long now = System.nanoTime();
                    if (now >= start && now < end) timed.incrementAndGet();
                }
            }
            return null;
        }).toList();
        var threads = Executors.newFixedThreadPool(producers);
        try {
            for (var loop : threads.invokeAll(loops)) loop.get();
        } finally {
            threads.shutdown();
        }
        System.out.println("records=" + sent + " rate=" + timed.get() / seconds);
    }

    /** The topic must hold exactly the `count` records of sendAndWait, each producer's in order. */
    private static void verifyWaited(String address, String topic, long count) throws Exception {
        try (var consumer = consumeAll(address, topic)) {
            long stored = consumer.endOffsets(consumer.assignment()).values().stream().mapToLong(end -> end).sum();
            if (stored != count) throw new IllegalStateException(stored + " records stored, " + count + " sent");
            Map<Integer, Integer> seenOf = new HashMap<>();
            for (long seen = 0; seen < count; ) {
                var records = consumer.poll(Duration.ofSeconds(60));
                if (records.isEmpty()) throw new IllegalStateException("stalled after " + seen + " records");
                for (var record : records) {
                    int producer = ByteBuffer.wrap(record.value()).getInt();
                    if (!Arrays.equals(record.value(), waitedValue(producer, seenOf.merge(producer, 1, Integer::sum) - 1))) {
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
