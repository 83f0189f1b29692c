# Runs three members from the image that Containerfile builds. Clients use plain text, on this machine's loopback.
#
#   echo KEEL_JOIN_SECRET=$(openssl rand -hex 32) > packaging/.env
#   docker compose -f packaging/compose.yaml up
x-member: &member
  image: keel
  restart: unless-stopped
  command:
    - --join=keel-0,keel-1,keel-2
    - --cluster-size=3
    - --join-secret-file=/run/secrets/join
  secrets:
    - {source: join, uid: "10001", mode: 0400}

services:
  keel-0:
    <<: *member
    hostname: keel-0
    ports: ["127.0.0.1:12379:2379"]
    volumes: ["keel-0:/var/lib/keel"]
  keel-1:
    <<: *member
    hostname: keel-1
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["keel-1:/var/lib/keel"]
  keel-2:
    <<: *member
    hostname: keel-2
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["keel-2:/var/lib/keel"]

secrets:
  join: {environment: KEEL_JOIN_SECRET}

volumes: {keel-0: {}, keel-1: {}, keel-2: {}}
