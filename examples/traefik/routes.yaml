# Traefik asks policy.py about each call, and allows each user one creation a minute.
http:
  routers:
    creations:
      rule: PathRegexp(`/(v2/process-instances|CreateProcessInstance(WithResult)?)$`)
      middlewares: [policy, limit]
    others: {rule: PathPrefix(`/`), middlewares: [policy]}
    grpc: {parentRefs: [creations, others], rule: "!PathPrefix(`/v2`)", service: grpc}
    rest: {parentRefs: [creations, others], rule: PathPrefix(`/v2`), service: rest}
  middlewares:
    policy:
      forwardAuth: {address: "http://127.0.0.1:8001", authResponseHeaders: [X-User]}
    limit:
      rateLimit: {average: 1, period: 1m, sourceCriterion: {requestHeaderName: X-User}}
  services:
    grpc: {loadBalancer: {servers: [url: "h2c://127.0.0.1:26500"]}}
    rest: {loadBalancer: {servers: [url: "http://127.0.0.1:8080"]}}
