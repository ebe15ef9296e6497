// Spring's broker relay as a program of `stomp-program.ts`. The arguments are its name, a port, a login and a passcode.
//
// The program plays the browsers: it puts their frames into the relay's channel, as Spring's WebSocket handler does. In its round thirty visitors
// subscribe to three destinations that need queues, and get a message from the application through the system connection at each. Then ten
// unsubscribe, ten disconnect, and ten stay. Another session does the count.

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.springframework.messaging.simp.stomp.StompCommand.*;

import java.util.List;
import java.util.concurrent.*;
import org.springframework.messaging.Message;
import org.springframework.messaging.converter.StringMessageConverter;
import org.springframework.messaging.simp.SimpMessagingTemplate;
import org.springframework.messaging.simp.broker.BrokerAvailabilityEvent;
import org.springframework.messaging.simp.stomp.*;
import org.springframework.messaging.support.*;
import org.springframework.util.LinkedMultiValueMap;

public class Relay {
  static final int VISITORS = 30;
  static final ExecutorSubscribableChannel fromBrowsers = new ExecutorSubscribableChannel();
  static final Semaphore answers = new Semaphore(0);
  static final CountDownLatch heartBeat = new CountDownLatch(1);
  /** The session that counts, or null. Each connection needs a new one: the relay may still hold the last. */
  static volatile String counter;
  /** The last such session that has subscribed. */
  static volatile String subscribed;
  static String topic;

  public static void main(String[] args) throws Exception {
    var toBrowsers = new ExecutorSubscribableChannel();
    toBrowsers.subscribe(Relay::receive);
    var fromApplication = new ExecutorSubscribableChannel();
    var application = new SimpMessagingTemplate(fromApplication);
    application.setMessageConverter(new StringMessageConverter());

    var relay = new StompBrokerRelayMessageHandler(fromBrowsers, toBrowsers, fromApplication, List.of("/topic", "/queue", "/exchange"));
    relay.setRelayPort(Integer.parseInt(args[1]));
    relay.setSystemLogin(args[2]);
    relay.setClientLogin(args[2]);
    relay.setSystemPasscode(args[3]);
    relay.setClientPasscode(args[3]);
    relay.setSystemHeartbeatSendInterval(3000);
    relay.setSystemHeartbeatReceiveInterval(3000);
    relay.setApplicationEventPublisher(event -> System.out.println("available " + ((BrokerAvailabilityEvent) event).isBrokerAvailable()));
    relay.start();
    while (!relay.isBrokerAvailable()) Thread.sleep(20);

    for (int n = 0; n < VISITORS; n++) connect("visitor" + n);
    answers.acquire(VISITORS);
    for (int n = 0; n < VISITORS; n++)
      for (var each : destinations(n)) {
        var ack = each.startsWith("/topic") ? "client" : "auto";
        send("visitor" + n, SUBSCRIBE, "", "id", each, "destination", each, "ack", ack, "auto-delete", "true", "receipt", each);
      }
    answers.acquire(3 * VISITORS);
    for (int n = 0; n < VISITORS; n++) for (var each : destinations(n)) application.convertAndSend(each, "welcome");
    answers.acquire(3 * VISITORS);
    System.out.println("welcomed");
    for (int n = 0; n < 10; n++) {
      for (var each : destinations(n)) send("visitor" + n, UNSUBSCRIBE, "", "id", each);
      send("visitor" + (10 + n), DISCONNECT, "");
    }
    heartBeat.await();
    System.out.println("heart-beat");

    topic = "/topic/count." + args[0];
    for (int count = 0; ; count++, Thread.sleep(100)) {
      if (!relay.isBrokerAvailable()) continue;
      var session = counter;
      if (session == null) connect(counter = "counter" + count);
      else if (session.equals(subscribed)) send(session, SEND, "" + count, "destination", topic, "receipt", "" + count);
    }
  }

  /** Spring gives the destinations of a user such suffixes. */
  static List<String> destinations(int n) {
    return List.of("/topic/room." + n, "/queue/errors-user" + n, "/exchange/amq.direct/updates-user" + n);
  }

  static void connect(String session) {
    send(session, CONNECT, "", "accept-version", "1.1,1.2", "heart-beat", "0,1000");
  }

  /** `headers`: names and values in turn. */
  static void send(String session, StompCommand command, String body, String... headers) {
    var named = new LinkedMultiValueMap<String, String>();
    for (int at = 0; at < headers.length; at += 2) named.add(headers[at], headers[at + 1]);
    var frame = StompHeaderAccessor.create(command, named);
    frame.setSessionId(session);
    frame.setLeaveMutable(true);
    fromBrowsers.send(MessageBuilder.createMessage(body.getBytes(UTF_8), frame.getMessageHeaders()));
  }

  static void receive(Message<?> message) {
    var frame = StompHeaderAccessor.wrap(message);
    var session = frame.getSessionId();
    if (frame.isHeartbeat()) heartBeat.countDown();
    else if (session.startsWith("visitor") && frame.getCommand() != ERROR) answers.release();
    else if (session.equals(counter)) switch (frame.getCommand()) {
      case CONNECTED -> {
        System.out.println("connected");
        send(session, SUBSCRIBE, "", "id", "count", "destination", topic, "durable", "true", "ack", "client");
        subscribed = session;
      }
      case RECEIPT -> System.out.println("receipt " + frame.getReceiptId());
      case MESSAGE -> {
        System.out.println("got " + new String((byte[]) message.getPayload(), UTF_8));
        send(session, ACK, "", "id", frame.getAck());
      }
      // The relay itself tells a lost connection as an ERROR.
      default -> counter = null;
    }
  }
}
