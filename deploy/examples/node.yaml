# An example of /etc/tandem/node.yaml. The keys are the flags in "tandem-node --help".

# This node's name in "nodes".
name: db-0

# The nodes of which "tandem init" founds the cluster: the same list, in the same order, on every node and gateway. After
# "tandem nodes" has changed the cluster, this list only supplies addresses. A node added later sets "join" instead.
nodes: db-0=10.0.0.1:7400,db-1=10.0.0.2:7400,db-2=10.0.0.3:7400

listen: 0.0.0.0:7400
data: /var/lib/tandem

# The indexes that a new cluster starts with.
indexes: email

# See "tandem-node certs --help". Without certificates, anyone who reaches the port could read and change all users, so
# the node would need the setting "insecure".
certs: /etc/tandem/certs/db-0

# metrics-listen: 0.0.0.0:7500
