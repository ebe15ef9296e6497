// Reads, transforms and writes in transactions. kafka-transactions.test.ts describes the arguments and the output.

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;

class KafkaTransform {
  public static void main(String[] arguments) {
    String servers = arguments[0], source = arguments[1], name = arguments[2];
    KafkaOutput.follow(servers, name);
    Map<String, Object> settings = Map.of("bootstrap.servers", servers, "transactional.id", name);
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    var consumer = new KafkaConsumer<String, String>(KafkaOutput.consumerSettings(servers, name));
    consumer.subscribe(List.of(source));
    for (int number = 0; ; ) {
      var records = consumer.poll(Duration.ofSeconds(1));
      if (records.isEmpty()) continue;
      boolean commits = number++ % 5 != 0;
      producer.beginTransaction();
      Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
      for (var record : records) {
        producer.send(new ProducerRecord<>(name, record.partition(), null, (commits ? "out-" : "aborted-") + record.value()));
        offsets.put(new TopicPartition(source, record.partition()), new OffsetAndMetadata(record.offset() + 1));
      }
      producer.flush();
      try {
        producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
      } catch (CommitFailedException error) {
        // The group has dropped this member. Any other error ends the program.
        System.out.println("error " + error);
        commits = false;
      }
      if (commits) {
        producer.commitTransaction();
        continue;
      }
      producer.abortTransaction();
      consumer.committed(consumer.assignment()).forEach((partition, at) -> consumer.seek(partition, at == null ? 0 : at.offset()));
    }
  }
}
