import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.IntegerDeserializer;
import org.apache.kafka.common.serialization.IntegerSerializer;

/**
 * Sends numbers to Kafka all the time. For each further argument it waits until that file exists, and then creates and
 * uses a topic of that name, which needs ZooKeeper. In the end it reads all numbers back.
 */
public class Traffic {
  public static void main(String[] arguments) throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "auto.offset.reset", "earliest");
    var admin = Admin.create(settings);
    var producer = new KafkaProducer<>(settings, new IntegerSerializer(), new IntegerSerializer());
    int sent = 0;
    for (String stage : List.of(arguments).subList(1, arguments.length)) {
      do {
        producer.send(new ProducerRecord<>("numbers", sent++)).get();
        Thread.sleep(20);
      } while (!Files.exists(Path.of(stage)));
      admin.createTopics(List.of(new NewTopic(stage, 1, (short) 1))).all().get();
      producer.send(new ProducerRecord<>(stage, 0)).get();
      System.out.println("used " + stage);
    }
    var consumer = new KafkaConsumer<>(settings, new IntegerDeserializer(), new IntegerDeserializer());
    consumer.assign(List.of(new TopicPartition("numbers", 0)));
    for (int next = 0; next < sent; ) {
      for (var record : consumer.poll(Duration.ofSeconds(1))) {
        if (record.value() != next++) throw new AssertionError(record);
      }
    }
    System.out.println("read all " + sent);
    System.exit(0);
  }
}
