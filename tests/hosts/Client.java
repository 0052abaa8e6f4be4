import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.FileOutputStream;
import java.io.FileReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.ConsumerInterceptor;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Client FILE...: runs Java's clients; workload.py has the protocol. */
public class Client implements ConsumerRebalanceListener {
  private static final int ABORT_EVERY = 8;
  private static final Map<String, Client> BY_NAME = new ConcurrentHashMap<>();

  private final Properties settings = new Properties();
  private final String name;
  private final String topic;
  private final List<TopicPartition> partitions = new ArrayList<>();
  private final FileOutputStream history;
  private int number;

  /** Automatic commits have no callback. */
  public static class CommitReporter implements ConsumerInterceptor<String, String> {
    private Client client;

    @Override
    public void configure(Map<String, ?> settings) {
      client = BY_NAME.get(settings.get("rig.name"));
    }

    @Override
    public ConsumerRecords<String, String> onConsume(ConsumerRecords<String, String> records) {
      return records;
    }

    @Override
    public void onCommit(Map<TopicPartition, OffsetAndMetadata> offsets) {
      offsets.forEach((partition, at) -> client.note("position", partition.partition(), at.offset(), "-"));
    }

    @Override
    public void close() {}
  }

  Client(String file) throws IOException {
    try (var reader = new FileReader(file, UTF_8)) {
      settings.load(reader);
    }
    name = settings.getProperty("rig.name");
    topic = settings.getProperty("rig.topic");
    for (int i = 0; i < Integer.parseInt(settings.getProperty("rig.partitions")); i++) {
      partitions.add(new TopicPartition(topic, i));
    }
    history = new FileOutputStream(name + ".events", true);
    BY_NAME.put(name, this);
  }

  private synchronized void note(String kind, int partition, long offset, String value) {
    // On Linux, nanoTime is the clock of Python's time.monotonic.
    var line = String.format(Locale.ROOT, "%.3f %s %d %d %s\n", System.nanoTime() / 1e9, kind, partition, offset,
        value.replace('\n', ' '));
    try {
      history.write(line.getBytes(UTF_8));
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  private void note(String kind, String value) {
    note(kind, -1, -1, value);
  }

  private static void sleep(long millis) {
    try {
      Thread.sleep(millis);
    } catch (InterruptedException error) {
      throw new IllegalStateException(error);
    }
  }

  /** One each second, and null once the rig has stopped the producers. */
  private String nextValue() {
    sleep(1000 - System.nanoTime() / 1_000_000 % 1000);
    return Files.exists(Path.of("stop")) ? null : name + ":" + number++;
  }

  private KafkaProducer<String, String> producer() {
    return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
  }

  private void send(KafkaProducer<String, String> producer, String value) {
    note("sent", value);
    for (var each : partitions) {
      producer.send(new ProducerRecord<>(topic, each.partition(), null, value), (stored, error) -> {
        if (error != null) {
          note("failed", each.partition(), -1, value + " " + error);
        } else {
          note("acked", each.partition(), stored.offset(), value);
        }
      });
    }
  }

  private void produce(KafkaProducer<String, String> producer) {
    for (String value; (value = nextValue()) != null; ) send(producer, value);
    producer.flush();
  }

  private static void retry(Runnable call) {
    while (true) {
      try {
        call.run();
        return;
      } catch (TimeoutException error) {
        // Such a timeout of the call can be retried. One that it reports for a send requires an abort.
        if (!String.valueOf(error.getMessage()).startsWith("Timeout expired")) throw error;
      }
    }
  }

  private void transact(KafkaProducer<String, String> producer) {
    retry(producer::initTransactions);
    for (String value; (value = nextValue()) != null; ) {
      note("begin", value);
      producer.beginTransaction();
      try {
        send(producer, value);
        producer.flush();
        sleep(500);
        if (number % ABORT_EVERY != 0) {
          note("committing", value);
          retry(producer::commitTransaction);
          note("committed", value);
          continue;
        }
      } catch (KafkaException error) {
        note("error", error + ", " + error.getCause());
      }
      retry(producer::abortTransaction);  // throws after a fatal error
      note("aborted", value);
    }
  }

  @Override
  public void onPartitionsAssigned(Collection<TopicPartition> assigned) {
    for (var each : assigned) note("assigned", each.partition(), -1, "-");
  }

  @Override
  public void onPartitionsRevoked(Collection<TopicPartition> revoked) {}

  private void consume(boolean inGroup) {
    if (inGroup) settings.put("interceptor.classes", CommitReporter.class.getName());
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      if (inGroup) {
        consumer.subscribe(List.of(topic), this);
      } else {
        consumer.assign(partitions);
      }
      while (true) {
        for (var record : consumer.poll(Duration.ofSeconds(1))) {
          note("read", record.partition(), record.offset(), record.value());
        }
      }
    }
  }

  private void play(String role) {
    if (role.equals("consume") || role.equals("subscribe")) {
      consume(role.equals("subscribe"));
      return;
    }
    var producer = producer();
    try {
      if (role.equals("transact")) {
        transact(producer);
      } else {
        produce(producer);
      }
    } finally {
      producer.close(Duration.ZERO);
    }
  }

  /** Starts over after a fatal error, as a supervisor would restart the application. */
  private void run() {
    while (true) {
      try {
        play(settings.getProperty("rig.role"));
        note("done", "-");
        return;
      } catch (RuntimeException error) {
        note("fatal", error + ", " + error.getCause());
        sleep(1000);
      }
    }
  }

  public static void main(String[] files) throws IOException {
    for (var file : files) new Thread(new Client(file)::run).start();
  }
}
