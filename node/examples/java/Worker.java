// Processes the tasks in the queue "emails". The optional argument is a mail domain that is down.
import static java.nio.charset.StandardCharsets.UTF_8;

import com.rabbitmq.client.ConnectionFactory;

String downDomain;

void sendEmail(String address) throws ConnectException {
    if (downDomain != null && address.endsWith("@" + downDomain)) {
        throw new ConnectException(downDomain + " is down");
    }
    IO.println("Sent email to " + address);
}

void main(String[] args) throws Exception {
    downDomain = args.length > 0 ? args[0] : null;

    var factory = new ConnectionFactory();
    factory.setUri(System.getenv().getOrDefault("AMQP_URL", "amqp://guest:guest@127.0.0.1:5672"));
    var channel = factory.newConnection().createChannel();
    channel.queueDeclare("emails", true, false, false, Map.of("x-queue-type", "quorum"));
    channel.basicQos(1); // one task at a time

    channel.basicConsume("emails", false, (_, task) -> {
        var address = new String(task.getBody(), UTF_8);
        var tag = task.getEnvelope().getDeliveryTag();
        try {
            sendEmail(address);
            channel.basicAck(tag, false); // only after the work is done
        } catch (ConnectException error) {
            var headers = task.getProperties().getHeaders();
            var failures = headers != null && headers.get("x-delivery-count") instanceof Long count ? count : 0;
            IO.println("Attempt " + (failures + 1) + " for " + address + " failed: " + error.getMessage());
            channel.basicReject(tag, true); // requeue the task for a retry
        }
    }, _ -> System.exit(1)); // the queue was deleted
}
