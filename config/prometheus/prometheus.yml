# A Prometheus for Thalweg: prometheus --config.file=config/prometheus/prometheus.yml
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: thalweg
    static_configs:
      # Each broker's http_address.
      - targets: ["127.0.0.1:9644"]

  # For a standby, the address in `thalweg migrate --metrics`.
  # - job_name: thalweg-migrate
  #   static_configs:
  #     - targets: ["127.0.0.1:9650"]
