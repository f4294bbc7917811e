# Three nodes of the cluster "shop". They need no persistent volumes. It is a StatefulSet because a node that returns with its
# name gets about the same grains.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shop
  labels: {app.kubernetes.io/name: shop}
spec:
  serviceName: shop
  replicas: 3
  # The first nodes wait for each other (QUERN_MIN_MEMBERS), so they have to start together.
  podManagementPolicy: Parallel
  # In an update, grains move back to a new node before the next node stops.
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: shop}
  template:
    metadata:
      labels: {app.kubernetes.io/name: shop}
    spec:
      # This is above QUERN_STOP_TIMEOUT, so that the node ends its stop itself and logs what held it up.
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      # A Service named "quern" would otherwise set variables that begin with QUERN_.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      # The loss of one machine must not take most of the nodes.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app.kubernetes.io/name: shop}
      containers:
        - name: shop
          image: registry.example/shop:1
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: QUERN_NODE
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - {name: QUERN_CLUSTER, value: shop}
            - {name: QUERN_CONTROL_PLANE, value: "tls://nats.example:4222"}
            # Enable this once each of those servers has sync_interval: always, which a node cannot see. Until then it refuses to start.
            #- {name: QUERN_NATS_SYNCS_ALWAYS, value: "yes"}
            - {name: QUERN_CONTROL_PLANE_CREDENTIALS_FILE, value: /etc/shop/nats.credentials}
            # For a QUERN_STATE_STORE in PostgreSQL. libpq ignores a password file with the mode of the mounted secrets.
            - name: PGPASSWORD
              valueFrom:
                secretKeyRef: {name: shop, key: postgres.password, optional: true}
            # IPv6: "[$(POD_IP)]:7000".
            - {name: QUERN_LISTEN, value: "$(POD_IP):7000"}
            # A node holds a file lock there. With it, a restarted container proves that its predecessor has exited.
            - {name: QUERN_DATA, value: /var/lib/shop}
            - {name: QUERN_KEY_FILE, value: /etc/shop/cluster.keys}
            # The probes come to the address of the pod. IPv6: "[::]:7070".
            - {name: QUERN_ADMIN_LISTEN, value: "0.0.0.0:7070"}
            - {name: QUERN_ADMIN_TOKEN_FILE, value: /etc/shop/admin.token}
            # Prometheus sends the token by TLS. The probes need neither.
            - {name: QUERN_ADMIN_CERTIFICATE_FILE, value: /etc/shop/admin.pem}
            - {name: QUERN_ADMIN_PRIVATE_KEY_FILE, value: /etc/shop/admin-key.pem}
            - {name: QUERN_MIN_MEMBERS, value: "2"}
            - {name: QUERN_WORKERS, value: "2"}
            - {name: QUERN_JOIN_TIMEOUT, value: 30s}
            - {name: QUERN_STOP_TIMEOUT, value: 45s}
          ports:
            - {name: nodes, containerPort: 7000}
            - {name: gossip, containerPort: 7000, protocol: UDP}
            - {name: admin, containerPort: 7070}
          # A start may wait QUERN_JOIN_TIMEOUT for the control plane, as long again for the cluster, and a minute for others.
          startupProbe:
            httpGet: {path: /startup, port: admin}
            periodSeconds: 2
            failureThreshold: 75
          readinessProbe:
            httpGet: {path: /ready, port: admin}
            periodSeconds: 5
            timeoutSeconds: 2
            failureThreshold: 2
          # This does not fail while the control plane is away, because a restart would not help.
          livenessProbe:
            httpGet: {path: /alive, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          # There is no limit on CPU, because a throttled node renews its lease late.
          resources:
            requests: {cpu: "2", memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          # Without subPath the files follow the Secret, and the node reads a new key without a restart.
          volumeMounts:
            - {name: secrets, mountPath: /etc/shop, readOnly: true}
            - {name: data, mountPath: /var/lib/shop}
      volumes:
        - name: data
          emptyDir: {}
        - name: secrets
          secret:
            secretName: shop
            defaultMode: 0440
            items:
              - {key: cluster.keys, path: cluster.keys}
              - {key: admin.token, path: admin.token}
              - {key: admin.pem, path: admin.pem}
              - {key: admin-key.pem, path: admin-key.pem}
              - {key: nats.credentials, path: nats.credentials}
