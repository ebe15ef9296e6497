// go-amqp: the general round, and the count.
package main

import (
	"bytes"
	"fmt"

	"github.com/Azure/go-amqp"
)

func runAzure(name string) {
	queue := "/queues/" + name
	connect := func() *amqp.Session { return must(must(amqp.Dial(ctx, url, nil)).NewSession(ctx, nil)) }
	session := connect()
	_, refusal := session.NewReceiver(ctx, "/queues/missing", nil)
	fmt.Println(name, "refused", refusal.(*amqp.Error).Condition)

	anonymous := must(session.NewSender(ctx, "", nil))
	send := func(to string, body []byte) {
		check(anonymous.Send(ctx, &amqp.Message{Data: [][]byte{body}, Properties: &amqp.MessageProperties{To: &to}}, nil))
	}
	large := bytes.Repeat([]byte("0123456789"), 150_000)
	dynamic := must(session.NewReceiver(ctx, "", &amqp.ReceiverOptions{DynamicAddress: true}))
	send(dynamic.Address(), large)
	fmt.Println(name, "large reply intact", bytes.Equal(must(dynamic.Receive(ctx, nil)).GetData(), large))
	check(dynamic.Close(ctx))

	send(queue, []byte(name))
	receiver := must(session.NewReceiver(ctx, queue, nil))
	next := func() *amqp.Message {
		message := must(receiver.Receive(ctx, nil))
		fmt.Println(name, "delivery-count", message.Header.DeliveryCount)
		return message
	}
	check(receiver.ReleaseMessage(ctx, must(receiver.Receive(ctx, nil))))
	check(receiver.ModifyMessage(ctx, next(), &amqp.ModifyMessageOptions{DeliveryFailed: true}))
	check(receiver.RejectMessage(ctx, next(), nil))
	check(receiver.Close(ctx))

	send(queue, []byte("last"))
	receiver = must(session.NewReceiver(ctx, queue, &amqp.ReceiverOptions{Credit: -1}))
	check(receiver.IssueCredit(5))
	// go-amqp drops credit that it has not sent when a drain begins.
	last := must(receiver.Receive(ctx, nil))
	check(receiver.DrainCredit(ctx, nil))
	fmt.Println(name, "drained", string(last.GetData()))
	check(receiver.AcceptMessage(ctx, last))
	check(receiver.Close(ctx))

	count(name, func() (func([]byte), func()) {
		session := connect()
		sender, receiver := must(session.NewSender(ctx, queue, nil)), must(session.NewReceiver(ctx, queue, nil))
		send := func(body []byte) {
			receipt := must(sender.SendWithReceipt(ctx, amqp.NewMessage(body), nil))
			_ = must(receipt.Wait(ctx)).(*amqp.StateAccepted)
		}
		return send, func() {
			message := must(receiver.Receive(ctx, nil))
			fmt.Println(name, "got", string(message.GetData()))
			check(receiver.AcceptMessage(ctx, message))
		}
	})
}
