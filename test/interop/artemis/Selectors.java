// Judges selectors by Artemis's own filter. Each line of input is `message HEX` (AMQP 1.0) or `selector HEX` (UTF-8).
// For a message the program prints the ids that Qpid JMS shows. For a selector it prints `refused`, or 1 or 0 for each message.

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import org.apache.activemq.artemis.api.core.ActiveMQException;
import org.apache.activemq.artemis.core.filter.impl.FilterImpl;
import org.apache.activemq.artemis.protocol.amqp.broker.AMQPStandardMessage;
import org.apache.activemq.artemis.utils.SelectorTranslator;
import org.apache.qpid.jms.provider.amqp.message.AmqpMessageIdHelper;

public class Selectors {
  public static void main(String[] args) throws Exception {
    var messages = new ArrayList<AMQPStandardMessage>();
    var output = new StringBuilder();
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      byte[] bytes = HexFormat.of().parseHex(line.substring(line.indexOf(' ') + 1));
      if (line.startsWith("message")) {
        var message = new AMQPStandardMessage(0, bytes, null);
        messages.add(message);
        var properties = message.getProperties();
        output.append("message-id " + AmqpMessageIdHelper.toMessageIdString(properties.getMessageId()) + "\n");
        output.append("correlation-id " + AmqpMessageIdHelper.toCorrelationIdString(properties.getCorrelationId()) + "\n");
      } else output.append("verdict " + judge(new String(bytes, StandardCharsets.UTF_8), messages) + "\n");
    }
    System.out.print(output);
  }

  /** Artemis translates the names of header fields when a link attaches. */
  static String judge(String selector, List<AMQPStandardMessage> messages) {
    try {
      var filter = FilterImpl.createFilter(SelectorTranslator.convertToActiveMQFilterString(selector));
      var verdict = new StringBuilder();
      for (var message : messages) verdict.append(filter == null || filter.match(message) ? '1' : '0');
      return verdict.toString();
    } catch (ActiveMQException refusal) {
      return "refused";
    }
  }
}
