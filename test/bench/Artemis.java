// One embedded node of Apache Artemis that listens on loopback. Arguments: its port, its folder and the options of its acceptor. It prints `ready`, and ends with its input.

import java.io.File;
import org.apache.activemq.artemis.core.config.impl.ConfigurationImpl;
import org.apache.activemq.artemis.core.server.embedded.EmbeddedActiveMQ;

public class Artemis {
  public static void main(String[] args) throws Exception {
    var configuration = new ConfigurationImpl();
    configuration.setBrokerInstance(new File(args[1]));
    configuration.setSecurityEnabled(false).setJMXManagementEnabled(false).setMaxDiskUsage(-1);
    // A confirm follows the sync of its message, as in Warren.
    configuration.setPersistenceEnabled(true).setJournalDatasync(true);
    configuration.setJournalSyncNonTransactional(true).setJournalSyncTransactional(true);
    // The journal reuses its files, as that of an installed Artemis does.
    configuration.setJournalPoolFiles(10);
    configuration.addAcceptorConfiguration("amqp", "tcp://127.0.0.1:" + args[0] + "?" + args[2]);
    var server = new EmbeddedActiveMQ().setConfiguration(configuration).start().getActiveMQServer();
    if (!server.isActive()) System.exit(1);
    System.out.println("ready " + server.getVersion().getFullVersion() + " " + configuration.getJournalType());
    System.in.readAllBytes();
    Runtime.getRuntime().halt(0);
  }
}
