// Kafka Connect, distributed, with one worker: lines of a file go into a topic, and from there into another file. The worker is restarted, while a node
// is dead. Arguments: the nodes' addresses (comma separated), a name, an empty folder.

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.cli.ConnectDistributed;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.runtime.distributed.DistributedHerder;
import org.apache.kafka.connect.sink.SinkConnector;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.sink.SinkTask;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

public class Connect {
  static final BufferedReader ANSWERS = new BufferedReader(new InputStreamReader(System.in));

  static void order(String line) throws Exception {
    System.out.println(line);
    if (!"done".equals(ANSWERS.readLine())) throw new IllegalStateException("no answer");
  }

  static List<String> linesOf(Path file) {
    try {
      return Files.exists(file) ? Files.readAllLines(file) : List.of();
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  static void append(Path file, List<String> lines) {
    try {
      Files.write(file, lines, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  public static class Source extends SourceConnector {
    private Map<String, String> settings;

    public void start(Map<String, String> given) { settings = given; }
    public void stop() {}
    public String version() { return "1"; }
    public ConfigDef config() { return new ConfigDef(); }
    public Class<? extends Task> taskClass() { return Reading.class; }
    public List<Map<String, String>> taskConfigs(int most) { return List.of(settings); }
  }

  /** Connect stores for it how many lines it has read. */
  public static class Reading extends SourceTask {
    private Map<String, String> settings;
    private int count;

    public void stop() {}
    public String version() { return "1"; }

    public void start(Map<String, String> given) {
      settings = given;
      Map<String, Object> stored = context.offsetStorageReader().offset(Map.of("file", given.get("file")));
      count = stored == null ? 0 : ((Number) stored.get("count")).intValue();
    }

    public List<SourceRecord> poll() throws InterruptedException {
      Thread.sleep(50);
      String file = settings.get("file");
      List<String> lines = linesOf(Path.of(file));
      List<SourceRecord> records = new ArrayList<>();
      while (count < lines.size()) {
        String line = lines.get(count++);
        records.add(new SourceRecord(Map.of("file", file), Map.of("count", count), settings.get("topic"), Schema.STRING_SCHEMA, line));
      }
      return records;
    }
  }

  public static class Sink extends SinkConnector {
    private Map<String, String> settings;

    public void start(Map<String, String> given) { settings = given; }
    public void stop() {}
    public String version() { return "1"; }
    public ConfigDef config() { return new ConfigDef(); }
    public Class<? extends Task> taskClass() { return Writing.class; }
    public List<Map<String, String>> taskConfigs(int most) { return Collections.nCopies(most, settings); }
  }

  public static class Writing extends SinkTask {
    private Path file;

    public void start(Map<String, String> given) { file = Path.of(given.get("file")); }
    public void stop() {}
    public String version() { return "1"; }
    public void put(Collection<SinkRecord> records) { append(file, records.stream().map(record -> "" + record.value()).toList()); }
  }

  static org.apache.kafka.connect.runtime.Connect<DistributedHerder> startWorker(String servers, String name) {
    Map<String, String> settings = new HashMap<>(Map.of("bootstrap.servers", servers, "group.id", name));
    for (String kind : List.of("config", "offset", "status")) {
      settings.put(kind + ".storage.topic", name + "-" + kind);
      settings.put(kind + ".storage.replication.factor", "-1");
    }
    for (String part : List.of("key", "value"))
      settings.put(part + ".converter", "org.apache.kafka.connect.storage.StringConverter");
    settings.putAll(Map.of("offset.storage.partitions", "3", "status.storage.partitions", "1", "offset.flush.interval.ms", "500"));
    settings.putAll(Map.of("listeners", "http://127.0.0.1:0", "plugin.discovery", "service_load"));
    return new ConnectDistributed().startConnect(settings);
  }

  static void create(DistributedHerder herder, String name, Map<String, String> settings) throws Exception {
    CompletableFuture<Object> created = new CompletableFuture<>();
    Map<String, String> all = new HashMap<>(settings);
    all.put("name", name);
    herder.putConnectorConfig(name, all, false, (error, result) -> {
      if (error == null) created.complete(result);
      else created.completeExceptionally(error);
    });
    created.get();
  }

  static void awaitLines(Path file, int count) throws Exception {
    while (linesOf(file).size() < count) Thread.sleep(50);
    if (new HashSet<>(linesOf(file)).size() != count) throw new IllegalStateException("lines came twice: " + linesOf(file));
  }

  static List<String> numbers(int from, int to) {
    return IntStream.range(from, to).mapToObj(number -> "" + number).toList();
  }

  public static void main(String[] arguments) throws Exception {
    String servers = arguments[0];
    String name = arguments[1];
    String topic = name + "-lines";
    Path in = Path.of(arguments[2], "in");
    Path out = Path.of(arguments[2], "out");
    append(in, numbers(0, 100));
    var first = startWorker(servers, name);
    create(first.herder(), name + "-source", Map.of("connector.class", "Connect$Source", "file", "" + in, "topic", topic,
        "topic.creation.default.partitions", "3", "topic.creation.default.replication.factor", "-1"));
    create(first.herder(), name + "-sink", Map.of("connector.class", "Connect$Sink", "file", "" + out, "topics", topic, "tasks.max", "2"));
    awaitLines(out, 100);
    System.out.println("copied");
    first.stop();
    first.awaitStop();
    order("kill 1");
    append(in, numbers(100, 200));
    var second = startWorker(servers, name);
    awaitLines(out, 200);
    System.out.println("continued");
    second.stop();
    second.awaitStop();
  }
}
