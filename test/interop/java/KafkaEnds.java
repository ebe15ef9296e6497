// Commits "first", aborts "second" and commits "third". Arguments: the nodes' addresses (comma separated), a topic.

import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringSerializer;

class KafkaEnds {
  public static void main(String[] arguments) throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "transactional.id", arguments[1]);
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      for (String value : List.of("first", "second", "third")) {
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(arguments[1], 0, null, value)).get();
        if (value.equals("second")) producer.abortTransaction();
        else producer.commitTransaction();
      }
      System.out.println("ended");
    } catch (KafkaException error) {
      System.out.println(error);
    }
  }
}
