// Publishes a temperature as a retained message. Arguments: room, temperature.
import static java.nio.charset.StandardCharsets.UTF_8;

import org.eclipse.paho.client.mqttv3.MqttClient;
import org.eclipse.paho.client.mqttv3.persist.MemoryPersistence;

void main(String[] args) throws Exception {
    var topic = "home/" + args[0] + "/temperature";
    var temperature = args[1];

    var url = System.getenv().getOrDefault("MQTT_URL", "mqtt://127.0.0.1:1883").replace("mqtt://", "tcp://");
    try (var client = new MqttClient(url, MqttClient.generateClientId(), new MemoryPersistence())) {
        client.connect();
        client.publish(topic, temperature.getBytes(UTF_8), 1, true); // QoS 1, retained; waits for the PUBACK
        IO.println("Published " + topic + ": " + temperature);
        client.disconnect();
    }
}
