# A PostgreSQL server to try the example with. In production, use one that is backed up and replicated.
apiVersion: v1
kind: Service
metadata:
  name: orders-database
spec:
  clusterIP: None
  selector: { app: orders-database }
  ports: [{ name: postgres, port: 5432 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orders-database
spec:
  serviceName: orders-database
  replicas: 1
  selector: { matchLabels: { app: orders-database } }
  template:
    metadata: { labels: { app: orders-database } }
    spec:
      # 999 is the user and the group `postgres` of the image, which have to read the key.
      securityContext: { runAsNonRoot: true, runAsUser: 999, fsGroup: 999, fsGroupChangePolicy: OnRootMismatch, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: postgres
          image: postgres:17
          args:
            - --ssl=on
            - --ssl_cert_file=/run/tls/tls.crt
            - --ssl_key_file=/run/tls/tls.key
          ports: [{ name: postgres, containerPort: 5432 }]
          env:
            - { name: POSTGRES_USER, value: orders }
            - { name: POSTGRES_DB, value: orders }
            - { name: PGDATA, value: /data/postgres }
            - name: POSTGRES_PASSWORD
              valueFrom: { secretKeyRef: { name: orders, key: database-password } }
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          readinessProbe: { exec: { command: [pg_isready, -U, orders] }, periodSeconds: 5 }
          volumeMounts: [{ name: data, mountPath: /data }, { name: tls, mountPath: /run/tls, readOnly: true }]
      volumes:
        # PostgreSQL reads a renewed certificate when it restarts, or on `SELECT pg_reload_conf()`.
        - name: tls
          secret: { secretName: orders-database-tls, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
