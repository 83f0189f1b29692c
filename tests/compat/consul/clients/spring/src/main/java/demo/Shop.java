package demo;

import java.util.List;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.core.env.Environment;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;

/** A service that knows nothing of Keel, and tells what Spring Cloud has found for it. */
@SpringBootApplication
@RestController
public class Shop {
  private final DiscoveryClient discovery;
  private final Environment environment;

  Shop(DiscoveryClient discovery, Environment environment) {
    this.discovery = discovery;
    this.environment = environment;
  }

  public static void main(String[] arguments) {
    SpringApplication.run(Shop.class, arguments);
  }

  @GetMapping(path = "/find/{service}", produces = "application/json")
  List<String> find(@PathVariable String service) {
    return discovery.getInstances(service).stream().map(each -> each.getUri().toString()).toList();
  }

  @GetMapping("/greeting")
  String greeting() {
    return environment.getProperty("greeting");
  }

  @GetMapping(path = "/metrics", produces = "text/plain;version=0.0.4")
  String metrics() {
    return "shop_open 1\n";
  }
}
