// Reads a stream through each node while another one dies. Arguments: the nodes' URLs (comma separated), a name.

import com.rabbitmq.client.*;
import java.util.*;
import java.util.concurrent.*;

class Replay {
  static final int COUNT = 2000;
  static final Scanner ANSWERS = new Scanner(System.in);

  static void expect(boolean ok, Object what) {
    if (!ok) throw new IllegalStateException(String.valueOf(what));
  }

  static void order(String line) {
    System.out.println(line);
    expect(ANSWERS.nextLine().equals("done"), "no answer");
  }

  static Connection connect(String url) throws Exception {
    var factory = new ConnectionFactory();
    factory.setUri(url);
    return factory.newConnection();
  }

  static void publish(String url, String name) throws Exception {
    try (var connection = connect(url)) {
      var channel = connection.createChannel();
      channel.confirmSelect();
      channel.queueDeclare(name, true, false, false, Map.of("x-queue-type", "stream"));
      for (int i = 0; i < COUNT; i++) channel.basicPublish("", name, null, ("record " + i).getBytes());
      channel.waitForConfirmsOrDie(20_000);
    }
  }

  static void read(String url, String name, Runnable atHalf) throws Exception {
    try (var connection = connect(url)) {
      var channel = connection.createChannel();
      channel.basicQos(100);
      var records = new LinkedBlockingQueue<Delivery>();
      channel.basicConsume(name, false, Map.of("x-stream-offset", "first"), (tag, record) -> records.add(record), tag -> {});
      for (long i = 0; i < COUNT; i++) {
        var record = records.poll(20, TimeUnit.SECONDS);
        expect(record != null, "nothing at " + i);
        var offset = record.getProperties().getHeaders().get("x-stream-offset");
        expect(new String(record.getBody()).equals("record " + i) && offset.equals(i), "wrong record at " + i);
        channel.basicAck(record.getEnvelope().getDeliveryTag(), false);
        if (i == COUNT / 2) atHalf.run();
      }
    }
  }

  public static void main(String[] args) throws Exception {
    var urls = args[0].split(",");
    var name = args[1];
    publish(urls[0], name);
    System.out.println("published");
    for (int i = 0; i < urls.length; i++) {
      var other = (i + 1) % urls.length + 1;
      read(urls[i], name, () -> order("kill " + other));
      System.out.println("read through node " + (i + 1));
      order("start 1");
    }
    try (var connection = connect(urls[0])) {
      connection.createChannel().queueDelete(name);
    }
    System.out.println("deleted");
    System.exit(0);
  }
}
