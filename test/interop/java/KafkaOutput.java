// Prints the committed records of a topic, for the programs in Java that transform records.

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

class KafkaOutput {
  static Map<String, Object> consumerSettings(String servers, String group) {
    Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", servers, "group.id", group));
    if ("consumer".equals(System.getenv("GROUP_PROTOCOL"))) settings.put("group.protocol", "consumer");
    else settings.put("session.timeout.ms", "10000");
    settings.putAll(Map.of("isolation.level", "read_committed", "enable.auto.commit", "false", "auto.offset.reset", "earliest"));
    settings.putAll(Map.of("key.deserializer", StringDeserializer.class, "value.deserializer", StringDeserializer.class));
    return settings;
  }

  /** Starts a thread that prints until the program ends. */
  static void follow(String servers, String topic) {
    Thread thread = new Thread(() -> {
      var consumer = new KafkaConsumer<String, String>(consumerSettings(servers, topic + "-reader"));
      consumer.assign(Stream.of(0, 1, 2).map(partition -> new TopicPartition(topic, partition)).toList());
      while (true)
        for (var record : consumer.poll(Duration.ofSeconds(1))) System.out.println("read " + record.partition() + " " + record.value());
    });
    thread.setDaemon(true);
    thread.start();
  }
}
