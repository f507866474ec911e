# Prometheus for the cluster in docker-compose.yaml (docker compose --profile observability up).
# For another cluster, list the nodes' --metrics-listen addresses and the gateways' REST addresses.
global:
  scrape_interval: 5s
  evaluation_interval: 5s
rule_files:
  - alerts.yaml
scrape_configs:
  - job_name: tandem-gateway
    authorization: # a token with the role monitor; the file may be empty if the gateways require none
      credentials_file: /run/secrets/tandem-monitor-token
    static_configs:
      - targets: ["gateway:8080"]
  - job_name: tandem-node
    static_configs:
      # List every node, also db-3 once it is added. The shards of an unlisted leader count as not served.
      - targets: ["db-0:7500", "db-1:7500", "db-2:7500"]
  # The --metrics-listen address of "tandem backup --follow". Without one, TandemNoBackup fires.
  # - job_name: tandem-backup
  #   static_configs:
  #     - targets: ["backup:7600"]
