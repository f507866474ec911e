# TLS between the containers of docker-compose.yaml, and HTTPS for clients:
#   docker compose -f docker-compose.yaml -f docker-compose.tls.yaml up --build
#
# The certs service creates a CA and all certificates on first use. Each container mounts only the ones it uses.
# To renew them without a restart:
#   docker compose -f docker-compose.yaml -f docker-compose.tls.yaml run --rm certs certs renew --dir /certs
# If the CA was created without a certificate for db-3, run the certs service with these arguments before adding it:
#   certs issue node db-3 --dir /certs --owner 10001:10001

x-secured: &secured
  depends_on:
    certs:
      condition: service_completed_successfully

# An aggregator may read every user, so it uses the gateway's certificate. The same CA signed the gateway's HTTPS
# certificate, so TANDEM_CA names that CA. Compose merges x- keys, so this one must differ from docker-compose.yaml's.
x-secured-aggregator: &aggregator
  <<: *secured
  environment:
    TANDEM_CERTS: /certs
    TANDEM_GATEWAY: https://gateway:8080
    TANDEM_CA: /certs/ca.crt
    TANDEM_TOKEN: ${TANDEM_TOKEN:-} # an aggregator accepts a token only with TLS
  volumes:
    - certs-gateway:/certs:ro

services:
  certs:
    image: tandem-certs # the same as tandem-db, but with its own tag, because it is needed before db-0 builds that
    build:
      context: .
      dockerfile: Dockerfile.db
      args: # must match db-0's, to share its build cache
        COMMIT: ${COMMIT:-}
        GOLANG_IMAGE: ${GOLANG_IMAGE:-golang:1.27-trixie}
        DEBIAN_IMAGE: ${DEBIAN_IMAGE:-debian:trixie-slim}
    restart: "no"
    # Root, to chown the files to the other containers' user and overwrite them on renewal.
    user: "0:0"
    read_only: true
    cap_drop:
      - ALL
    cap_add:
      - CHOWN
      - DAC_OVERRIDE
    security_opt:
      - no-new-privileges:true
    command: ["certs", "init", "--if-missing", "--dir", "/certs", "--owner", "10001:10001", "--cluster", "${TANDEM_CLUSTER:-tandem}",
      "--nodes", "db-0,db-1,db-2,db-3"]
    volumes:
      - certs-authority:/certs/authority
      - certs-db-0:/certs/db-0
      - certs-db-1:/certs/db-1
      - certs-db-2:/certs/db-2
      - certs-db-3:/certs/db-3
      - certs-gateway:/certs/gateway
      - certs-client:/certs/client # empty until you admit a direct client; see docs/compose.md
      - certs-debug:/certs/debug
      - certs-rest:/certs/rest

  gateway:
    <<: *secured
    environment:
      TANDEM_CERTS: /certs
      TANDEM_HTTPS_CERT: /https/tls.crt
      TANDEM_HTTPS_KEY: /https/tls.key
      TANDEM_CONSOLE_URL: https://localhost:${TANDEM_HTTP_PORT:-8080}/
      # For "docker compose exec gateway tandem".
      TANDEM_GATEWAY: https://gateway:8080
      TANDEM_CA: /certs/ca.crt
    volumes:
      - certs-gateway:/certs:ro
      - certs-rest:/https:ro

  db-0:
    <<: *secured
    environment:
      TANDEM_CERTS: /certs
    volumes:
      - certs-db-0:/certs:ro

  db-1:
    <<: *secured
    environment:
      TANDEM_CERTS: /certs
    volumes:
      - certs-db-1:/certs:ro

  db-2:
    <<: *secured
    environment:
      TANDEM_CERTS: /certs
    volumes:
      - certs-db-2:/certs:ro

  db-3:
    <<: *secured
    environment:
      TANDEM_CERTS: /certs
    volumes:
      - certs-db-3:/certs:ro

  aggregator-0: *aggregator
  aggregator-1: *aggregator
  aggregator-2: *aggregator

volumes:
  certs-authority:
  certs-db-0:
  certs-db-1:
  certs-db-2:
  certs-db-3:
  certs-gateway:
  certs-client:
  certs-debug:
  certs-rest:
