// Adds one task to the queue "emails" for each address on the command line.
import static java.nio.charset.StandardCharsets.UTF_8;

import com.rabbitmq.client.ConnectionFactory;
import com.rabbitmq.client.MessageProperties;

void main(String[] addresses) throws Exception {
    var factory = new ConnectionFactory();
    factory.setUri(System.getenv().getOrDefault("AMQP_URL", "amqp://guest:guest@127.0.0.1:5672"));
    try (var connection = factory.newConnection()) {
        var channel = connection.createChannel();
        channel.queueDeclare("emails", true, false, false, Map.of("x-queue-type", "quorum"));
        channel.confirmSelect();

        for (var address : addresses) {
            channel.basicPublish("", "emails", MessageProperties.PERSISTENT_BASIC, address.getBytes(UTF_8));
            channel.waitForConfirmsOrDie(); // throws if the broker did not store the task
            IO.println("Queued email to " + address);
        }
    }
}
