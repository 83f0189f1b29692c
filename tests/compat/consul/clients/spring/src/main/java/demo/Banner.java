package demo;

import org.springframework.beans.factory.annotation.Value;
import org.springframework.cloud.context.config.annotation.RefreshScope;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** The class that docs/config-instances.md shows. */
@RefreshScope
@RestController
class Banner {
  @Value("${banner:none}")
  private String text;

  @GetMapping("/banner")
  String text() {
    return text;
  }
}
