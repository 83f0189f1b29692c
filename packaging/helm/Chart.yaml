apiVersion: v2
name: keel
description: A distributed key-value coordination store that speaks the etcd v3 protocol
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.27.0-0"
