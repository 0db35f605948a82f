# Three replicas of the example `catalog`, and a client that calls them all.
# They need `catalog-certificates.yaml` and a token: see docs/deployment.md.
# Needs Kubernetes 1.30 or later, for the `sleep` of `preStop`.
apiVersion: v1
kind: Service
metadata:
  name: catalog
spec:
  # Headless: the name has the IPs of all ready pods. Through a cluster IP, a client would connect to only one of them.
  clusterIP: None
  selector: { app: catalog }
  ports: [{ name: calls, port: 5301 }]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: catalog
spec:
  replicas: 3
  selector: { matchLabels: { app: catalog } }
  # Clients must find a new pod before an old one ends. DNS may cache an answer for 30 s, and clients ask every 5 s.
  minReadySeconds: 40
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  template:
    metadata: { labels: { app: catalog } }
    spec:
      # The pause of `preStop`, the longest shutdown, and a margin.
      terminationGracePeriodSeconds: 95
      # So that the loss or the drain of one machine does not take all pods.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: catalog } }
          # Otherwise the old pods count during a rollout, and the new ones may end up together.
          matchLabelKeys: [pod-template-hash]
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: catalog
          image: registry.example/catalog:1
          args: [server]
          ports:
            - { name: calls, containerPort: 5301 }
            - { name: console, containerPort: 7070 }
          env:
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - { name: CATALOG_LISTEN, value: "tls://[$(POD_IP)]:5301" }
            - { name: CATALOG_TLS_CERT, value: /run/tls/tls.crt }
            - { name: CATALOG_TLS_KEY, value: /run/tls/tls.key }
            - { name: CATALOG_TLS_CA, value: /run/tls/ca.crt }
            # For replies that slow clients have not read: half of the memory limit.
            - { name: CATALOG_OUTBOUND_BYTES_MAX, value: 256Mi }
            - { name: CONSOLE_ADDRESS, value: "$(POD_IP):7070" }
            - name: CONSOLE_TOKEN
              valueFrom: { secretKeyRef: { name: catalog, key: console-token } }
          livenessProbe: { httpGet: { path: /livez, port: console }, periodSeconds: 10, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /readyz, port: console }, periodSeconds: 2 }
          # `kubectl drain` ignores `minReadySeconds`. So an old pod goes on serving until clients have found its successor.
          lifecycle: { preStop: { sleep: { seconds: 40 } } }
          resources: { requests: { cpu: 250m, memory: 128Mi }, limits: { memory: 512Mi } }
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: tls, mountPath: /run/tls, readOnly: true }]
      volumes:
        - name: tls
          secret: { secretName: catalog-tls, defaultMode: 0440 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: catalog
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: catalog } }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: catalog-client
spec:
  replicas: 1
  selector: { matchLabels: { app: catalog-client } }
  template:
    metadata: { labels: { app: catalog-client } }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: client
          image: registry.example/catalog:1
          # The name of the headless service, which the program passes to `node.replicas`.
          args: [client, "tls://catalog:5301"]
          env:
            - { name: CATALOG_TLS_CERT, value: /run/tls/tls.crt }
            - { name: CATALOG_TLS_KEY, value: /run/tls/tls.key }
            - { name: CATALOG_TLS_CA, value: /run/tls/ca.crt }
            - { name: CATALOG_OUTBOUND_BYTES_MAX, value: 128Mi }
          resources: { requests: { cpu: 50m, memory: 64Mi }, limits: { memory: 256Mi } }
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: tls, mountPath: /run/tls, readOnly: true }]
      volumes:
        - name: tls
          secret: { secretName: catalog-client-tls, defaultMode: 0440 }
