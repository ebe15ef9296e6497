// Jedis as a program of `redis-streams.test.ts`.

import static redis.clients.jedis.params.XReadGroupParams.xReadGroupParams;

import java.net.URI;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntConsumer;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.StreamEntryID;
import redis.clients.jedis.exceptions.JedisException;
import redis.clients.jedis.params.XAutoClaimParams;
import redis.clients.jedis.params.XPendingParams;
import redis.clients.jedis.params.XReadParams;
import redis.clients.jedis.resps.StreamEntry;

public class Streams {
  static final String group = "workers";
  static final StreamEntryID start = new StreamEntryID();
  static RedisClient client;

  public static void main(String[] args) {
    String name = args[0];
    var url = URI.create(args[1]);
    var config = DefaultJedisClientConfig.builder(url).timeoutMillis(60_000).build();
    client = RedisClient.builder().hostAndPort(url.getHost(), url.getPort()).clientConfig(config).build();
    goRound(name + ":round");

    client.xgroupCreate(name, group, start, true);
    new Thread(() -> repeat(turn -> {
      var entries = claim(name, "worker");
      if (entries.isEmpty()) entries = read(name, "worker", 0);
      for (var entry : entries) System.out.println(entry.getFields().get("job").replace("job-", "got "));
      client.xack(name, group, entries.stream().map(StreamEntry::getID).toArray(StreamEntryID[]::new));
    })).start();
    repeat(number -> {
      var id = client.xadd(name, StreamEntryID.NEW_ENTRY, Map.of("job", "job-" + number));
      System.out.println("pushed " + number + "\nstored " + number + " " + id);
      pause();
    });
  }

  static void goRound(String key) {
    client.xgroupCreate(key, group, StreamEntryID.XGROUP_LAST_ENTRY, true);
    var id = client.xadd(key, StreamEntryID.NEW_ENTRY, Map.of("order", "17", "state", "paid"));
    say("read", read(key, "first", 0));
    var row = client.xpending(key, group, new XPendingParams().count(9)).get(0);
    System.out.println("pending " + client.xpending(key, group).getTotal() + " " + row.getConsumerName());
    say("claimed", claim(key, "second"));
    for (var one : client.xinfoGroups(key)) System.out.println("group " + one.getName() + " " + one.getPending());
    var consumers = client.xinfoConsumers2(key, group);
    System.out.println("consumers " + consumers.get(0).getName() + " " + consumers.get(1).getName());
    System.out.println("length " + client.xinfoStream(key).getLength());
    say("range", client.xrange(key, "-", "+"));
    say("tail", client.xread(new XReadParams(), Map.of(key, start)).get(0).getValue());
    System.out.println("acknowledged " + client.xack(key, group, id));
    if (read(key, "first", 10) == null) System.out.println("timed out");
  }

  static List<StreamEntry> read(String key, String consumer, int milliseconds) {
    var position = Map.of(key, StreamEntryID.XREADGROUP_UNDELIVERED_ENTRY);
    var streams = client.xreadGroup(group, consumer, xReadGroupParams().block(milliseconds), position);
    return streams == null ? null : streams.get(0).getValue();
  }

  static List<StreamEntry> claim(String key, String consumer) {
    return client.xautoclaim(key, group, consumer, 0, start, new XAutoClaimParams()).getValue();
  }

  static void say(String label, List<StreamEntry> entries) {
    for (var entry : entries) System.out.println(label + " " + entry.getFields().get("state"));
  }

  static void repeat(IntConsumer step) {
    for (int turn = 0; ; turn++) {
      try {
        step.accept(turn);
      } catch (JedisException error) {
        System.out.println("failed " + error);
        pause();
      }
    }
  }

  static void pause() {
    LockSupport.parkNanos(200_000_000);
  }
}
