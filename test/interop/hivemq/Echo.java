// HiveMQ's client as the device of `mqtt-devices.ts`. First it renews a token by AUTH: TOKENS has one that may not publish, and one that may.

import static com.hivemq.client.mqtt.datatypes.MqttQos.EXACTLY_ONCE;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.hivemq.client.mqtt.MqttGlobalPublishFilter;
import com.hivemq.client.mqtt.datatypes.MqttUtf8String;
import com.hivemq.client.mqtt.mqtt5.*;
import com.hivemq.client.mqtt.mqtt5.auth.Mqtt5EnhancedAuthMechanism;
import com.hivemq.client.mqtt.mqtt5.exceptions.Mqtt5PubRecException;
import com.hivemq.client.mqtt.mqtt5.message.auth.*;
import com.hivemq.client.mqtt.mqtt5.message.connect.Mqtt5Connect;
import com.hivemq.client.mqtt.mqtt5.message.connect.connack.Mqtt5ConnAck;
import com.hivemq.client.mqtt.mqtt5.message.disconnect.Mqtt5Disconnect;
import java.util.concurrent.CompletableFuture;

public class Echo {
  static final String NAME = System.getenv("NAME");

  static Mqtt5ClientBuilder client(String id, String port) {
    return Mqtt5Client.builder().identifier(id).serverHost("127.0.0.1").serverPort(Integer.parseInt(System.getenv(port)));
  }

  public static void main(String[] args) throws Exception {
    renewToken();
    client(NAME + "-mortal", "MORTAL_PORT").buildBlocking().connectWith()
        .willPublish().topic("wills/" + NAME).payload("gone".getBytes(UTF_8)).qos(EXACTLY_ONCE).applyWillPublish().send();
    var client = client(NAME, "PORT").automaticReconnect().initialDelay(100, MILLISECONDS).maxDelay(500, MILLISECONDS)
        .applyAutomaticReconnect().buildBlocking();
    var messages = client.publishes(MqttGlobalPublishFilter.ALL);
    client.connectWith().cleanStart(false).sessionExpiryInterval(600).send();
    for (var filter : System.getenv("FILTERS").split(" ")) client.subscribeWith().topicFilter(filter).qos(EXACTLY_ONCE).send();
    while (true) {
      var message = messages.receive();
      System.out.println(message.getTopic() + " " + new String(message.getPayloadAsBytes(), UTF_8));
      client.toAsync().publish(message.extend().topic("echo/" + NAME).qos(EXACTLY_ONCE).retain(false).build());
    }
  }

  static void renewToken() {
    var tokens = System.getenv("TOKENS").split(" ");
    var client = client(NAME + "-token", "PORT").enhancedAuth(new Tokens(tokens[0], tokens[1])).buildBlocking();
    client.connect();
    System.out.println("token first: " + tryPublish(client));
    client.reauth();
    System.out.println("token second: " + tryPublish(client));
    client.disconnect();
  }

  static String tryPublish(Mqtt5BlockingClient client) {
    try {
      client.publishWith().topic("token").qos(EXACTLY_ONCE).send();
      return "published";
    } catch (Mqtt5PubRecException refusal) {
      return refusal.getMqttMessage().getReasonCode().name();
    }
  }

  record Tokens(String first, String second) implements Mqtt5EnhancedAuthMechanism {
    public MqttUtf8String getMethod() { return MqttUtf8String.of("OAUTH2-JWT"); }
    public int getTimeout() { return 60; }

    public CompletableFuture<Void> onAuth(Mqtt5ClientConfig config, Mqtt5Connect connect, Mqtt5EnhancedAuthBuilder auth) {
      auth.data(first.getBytes(UTF_8));
      return completedFuture(null);
    }

    public CompletableFuture<Void> onReAuth(Mqtt5ClientConfig config, Mqtt5AuthBuilder auth) {
      auth.data(second.getBytes(UTF_8));
      return completedFuture(null);
    }

    public CompletableFuture<Boolean> onContinue(Mqtt5ClientConfig config, Mqtt5Auth auth, Mqtt5AuthBuilder next) { return completedFuture(false); }
    public CompletableFuture<Boolean> onAuthSuccess(Mqtt5ClientConfig config, Mqtt5ConnAck connAck) { return completedFuture(true); }
    public CompletableFuture<Boolean> onReAuthSuccess(Mqtt5ClientConfig config, Mqtt5Auth auth) { return completedFuture(true); }

    // The calls of `connect` and `reauth` throw in these cases.
    public void onAuthRejected(Mqtt5ClientConfig config, Mqtt5ConnAck connAck) {}
    public void onReAuthRejected(Mqtt5ClientConfig config, Mqtt5Disconnect disconnect) {}
    public void onAuthError(Mqtt5ClientConfig config, Throwable cause) {}
    public void onReAuthError(Mqtt5ClientConfig config, Throwable cause) {}
  }
}
