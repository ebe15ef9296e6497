// Prints the records of the topic "payments" until Ctrl-C. The argument is the consumer group.
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

volatile boolean stopping;

void main(String[] args) {
    // On Ctrl-C, let the loop below finish and close the consumer.
    var closed = new CompletableFuture<Void>();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
        stopping = true;
        closed.join();
    }));

    try (var consumer = createConsumer(args[0])) { // closing leaves the group
        consumer.subscribe(List.of("payments"));
        while (!stopping) {
            var records = consumer.poll(Duration.ofMillis(200));
            for (var record : records) {
                IO.println("Offset " + record.offset() + ": " + record.key() + " " + record.value());
            }
            if (!records.isEmpty()) consumer.commitSync(); // only after the work is done
        }
    } finally {
        closed.complete(null);
    }
}

KafkaConsumer<String, String> createConsumer(String group) {
    Map<String, Object> settings = Map.of(
        "bootstrap.servers", System.getenv().getOrDefault("KAFKA_BROKERS", "127.0.0.1:9092"),
        "group.id", group,
        "auto.offset.reset", "earliest", // a new group starts at the oldest record
        "enable.auto.commit", false);
    return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
}
