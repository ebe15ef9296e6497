// A member of a group. kafka-groups.test.ts describes the arguments and the output.

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

class KafkaMember implements ConsumerRebalanceListener {
  public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
    for (var partition : partitions) System.out.println("assigned " + partition);
  }

  public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
    for (var partition : partitions) System.out.println("revoked " + partition);
  }

  public static void main(String[] arguments) throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "group.id", arguments[1], "client.id", arguments[2],
        "group.protocol", arguments[3], "auto.offset.reset", "earliest", "auto.commit.interval.ms", 1000);
    var inputEnded = CompletableFuture.runAsync(() -> new Scanner(System.in).hasNext());
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      if (arguments[4].startsWith("^")) {
        // Version 3.9 lacks this class.
        var pattern = Class.forName("org.apache.kafka.clients.consumer.SubscriptionPattern");
        KafkaConsumer.class.getMethod("subscribe", pattern, ConsumerRebalanceListener.class)
            .invoke(consumer, pattern.getConstructor(String.class).newInstance(arguments[4]), new KafkaMember());
      } else consumer.subscribe(List.of(arguments[4]), new KafkaMember());
      while (!inputEnded.isDone())
        for (var record : consumer.poll(Duration.ofMillis(200)))
          System.out.println("read " + record.topic() + "-" + record.partition() + " " + record.value());
    }
  }
}
