# Three nodes of the example `orders`. Create the secrets first: see docs/deployment.md.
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
      # 5 s before SIGTERM, 10 s for requests, 10 s for calls of other nodes.
      terminationGracePeriodSeconds: 30
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000 }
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
            - { name: CLUSTER_NODES, value: "tcp://orders-nodes:5301" }
            - { name: CLUSTER_SECRET, value: /secrets/cluster }
            - { name: GATEWAY_ADDRESS, value: "0.0.0.0:8080" }
            - name: DATABASE_URL
              valueFrom: { secretKeyRef: { name: orders, key: database } }
          startupProbe: { httpGet: { path: /livez, port: http }, periodSeconds: 1, failureThreshold: 60 }
          livenessProbe: { httpGet: { path: /livez, port: http }, periodSeconds: 10, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /readyz, port: http }, periodSeconds: 2 }
          # Clients need some time to learn that the pod is about to end.
          lifecycle: { preStop: { sleep: { seconds: 5 } } }
          resources: { requests: { cpu: 250m, memory: 128Mi }, limits: { memory: 512Mi } }
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: secrets, mountPath: /secrets, readOnly: true }]
      volumes:
        - name: secrets
          secret: { secretName: orders, items: [{ key: cluster, path: cluster }] }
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
