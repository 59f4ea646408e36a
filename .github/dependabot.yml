# The clients in tests/interop stand for particular releases, so they are not updated here.
version: 2
updates:
  - package-ecosystem: cargo
    directory: /
    schedule:
      interval: weekly
    # A dependency joins the first group that matches. Any other gets its own pull request.
    groups:
      # api/grpc and api/http/transport depend on details of these crates.
      transport:
        patterns: [h2, "actix*", "hyper*", "tonic*", "prost*", protox]
      compatible:
        update-types: [minor, patch]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]
