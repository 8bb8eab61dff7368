# API and workers with their resources. README.md describes the tiers that they need.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: armazem
labels:
  - includeTemplates: true
    pairs:
      app.kubernetes.io/part-of: armazem
resources:
  - namespace.yaml
  - service-account.yaml
  - settings.yaml
  - migrate.yaml
  - api.yaml
  - worker.yaml
  - ingress.yaml
  - network-policies.yaml
  - monitoring.yaml
images:
  - name: armazem
    newName: registry.example/armazem
    newTag: "0.7.0"
