import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Applications of Java's client; answers_test.py describes them. */
public class Apps {
  static KafkaConsumer<String, String> consumer(Properties settings, String name) {
    settings.put("group.id", name);
    settings.put("auto.offset.reset", "earliest");
    return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
  }

  static void consume(Properties settings, String name, String role) {
    if (role.equals("subscribe2")) settings.put("group.protocol", "consumer");
    var consumer = consumer(settings, name);
    if (role.equals("assign")) {
      consumer.assign(List.of(new TopicPartition("in", 0), new TopicPartition("in", 1)));
    } else {
      consumer.subscribe(List.of("in"));
    }
    while (true) {
      for (var record : consumer.poll(Duration.ofSeconds(1))) {
        System.out.println(name + " read " + record.partition() + " " + record.offset());
      }
    }
  }

  static void produce(Properties settings, String name) throws InterruptedException {
    settings.put("enable.idempotence", "true");
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    for (int i = 0; ; i++) {
      int number = i;
      producer.send(
          new ProducerRecord<>("out", 0, null, name + ":" + number),
          (result, error) -> System.out.println(name + (error == null ? " acked " + number : " failed " + number + " " + error)));
      Thread.sleep(1000);
    }
  }

  static void transact(Properties settings, String name) throws InterruptedException {
    ConsumerGroupMetadata group;
    try (var consumer = consumer((Properties) settings.clone(), name)) {
      group = consumer.groupMetadata();
    }
    settings.put("transactional.id", name);
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    for (int number = 0; ; number++) {
      producer.beginTransaction();
      producer.send(new ProducerRecord<>("out", 0, null, name + ":" + number));
      producer.sendOffsetsToTransaction(Map.of(new TopicPartition("in", 0), new OffsetAndMetadata(number)), group);
      producer.commitTransaction();
      System.out.println(name + " acked " + number);
      Thread.sleep(1000);
    }
  }

  static void run(String bootstrap, String name) {
    var settings = new Properties();
    settings.put("bootstrap.servers", bootstrap);
    settings.put("client.id", name);
    String role = name.split("-")[0];
    try {
      switch (role) {
        case "produce" -> produce(settings, name);
        case "transact" -> transact(settings, name);
        default -> consume(settings, name, role);
      }
    } catch (Exception error) {
      System.out.println(name + " fatal " + error.toString().replace('\n', ' '));
    }
  }

  public static void main(String[] arguments) throws Exception {
    for (String name : List.of(arguments).subList(1, arguments.length)) {
      new Thread(() -> run(arguments[0], name)).start();
      Thread.sleep(50);
    }
    System.in.readAllBytes();
    Runtime.getRuntime().halt(0);
  }
}
