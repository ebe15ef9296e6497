# Three nodes in three containers, each queue on all of them. AMQP on this machine's ports 5672 to 5674 as guest, guest; HTTP on 15672 to 15674;
# Kafka's clients on 9092 to 9094, and in containers of this file at node1:9092; MQTT on 1883 to 1885, STOMP on 61613 to 61615, and both by
# WebSocket at /ws of the HTTP ports; Redis's clients on 16379 to 16381.
#
#   docker compose up                                   the three nodes; --build after a change of the sources
#   docker compose --profile monitoring up              also Prometheus on 9090, and Grafana on 3000 with its dashboards
#   docker compose --env-file chaos/compose.env up      also Toxiproxy, its API on 8474, between the nodes and before them (AMQP on 5682 to 5684):
#   npm run chaos -- --target compose                   what that is for. (--profile chaos alone leaves the links between nodes as they are.)
#
# `down` takes the same words before it as `up` did.
#
# For development: secret and password are known to everybody, and ports are published on this machine's loopback only. For anything else set
# WARREN_CLUSTER_SECRET, WARREN_DEFAULT_USER and WARREN_DEFAULT_PASSWORD, in the environment or a file .env, the secret to the same at every
# start; the user is made when the cluster is new. Other settings reach the nodes in the same way: WARREN_LOG_LEVEL=debug. Messages are in the volumes: `docker compose down` keeps them, `down -v` deletes them.
# Ports that are taken here are changed in the same way: NODE1_AMQP_PORT=5772, NODE1_KAFKA_PORT=9192 and so on.

x-node: &node
  image: ${NODE_IMAGE:-warren:local}
  build: { context: ., dockerfile: node/Dockerfile }
  env_file: node/compose.env
  init: true
  restart: unless-stopped
  # A node takes ten seconds for a clean stop at most.
  stop_grace_period: 15s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging: { driver: json-file, options: { max-size: 20m, max-file: "3" } }

x-environment: &environment
  WARREN_CLUSTER_SECRET: ${WARREN_CLUSTER_SECRET:-development-only-secret}
  WARREN_DEFAULT_USER: ${WARREN_DEFAULT_USER:-guest}
  WARREN_DEFAULT_PASSWORD: ${WARREN_DEFAULT_PASSWORD:-guest}
  # "guest" too may come from outside its container, since the ports are published to nobody but this machine. While its password is
  # "guest", so may clients of Kafka, MQTT, STOMP and Redis without a login.
  WARREN_LOOPBACK_USERS: ""
  # For the Prometheus container. This port needs no login, so it is not published.
  WARREN_PROMETHEUS_PORT: ${WARREN_PROMETHEUS_PORT:-15692}
  WARREN_MQTT_PORT: "1883"
  WARREN_STOMP_PORT: "61613"
  WARREN_REDIS_PORT: "6379"
  WARREN_WEBSOCKET_HTTP_PROTOCOLS: ${WARREN_WEBSOCKET_HTTP_PROTOCOLS-mqtt,stomp}
  # Any web page in a browser of this machine can reach the ports: only those of WARREN_WEBSOCKET_ORIGINS may be "guest".
  WARREN_WEBSOCKET_LOCAL_USERS: ${WARREN_WEBSOCKET_LOCAL_USERS-guest}
  WARREN_LOG_FORMAT: ${WARREN_LOG_FORMAT:-pretty}

services:
  node1:
    <<: *node
    environment:
      <<: *environment
      WARREN_NODE_NAME: node1
      WARREN_NODE_ZONE: ${NODE1_ZONE:-a}
      WARREN_KAFKA_OUTSIDE_ADDRESS: localhost:${NODE1_KAFKA_PORT:-9092}
      WARREN_CLUSTER_NODES: ${NODE1_PEERS:-1=node1@node1:25672,2=node2@node2:25672,3=node3@node3:25672}
    volumes: ["node1:/data"]
    ports:
      - "127.0.0.1:${NODE1_AMQP_PORT:-5672}:5672"
      - "127.0.0.1:${NODE1_HTTP_PORT:-15672}:15672"
      - "127.0.0.1:${NODE1_MQTT_PORT:-1883}:1883"
      - "127.0.0.1:${NODE1_STOMP_PORT:-61613}:61613"
      - "127.0.0.1:${NODE1_REDIS_PORT:-16379}:6379"
      # Clients on this machine come by a port of their own, and are told addresses that they can reach.
      - "127.0.0.1:${NODE1_KAFKA_PORT:-9092}:9192"
  node2:
    <<: *node
    environment:
      <<: *environment
      WARREN_NODE_NAME: node2
      WARREN_NODE_ZONE: ${NODE2_ZONE:-b}
      WARREN_KAFKA_OUTSIDE_ADDRESS: localhost:${NODE2_KAFKA_PORT:-9093}
      WARREN_CLUSTER_NODES: ${NODE2_PEERS:-1=node1@node1:25672,2=node2@node2:25672,3=node3@node3:25672}
    volumes: ["node2:/data"]
    ports:
      - "127.0.0.1:${NODE2_AMQP_PORT:-5673}:5672"
      - "127.0.0.1:${NODE2_HTTP_PORT:-15673}:15672"
      - "127.0.0.1:${NODE2_MQTT_PORT:-1884}:1883"
      - "127.0.0.1:${NODE2_STOMP_PORT:-61614}:61613"
      - "127.0.0.1:${NODE2_REDIS_PORT:-16380}:6379"
      - "127.0.0.1:${NODE2_KAFKA_PORT:-9093}:9192"
  node3:
    <<: *node
    environment:
      <<: *environment
      WARREN_NODE_NAME: node3
      WARREN_NODE_ZONE: ${NODE3_ZONE:-c}
      WARREN_KAFKA_OUTSIDE_ADDRESS: localhost:${NODE3_KAFKA_PORT:-9094}
      WARREN_CLUSTER_NODES: ${NODE3_PEERS:-1=node1@node1:25672,2=node2@node2:25672,3=node3@node3:25672}
    volumes: ["node3:/data"]
    ports:
      - "127.0.0.1:${NODE3_AMQP_PORT:-5674}:5672"
      - "127.0.0.1:${NODE3_HTTP_PORT:-15674}:15672"
      - "127.0.0.1:${NODE3_MQTT_PORT:-1885}:1883"
      - "127.0.0.1:${NODE3_STOMP_PORT:-61615}:61613"
      - "127.0.0.1:${NODE3_REDIS_PORT:-16381}:6379"
      - "127.0.0.1:${NODE3_KAFKA_PORT:-9094}:9192"

  # Proxies client-1 to client-3, and link-1-2 (what node 1 sends to node 2) to link-3-2.
  toxiproxy:
    profiles: [chaos]
    image: ghcr.io/shopify/toxiproxy:2.13.0
    command: ["-host=0.0.0.0", "-config=/compose-proxies.json"]
    restart: unless-stopped
    volumes: ["./chaos/compose-proxies.json:/compose-proxies.json:ro"]
    ports:
      - "127.0.0.1:${TOXIPROXY_PORT:-8474}:8474"
      - "127.0.0.1:${CLIENT1_PORT:-5682}:5682"
      - "127.0.0.1:${CLIENT2_PORT:-5683}:5683"
      - "127.0.0.1:${CLIENT3_PORT:-5684}:5684"

  prometheus:
    profiles: [monitoring]
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    volumes:
      - ./node/monitoring/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./node/monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
    ports: ["127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"]
  grafana:
    profiles: [monitoring]
    image: grafana/grafana:12.1.1
    restart: unless-stopped
    # Whoever can reach the port may look; changes take the user "admin".
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:-admin}
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
    volumes:
      # Each by itself: what else its image expects in that folder stays there.
      - ./node/monitoring/grafana/datasources:/etc/grafana/provisioning/datasources:ro
      - ./node/monitoring/grafana/dashboards:/etc/grafana/provisioning/dashboards:ro
      - grafana:/var/lib/grafana
    ports: ["127.0.0.1:${GRAFANA_PORT:-3000}:3000"]

volumes:
  node1:
  node2:
  node3:
  prometheus:
  grafana:
