# Examples of the three tiers. RabbitMQ and PostgreSQL need the operators in README.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: armazem-tiers
resources:
  - namespace.yaml
  - rabbitmq.yaml
  - postgres.yaml
  - redis.yaml
