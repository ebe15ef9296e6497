// Runs Kafka's command line tools, all in this process because each start of Java takes seconds. Arguments: a file with commands, each after "$ ", and
// the nodes' addresses (comma separated). "cmd <<< text" gives the tool an input, with "\n" between lines. Prints each command, and what it printed.

import java.io.ByteArrayInputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.utils.internals.Exit;

class Tools {
  static final Map<String, String> CLASSES = Map.of(
      "kafka-topics", "TopicCommand",
      "kafka-configs", "ConfigCommand",
      "kafka-transactions", "TransactionsCommand",
      "kafka-get-offsets", "GetOffsetShell",
      "kafka-console-producer", "ConsoleProducer",
      "kafka-console-consumer", "consumer.ConsoleConsumer",
      "kafka-consumer-groups", "consumer.group.ConsumerGroupCommand");

  static volatile CompletableFuture<Integer> ending;
  /** What a tool does at its exit, such as sending its last records. */
  static final List<Runnable> hooks = new ArrayList<>();

  /** In place of `System.exit`, which does not return either. */
  static void exit(int code, String message) {
    ending.complete(code);
    while (true) LockSupport.park();
  }

  static void call(String tool, List<String> arguments) {
    try {
      Class<?> program = Class.forName("org.apache.kafka.tools." + CLASSES.get(tool));
      program.getMethod("main", String[].class).invoke(null, (Object) arguments.toArray(String[]::new));
      ending.complete(0);
    } catch (Throwable error) {
      ending.completeExceptionally(error);
    }
  }

  static int run(String command, List<String> connection) throws Exception {
    String[] parts = command.split(" <<< ", 2);
    System.setIn(new ByteArrayInputStream((parts.length < 2 ? "" : parts[1].replace("\\n", "\n")).getBytes()));
    List<String> words = new ArrayList<>(List.of(parts[0].split(" ")));
    String tool = words.remove(0);
    words.addAll(0, connection);
    ending = new CompletableFuture<>();
    Thread thread = new Thread(() -> call(tool, words));
    thread.setDaemon(true);
    thread.start();
    int code = ending.get();
    for (Runnable hook : hooks) hook.run();
    hooks.clear();
    return code;
  }

  public static void main(String[] arguments) throws Exception {
    Exit.setExitProcedure(Tools::exit);
    Exit.setHaltProcedure(Tools::exit);
    Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
    List<String> connection = List.of("--bootstrap-server", arguments[1]);
    for (String line : Files.readAllLines(Path.of(arguments[0]))) {
      if (!line.startsWith("$ ")) continue;
      System.out.println(line);
      int code = run(line.substring(2), connection);
      if (code != 0) System.out.println("exit code " + code);
    }
    System.exit(0);
  }
}
