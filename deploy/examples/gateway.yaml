# An example of /etc/tandem/gateway.yaml. The keys are the flags in "tandem-gateway --help".

# The nodes that the cluster was created with: the same list, in the same order, on every node and gateway. After
# "tandem nodes" has changed the cluster, any three or more of its nodes will do.
nodes: db-0=10.0.0.1:7400,db-1=10.0.0.2:7400,db-2=10.0.0.3:7400

# To serve other machines, set tokens and HTTPS, and listen on 0.0.0.0:8080.
listen: 127.0.0.1:8080

# tokens: /etc/tandem/tokens
# https-cert: /etc/tandem/certs/rest/tls.crt
# https-key: /etc/tandem/certs/rest/tls.key

# The systemd unit makes this directory writable.
# audit-log: /var/log/tandem/audit.log

# For TLS to the nodes. Remove it if they have no certificates.
certs: /etc/tandem/certs/gateway
