// Gaps ADDRESS LAST START...: see CompactedClientsDeep in ../key_compaction_peers_test.py.

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Gaps {
  public static void main(String[] args) {
    var partition = new TopicPartition("t", 0);
    Map<String, Object> config = Map.of("bootstrap.servers", args[0], "max.partition.fetch.bytes", 1,
        "auto.offset.reset", "none", "fetch.max.wait.ms", 10);
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.assign(List.of(partition));
      for (int i = 2; i < args.length; i++) {
        consumer.seek(partition, Long.parseLong(args[i]));
        while (consumer.position(partition) <= Long.parseLong(args[1])) {
          consumer.poll(Duration.ofSeconds(1)).forEach(r -> System.out.println(r.offset() + " " + r.key()));
        }
      }
    }
  }
}
