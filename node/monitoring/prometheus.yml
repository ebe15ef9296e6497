# Prometheus scrape configuration for a Warren cluster. Replace node1 to node3 with the addresses of your nodes.
# Set `prometheus.port = 15692` on each node. The HTTP port serves per-queue series only to users with the `monitoring` tag.

global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: warren
    static_configs:
      - targets: ["node1:15692", "node2:15692", "node3:15692"]
    # Use the host name without the port as the instance label. Remove this rule if several nodes share a machine.
    relabel_configs:
      - { source_labels: [__address__], regex: "(.+):15692", target_label: instance }
  # Per-queue series. If you have very many queues, add vhost or queue to params to scrape only some of them.
  - job_name: warren-queues
    metrics_path: /metrics/detailed
    params: { family: [queue_coarse_metrics, queue_metrics, stream_consumer_metrics] }
    scrape_interval: 15s
    static_configs:
      - targets: ["node1:15692", "node2:15692", "node3:15692"]
    relabel_configs:
      - { source_labels: [__address__], regex: "(.+):15692", target_label: instance }
