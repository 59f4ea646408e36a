package beegate.tour;

import static beegate.tour.Refusal.INVALID_STATE;
import static beegate.tour.Refusal.NOT_FOUND;

import java.util.Map;

/** User tasks, whose commands always use REST. */
final class UserTasks {
  private UserTasks() {}

  static void tour(Tour tour) {
    var client = tour.client;
    long unknown = (1L << 51) + 1;
    if (tour.lacks("user_task")) {
      tour.notEmbedded(Library.complete(client, unknown), true, "completing a user task");
      tour.notEmbedded(
          Library.assign(client, unknown).assignee("a"), true, "assigning a user task");
      tour.notEmbedded(Library.unassign(client, unknown), true, "unassigning a user task");
      tour.notEmbedded(
          Library.update(client, unknown).candidateUsers("a"), true, "updating a user task");
      return;
    }
    long instance = tour.start("user", Map.of());
    long task = tour.guess(instance, key -> Library.assign(client, key).assignee("Jürgen"));
    tour.check(task > instance, "a user task is assigned");
    var taken = Library.assign(client, task).assignee("Ada").allowOverride(false);
    tour.refusedOnRest(INVALID_STATE, "it has already been assigned", taken, "an assignee is not overridden");
    Library.unassign(client, task).send().join();
    Library.assign(client, task).assignee("Ada").allowOverride(false).action("claim").send().join();
    tour.check(true, "an unassigned one is claimed");
    Library.update(client, task)
        .dueDate("2030-01-01T00:00:00Z")
        .followUpDate("2029-01-01T00:00:00Z")
        .candidateGroups("one", "two")
        .candidateUsers("Ada")
        .action("plan")
        .send()
        .join();
    Library.update(client, task).clearDueDate().clearCandidateGroups().send().join();
    tour.check(true, "it is updated");
    Since86.prioritize(tour, task);
    Library.complete(client, task).action("approve").variables(Map.of("ok", "ja")).send().join();
    var job = tour.take("approved");
    tour.equal("ja", job.getVariable("ok"), "a completed user task leaves its variables");
    client.newCompleteCommand(job).send().join();
    tour.refusedOnRest(
        NOT_FOUND, "no such user task was found", Library.complete(client, task), "once");
  }
}
