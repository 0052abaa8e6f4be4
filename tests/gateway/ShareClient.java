import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Kafka's share consumer, driven by share_clients_test.py. Each line of input is a call, and of output a result. */
public final class ShareClient {
    private KafkaShareConsumer<String, String> consumer;
    private final Map<Long, ConsumerRecord<String, String>> polled = new HashMap<>();

    public static void main(String[] unused) throws Exception {
        var client = new ShareClient();
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            System.out.println(String.join(" ", client.call(line.split(" "))));
        }
    }

    private List<String> call(String[] words) {
        List<String> result = new ArrayList<>();
        switch (words[0]) {
            case "open" -> {
                Map<String, Object> properties = new HashMap<>();
                for (int i = 2; i < words.length; i += 2) properties.put(words[i], words[i + 1]);
                consumer = new KafkaShareConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
                consumer.subscribe(List.of(words[1]));
            }
            case "poll" -> {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    polled.put(record.offset(), record);
                    result.add(record.offset() + ":" + record.deliveryCount().orElseThrow() + ":" + record.value());
                }
            }
            case "acknowledge" -> consumer.acknowledge(polled.get(Long.valueOf(words[1])),
                    AcknowledgeType.forId(Byte.parseByte(words[2])));
            case "commit" -> consumer.commitSync().values()
                    .forEach(e -> e.ifPresent(error -> result.add(error.getClass().getSimpleName())));
            case "close" -> consumer.close();
            default -> throw new IllegalArgumentException(words[0]);
        }
        return result;
    }
}
