// paho.mqtt.golang as the device of `mqtt-devices.ts`.
package main

import (
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
)

func options(id, port string) *mqtt.ClientOptions {
	return mqtt.NewClientOptions().SetClientID(id).AddBroker("tcp://127.0.0.1:" + os.Getenv(port))
}

func await(token mqtt.Token) {
	if token.Wait(); token.Error() != nil {
		log.Fatal(token.Error())
	}
}

func main() {
	name := os.Getenv("NAME")
	mortal := options(name+"-mortal", "MORTAL_PORT").SetAutoReconnect(false).SetWill("wills/"+name, "gone", 2, false)
	await(mqtt.NewClient(mortal).Connect())

	// A handler must not wait, and Publish can.
	messages := make(chan mqtt.Message, 10_000)
	lasting := options(name, "PORT").SetCleanSession(false).SetMaxReconnectInterval(500 * time.Millisecond)
	lasting.SetDefaultPublishHandler(func(_ mqtt.Client, message mqtt.Message) { messages <- message })
	client := mqtt.NewClient(lasting)
	await(client.Connect())
	for _, filter := range strings.Fields(os.Getenv("FILTERS")) {
		await(client.Subscribe(filter, 2, nil))
	}
	for message := range messages {
		fmt.Printf("%s %s\n", message.Topic(), message.Payload())
		await(client.Publish("echo/"+name, 2, false, message.Payload()))
	}
}
