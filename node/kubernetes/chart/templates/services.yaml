{{- $name := include "warren.name" . -}}
# The names by which the nodes find each other. They stay when a pod moves, and exist before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "warren.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "warren.labels" . | nindent 4 }}
  ports:
    - { name: peers, port: 25672 }
    {{- if .Values.monitoring.serviceMonitor }}
    - { name: metrics, port: {{ (include "warren.metrics" . | fromYaml).port }} }
    {{- end }}
---
# For clients: any node serves every queue.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote $name }}
  labels: {{- include "warren.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "warren.labels" . | nindent 4 }}
  ports:
    {{- range (include "warren.ports" . | fromYaml).all }}
    {{- if .port }}
    - { name: {{ .name }}, port: {{ .port }} }
    {{- end }}
    {{- end }}
{{- with .Values.service.kafkaNodePort }}
---
# For Kafka's clients outside. A machine passes clients to its own node only.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-outside
  labels: {{- include "warren.labels" $ | nindent 4 }}
spec:
  type: NodePort
  externalTrafficPolicy: Local
  selector: {{- include "warren.labels" $ | nindent 4 }}
  ports:
    {{- range $at := until (int $.Values.processes) }}
    - { name: kafka-{{ add1 $at }}, port: {{ add 9192 $at }}, nodePort: {{ add $.Values.service.kafkaNodePort $at }} }
    {{- end }}
{{- end }}
