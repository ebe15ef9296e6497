// Replies to each request in the queue "prices" with the price of a product.
import static java.nio.charset.StandardCharsets.UTF_8;

import com.rabbitmq.client.AMQP.BasicProperties;
import com.rabbitmq.client.ConnectionFactory;
import com.rabbitmq.client.Delivery;

final Map<String, String> prices = Map.of("apples", "3.20", "pears", "4.10");

void main() throws Exception {
    var factory = new ConnectionFactory();
    factory.setUri(System.getenv().getOrDefault("AMQP_URL", "amqp://guest:guest@127.0.0.1:5672"));
    try (var connection = factory.newConnection()) {
        var channel = connection.createChannel();
        channel.queueDeclare("prices", true, false, false, null);
        channel.confirmSelect();
        channel.basicQos(1);
        IO.println("Waiting for requests");

        var requests = new LinkedBlockingQueue<Delivery>();
        channel.basicConsume("prices", false, (_, request) -> requests.add(request), _ -> System.exit(1));
        while (true) {
            var request = requests.take();
            var product = new String(request.getBody(), UTF_8);
            IO.println("Looking up " + product);
            var properties = request.getProperties();
            if (properties.getReplyTo() != null) {
                var reply = new BasicProperties.Builder().correlationId(properties.getCorrelationId()).build();
                var price = prices.getOrDefault(product, "unknown");
                channel.basicPublish("", properties.getReplyTo(), reply, price.getBytes(UTF_8));
                channel.waitForConfirmsOrDie();
            }
            // Only after the broker has confirmed the reply.
            channel.basicAck(request.getEnvelope().getDeliveryTag(), false);
        }
    }
}
