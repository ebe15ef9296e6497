// Jedis as a program of `redis.test.ts`, with the reliable queue.

import static redis.clients.jedis.args.ListDirection.LEFT;
import static redis.clients.jedis.args.ListDirection.RIGHT;

import java.net.URI;
import java.util.HexFormat;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntConsumer;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.exceptions.JedisException;

public class Lists {
  public static void main(String[] args) {
    String name = args[0], busy = name + ":busy";
    var url = URI.create(args[1]);
    var config = DefaultJedisClientConfig.builder(url).timeoutMillis(60_000).build();
    var client = RedisClient.builder().hostAndPort(url.getHost(), url.getPort()).clientConfig(config).build();
    try (var transaction = client.multi()) {
      transaction.lpush(name.getBytes(), HexFormat.of().parseHex("00ff0d0a"));
      var popped = transaction.rpop(name.getBytes());
      transaction.exec();
      System.out.println("committed " + HexFormat.of().formatHex(popped.get()));
    }
    if (client.brpop(0.01, name) == null) System.out.println("timed out");

    new Thread(() -> repeat(turn -> {
      String job = client.blmove(name, busy, RIGHT, LEFT, 0);
      System.out.println("got " + job);
      client.lrem(busy, 1, job);
    })).start();
    repeat(number -> {
      long length = client.lpush(name, "" + number);
      System.out.println("pushed " + number);
      // The worker needs two commands for a job, and must keep up.
      pause(length);
    });
  }

  static void repeat(IntConsumer step) {
    for (int turn = 0; ; turn++) {
      try {
        step.accept(turn);
      } catch (JedisException error) {
        System.out.println("failed " + error);
        pause(1);
      }
    }
  }

  static void pause(long tenths) {
    LockSupport.parkNanos(tenths * 100_000_000);
  }
}
