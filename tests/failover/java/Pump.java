import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import java.util.regex.Pattern;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The pump for Java's client; pumps.py describes the protocol. */
public class Pump {
  static class LossReporter implements ConsumerRebalanceListener {
    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
      System.out.println("lost");
    }
  }

  static void consume(Properties common, String topic, boolean pattern) {
    var settings = new Properties();
    settings.putAll(common);
    settings.put("group.id", topic);
    settings.put("auto.offset.reset", "earliest");
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      if (pattern) {
        consumer.subscribe(Pattern.compile(topic), new LossReporter());
      } else {
        consumer.subscribe(List.of(topic), new LossReporter());
      }
      while (true) {
        for (var record : consumer.poll(Duration.ofMillis(200))) {
          System.out.println("read " + record.partition() + " " + record.value() + " " + record.offset());
        }
      }
    }
  }

  public static void main(String[] arguments) throws Exception {
    String topic = arguments[1];
    var common = new Properties();
    common.put("bootstrap.servers", arguments[0]);
    if (!arguments[2].isEmpty()) common.put("client.id", arguments[2]);
    new Thread(() -> consume(common, topic, arguments[3].equals("pattern"))).start();
    var settings = new Properties();
    settings.putAll(common);
    settings.put("enable.idempotence", "true");
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      if (words[0].equals("groups")) {
        try (var admin = Admin.create(common)) {
          System.out.println("groups " + admin.listConsumerGroups().all().get().size());
        }
        continue;
      }
      for (int partition = 0; partition < Integer.parseInt(words[1]); partition++) {
        String record = partition + " " + words[0];
        producer.send(
            new ProducerRecord<>(topic, partition, null, words[0]),
            (result, error) -> System.out.println(error == null ? "acked " + record : "failed " + record + " " + error));
      }
    }
    Runtime.getRuntime().halt(0);
  }
}
