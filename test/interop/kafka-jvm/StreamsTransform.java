// Transforms with Kafka Streams and exactly_once_v2. kafka-transactions.test.ts describes the arguments and the output.
// An output has the count of its partition's earlier inputs, from a store: that equals the input only if the store, too, takes each input once.

import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.Semaphore;
import org.apache.kafka.clients.producer.ProducerInterceptor;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.header.Headers;
import org.apache.kafka.common.header.internals.RecordHeaders;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.processor.StreamPartitioner;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

class StreamsTransform {
  /** These inputs fail once. They are few, because Streams aborts by replacing its thread. */
  static final Set<String> FAILING = new HashSet<>(Set.of("5", "100"));
  static final Semaphore WRITTEN = new Semaphore(0);

  /** Tells when the record that will be aborted is in its partition. */
  public static class Watcher implements ProducerInterceptor<byte[], byte[]> {
    public void onAcknowledgement(RecordMetadata place, Exception error, Headers headers) {
      if (headers.lastHeader("aborted") != null) WRITTEN.release();
    }

    public ProducerRecord<byte[], byte[]> onSend(ProducerRecord<byte[], byte[]> record) {
      return record;
    }

    public void configure(Map<String, ?> settings) {}

    public void close() {}
  }

  static class Counter extends ContextualProcessor<String, String, String, String> {
    public void process(Record<String, String> record) {
      KeyValueStore<String, Integer> counts = context().getStateStore("counts");
      String partition = "" + context().taskId().partition();
      int count = Optional.ofNullable(counts.get(partition)).orElse(0);
      counts.put(partition, count + 1);
      if (FAILING.remove(record.value())) {
        context().forward(new Record<>(partition, "aborted-" + count, record.timestamp(), new RecordHeaders().add("aborted", null)));
        WRITTEN.acquireUninterruptibly();
        throw new ArithmeticException("planned abort");
      }
      context().forward(new Record<>(partition, "out-" + count, record.timestamp()));
    }
  }

  public static void main(String[] arguments) {
    String servers = arguments[0], source = arguments[1], name = arguments[2];
    KafkaOutput.follow(servers, name);
    StreamPartitioner<String, String> byKey = (topic, key, value, count) -> Optional.of(Set.of(Integer.valueOf(key)));
    Topology topology = new Topology()
        .addSource("input", source)
        .addProcessor("counter", Counter::new, "input")
        .addStateStore(Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore("counts"), Serdes.String(), Serdes.Integer()), "counter")
        .addSink("output", name, byKey, "counter");
    Properties settings = new Properties();
    settings.putAll(Map.of("bootstrap.servers", servers, "application.id", name, "processing.guarantee", "exactly_once_v2"));
    settings.putAll(Map.of("consumer.session.timeout.ms", "6000", "producer.interceptor.classes", Watcher.class.getName()));
    settings.putAll(Map.of("default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
    KafkaStreams streams = new KafkaStreams(topology, settings);
    streams.setUncaughtExceptionHandler(error -> {
      if (!(error.getCause() instanceof ArithmeticException)) System.out.println("error " + error);
      return StreamThreadExceptionResponse.REPLACE_THREAD;
    });
    streams.start();
  }
}
