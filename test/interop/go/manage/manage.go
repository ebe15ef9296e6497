// The management API by rabbit-hole, which Terraform's provider is made of. Arguments: the address of a node's HTTP port, and of another one's.
// Writes what it found, a line each; a line that begins with "failed" is the last one.
package main

import (
	"fmt"
	"net/http"
	"os"
	"sort"

	hole "github.com/michaelklishin/rabbit-hole/v3"
)

const vhost = "/"

func must(what string, err error) {
	if err != nil {
		fmt.Printf("failed: %s: %v\n", what, err)
		os.Exit(1)
	}
}

func done(what string, response *http.Response, err error) {
	must(what, err)
	defer response.Body.Close()
	fmt.Println(what, response.StatusCode)
}

func main() {
	client, err := hole.NewClient(os.Args[1], "guest", "guest")
	must("client", err)
	other, err := hole.NewClient(os.Args[2], "guest", "guest")
	must("client", err)

	whoami, err := client.Whoami()
	must("whoami", err)
	fmt.Println("user", whoami.Name)
	nodes, err := client.ListNodes()
	must("nodes", err)
	for _, node := range nodes {
		fmt.Println("node", node.Name, node.IsRunning)
	}

	settings := hole.QueueSettings{Type: "quorum", Durable: true, Arguments: map[string]interface{}{"x-max-length": 5}}
	for range [2]int{} {
		response, err := client.DeclareQueue(vhost, "hole/1", settings)
		done("declare queue", response, err)
	}
	response, err := client.DeclareExchange(vhost, "hole ex", hole.ExchangeSettings{Type: "topic", Durable: true})
	done("declare exchange", response, err)
	binding := hole.BindingInfo{Source: "hole ex", Destination: "hole/1", DestinationType: "queue", RoutingKey: "a.*/b"}
	response, err = client.DeclareBinding(vhost, binding)
	done("bind", response, err)

	queue, err := other.GetQueue(vhost, "hole/1")
	must("queue", err)
	fmt.Println("queue", queue.Name, queue.Type, queue.Durable, queue.Arguments["x-max-length"], queue.Messages, len(queue.Members))
	bindings, err := other.ListQueueBindingsBetween(vhost, "hole ex", "hole/1")
	must("bindings", err)
	for _, found := range bindings {
		fmt.Println("binding", found.RoutingKey)
		binding.PropertiesKey = found.PropertiesKey
	}

	definitions, err := client.ListDefinitions()
	must("definitions", err)
	names := []string{}
	for _, defined := range *definitions.Queues {
		names = append(names, defined.Name)
	}
	sort.Strings(names)
	fmt.Println("defined", names)

	response, err = other.DeleteBinding(vhost, binding)
	done("unbind", response, err)
	response, err = client.DeleteExchange(vhost, "hole ex")
	done("delete exchange", response, err)
	response, err = other.PurgeQueue(vhost, "hole/1")
	done("purge", response, err)
	response, err = client.DeleteQueue(vhost, "hole/1")
	done("delete queue", response, err)
	_, err = other.GetQueue(vhost, "hole/1")
	fmt.Println("then", err)

	connections, err := client.ListConnections()
	must("connections", err)
	for _, found := range connections {
		fmt.Println("connection", found.Node, found.User, found.Vhost, found.Protocol, found.State, found.Channels, found.UsesTLS)
	}
	channels, err := other.ListChannels()
	must("channels", err)
	for _, found := range channels {
		one, err := client.GetChannel(found.Name)
		must("channel", err)
		fmt.Println("channel", one.Number, one.ConnectionDetails.Name == connections[0].Name, one.ConsumerCount, one.PrefetchCount)
	}
	consumers, err := other.ListConsumers()
	must("consumers", err)
	for _, found := range consumers {
		fmt.Println("consumer", found.ConsumerTag, found.Queue.Name, found.PrefetchCount)
	}
	for _, found := range connections {
		response, err = other.CloseConnection(found.Name)
		done("close connection", response, err)
	}

	health, err := client.HealthCheckAlarms()
	must("alarms", err)
	fmt.Println("alarms", health.Status)
}
