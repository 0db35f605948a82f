# Three nodes of the example `orders`. They need `certificates.yaml` and a password: see docs/deployment.md.
# Needs Kubernetes 1.30 or later, for the `sleep` of `preStop`.
apiVersion: v1
kind: Service
metadata:
  name: orders-nodes
spec:
  clusterIP: None                    # headless: the name has the IPs of all pods
  publishNotReadyAddresses: true     # so that the first pods find each other
  selector: { app: orders }
  ports: [{ name: nodes, port: 5301 }]
---
apiVersion: v1
kind: Service
metadata:
  name: orders
spec:
  selector: { app: orders }
  ports: [{ name: http, port: 80, targetPort: 8080 }]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  replicas: 3
  selector: { matchLabels: { app: orders } }
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  template:
    metadata: { labels: { app: orders } }
    spec:
      # 5 s before SIGTERM, at most 45 s for the shutdown, and a margin.
      terminationGracePeriodSeconds: 60
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: orders
          image: registry.example/orders:1
          ports:
            - { name: nodes, containerPort: 5301 }
            - { name: http, containerPort: 8080 }
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - { name: ORDERS_CLUSTER_NAME, value: orders }
            # The wildcard in the certificate covers this name. It needs no entry in DNS.
            - { name: ORDERS_NAME, value: $(POD_NAME).orders.internal }
            # Other holders of a certificate may call, but neither join nor export, import or delete orders.
            - { name: ORDERS_TRUST, value: "*.orders.internal" }
            # These addresses suit pods with IPv4 and with IPv6. `[::]` would fail on a kernel without IPv6.
            - { name: ORDERS_LISTEN, value: "tls://[$(POD_IP)]:5301" }
            - { name: ORDERS_ADVERTISE, value: "tls://[$(POD_IP)]:5301" }
            - { name: ORDERS_DISCOVER, value: "tls://orders-nodes:5301" }
            - { name: ORDERS_TLS_CERT, value: /run/tls/tls.crt }
            - { name: ORDERS_TLS_KEY, value: /run/tls/tls.key }
            - { name: ORDERS_TLS_CA, value: /run/tls/ca.crt }
            # For replies that slow clients have not read: half of the memory limit.
            - { name: ORDERS_OUTBOUND_BYTES_MAX, value: 256Mi }
            - { name: GATEWAY_ADDRESS, value: "$(POD_IP):8080" }
            - name: DATABASE_PASSWORD
              valueFrom: { secretKeyRef: { name: orders, key: database-password } }
            - name: DATABASE_URL
              value: postgres://orders:$(DATABASE_PASSWORD)@orders-database/orders?sslmode=verify-full&sslrootcert=/run/tls/ca.crt
          startupProbe: { httpGet: { path: /livez, port: http }, periodSeconds: 1, failureThreshold: 60 }
          livenessProbe: { httpGet: { path: /livez, port: http }, periodSeconds: 10, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /readyz, port: http }, periodSeconds: 2 }
          # Clients need some time to learn that the pod is about to end.
          lifecycle: { preStop: { sleep: { seconds: 5 } } }
          resources: { requests: { cpu: 250m, memory: 128Mi }, limits: { memory: 512Mi } }
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: tls, mountPath: /run/tls, readOnly: true }]
      volumes:
        # Kubernetes replaces these files when the certificate is renewed, and the node reads them again.
        - name: tls
          secret: { secretName: orders-tls, defaultMode: 0440 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: orders
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: orders } }
---
# Only the nodes themselves may reach port 5301.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: orders
spec:
  podSelector: { matchLabels: { app: orders } }
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: http }]
    - from: [{ podSelector: { matchLabels: { app: orders } } }]
      ports: [{ port: nodes }]
