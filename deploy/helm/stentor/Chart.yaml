apiVersion: v2
name: stentor
description: A self-hosted chat backbone that delivers every event to every device
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.30.0-0" # a pause before a pod stops, without a shell in the image
