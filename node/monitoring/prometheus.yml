# What Prometheus asks of a cluster, and how often. For other machines: their addresses instead of node1 to node3.
# The nodes need `prometheus.port = 15692`. The HTTP port serves the series of single queues only to users with the tag `monitoring`.

global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: warren
    static_configs:
      - targets: ["node1:15692", "node2:15692", "node3:15692"]
    # "node1" is enough to know it by, unless several share a machine.
    relabel_configs:
      - { source_labels: [__address__], regex: "(.+):15692", target_label: instance }
  # Series for each queue. Of 100,000 queues they are many: then ask for some, with vhost or queue among the params.
  - job_name: warren-queues
    metrics_path: /metrics/detailed
    params: { family: [queue_coarse_metrics, queue_metrics, stream_consumer_metrics] }
    scrape_interval: 15s
    static_configs:
      - targets: ["node1:15692", "node2:15692", "node3:15692"]
    relabel_configs:
      - { source_labels: [__address__], regex: "(.+):15692", target_label: instance }
