# beegate with its embedded broker, for local development. Processes and instances survive a restart.
#
#   docker compose -f deploy/compose.yaml up
#
# The first start compiles beegate, which takes a while: see docs/development/building.md.
# Process tests cannot purge this broker from outside its container: run them with `beegate test`.
# Other services of the project reach it at beegate:26500 and http://beegate:8080.
# See docs/guides/containers.md.
name: beegate

services:
  beegate:
    build: ..
    image: beegate
    command: [dev, --ip, 0.0.0.0, --data, /home/nonroot/data]
    # There is no authentication, so the ports are published on loopback only.
    ports:
      - 127.0.0.1:26500:26500
      - 127.0.0.1:8080:8080
      - 127.0.0.1:9600:9600
    # A new volume takes its owner from this folder of the image.
    volumes:
      - data:/home/nonroot
    read_only: true
    cap_drop: [ALL]

volumes:
  data:
