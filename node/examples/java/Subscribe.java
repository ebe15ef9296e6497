// Prints the events of the exchange "shop" that match a pattern. Arguments: queue name, pattern.
import static java.nio.charset.StandardCharsets.UTF_8;

import com.rabbitmq.client.ConnectionFactory;

void main(String[] args) throws Exception {
    var queue = args[0];
    var pattern = args[1];

    var factory = new ConnectionFactory();
    factory.setUri(System.getenv().getOrDefault("AMQP_URL", "amqp://guest:guest@127.0.0.1:5672"));
    var channel = factory.newConnection().createChannel();
    channel.exchangeDeclare("shop", "topic", true);
    channel.queueDeclare(queue, true, false, false, null);
    channel.queueBind(queue, "shop", pattern);
    channel.basicQos(10);
    IO.println("Subscribed to " + pattern);

    channel.basicConsume(queue, false, (_, event) -> {
        var envelope = event.getEnvelope();
        IO.println("Received " + envelope.getRoutingKey() + ": " + new String(event.getBody(), UTF_8));
        channel.basicAck(envelope.getDeliveryTag(), false);
    }, _ -> System.exit(1)); // the queue was deleted
}
