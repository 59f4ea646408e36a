package beegate.tour;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;

/**
 * Java's built-in HTTP client, which offers an HTTP/2 upgrade with each request to a new server.
 */
final class Offers {
  private static final int REQUESTS = 500;

  private Offers() {}

  static void tour(URI rest) throws IOException, InterruptedException {
    var client = HttpClient.newHttpClient();
    var uri = URI.create(rest.toString().replaceAll("/$", "") + "/v2/messages/publication");
    for (int number = 0; number < REQUESTS; number++) {
      var body = "{\"name\":\"offer\",\"correlationKey\":\"" + number + "\",\"timeToLive\":1}";
      var request =
          HttpRequest.newBuilder(uri)
              .header("Content-Type", "application/json")
              .POST(HttpRequest.BodyPublishers.ofString(body))
              .build();
      // It does not retry a POST, so a connection that closes without notice fails a request.
      var answer = client.send(request, HttpResponse.BodyHandlers.ofString());
      if (answer.statusCode() != 200) {
        throw new AssertionError("answered " + answer.statusCode() + " " + answer.body());
      }
    }
    Tap.check(true, REQUESTS + " requests that offer HTTP/2 get a response");
  }
}
