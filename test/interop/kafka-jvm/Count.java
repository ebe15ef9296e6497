// Counts words with Kafka Streams, at least once. Its state is in a changelog: the second run begins with an empty folder, and while a node is dead.
// Arguments: the nodes' addresses (comma separated), a name, an empty folder.

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

class Count {
  static final BufferedReader ANSWERS = new BufferedReader(new InputStreamReader(System.in));

  static void order(String line) throws Exception {
    System.out.println(line);
    if (!"done".equals(ANSWERS.readLine())) throw new IllegalStateException("no answer");
  }

  static KafkaStreams start(String servers, String name, Path folder) {
    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream(name + "-words")
        .groupBy((key, word) -> word) // through a topic of its own, which gives each word a partition
        .count()
        .toStream()
        .mapValues(count -> "" + count)
        .to(name + "-counts");
    Properties settings = new Properties();
    settings.putAll(Map.of("bootstrap.servers", servers, "application.id", name, "state.dir", folder.toString()));
    settings.putAll(Map.of("commit.interval.ms", "200", "consumer.session.timeout.ms", "6000"));
    settings.put("default.key.serde", Serdes.StringSerde.class);
    settings.put("default.value.serde", Serdes.StringSerde.class);
    KafkaStreams streams = new KafkaStreams(builder.build(), settings);
    streams.start();
    return streams;
  }

  /** Returns when the last count of each word is the expected one. */
  static void await(String servers, String name, Map<String, String> expected) {
    Map<String, Object> settings = Map.of("bootstrap.servers", servers, "enable.auto.commit", "false");
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      var partitions = List.of(new TopicPartition(name + "-counts", 0));
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      Map<String, String> counts = new HashMap<>();
      while (!counts.equals(expected))
        for (var record : consumer.poll(Duration.ofMillis(200))) counts.put(record.key(), record.value());
    }
  }

  public static void main(String[] arguments) throws Exception {
    String servers = arguments[0];
    String name = arguments[1];
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", servers))) {
      var words = new NewTopic(name + "-words", 3, (short) -1);
      admin.createTopics(List.of(words, new NewTopic(name + "-counts", 1, (short) -1))).all().get();
    }
    Map<String, Object> settings = Map.of("bootstrap.servers", servers);
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      for (String word : "to be or not to be".split(" ")) producer.send(new ProducerRecord<>(name + "-words", word)).get();
      KafkaStreams first = start(servers, name, Path.of(arguments[2], "first"));
      await(servers, name, Map.of("to", "2", "be", "2", "or", "1", "not", "1"));
      System.out.println("counted");
      first.close();
      order("kill 1");
      for (String word : "let it be".split(" ")) producer.send(new ProducerRecord<>(name + "-words", word)).get();
      KafkaStreams second = start(servers, name, Path.of(arguments[2], "second"));
      await(servers, name, Map.of("to", "2", "be", "3", "or", "1", "not", "1", "let", "1", "it", "1"));
      System.out.println("continued");
      second.close();
    }
  }
}
