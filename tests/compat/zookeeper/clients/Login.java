import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ZKClientConfig;

/** For each argument SECTION@ADDRESS, logs in by that JAAS section, and prints the id that its own node gets. */
public class Login {
  public static void main(String[] arguments) throws Exception {
    for (String argument : arguments) {
      var config = new ZKClientConfig();
      config.setProperty(ZKClientConfig.LOGIN_CONTEXT_NAME_KEY, argument.split("@")[0]);
      var outcome = new CompletableFuture<KeeperState>();
      var client = new ZooKeeper(argument.split("@")[1], 60_000, event -> {
        if (event.getState() != KeeperState.SyncConnected) outcome.complete(event.getState());
      }, config);
      if (outcome.get(90, TimeUnit.SECONDS) != KeeperState.SaslAuthenticated) {
        System.out.println(outcome.get());
        continue;
      }
      String path = client.create("/own", null, ZooDefs.Ids.CREATOR_ALL_ACL, CreateMode.EPHEMERAL_SEQUENTIAL);
      System.out.println(client.getACL(path, null).get(0).getId().getId());
    }
    System.exit(0);
  }
}
