apiVersion: v2
name: rapport
description: Customer state and next best action for telecoms, as a cluster backed by ScyllaDB
type: application
# Both match the Rapport version.
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.21.0-0"
