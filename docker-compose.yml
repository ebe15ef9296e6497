# A three-node Warren cluster for development. Log in as guest with the password guest.
#
#   AMQP    5672-5674        HTTP    15672-15674 (MQTT and STOMP over WebSocket at /ws)
#   Kafka   9092-9094        (other containers in this file use node1:9092)
#   MQTT    1883-1885        STOMP   61613-61615        Redis   16379-16381
#
#   docker compose up                                   start the nodes; add --build after changing the source code
#   docker compose --profile monitoring up              also start Prometheus (port 9090) and Grafana (port 3000)
#   docker compose --env-file chaos/compose.env up      also route traffic through Toxiproxy (API on 8474, AMQP on 5682-5684)
#   npm run chaos -- --target compose                   inject faults through Toxiproxy
#
# `--profile chaos` alone starts Toxiproxy, but does not route the traffic between nodes through it.
# Pass the same options to `docker compose down` as to `up`. Messages are stored in volumes, which `down` keeps and `down -v` deletes.
#
# The default secret and password are public, so the ports are published on loopback only. For any other use, set WARREN_CLUSTER_SECRET,
# WARREN_DEFAULT_USER and WARREN_DEFAULT_PASSWORD in the environment or in a .env file. Use the same secret at every start.
# The user is created only when the cluster first forms.
#
# Set other settings in the same way, for example WARREN_LOG_LEVEL=debug.
# If a port is already in use, choose another with NODE1_AMQP_PORT=5772, NODE1_KAFKA_PORT=9192 and so on.

x-node: &node
  image: ${NODE_IMAGE:-warren:local}
  build: { context: ., dockerfile: node/Dockerfile }
  env_file: node/compose.env
  init: true
  restart: unless-stopped
  # A clean shutdown takes up to ten seconds.
  stop_grace_period: 15s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging: { driver: json-file, options: { max-size: 20m, max-file: "3" } }

x-environment: &environment
  WARREN_CLUSTER_SECRET: ${WARREN_CLUSTER_SECRET:-development-only-secret}
  WARREN_DEFAULT_USER: ${WARREN_DEFAULT_USER:-guest}
  WARREN_DEFAULT_PASSWORD: ${WARREN_DEFAULT_PASSWORD:-guest}
  # Allow "guest" to connect from outside the container, because the ports are published on loopback only. While the password is
  # "guest", Kafka, MQTT, STOMP and Redis clients can also connect without credentials.
  WARREN_LOOPBACK_USERS: ""
  # For the Prometheus container. This port needs no login, so it is not published.
  WARREN_PROMETHEUS_PORT: ${WARREN_PROMETHEUS_PORT:-15692}
  WARREN_MQTT_PORT: "1883"
  WARREN_STOMP_PORT: "61613"
  WARREN_REDIS_PORT: "6379"
  WARREN_WEBSOCKET_HTTP_PROTOCOLS: ${WARREN_WEBSOCKET_HTTP_PROTOCOLS-mqtt,stomp}
  # Any web page open in a local browser can reach the ports. Other sites can log in as "guest" only if WARREN_WEBSOCKET_ORIGINS lists them.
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
      # Kafka clients on the host use a separate listener, which advertises localhost addresses.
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

  # Runs one proxy per node for clients (client-1 to client-3), and one per direction between nodes (link-1-2 is from node 1 to node 2).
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
    # Viewing needs no login. Changes require the user "admin".
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:-admin}
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
    volumes:
      # Mounted separately, so that the image's other provisioning directories remain visible.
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
