// Publishes one event to the exchange "shop". Arguments: routing key, body.
import static java.nio.charset.StandardCharsets.UTF_8;

import com.rabbitmq.client.ConnectionFactory;
import com.rabbitmq.client.MessageProperties;

void main(String[] args) throws Exception {
    var routingKey = args[0];
    var body = args[1];

    var factory = new ConnectionFactory();
    factory.setUri(System.getenv().getOrDefault("AMQP_URL", "amqp://guest:guest@127.0.0.1:5672"));
    try (var connection = factory.newConnection()) {
        var channel = connection.createChannel();
        channel.exchangeDeclare("shop", "topic", true);
        channel.confirmSelect();

        channel.basicPublish("shop", routingKey, MessageProperties.PERSISTENT_BASIC, body.getBytes(UTF_8));
        channel.waitForConfirmsOrDie(); // throws if the broker did not store the event
        IO.println("Published " + routingKey + ": " + body);
    }
}
