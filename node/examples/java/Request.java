// Requests the price of the product on the command line, and waits up to 10 seconds for the reply.
import static java.nio.charset.StandardCharsets.UTF_8;

import com.rabbitmq.client.AMQP.BasicProperties;
import com.rabbitmq.client.ConnectionFactory;

void main(String[] args) throws Exception {
    var product = args[0];
    var correlationId = UUID.randomUUID().toString();

    var factory = new ConnectionFactory();
    factory.setUri(System.getenv().getOrDefault("AMQP_URL", "amqp://guest:guest@127.0.0.1:5672"));
    try (var connection = factory.newConnection()) {
        var channel = connection.createChannel();
        channel.queueDeclare("prices", true, false, false, null);
        channel.confirmSelect();

        // The broker chooses the name of the reply queue, and deletes the queue when this connection closes.
        var replyTo = channel.queueDeclare().getQueue();
        var reply = new CompletableFuture<String>();
        channel.basicConsume(replyTo, true, (_, message) -> {
            if (correlationId.equals(message.getProperties().getCorrelationId())) {
                reply.complete(new String(message.getBody(), UTF_8));
            }
        }, _ -> {});

        var request = new BasicProperties.Builder().replyTo(replyTo).correlationId(correlationId).expiration("10000");
        channel.basicPublish("", "prices", request.build(), product.getBytes(UTF_8));
        channel.waitForConfirmsOrDie();

        var price = reply.completeOnTimeout(null, 10, TimeUnit.SECONDS).get();
        IO.println(price == null ? "No reply within 10 seconds" : "Price of " + product + ": " + price);
    }
}
