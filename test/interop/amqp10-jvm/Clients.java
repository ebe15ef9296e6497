// RabbitMQ's client, ProtonJ2 and Vert.x as a program of `amqp10-clients.test.ts`. One file, so that Java compiles and runs it in one process.

import static com.rabbitmq.client.amqp.ConsumerBuilder.StreamOffsetSpecification.FIRST;

import com.rabbitmq.client.amqp.*;
import com.rabbitmq.client.amqp.impl.AmqpEnvironmentBuilder;
import io.vertx.amqp.*;
import io.vertx.core.Promise;
import java.net.URI;
import java.time.Duration;
import java.util.concurrent.*;
import org.apache.qpid.protonj2.client.Client;
import org.apache.qpid.protonj2.client.ConnectionOptions;
import org.apache.qpid.protonj2.client.Message;
import org.apache.qpid.protonj2.client.ReceiverOptions;
import org.apache.qpid.protonj2.client.exceptions.ClientLinkRemotelyClosedException;

public abstract class Clients extends Thread {
  static final String LARGE = "0123456789".repeat(150_000);
  static URI url;
  final String name, queue;

  public static void main(String[] args) {
    url = URI.create("amqp://guest:guest@" + args[0]);
    new Rabbit().start();
    new ProtonJ2().start();
    new Vertx().start();
  }

  Clients(String name) {
    this.name = name;
    queue = "/queues/" + name;
  }

  abstract void round() throws Exception;

  /** Throws unless the broker accepts the message. */
  abstract void send(String text) throws Exception;

  /** Prints a message and accepts it. */
  abstract void take() throws Exception;

  /** Opens the links of the count, at its start and after a failure. */
  void attach() throws Exception {}

  public void run() {
    try {
      round();
      count();
    } catch (Throwable error) {
      error.printStackTrace();
      System.exit(1);
    }
  }

  void count() throws InterruptedException {
    for (int number = 0; ; sleep(100)) {
      try {
        attach();
        while (true) {
          send("" + ++number);
          say("accepted " + number);
          if (number <= 20) continue;
          take();
          sleep(50);
        }
      } catch (Exception error) {
        say("failed " + error);
      }
    }
  }

  void say(String text) {
    System.out.println(name + " " + text);
  }
}

/** This client recovers its connection, its exclusive queue and its links by itself. */
class Rabbit extends Clients {
  record Delivery(Consumer.Context context, String text) {}

  final BlockingQueue<Delivery> inbox = new LinkedBlockingQueue<>();
  Connection connection;
  Publisher publisher;

  Rabbit() {
    super("rabbitmq-java");
  }

  void round() throws Exception {
    connection = new AmqpEnvironmentBuilder().build().connectionBuilder().uri(url.toString())
        .recovery().backOffDelayPolicy(BackOffDelayPolicy.fixed(Duration.ofMillis(200))).connectionBuilder().build();
    manage(connection.management(), name + " short/\u00e9", "a b/c");
    readStream(name + ".stream");
    request(connection.management().queue().exclusive(true).declare().name());
    publisher = connection.publisherBuilder().queue(name).build();
    connection.consumerBuilder().queue(name).initialCredits(5)
        .messageHandler((context, message) -> inbox.add(new Delivery(context, new String(message.body())))).build();
    send(name);
    inbox.take().context.requeue();
    inbox.take().context.discard();
  }

  void manage(Management management, String limited, String key) {
    management.exchange(name).declare();
    management.queue(limited).maxLength(1).overflowStrategy("reject-publish").declare();
    management.binding().sourceExchange(name).destinationQueue(limited).key(key).bind();
    try (var routed = connection.publisherBuilder().exchange(name).key(key).build()) {
      say("bound " + publish(routed, routed.message()) + " " + publish(routed, routed.message()));
      management.unbind().sourceExchange(name).destinationQueue(limited).key(key).unbind();
      say("unbound " + publish(routed, routed.message()));
    }
    say("holds " + management.queueInfo(limited).messageCount());
    say("purged " + management.queuePurge(limited).messageCount());
    management.exchangeDelete(name);
    management.queueDelete(limited);
    try {
      management.queueInfo(limited);
    } catch (AmqpException.AmqpEntityDoesNotExistException error) {
      say("deleted");
    }
  }

  void readStream(String stream) throws Exception {
    connection.management().queue(stream).type(Management.QueueType.STREAM).declare();
    var anonymous = connection.publisherBuilder().build();
    for (int number = 0; number < 9; number++) {
      var message = anonymous.message().subject("s" + number % 2).property("rest", number % 3);
      publish(anonymous, message.toAddress().queue(stream).message());
    }
    Callable<ConsumerBuilder.StreamOptions> reader = () -> connection.consumerBuilder().queue(stream).stream();
    read("offset", reader.call().offset(3));
    read("properties", reader.call().offset(FIRST).filter().subject("s1").property("rest", 1).stream());
    read("sql", reader.call().offset(FIRST).filter().sql("properties.subject LIKE '%0' AND rest > 1").stream());
  }

  void read(String label, ConsumerBuilder.StreamOptions options) throws Exception {
    var offsets = new LinkedBlockingQueue<Object>();
    Consumer.MessageHandler handler = (context, message) -> {
      context.accept();
      offsets.add(message.annotation("x-stream-offset"));
    };
    try (var consumer = options.builder().messageHandler(handler).build()) {
      say(label + " " + offsets.take() + " " + offsets.take());
    }
  }

  void request(String requests) {
    Responder.Handler answer = (context, request) ->
        context.message((context.isRequesterAlive(request) ? new String(request.body()).toUpperCase() : "gone").getBytes());
    try (var responder = connection.responderBuilder().requestQueue(requests).handler(answer).build();
        var requester = connection.requesterBuilder().requestAddress().queue(requests).requester().build()) {
      say("reply " + new String(requester.publish(requester.message("ping".getBytes())).join().body()));
    }
  }

  static Publisher.Status publish(Publisher publisher, com.rabbitmq.client.amqp.Message message) {
    var status = new CompletableFuture<Publisher.Status>();
    publisher.publish(message, context -> status.complete(context.status()));
    return status.join();
  }

  void send(String text) {
    var status = publish(publisher, publisher.message(text.getBytes()));
    if (status != Publisher.Status.ACCEPTED) throw new IllegalStateException("" + status);
  }

  void take() throws Exception {
    var delivery = inbox.take();
    say("got " + delivery.text);
    delivery.context.accept();
  }
}

class ProtonJ2 extends Clients {
  final Client client = Client.create();
  org.apache.qpid.protonj2.client.Sender sender;
  org.apache.qpid.protonj2.client.Receiver receiver;

  ProtonJ2() {
    super("protonj2");
  }

  org.apache.qpid.protonj2.client.Connection connect() throws Exception {
    return client.connect(url.getHost(), url.getPort(), new ConnectionOptions().user("guest").password("guest"));
  }

  void round() throws Exception {
    var connection = connect();
    try {
      connection.openReceiver("/queues/missing").openFuture().get();
    } catch (ExecutionException error) {
      say("refused " + ((ClientLinkRemotelyClosedException) error.getCause()).getErrorCondition().condition());
    }
    var dynamic = connection.openDynamicReceiver();
    connection.send(Message.create(LARGE).to(dynamic.address()));
    say("large reply intact " + LARGE.equals(dynamic.receive().message().body()));

    sender = connection.openSender(queue);
    receiver = connection.openReceiver(queue, new ReceiverOptions().autoAccept(false).creditWindow(0)).addCredit(3);
    send(name);
    receiver.receive().release();
    say("delivery-count " + receiver.receive().modified(true, false).message().deliveryCount());
    say("delivery-count " + receiver.receive().reject("test:hopeless", "no retry").message().deliveryCount());
    send("last");
    receiver.addCredit(5).drain().get();
    say("drained " + receiver.tryReceive().accept().message().body());

    send("input");
    for (var ending : new String[] {"abort", "commit"}) {
      var session = sender.session().beginTransaction();
      say(ending + " " + receiver.addCredit(1).receive().accept().message().body());
      sender.send(Message.create("output of " + ending));
      if (ending.equals("abort")) session.rollbackTransaction();
      else session.commitTransaction();
    }
    say("" + receiver.addCredit(1).receive().accept().message().body());
    connection.close();
  }

  void attach() throws Exception {
    sender = connect().openSender(queue);
    receiver = sender.session().openReceiver(queue, new ReceiverOptions().autoAccept(false));
  }

  void send(String text) throws Exception {
    sender.send(Message.create(text)).awaitAccepted();
  }

  void take() throws Exception {
    var delivery = receiver.receive();
    say("got " + delivery.message().body());
    delivery.accept();
  }
}

class Vertx extends Clients {
  final AmqpClient client = AmqpClient.create(
      new AmqpClientOptions().setHost(url.getHost()).setPort(url.getPort()).setUsername("guest").setPassword("guest"));
  AmqpSender sender;
  AmqpReceiver receiver;
  /** Fails with the connection. Vert.x leaves the futures of its links pending then. */
  CompletableFuture<Void> lost;

  Vertx() {
    super("vertx");
  }

  void round() throws Exception {
    attach();
    var dynamic = await(sender.connection().createDynamicReceiver()).pause();
    var anonymous = await(sender.connection().createAnonymousSender());
    anonymous.send(AmqpMessage.create().address(dynamic.address()).withBody(LARGE).build());
    say("large reply intact " + LARGE.equals(next(dynamic, message -> {}).bodyAsString()));
    send(name);
    next(receiver, AmqpMessage::released);
    say("delivery-count " + next(receiver, message -> message.modified(true, false)).deliveryCount());
    say("delivery-count " + next(receiver, AmqpMessage::rejected).deliveryCount());
    sender.connection().close().await();
  }

  void attach() {
    var failure = lost = new CompletableFuture<>();
    var connection = client.connect().await().exceptionHandler(failure::completeExceptionally);
    var options = new AmqpReceiverOptions().setAutoAcknowledgement(false).setMaxBufferedMessages(5);
    sender = await(connection.createSender(queue));
    receiver = await(connection.createReceiver(queue, options)).pause();
  }

  void send(String text) {
    await(sender.sendWithAck(AmqpMessage.create().withBody(text).build()));
  }

  void take() {
    next(receiver, message -> {
      say("got " + message.bodyAsString());
      message.accepted();
    });
  }

  /** Settles one message on the event loop, and returns the message. */
  AmqpMessage next(AmqpReceiver from, io.vertx.core.Handler<AmqpMessage> settle) {
    Promise<AmqpMessage> arrival = Promise.promise();
    var settled = arrival.future().andThen(result -> settle.handle(result.result()));
    from.handler(arrival::complete).fetch(1);
    return await(settled);
  }

  <T> T await(io.vertx.core.Future<T> future) {
    CompletableFuture.anyOf(future.toCompletionStage().toCompletableFuture(), lost).join();
    return future.result();
  }
}
