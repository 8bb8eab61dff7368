# The settings of your own installation. Copy this folder.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: armazem
resources:
  - ../../base
images:
  - name: registry.example/armazem
    newName: registry.example/team/armazem
    newTag: "0.7.0"
patches:
  - target: {kind: Ingress, name: armazem}
    patch: |
      - op: replace
        path: /spec/rules/0/host
        value: store.team.example
      - op: replace
        path: /spec/tls
        value: [{hosts: [store.team.example], secretName: store-tls}]
  - target: {kind: HorizontalPodAutoscaler, name: armazem-api}
    patch: |
      - op: replace
        path: /spec/maxReplicas
        value: 24
  - target: {kind: ConfigMap, name: armazem-settings}
    patch: |
      - op: add
        path: /data/ARMAZEM_CACHE_TTL
        value: 30s
      # The addresses of the ingress controller's pods, and no others: whoever has one of these can claim to be any
      # client. The servers believe their X-Forwarded-For, so that the limits count each client separately.
      - op: add
        path: /data/ARMAZEM_TRUSTED_PROXIES
        value: 10.20.30.0/28
