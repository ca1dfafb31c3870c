# See docs/operations/monitoring.md. Paths are relative to this file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: loggia
    scheme: https
    honor_labels: true
    authorization: {credentials_file: loggia.token}
    tls_config: {ca_file: loggia-ca.crt}
    static_configs:
      - targets: ["127.0.0.1:7443", "127.0.0.1:7445", "127.0.0.1:7447"]
