import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.queue.SimpleDistributedQueue;
import org.apache.curator.retry.RetryForever;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;

/** Curator's lock, latch, cache, queue and discovery, for programs_test.py. */
public class Story {
  static CuratorFramework connect(String address) {
    var client = CuratorFrameworkFactory.newClient(address, new RetryForever(100));
    client.start();
    return client;
  }

  static void await(Callable<Boolean> holds) throws Exception {
    while (!holds.call()) Thread.sleep(20);
  }

  public static void main(String[] args) throws Exception {
    CuratorFramework first = connect(args[0]), second = connect(args[0]);
    var lock = new InterProcessMutex(first, "/lock");
    lock.acquire();
    var rival = new FutureTask<Void>(() -> {
      new InterProcessMutex(second, "/lock").acquire();
      return null;
    });
    new Thread(rival).start();
    LeaderLatch leader = new LeaderLatch(first, "/latch"), next = new LeaderLatch(second, "/latch");
    leader.start();
    leader.await();
    next.start();
    var cache = CuratorCache.build(second, "/");
    cache.start();
    var queue = new SimpleDistributedQueue(first, "/queue");
    queue.offer(new byte[] {1});
    var web = ServiceInstance.<Void>builder().name("web").address("127.0.0.1").port(80).build();
    ServiceDiscoveryBuilder.builder(Void.class).client(first).basePath("/services").thisInstance(web).build().start();
    var services = ServiceDiscoveryBuilder.builder(Void.class).client(second).basePath("/services").build()
        .serviceCacheBuilder().name("web").build();
    services.start();
    await(() -> lock.getParticipantNodes().size() == 2 && services.getInstances().size() == 1);
    System.out.println("ready");

    await(() -> cache.get("/go").isPresent());
    queue.offer(new byte[] {2});
    var consumer = new SimpleDistributedQueue(second, "/queue");
    assert consumer.take()[0] == 1 && consumer.take()[0] == 2;
    leader.await();
    assert !rival.isDone() && !next.hasLeadership();
    lock.release();
    rival.get();
    first.close();
    next.await();
    await(() -> services.getInstances().isEmpty());
    second.close();
    System.exit(0);
  }
}
