# Scrapes the nodes of deploy/kubernetes. The alerts and the board expect one job per cluster and datacenter, whose name
# begins with "quern".
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: quern-shop
    metrics_path: /metrics
    scheme: https
    tls_config: {ca_file: admin.pem, server_name: shop}
    authorization:
      credentials_file: admin.token
    # Without Kubernetes, list the nodes: static_configs: [{targets: ["10.0.0.5:7070"]}]
    dns_sd_configs:
      - names: [_admin._tcp.shop.default.svc.cluster.local]
