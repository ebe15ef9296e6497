// The producer of `kafka-transactions.ts`. It stays alive between measurements, so that its own code is compiled too.
// Reads lines WORK SERVERS TOPIC SECONDS PIDS, and answers each with one number.

import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class Transactions {
  static final byte[] value = new byte[1024];
  static final double transactionSeconds = 0.1;
  static final AtomicReference<Exception> failure = new AtomicReference<>();

  public static void main(String[] args) throws Exception {
    new Random(1).nextBytes(value);
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      String[] words = lines.nextLine().split(" ");
      String work = words[0], servers = words[1], topic = words[2];
      double seconds = Double.parseDouble(words[3]), result;
      var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", servers, "batch.size", 256 * 1024));
      // A commit waits for all buffered records. With the default of 32 MiB a transaction would last much longer than it should.
      settings.put("buffer.memory", 8 * 1024 * 1024);
      boolean isPlain = work.equals("plain");
      if (!isPlain) settings.put("transactional.id", topic);
      try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
        if (!isPlain) producer.initTransactions();
        // Connections and leaders are found before the time counts.
        if (isPlain) sendTen(producer, topic);
        else commitTen(producer, topic);
        producer.flush();
        result = switch (work) {
          case "serial" -> serial(producer, topic, seconds);
          case "coordinator" -> longestWait(producer, topic, seconds, coordinator(servers, topic, words[4].split(",")));
          default -> flood(producer, topic, seconds, !isPlain);
        };
      }
      if (failure.get() != null) throw failure.get();
      System.out.println("result " + result);
    }
  }

  static double now() {
    return System.nanoTime() / 1e9;
  }

  static void sendTen(Producer<byte[], byte[]> producer, String topic) {
    for (int i = 0; i < 10; i++)
      producer.send(new ProducerRecord<>(topic, i % 3, null, value), (stored, error) -> failure.compareAndSet(null, error));
  }

  static void commitTen(Producer<byte[], byte[]> producer, String topic) {
    producer.beginTransaction();
    sendTen(producer, topic);
    producer.commitTransaction();
  }

  /** Transactions a second. */
  static double serial(Producer<byte[], byte[]> producer, String topic, double seconds) {
    double start = now(), count = 0;
    for (; now() < start + seconds; count++) commitTen(producer, topic);
    return count / (now() - start);
  }

  /** Records a second. */
  static double flood(Producer<byte[], byte[]> producer, String topic, double seconds, boolean commits) {
    double start = now(), count = 0;
    while (now() < start + seconds) {
      if (commits) producer.beginTransaction();
      for (double end = now() + transactionSeconds; now() < end; count += 10) sendTen(producer, topic);
      if (commits) producer.commitTransaction();
    }
    producer.flush();
    return count / (now() - start);
  }

  static ProcessHandle coordinator(String servers, String id, String[] pids) throws Exception {
    try (var admin = Admin.create(Map.of("bootstrap.servers", servers))) {
      int node = admin.describeTransactions(List.of(id)).description(id).get().coordinatorId();
      return ProcessHandle.of(Long.parseLong(pids[node - 1])).orElseThrow();
    }
  }

  /** The longest transaction that ends after the kill, in milliseconds. */
  static double longestWait(Producer<byte[], byte[]> producer, String topic, double seconds, ProcessHandle victim) {
    var killed = CompletableFuture.supplyAsync(victim::destroyForcibly, CompletableFuture.delayedExecutor(1, TimeUnit.SECONDS));
    double longest = 0;
    for (double last = now(), end = last + 1 + seconds; last < end; last = now()) {
      commitTen(producer, topic);
      if (killed.isDone()) longest = Math.max(longest, now() - last);
    }
    if (!killed.join()) throw new IllegalStateException("the coordinator could not be killed");
    return 1000 * longest;
  }
}
