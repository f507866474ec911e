# Three nodes with a volume each, and two gateways. docs/kubernetes.md explains what to change.
apiVersion: v1
kind: ConfigMap
metadata:
  name: tandem
# Shared by nodes and gateways.
data: # the first two are fixed at the first start, and TANDEM_NODES lists the initial nodes
  TANDEM_CLUSTER: tandem # give each cluster its own name
  TANDEM_SHARDS: "24"
  TANDEM_NODES: db-0=db-0.db:7400,db-1=db-1.db:7400,db-2=db-2.db:7400
  TANDEM_INSECURE_LISTEN: "true" # the network policies below stand in for authentication
---
# Gives each node a DNS name, even while it is not ready, because nodes must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: db
  labels:
    app: tandem-db
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: tandem-db
  ports:
    - name: frames
      port: 7400
    - name: metrics
      port: 7500
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
spec:
  serviceName: db
  replicas: 3 # drain a node before you lower this
  podManagementPolicy: Parallel # "tandem init" needs all nodes to run, and none is ready before it
  selector:
    matchLabels:
      app: tandem-db
  template:
    metadata:
      labels:
        app: tandem-db
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: 3600 # more than TANDEM_HANDOVER_TIMEOUT; a stop usually takes under a second
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity: # two nodes on one machine would be lost together
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: tandem-db
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway # DoNotSchedule is stricter, but needs a zone label on every machine
          labelSelector:
            matchLabels:
              app: tandem-db
      containers:
        - name: node
          image: tandem-db:local
          envFrom:
            - configMapRef:
                name: tandem
          env:
            - name: TANDEM_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: TANDEM_ZONE # empty before Kubernetes 1.35, which copies the machine's label to its pods
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: TANDEM_JOIN # a pod that is not in TANDEM_NODES waits for "tandem nodes add"
              valueFrom:
                configMapKeyRef:
                  name: tandem
                  key: TANDEM_NODES
            - name: TANDEM_LISTEN
              value: 0.0.0.0:7400
            - name: TANDEM_METRICS_LISTEN
              value: 0.0.0.0:7500
            - name: TANDEM_DATA
              value: /var/lib/tandem/data
            - name: TANDEM_HANDOVER_TIMEOUT # after SIGTERM, a node first finishes repairing its neighbours
              value: 59m
          ports:
            - name: frames
              containerPort: 7400
            - name: metrics
              containerPort: 7500
          readinessProbe: # fails while stopping a node would fail writes, so that rollouts and evictions wait
            exec:
              command: [node, --caught-up]
            initialDelaySeconds: 35 # a gateway's DNS cache may keep the pod's old address for 30 s
            periodSeconds: 5
            timeoutSeconds: 10 # a node that is only slow must not hold them up
            successThreshold: 3 # a node that keeps dropping out of sync must not let a rollout go on
          livenessProbe: # checks only the port: a node must not be killed for being unready
            tcpSocket:
              port: frames
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          resources:
            requests:
              cpu: "1"
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/tandem
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
---
# Every shard is on two nodes: evict only one node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: db
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: tandem-db
---
apiVersion: v1
kind: Service
metadata:
  name: gateway
spec:
  selector:
    app: tandem-gateway
  ports:
    - name: http
      port: 80
      targetPort: http
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: gateway
spec:
  replicas: 2
  selector:
    matchLabels:
      app: tandem-gateway
  template:
    metadata:
      labels:
        app: tandem-gateway
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30 # preStop, --drain (5 s), and up to 16 s to finish requests
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001 # makes mounted secrets readable
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: tandem-gateway
      affinity:
        podAntiAffinity: # not a second spread constraint, which would ignore machines without a zone label
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app: tandem-gateway
      containers:
        - name: gateway
          image: tandem-gateway:local
          envFrom:
            - configMapRef:
                name: tandem
          env:
            - name: TANDEM_LISTEN
              value: 0.0.0.0:8080
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: TANDEM_ALLOWED_HOSTS # without tokens, add the names of an ingress, with commas
              value: gateway.$(NAMESPACE)
          ports:
            - name: http
              containerPort: 8080
          lifecycle:
            preStop: # gives proxies time to see the pod leave the Service
              sleep:
                seconds: 5
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 3
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          resources:
            requests:
              cpu: 500m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: tmp # for tandem commands under "kubectl exec"
              mountPath: /tmp
      volumes:
        - name: tmp
          emptyDir: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: gateway
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: tandem-gateway
---
# Without TLS, anyone who reaches port 7400 can read and write all users. Only the metrics port is open to others.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: db
spec:
  podSelector:
    matchLabels:
      app: tandem-db
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchExpressions:
              - key: app
                operator: In
                values: [tandem-db, tandem-gateway]
        - podSelector: # applications that use the Go client's direct transport
            matchLabels:
              tandem-client: "true"
      ports:
        - port: 7400
    - ports:
        - port: 7500
---
# Without tokens, anyone who reaches a gateway has all rights. Probes and "kubectl port-forward" need no rule.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: gateway
spec:
  podSelector:
    matchLabels:
      app: tandem-gateway
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: # the gateways, for tandem commands under "kubectl exec"
            matchExpressions:
              - key: app
                operator: In
                values: [tandem-gateway, tandem-backup]
        - podSelector: # applications, an ingress controller and Prometheus
            matchLabels:
              tandem-rest: "true"
        - podSelector: # the same in another namespace, which needs the label too, since its users can label any pod
            matchLabels:
              tandem-rest: "true"
          namespaceSelector:
            matchLabels:
              tandem-rest: "true"
      ports:
        - port: 8080
