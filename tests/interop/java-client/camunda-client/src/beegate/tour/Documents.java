package beegate.tour;

import io.camunda.client.api.response.DocumentReferenceResponse;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;

/** Documents, which always use REST: single and batch upload, download, links and deletion. */
final class Documents {
  private static final String TEXT = "Grüße, 世界 🐝\n";

  private final Tour tour;

  private Documents(Tour tour) {
    this.tour = tour;
  }

  static void tour(Tour tour) {
    var steps = new Documents(tour);
    steps.one();
    steps.several();
  }

  private void one() {
    var client = tour.client;
    var document =
        client
            .newCreateDocumentCommand()
            .content(TEXT)
            .contentType("text/plain")
            .fileName("grüße.txt")
            .documentId(tour.name("document"))
            .timeToLive(Duration.ofHours(1))
            .processDefinitionId(tour.name("none"))
            .customMetadata(Map.of("pages", 1, "draft", true))
            .send()
            .join();
    tour.equal(tour.name("document"), document.getDocumentId(), "a document is stored");
    tour.equal("in-memory", document.getStoreId(), "in the default store");
    var metadata = document.getMetadata();
    long size = TEXT.getBytes(StandardCharsets.UTF_8).length;
    tour.equal(size, metadata.getSize(), "with its size");
    tour.equal("grüße.txt", metadata.getFileName(), "its name");
    tour.equal("text/plain", metadata.getContentType(), "its type");
    tour.equal(Map.of("pages", 1, "draft", true), metadata.getCustomProperties(), "its properties");
    tour.check(metadata.getExpiresAt() != null, "and its expiry");
    tour.check(document.getContentHash() != null, "its hash is returned");
    tour.equal(TEXT, read(document), "it is read");
    var link = client.newCreateDocumentLinkCommand(document).timeToLive(Duration.ofMinutes(1));
    tour.refusedOnRest(Refusal.INVALID_ARGUMENT, "", link, "a store in memory has no links");
    client.newDeleteDocumentCommand(document).send().join();
    var gone = client.newDeleteDocumentCommand(document);
    tour.refusedOnRest(Refusal.NOT_FOUND, "", gone, "it is deleted once");
  }

  private void several() {
    var batch =
        tour.client
            .newCreateDocumentBatchCommand()
            .addDocument()
            .content("one")
            .fileName("one.txt")
            .done()
            .addDocument()
            .content("two")
            .fileName("two.txt")
            .done()
            .send()
            .join();
    tour.check(batch.isSuccessful(), "several are stored at once");
    var found = batch.getCreatedDocuments().stream().map(this::read).sorted().toList();
    tour.equal(java.util.List.of("one", "two"), found, "each with its content");
  }

  private String read(DocumentReferenceResponse document) {
    try (var content = tour.client.newDocumentContentGetRequest(document).send().join()) {
      return new String(content.readAllBytes(), StandardCharsets.UTF_8);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }
}
