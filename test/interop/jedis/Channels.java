// Jedis as a program of `redis-channels.test.ts`.

import java.net.URI;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.JedisPubSub;
import redis.clients.jedis.JedisShardedPubSub;
import redis.clients.jedis.exceptions.JedisException;

public class Channels {
  static final CountDownLatch confirmed = new CountDownLatch(6);

  public static void main(String[] args) throws InterruptedException {
    String name = args[0], channel = name + ".news";
    for (String place : new String[] {"survivor", "victim"}) {
      String url = args[place.equals("survivor") ? 2 : 3];
      listen(url, client -> client.subscribe(new Printer(place), channel));
      listen(url, client -> client.psubscribe(new Printer(place), name + ".*"));
      listen(url, client -> new JedisShardedPubSub() {
        public void onSSubscribe(String channel, int count) { confirmed.countDown(); }
        public void onSMessage(String channel, String body) { System.out.println(place + " shard " + body); }
      }.proceed(client.getConnection(), channel));
    }
    confirmed.await();
    var publisher = open(args[1]);
    for (int number = 0; ; number++) {
      long heard = publisher.publish(channel, "" + number);
      // The class Jedis has no method for SPUBLISH; only the client of a cluster has one.
      heard *= (Long) publisher.sendCommand(redis.clients.jedis.Protocol.Command.SPUBLISH, channel, "" + number);
      if (heard == 0) System.out.println("unheard " + number);
      Thread.sleep(250);
    }
  }

  static Jedis open(String url) {
    return new Jedis(URI.create(url), 60_000);
  }

  /** Jedis leaves it to its user to subscribe again. */
  static void listen(String url, Consumer<Jedis> subscribe) {
    new Thread(() -> {
      for (;; LockSupport.parkNanos(200_000_000)) {
        try (var client = open(url)) {
          subscribe.accept(client);
        } catch (JedisException error) {
          System.err.println(error);
        }
      }
    }).start();
  }

  static class Printer extends JedisPubSub {
    final String place;

    Printer(String place) { this.place = place; }
    public void onSubscribe(String channel, int count) { confirmed.countDown(); }
    public void onPSubscribe(String pattern, int count) { confirmed.countDown(); }
    public void onMessage(String channel, String body) { System.out.println(place + " name " + body); }
    public void onPMessage(String pattern, String channel, String body) { System.out.println(place + " pattern " + body); }
  }
}
