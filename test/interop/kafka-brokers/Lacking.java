// Sends every operation that a node does not announce, in each version, over one connection, and reads the answers with Kafka's own classes.
// Argument: the port. Prints NAME VERSION and the errors of the answer.

import java.io.*;
import java.lang.reflect.*;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.regex.Pattern;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.requests.*;

public class Lacking {
  static Socket socket;

  public static void main(String[] args) throws Exception {
    socket = new Socket("127.0.0.1", Integer.parseInt(args[0]));
    var announced = (ApiVersionsResponseData) ask(ApiKeys.API_VERSIONS, (short) 0, new ApiVersionsRequestData());
    for (ApiKeys key : new TreeSet<>(ApiKeys.brokerApis())) {
      // Only brokers send the state of share groups.
      if (announced.apiKeys().find(key.id) != null || key.name.contains("ShareGroupState")) continue;
      for (short version = key.oldestVersion(); version <= key.latestVersion(); version++) {
        String answer = ask(key, version, filled(key.messageType.newRequest())).toString();
        var errors = Pattern.compile("rrorCode=([1-9]\\d*)").matcher(answer).results().map(found -> found.group(1));
        System.out.println(key.name + " " + version + ": " + String.join(" ", errors.distinct().toList()));
      }
    }
  }

  /** Puts one element into each list that all versions have. */
  @SuppressWarnings("unchecked")
  static <T> T filled(T message) throws Exception {
    for (Field field : message.getClass().getDeclaredFields()) {
      field.setAccessible(true);
      if (Modifier.isStatic(field.getModifiers()) || !(field.get(message) instanceof Collection list)) continue;
      if (field.getName().equals("resourceTypes")) continue;
      Type listType = list instanceof List ? field.getGenericType() : field.getType().getGenericSuperclass();
      var element = (Class<?>) ((ParameterizedType) listType).getActualTypeArguments()[0];
      if (element == String.class) list.add("a");
      else if (element == Integer.class) list.add(0);
      else if (Message.class.isAssignableFrom(element)) list.add(filled(element.getConstructor().newInstance()));
    }
    return message;
  }

  static ApiMessage ask(ApiKeys key, short version, ApiMessage request) throws IOException {
    var header = new RequestHeader(key, version, "lacking", 1);
    ByteBuffer bytes = RequestUtils.serialize(header.data(), header.headerVersion(), request, version);
    var output = new DataOutputStream(new BufferedOutputStream(socket.getOutputStream()));
    output.writeInt(bytes.remaining());
    output.write(bytes.array(), bytes.position(), bytes.remaining());
    output.flush();
    var input = new DataInputStream(socket.getInputStream());
    var frame = ByteBuffer.wrap(input.readNBytes(input.readInt()));
    ResponseHeader.parse(frame, key.responseHeaderVersion(version));
    ApiMessage answer = key.messageType.newResponse();
    answer.read(new ByteBufferAccessor(frame), version);
    if (frame.hasRemaining()) throw new IOException(key.name + " " + version + " has further bytes");
    return answer;
  }
}
