{{- $name := include "warren.name" . -}}
{{- $backup := .Values.backup -}}
{{- $tls := .Values.tls -}}
{{- $hasAuthority := and $tls.secret $tls.caKey -}}
{{- $login := $backup.loginSecret | default .Values.secret -}}
{{- $target := list ($backup.s3.url | default (printf "/backup/%s" $name)) -}}
{{- with $backup.s3.endpoint }}{{ $target = concat $target (list "--s3-endpoint" .) }}{{ end -}}
{{- with $backup.s3.addressing }}{{ $target = concat $target (list "--s3-addressing" .) }}{{ end -}}

{{- $args := concat (list "backup") $target (list "--http" (printf (empty $tls.secret | ternary "%s:15672" "https://%s.$(POD_NAMESPACE).svc:15671") $name)) -}}
{{- if $hasAuthority }}{{ $args = concat $args (list "--ca-file" "/etc/warren/tls/ca.crt") }}{{ end -}}
{{- if $backup.keySecret }}{{ $args = concat $args (list "--key-file" "/etc/warren/backup/key") }}{{ end -}}
{{- if $backup.plain }}{{ $args = append $args "--plain" }}{{ end -}}

{{- $pruneArgs := concat (list "backup" "prune") $target (list "--keep" (toJson $backup.keep)) -}}
{{- with $backup.keepFor }}{{ $pruneArgs = concat $pruneArgs (list "--keep-for" .) }}{{ end -}}

{{- if or $backup.s3.url $backup.claim -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "warren.labels" . | nindent 4 }}
spec:
  schedule: {{ quote $backup.schedule }}
  timeZone: {{ quote $backup.timeZone }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: {{ int $backup.deadlineSeconds }}
      template:
        metadata:
          # With the nodes' labels the Service would send clients to this pod.
          labels: { app.kubernetes.io/name: warren-backup, app.kubernetes.io/instance: {{ quote $name }} }
        spec:
          restartPolicy: Never
          {{- with $backup.s3.serviceAccount }}
          # EKS mounts its own token for the role, so the Kubernetes API token stays unmounted.
          serviceAccountName: {{ quote . }}
          {{- end }}
          {{- include "warren.pod" . | nindent 10 }}
          # Kubernetes starts `prune` only after `backup` has ended with 0.
          initContainers:
            - name: backup
              {{- include "warren.container" . | nindent 14 }}
              args: {{ toJson $args }}
              env:
                - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
                - { name: WARREN_CLI_USER, valueFrom: { secretKeyRef: { name: {{ quote $login }}, key: user } } }
                - { name: WARREN_CLI_PASSWORD, valueFrom: { secretKeyRef: { name: {{ quote $login }}, key: password } } }
              {{- with $backup.s3.secret }}
              envFrom: [{ secretRef: { name: {{ quote . }} } }]
              {{- end }}
              resources: {{ toJson $backup.resources }}
              {{- if or $backup.claim $hasAuthority $backup.keySecret }}
              volumeMounts:
              {{- end }}
                {{- if $backup.claim }}
                - { name: target, mountPath: /backup }
                {{- end }}
                {{- if $hasAuthority }}
                - { name: tls, mountPath: /etc/warren/tls }
                {{- end }}
                {{- if $backup.keySecret }}
                - { name: key, mountPath: /etc/warren/backup }
                {{- end }}
          containers:
            - name: prune
              {{- include "warren.container" . | nindent 14 }}
              args: {{ toJson $pruneArgs }}
              {{- if $backup.claim }}
              volumeMounts: [{ name: target, mountPath: /backup }]
              {{- else if $backup.s3.secret }}
              envFrom: [{ secretRef: { name: {{ quote $backup.s3.secret }} } }]
              {{- end }}
              resources: {{ toJson $backup.resources }}
          {{- if or $backup.claim $hasAuthority $backup.keySecret }}
          volumes:
          {{- end }}
            {{- with $backup.claim }}
            - { name: target, persistentVolumeClaim: { claimName: {{ quote . }} } }
            {{- end }}
            {{- if $hasAuthority }}
            - { name: tls, secret: { secretName: {{ quote $tls.secret }}, items: [{ key: {{ quote $tls.caKey }}, path: ca.crt }] } }
            {{- end }}
            {{- with $backup.keySecret }}
            - { name: key, secret: { secretName: {{ quote . }}, defaultMode: {{ 0440 }} } }
            {{- end }}
{{- end }}
