# Values for 250 million customers: helm install rapport deploy/helm/rapport --values deploy/helm/large.yaml
# docs/how-to/size-a-cluster.md explains them, and what the short retention costs.

# Twice what the capacity model asks for.
replicas: 12
antiAffinity: required
resources:
  requests: {cpu: "32", memory: 96Gi}
  limits: {memory: 96Gi}

options:
  thread_count: 32
  # A fifth of the customers, even if a node is lost.
  resident_bytes_max: "64000000000"
  # Add a Parquet feed to the playbook first, or older facts are lost.
  decision_inputs_days: 35
  facts_days: 35
