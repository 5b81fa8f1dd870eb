# Three raft nodes with TLS and logins; see docs/operating/CONTAINERS.md. `kvctl init DIR --kubernetes NAMESPACE`
# writes their Secret. These manifests have not been tested with a kubelet.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kvhost
data:
  node.toml: |
    [node]
    id = "${HOSTNAME}"
    data_dir = "/var/lib/kvhost/data"
    backup_dir = "/var/lib/kvhost/backups"

    [history]
    retention = "1h"

    [[transport]]
    plugin = "http"
    options.listen = ":8080"

    [[transport]]
    plugin = "tcp"
    options.listen = ":9090"

    [[transport]]
    plugin = "resp"
    options.listen = ":6380"

    [metrics]
    options.listen = ":2112"

    [replication]
    plugin = "raft"
    [replication.options]
    cluster_id = "kvhost"
    listen = ":10001"
    advertise = "https://${HOSTNAME}.kvhost-peers.${NAMESPACE}.svc:8080"
    peers = [
      { id = "kvhost-0", address = "kvhost-0.kvhost-peers.${NAMESPACE}.svc:10001" },
      { id = "kvhost-1", address = "kvhost-1.kvhost-peers.${NAMESPACE}.svc:10001" },
      { id = "kvhost-2", address = "kvhost-2.kvhost-peers.${NAMESPACE}.svc:10001" },
    ]
    tls_ca = "/etc/kvhost-secret/peer-ca.crt"
    tls_cert = "/etc/kvhost-secret/${HOSTNAME}-peer.crt"
    tls_key = "/etc/kvhost-secret/${HOSTNAME}-peer.key"

    [security]
    stored_users = true

    [security.tls]
    cert = "/etc/kvhost-secret/${HOSTNAME}-server.crt"
    key = "/etc/kvhost-secret/${HOSTNAME}-server.key"
    client_ca = "/etc/kvhost-secret/ca.crt"

    [security.audit]
    file = "/var/lib/kvhost/audit.jsonl"

    [[security.authenticator]]
    plugin = "static"
    options.file = "/etc/kvhost-secret/users.toml"
---
# For clients. It leads only to pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: kvhost
spec:
  selector: {app.kubernetes.io/name: kvhost}
  ports:
    - {name: http, port: 8080, targetPort: http}
    - {name: tcp, port: 9090, targetPort: tcp}
    - {name: resp, port: 6380, targetPort: resp}
---
# Gives each pod its name. A pod becomes ready only after it has reached its peers.
apiVersion: v1
kind: Service
metadata:
  name: kvhost-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: kvhost}
  ports:
    - {name: peer, port: 10001, targetPort: peer}
    - {name: metrics, port: 2112, targetPort: metrics}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvhost
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: kvhost}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvhost
spec:
  # This number alone does not resize the cluster; see "Add members" in docs/operating/CONTAINERS.md.
  replicas: 3
  serviceName: kvhost-peers
  # A new cluster forms only when all its members are running.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: kvhost}
  template:
    metadata:
      labels: {app.kubernetes.io/name: kvhost}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: kvhost}
      containers:
        - name: kvhost
          # Build deploy/container/Containerfile, push it to your registry, and name it here. The
          # placeholder's domain does not exist, so that nobody else's image is pulled by accident.
          image: registry.invalid/kvhost:0.6.0
          command: [kvhost, --config, /etc/kvhost/node.toml]
          # For production, change "new" to "existing", and run `kvctl cluster form` once in a pod.
          args: [--set, replication.options.bootstrap=new]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - {name: KVCTL_CACERT, value: /etc/kvhost-secret/ca.crt}
          # The AWS_… or RCLONE_… variables for remote backups.
          envFrom:
            - secretRef: {name: kvhost-backup, optional: true}
          ports:
            - {name: http, containerPort: 8080}
            - {name: tcp, containerPort: 9090}
            - {name: resp, containerPort: 6380}
            - {name: metrics, containerPort: 2112}
            - {name: peer, containerPort: 10001}
          # The node listens only after it has replayed its log, which may take up to an hour.
          startupProbe:
            httpGet: {path: /v1/health, port: http, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: {path: /v1/health, port: http, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
          # Equal volumes fill up together, and clients then still need their reads and deletes.
          readinessProbe:
            httpGet: {path: "/v1/ready?for=reads", port: http, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
          # The engine takes a third of the memory limit, and at most 1 GiB, unless it is configured.
          resources:
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvhost}
            - {name: config, mountPath: /etc/kvhost, readOnly: true}
            - {name: secret, mountPath: /etc/kvhost-secret, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            - {name: transfers, mountPath: /var/tmp}
      volumes:
        - name: config
          configMap: {name: kvhost}
        - name: secret
          secret: {secretName: kvhost, defaultMode: 0440}
        - name: tmp
          emptyDir: {}
        - name: transfers
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
