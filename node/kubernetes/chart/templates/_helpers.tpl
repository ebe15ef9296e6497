{{/* A CronJob's name has 52 characters at most, with "-backup". The hash keeps two long names apart. */}}
{{- define "warren.name" -}}
{{- $name := .Values.name | default .Release.Name -}}
{{- if gt (len $name) 45 -}}
{{- $name = printf "%s-%s" (trunc 36 $name) (sha256sum $name | trunc 8) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- define "warren.labels" -}}
app.kubernetes.io/name: warren
app.kubernetes.io/instance: {{ include "warren.name" . | quote }}
{{- end -}}

{{- define "warren.image" -}}
{{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
{{- end -}}

{{/* The ports for clients, as a list under `all`. `port` is 0 for a closed one. */}}
{{- define "warren.ports" -}}
all:
{{- range $door, $ports := dict "amqp" (list 5672 5671) "http" (list 15672 15671) "kafka" (list 9092 9292) "mqtt" (list 1883 8883) "stomp" (list 61613 61614) "redis" (list 6379 6380) }}
{{- $isOpen := or (eq $door "http") (get $.Values.doors $door) }}
- { name: {{ $door }}, setting: {{ $door }}.port, port: {{ if and $isOpen $.Values.tls.plain }}{{ first $ports }}{{ else }}0{{ end }} }
- { name: {{ $door }}-tls, setting: {{ $door }}.tls.port, port: {{ if and $isOpen $.Values.tls.secret }}{{ last $ports }}{{ else }}0{{ end }} }
{{- end }}
{{- end -}}

{{/* The port that the ServiceMonitor scrapes. It needs no login, so the Service for clients does not include it. `settings` can choose another number. */}}
{{- define "warren.metrics" -}}
{{- $setting := ternary "prometheus.port" "prometheus.tls.port" .Values.tls.plain -}}
setting: {{ $setting }}
port: {{ get .Values.settings $setting | default (ternary 15692 15691 .Values.tls.plain) }}
{{- end -}}

{{/* What the nodes' pods and the backup's pod share. */}}
{{- define "warren.pod" -}}
# A service whose name begins with "warren" would set variables that look like settings.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end -}}

{{- define "warren.container" -}}
image: {{ include "warren.image" . }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end -}}

{{/* The settings that the values decide, and those of `settings`, as variables. A change of a variable restarts the pods. */}}
{{- define "warren.settings" -}}
{{- $values := .Values -}}
{{- $host := printf "$(POD_NAME).%s-nodes.$(POD_NAMESPACE).svc" (include "warren.name" .) -}}
{{- $own := dict "node.processes" $values.processes "kafka.address" (printf "%s:9092" $host) -}}
{{- range (include "warren.ports" . | fromYaml).all -}}
  {{- $_ := set $own .setting .port -}}
{{- end -}}
{{- with $values.service.kafkaNodePort -}}
  {{- $_ := set $own "kafka.outside.address" (printf "$(HOST_IP):%d" (int .)) -}}
{{- end -}}
{{- if $values.tls.secret -}}
  {{- $own = merge $own (dict "tls.certificate.file" "/etc/warren/tls/tls.crt" "tls.key.file" "/etc/warren/tls/tls.key" "kafka.tls.address" (printf "%s:9292" $host)) -}}
{{- end -}}
{{- if ne $values.tls.clients "none" -}}
  {{- $own = merge $own (dict "tls.clients" $values.tls.clients "tls.ca.file" (printf "/etc/warren/tls/%s" $values.tls.caKey)) -}}
{{- end -}}
{{- if $values.peerTls.secret -}}
  {{- $own = merge $own (dict "peer.tls.mode" $values.peerTls.mode "peer.tls.certificate.file" "/etc/warren/peer-tls/tls.crt" "peer.tls.key.file" "/etc/warren/peer-tls/tls.key" "peer.tls.ca.file" "/etc/warren/peer-tls/ca.crt") -}}
{{- end -}}
{{- if $values.encryption.secret -}}
  {{- $_ := set $own "encryption.key.file" "/etc/warren/encryption/key" -}}
{{- end -}}
{{- $reserved := list "node.name" "node.number" "node.zone" "cluster.nodes" "cluster.join" "cluster.replaces" "cluster.secret" "default.user" "default.password" "data.folder" "peer.port" "peer.address" "process.port.step" "kafka.outside.port" -}}
{{- range $key, $value := $values.settings -}}
  {{- if or (hasKey $own $key) (has $key $reserved) -}}
    {{- fail (printf "settings: the chart sets %s itself. Remove it, and use the chart's values: `helm show values` lists them" $key) -}}
  {{- end -}}
  {{- /* YAML reads on and off as booleans. Kubernetes reads $$ as $, and $(NAME) as a variable. */ -}}
  {{- if kindIs "bool" $value }}{{ $value = ternary "on" "off" $value }}{{ end -}}
  {{- if kindIs "string" $value }}{{ $value = replace "$" "$$" $value }}{{ end -}}
  {{- $_ := set $own $key $value -}}
{{- end -}}
{{- if $values.monitoring.serviceMonitor -}}
  {{- $metrics := include "warren.metrics" . | fromYaml -}}
  {{- $_ := set $own $metrics.setting $metrics.port -}}
{{- end -}}
{{- range $key, $value := $own }}
- { name: WARREN_{{ $key | upper | replace "." "_" }}, value: {{ kindIs "string" $value | ternary $value (toJson $value) | toJson }} }
{{- end -}}
{{- end -}}
