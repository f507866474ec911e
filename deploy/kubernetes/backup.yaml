# A continuous backup of the cluster in tandem.yaml, and its hourly copy to a restic repository.
# See docs/backup.md#run-it-as-a-service.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: backup
spec:
  replicas: 1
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
          image: tandem-gateway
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
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: backups
              mountPath: /backups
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
      backoffLimit: 1
      template:
        spec:
          restartPolicy: Never # a retry needs an empty directory, and so a new pod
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
            - name: copy
              image: tandem-gateway
              command: [tandem, backup, verify, /backups/tandem, --copy-to, /var/tmp/tandem]
              securityContext: &confined
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - name: backups
                  mountPath: /backups
                  readOnly: true
                - name: tmp
                  mountPath: /var/tmp
          containers:
            - name: restic
              image: restic/restic
              command: [sh, -ec]
              args:
                - |
                  restic unlock
                  restic backup --host tandem /var/tmp/tandem
                  restic forget --host tandem --keep-within 7d --prune --max-unused 0
              env:
                - name: TMPDIR
                  value: /var/tmp
                - name: RESTIC_CACHE_DIR
                  value: /var/tmp/cache
              envFrom:
                - secretRef: # RESTIC_REPOSITORY, RESTIC_PASSWORD and the storage's credentials
                    name: tandem-offsite
              securityContext: *confined
              volumeMounts:
                - name: tmp
                  mountPath: /var/tmp
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: backups-backup-0
            - name: tmp
              emptyDir: {}
