// Prints the temperatures of all rooms, using a persistent session.
import static java.nio.charset.StandardCharsets.UTF_8;

import org.eclipse.paho.client.mqttv3.IMqttDeliveryToken;
import org.eclipse.paho.client.mqttv3.MqttCallback;
import org.eclipse.paho.client.mqttv3.MqttClient;
import org.eclipse.paho.client.mqttv3.MqttConnectOptions;
import org.eclipse.paho.client.mqttv3.MqttMessage;
import org.eclipse.paho.client.mqttv3.persist.MemoryPersistence;

void main() throws Exception {
    var url = System.getenv().getOrDefault("MQTT_URL", "mqtt://127.0.0.1:1883").replace("mqtt://", "tcp://");
    var client = new MqttClient(url, "dashboard", new MemoryPersistence()); // the client ID identifies the session
    client.setCallback(new MqttCallback() {
        // The client acknowledges each message after this method returns.
        public void messageArrived(String topic, MqttMessage message) {
            var suffix = message.isRetained() ? " (retained)" : "";
            IO.println(topic + ": " + new String(message.getPayload(), UTF_8) + suffix);
        }

        public void connectionLost(Throwable cause) {
            System.err.println(cause.getMessage());
        }

        public void deliveryComplete(IMqttDeliveryToken token) {}
    });

    var options = new MqttConnectOptions();
    options.setCleanSession(false); // the broker keeps the session while this client is offline
    options.setAutomaticReconnect(true);
    if (!client.connectWithResult(options).getSessionPresent()) client.subscribe("home/+/temperature", 1);
}
