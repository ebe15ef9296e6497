// Appends records to the topic "payments". Arguments: key, then one value for each record.
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

void main(String[] args) throws Exception {
    var key = args[0];

    // By default this client is idempotent and uses acks=all.
    Map<String, Object> settings =
        Map.of("bootstrap.servers", System.getenv().getOrDefault("KAFKA_BROKERS", "127.0.0.1:9092"));
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
        for (var value : List.of(args).subList(1, args.length)) {
            var stored = producer.send(new ProducerRecord<>("payments", key, value)).get();
            IO.println("Stored at offset " + stored.offset() + ": " + key + " " + value);
        }
    }
}
