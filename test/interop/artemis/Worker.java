// A Qpid JMS worker that answers each request with a copy, and reports the fields that it has seen. Arguments: the URL and the queue of the requests.
// It prints `ready`, and exits when its input closes.

import jakarta.jms.*;
import org.apache.qpid.jms.JmsConnectionFactory;

public class Worker {
  public static void main(String[] arguments) throws Exception {
    try (JMSContext context = new JmsConnectionFactory("guest", "guest", arguments[0]).createContext()) {
      context.createConsumer(context.createQueue(arguments[1])).setMessageListener(request -> {
        try {
          answer(context, request);
        } catch (JMSException | RuntimeException error) {
          error.printStackTrace();
        }
      });
      System.out.println("ready");
      System.in.readAllBytes();
    }
  }

  static void answer(JMSContext context, Message request) throws JMSException {
    Message answer;
    if (request instanceof TextMessage text) answer = context.createTextMessage(text.getText());
    else {
      BytesMessage bytes = context.createBytesMessage();
      bytes.writeBytes(request.getBody(byte[].class));
      answer = bytes;
    }
    answer.setJMSType(request.getJMSType());
    answer.setJMSCorrelationID(request.getJMSCorrelationID());
    String group = request.getStringProperty("JMSXGroupID");
    if (group != null) answer.setStringProperty("JMSXGroupID", group);
    if (request.propertyExists("colour")) answer.setStringProperty("colour", request.getStringProperty("colour"));
    answer.setLongProperty("seenExpiration", request.getJMSExpiration());
    context.createProducer()
        .setPriority(request.getJMSPriority())
        .setDeliveryMode(request.getJMSDeliveryMode())
        .send(request.getJMSReplyTo(), answer);
  }
}
