// Prints the temperatures of all rooms, using a persistent session.
package main

import (
	"cmp"
	"fmt"
	"log"
	"os"

	mqtt "github.com/eclipse/paho.mqtt.golang"
)

// The client acknowledges each message after this handler returns.
func onMessage(_ mqtt.Client, message mqtt.Message) {
	suffix := ""
	if message.Retained() {
		suffix = " (retained)"
	}
	fmt.Printf("%s: %s%s\n", message.Topic(), message.Payload(), suffix)
}

func main() {
	options := mqtt.NewClientOptions().AddBroker(cmp.Or(os.Getenv("MQTT_URL"), "mqtt://127.0.0.1:1883"))
	options.SetClientID("dashboard") // identifies the session
	options.SetCleanSession(false)   // the broker keeps the session while this client is offline
	options.SetDefaultPublishHandler(onMessage)

	client := mqtt.NewClient(options)
	connected := client.Connect()
	wait(connected)
	if !connected.(*mqtt.ConnectToken).SessionPresent() {
		wait(client.Subscribe("home/+/temperature", 1, nil))
	}
	select {} // runs until Ctrl-C
}

func wait(token mqtt.Token) {
	if token.Wait(); token.Error() != nil {
		log.Fatal(token.Error())
	}
}
