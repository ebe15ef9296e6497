// Writes to a topic and reads it in a group, while nodes die. Arguments: the nodes' addresses (comma separated), a name.

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;

class KafkaRound {
  static final int COUNT = 3000;
  static final BufferedReader ANSWERS = new BufferedReader(new InputStreamReader(System.in));

  static void order(String line) throws Exception {
    System.out.println(line);
    if (!"done".equals(ANSWERS.readLine())) throw new IllegalStateException("no answer");
  }

  static KafkaConsumer<String, String> consumer(String servers, String name) {
    Properties settings = new Properties();
    settings.putAll(Map.of("bootstrap.servers", servers, "group.id", name, "auto.offset.reset", "earliest"));
    settings.putAll(Map.of("enable.auto.commit", "false", "session.timeout.ms", "10000"));
    settings.put("key.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
    settings.put("value.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
    KafkaConsumer<String, String> consumer = new KafkaConsumer<>(settings);
    consumer.subscribe(List.of(name));
    return consumer;
  }

  public static void main(String[] arguments) throws Exception {
    String servers = arguments[0];
    String name = arguments[1];
    Admin admin = Admin.create(Map.of("bootstrap.servers", servers));
    admin.createTopics(List.of(new NewTopic(name, 3, (short) 3))).all().get();
    System.out.println("created");

    Properties settings = new Properties();
    settings.put("bootstrap.servers", servers);
    settings.put("compression.type", "snappy");
    settings.put("key.serializer", "org.apache.kafka.common.serialization.StringSerializer");
    settings.put("value.serializer", "org.apache.kafka.common.serialization.StringSerializer");
    KafkaProducer<String, String> producer = new KafkaProducer<>(settings);
    List<Future<RecordMetadata>> sent = new ArrayList<>();
    for (int number = 0; number < COUNT; number++) {
      sent.add(producer.send(new ProducerRecord<>(name, "" + number % 100, "" + number)));
      if (number == COUNT / 3) order("kill 1");
    }
    for (Future<RecordMetadata> each : sent) each.get();
    System.out.println("produced");
    order("start 1");

    Set<String> found = new HashSet<>();
    boolean isKilled = false;
    int records = 0;
    try (KafkaConsumer<String, String> consumer = consumer(servers, name)) {
      while (found.size() < COUNT) {
        for (var record : consumer.poll(Duration.ofMillis(200))) {
          found.add(record.value());
          records++;
        }
        consumer.commitSync();
        if (found.size() > COUNT / 2 && !isKilled) {
          isKilled = true;
          order("kill 2");
        }
      }
    }
    if (records != COUNT) throw new IllegalStateException(records + " records instead of " + COUNT);
    System.out.println("consumed");
    order("start 2");

    producer.send(new ProducerRecord<>(name, "last")).get();
    List<String> rest = new ArrayList<>();
    try (KafkaConsumer<String, String> late = consumer(servers, name)) {
      while (!rest.contains("last")) for (var record : late.poll(Duration.ofMillis(200))) rest.add(record.value());
    }
    if (rest.size() > 1) throw new IllegalStateException("the group began anew");
    System.out.println("continued");

    admin.deleteTopics(List.of(name)).all().get();
    System.out.println("deleted");
    producer.close();
    admin.close();
  }
}
