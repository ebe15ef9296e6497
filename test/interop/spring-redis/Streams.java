// Spring Data Redis with Lettuce as a program of `redis-streams.test.ts`.

import java.util.Map;
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.connection.stream.Consumer;
import org.springframework.data.redis.connection.stream.ReadOffset;
import org.springframework.data.redis.connection.stream.StreamOffset;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.data.redis.stream.StreamMessageListenerContainer;
import org.springframework.data.redis.stream.StreamMessageListenerContainer.StreamReadRequest;

public class Streams {
  public static void main(String[] args) throws InterruptedException {
    String name = args[0], group = "workers";
    var factory = new LettuceConnectionFactory(LettuceConnectionFactory.createRedisConfiguration(args[1]));
    factory.start();
    var streams = new StringRedisTemplate(factory).<String, String>opsForStream();
    streams.createGroup(name, group);

    // By default the first error ends the subscription.
    var request = StreamReadRequest.builder(StreamOffset.create(name, ReadOffset.lastConsumed()))
        .consumer(Consumer.from(group, "worker"))
        .autoAcknowledge(false)
        .cancelOnError(error -> false)
        .errorHandler(error -> System.out.println("failed " + error))
        .build();
    var container = StreamMessageListenerContainer.create(factory);
    container.register(request, entry -> {
      System.out.println(entry.getValue().get("job").replace("job-", "got "));
      streams.acknowledge(group, entry);
    });
    container.start();

    for (int number = 0; ; number++) {
      try {
        var id = streams.add(name, Map.of("job", "job-" + number));
        System.out.println("pushed " + number + "\nstored " + number + " " + id);
      } catch (DataAccessException error) {
        System.out.println("failed " + error);
      }
      Thread.sleep(200);
    }
  }
}
