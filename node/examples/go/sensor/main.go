// Publishes a temperature as a retained message. Arguments: room, temperature.
package main

import (
	"cmp"
	"fmt"
	"log"
	"os"

	mqtt "github.com/eclipse/paho.mqtt.golang"
)

func main() {
	topic, temperature := "home/"+os.Args[1]+"/temperature", os.Args[2]

	url := cmp.Or(os.Getenv("MQTT_URL"), "mqtt://127.0.0.1:1883")
	client := mqtt.NewClient(mqtt.NewClientOptions().AddBroker(url))
	wait(client.Connect())
	defer client.Disconnect(250)

	const qos, retain = 1, true
	wait(client.Publish(topic, qos, retain, temperature)) // waits for the PUBACK
	fmt.Printf("Published %s: %s\n", topic, temperature)
}

func wait(token mqtt.Token) {
	if token.Wait(); token.Error() != nil {
		log.Fatal(token.Error())
	}
}
