// The round's checks of what belongs to a connection: its client id and its temporary destinations. Also the names that Warren refuses.

import jakarta.jms.*;
import org.apache.qpid.jms.*;

class ConnectionChecks extends Check {
  public void soleClientId() throws Exception {
    var first = session(1, clientId());
    say(typeOf(refusalOf(() -> connect(2, clientId()))));
    send(queue, "the first connection stays");
    say(take(first.createConsumer(queue)));
  }

  public void freedClientId() throws Exception {
    for (int node : new int[] {1, 2, 0, 1}) say(typeOf(refusalOf(() -> connect(node, clientId()).close())));
  }

  /** The server answers from another node, by a producer for the reply's destination and by an anonymous one. */
  private void request(Session client, Destination replies) throws Exception {
    var consumer = client.createConsumer(replies);
    var request = text("ping");
    request.setJMSReplyTo(replies);
    client.createProducer(queue).send(request);
    var server = session(2);
    var got = next(server.createConsumer(queue));
    say(typeOf(got.getJMSReplyTo()));
    var reply = text("pong");
    reply.setJMSCorrelationID(got.getJMSMessageID());
    server.createProducer(got.getJMSReplyTo()).send(reply);
    server.createProducer(null).send(got.getJMSReplyTo(), reply);
    for (int count = 0; count < 2; count++) {
      var answer = next(consumer);
      say(textOf(answer), answer.getJMSCorrelationID().equals(request.getJMSMessageID()));
    }
  }

  public void temporaryQueue() throws Exception {
    var client = session(1);
    request(client, client.createTemporaryQueue());
  }

  public void temporaryTopic() throws Exception {
    var client = session(1);
    request(client, client.createTemporaryTopic());
  }

  public void temporaryTopicCopies() throws Exception {
    var session = session(1);
    var temporary = session.createTemporaryTopic();
    var first = session.createConsumer(temporary);
    var second = session.createConsumer(temporary);
    send(temporary, "a", "b", "end");
    say(takeUntilEnd(first), takeUntilEnd(second));
  }

  public void temporaryQueueLife() throws Exception {
    var connection = connect(1);
    var session = connection.createSession();
    var temporary = session.createTemporaryQueue();
    session.createConsumer(temporary).close();
    send(temporary, "outlives a consumer");
    say(take(session.createConsumer(temporary)));
    connection.close();
    // The client itself refuses the object of a closed connection, so this is a copy, as a JMSReplyTo is.
    var copy = new JmsTemporaryQueue(temporary.getQueueName());
    var other = connect(2).createSession();
    Step consume = () -> other.createConsumer(other.createQueue(copy.getQueueName()));
    await("the temporary queue is deleted", () -> refusalOf(consume) instanceof jakarta.jms.InvalidDestinationException);
    send(copy, "late");
    say("dropped");
  }

  private void sayReason(Step step) throws Exception {
    var refusal = refusalOf(step);
    say(refusal == null ? "accepted" : refusal.getMessage());
  }

  public void destinationOptions() throws Exception {
    var session = session(1);
    var orders = new JmsQueue("orders?consumer.exclusive=true");
    sayReason(() -> session.createConsumer(orders));
    sayReason(() -> session.createProducer(orders));
    sayReason(() -> session.createConsumer(new JmsTopic("prices?consumer.retroactive=true")));
  }

  public void advisories() throws Exception {
    var session = session(1);
    sayReason(() -> session.createConsumer(new JmsTopic("ActiveMQ.Advisory.Connection")));
  }
}
