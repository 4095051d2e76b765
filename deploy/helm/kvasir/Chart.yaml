apiVersion: v2
name: kvasir
description: A Valkey-compatible in-memory data store, as one server, a group or a cluster
type: application
version: 0.11.0
appVersion: 0.11.0
kubeVersion: '>=1.27.0-0'
