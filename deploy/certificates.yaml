# The certificates of the nodes and of the database. cert-manager issues and renews them.
#
# The authority is for this service alone, because each of its certificates may call the nodes. Only the names
# `*.orders.internal` may join the cluster and operate on entities: see `ORDERS_TRUST` in orders.yaml.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: orders-self-signed
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: orders-authority
spec:
  isCA: true
  commonName: orders-authority
  secretName: orders-authority
  duration: 87600h
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Never }
  issuerRef: { name: orders-self-signed }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: orders
spec:
  ca: { secretName: orders-authority }
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: orders
spec:
  secretName: orders-tls
  # The service by which the nodes find each other, and the names of the nodes.
  dnsNames: [orders-nodes, "*.orders.internal"]
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256 }
  issuerRef: { name: orders }
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: orders-database
spec:
  secretName: orders-database-tls
  dnsNames: [orders-database]
  usages: [digital signature, server auth]     # without `client auth`, it cannot connect to a node
  privateKey: { algorithm: ECDSA, size: 256 }
  issuerRef: { name: orders }
