// Logs in by tokens that the client fetches itself. It sends a new one on the same connection before the last one expires, after ten seconds. Another
// connection keeps its first token. Arguments: a port, the provider's address for tokens, the resource, the scopes.

import com.rabbitmq.client.ConnectionFactory;
import com.rabbitmq.client.impl.DefaultCredentialsRefreshService.DefaultCredentialsRefreshServiceBuilder;
import com.rabbitmq.client.impl.OAuth2ClientCredentialsGrantCredentialsProvider;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;

class Token {
  /** Reads the answer without Jackson. */
  static class Provider extends OAuth2ClientCredentialsGrantCredentialsProvider {
    Provider(String address, Map<String, String> parameters) {
      super(address, "program", "of-the-program", "client_credentials", parameters);
    }

    @Override
    protected Token parseToken(String answer) {
      return new Token(field(answer, "access_token"), Integer.parseInt(field(answer, "expires_in")), Instant.now());
    }

    static String field(String answer, String name) {
      var found = Pattern.compile("\"" + name + "\":\"?([^\",}]+)").matcher(answer);
      if (!found.find()) throw new IllegalStateException("no " + name + " in " + answer);
      return found.group(1);
    }
  }

  static ConnectionFactory factoryFor(String port) {
    var factory = new ConnectionFactory();
    factory.setHost("127.0.0.1");
    factory.setPort(Integer.parseInt(port));
    factory.setAutomaticRecoveryEnabled(false);
    return factory;
  }

  public static void main(String[] arguments) throws Exception {
    var parameters = Map.of("resource", arguments[2], "scope", arguments[3]);
    var factory = factoryFor(arguments[0]);
    factory.setCredentialsProvider(new Provider(arguments[1], parameters));
    factory.setCredentialsRefreshService(
        new DefaultCredentialsRefreshServiceBuilder()
            .refreshDelayStrategy(rest -> Duration.ofSeconds(1))
            .approachingExpirationStrategy(rest -> false)
            .build());
    try (var connection = factory.newConnection(); var channel = connection.createChannel()) {
      channel.confirmSelect();
      channel.queueDeclare("java-token", true, false, false, null);
      channel.basicPublish("", "java-token", null, "one".getBytes());
      channel.waitForConfirmsOrDie(10_000);
      System.out.println("confirmed");
      var silent = factoryFor(arguments[0]);
      silent.setUsername("");
      silent.setPassword(new Provider(arguments[1], parameters).getPassword());
      var end = new CompletableFuture<String>();
      silent.newConnection().addShutdownListener(cause -> end.complete(cause.getMessage()));
      System.out.println("the other connection: " + end.get(30, TimeUnit.SECONDS));
      Thread.sleep(1_000);
      channel.basicPublish("", "java-token", null, "two".getBytes());
      channel.waitForConfirmsOrDie(10_000);
      System.out.println("confirmed");
    }
    System.exit(0);
  }
}
