// Transforms in a listener of Spring, whose container runs the transactions. kafka-transactions.test.ts describes the arguments and the output.

import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.BatchMessageListener;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;
import org.springframework.kafka.transaction.KafkaTransactionManager;

class SpringTransform {
  public static void main(String[] arguments) {
    String servers = arguments[0], source = arguments[1], name = arguments[2];
    KafkaOutput.follow(servers, name);
    var producers = new DefaultKafkaProducerFactory<>(Map.of("bootstrap.servers", servers), new StringSerializer(), new StringSerializer());
    producers.setTransactionIdPrefix(name);
    var template = new KafkaTemplate<>(producers);
    var number = new AtomicInteger();
    var settings = new ContainerProperties(source);
    settings.setKafkaAwareTransactionManager(new KafkaTransactionManager<>(producers));
    settings.setMessageListener((BatchMessageListener<String, String>) records -> {
      boolean commits = number.getAndIncrement() % 5 != 0;
      for (var record : records) template.send(name, record.partition(), null, (commits ? "out-" : "aborted-") + record.value());
      template.flush();
      if (!commits) throw new IllegalStateException("planned abort");
    });
    new KafkaMessageListenerContainer<>(new DefaultKafkaConsumerFactory<>(KafkaOutput.consumerSettings(servers, name)), settings).start();
  }
}
