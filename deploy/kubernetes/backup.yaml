# A continuous backup of the cluster in tandem.yaml, and its hourly copy to a restic repository.
# See docs/kubernetes.md#back-up.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: backup
spec:
  replicas: 1
  podManagementPolicy: Parallel # the default would not replace a pod that has never become ready
  serviceName: backup
  selector:
    matchLabels:
      app: tandem-backup
  template:
    metadata:
      labels:
        app: tandem-backup
    spec:
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: backup
          image: tandem-gateway:local
          command: [tandem, backup, /backups/tandem, --follow]
          args: [--keep=7d, "--gateway=http://gateway:80", "--metrics-listen=0.0.0.0:7600"]
          envFrom:
            - secretRef: # TANDEM_TOKEN
                name: tandem-backup
                optional: true
          ports:
            - name: metrics
              containerPort: 7600
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts: &mounts
            - name: backups
              mountPath: /backups
            - name: tmp # a restore needs temporary files
              mountPath: /tmp
        - name: tools # idle; has restic, a shell and tar for a restore, also while the backup cannot start
          image: docker.io/restic/restic:0.18.0
          command: [sh, -c, "trap exit TERM; while true; do sleep 3600 & wait; done"]
          env:
            - name: RESTIC_CACHE_DIR
              value: /tmp/cache
          envFrom:
            - secretRef:
                name: tandem-offsite
                optional: true
          resources:
            requests:
              cpu: 1m
              memory: 16Mi
          securityContext: *restricted
          volumeMounts: *mounts
      volumes:
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: backups
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
---
apiVersion: v1
kind: Service
metadata:
  name: backup
spec:
  clusterIP: None
  selector:
    app: tandem-backup
  ports:
    - name: metrics
      port: 7600
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: offsite
spec:
  schedule: "@hourly"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 43200 # a run that hangs would hold back all later ones
      backoffLimit: 0 # the next run is the retry: restic honours a killed pod's lock for 30 minutes
      template:
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          affinity:
            podAffinity: # the backup's volume and its locks are on one machine
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels:
                      app: tandem-backup
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            seccompProfile:
              type: RuntimeDefault
          initContainers:
            - name: restic
              image: docker.io/restic/restic:0.18.0
              command: [cp, /usr/bin/restic, /var/tmp/restic] # a static binary
              securityContext: &confined
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - name: tmp
                  mountPath: /var/tmp
          containers:
            - name: offsite
              image: tandem-gateway:local
              command: [tandem, offsite, /backups/tandem]
              env:
                - name: PATH
                  value: /usr/local/bin:/var/tmp
                - name: TMPDIR
                  value: /var/tmp
                - name: RESTIC_CACHE_DIR
                  value: /var/tmp/cache
              envFrom:
                - secretRef: # RESTIC_REPOSITORY, RESTIC_PASSWORD and the storage's credentials
                    name: tandem-offsite
                    optional: true # without it the job still runs, so that its failure raises the alert
              securityContext: *confined
              volumeMounts:
                - name: backups # writable, for the time of the last copy
                  mountPath: /backups
                - name: tmp
                  mountPath: /var/tmp
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: backups-backup-0
            - name: tmp
              emptyDir: {}
