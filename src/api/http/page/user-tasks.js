// Both kinds of user task.
