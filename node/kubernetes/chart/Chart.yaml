apiVersion: v2
name: warren
description: A cluster of Warren, a replicated message broker
type: application
version: 0.4.0
appVersion: 0.4.0
