# Denies all traffic except the following. Change the labels of namespaces to those of your cluster.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: default-deny
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: armazem-api
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: armazem-api}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: nginx-ingress}}
      ports:
        - {port: 8000}
    - from:
        - namespaceSelector: {matchLabels: {armazem-redis-client: "true"}}
      ports:
        - {port: 6379}
    - from:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
      ports:
        - {port: 9100}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: armazem-worker
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: armazem-worker}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
      ports:
        - {port: 8100}
---
# API, workers and migration may reach the three tiers and the cluster's DNS.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: armazem-to-tiers
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/part-of: armazem}
  policyTypes: [Egress]
  egress:
    - to:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: armazem-tiers}}
      ports:
        - {port: 5432}    # PostgreSQL
        - {port: 26257}   # CockroachDB
        - {port: 5672}    # RabbitMQ
        - {port: 5671}    # RabbitMQ with TLS
        - {port: 6379}    # Redis
    - to:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}
          podSelector: {matchLabels: {k8s-app: kube-dns}}
      ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
