apiVersion: v2
name: beegate
description: A gateway for Zeebe, beside an orchestration cluster of Camunda's charts 13 to 15
type: application
version: 0.4.0
appVersion: "0.4.0"
kubeVersion: ">=1.25.0-0"
keywords: [zeebe, camunda, gateway]
