{{- /* Refuses values that do not fit each other, or the running cluster. values.schema.json checks each value alone. */ -}}
{{- $name := include "warren.name" . -}}
{{- $nodes := int .Values.nodes -}}
{{- $founders := int .Values.founders -}}
{{- $pods := list -}}
{{- range until $nodes }}{{ $pods = append $pods (printf "%s-%d" $name .) }}{{ end -}}

{{- if not (regexMatch "^[a-z][a-z0-9-]*$" $name) -}}
  {{- fail (printf "%q is not a valid Service name: set `name` to a value that starts with a letter and contains no dot" $name) -}}
{{- end -}}

{{- /* `lookup` finds nothing in `helm template`. Kubernetes then refuses other founders by itself: see statefulset.yaml. */ -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- $formed := dig "metadata" "annotations" "warren/founders" (toString $founders) (first .spec.volumeClaimTemplates) -}}
  {{- if ne $formed (toString $founders) -}}
    {{- fail (printf "the cluster was formed with founders=%s, and that value cannot change. Restore it, and add nodes by increasing only `nodes`" $formed) -}}
  {{- end -}}
  {{- range untilStep $nodes (int .spec.replicas) 1 -}}
    {{- $pod := printf "%s-%d" $name . -}}
    {{- if not (has $pod $.Values.left) -}}
      {{- fail (printf "nodes=%d would stop %s while it still holds replicas. Run `warren cluster leave` for its node, wait until `warren cluster status` no longer lists the node, and add %s to `left`" $nodes $pod $pod) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- with .Values -}}
{{- if not .image.repository -}}
  {{- fail "set image.repository to the repository where you pushed the image built from node/Dockerfile" -}}
{{- end -}}
{{- if not .secret -}}
  {{- fail (printf "set `secret` to the name of a Secret with the keys cluster-secret, user and password. For a new cluster, create the Secret with: kubectl create secret generic %s --from-literal=cluster-secret=$(openssl rand -hex 24) --from-literal=user=admin --from-literal=password=$(openssl rand -hex 12)" $name) -}}
{{- end -}}
{{- if lt $nodes $founders -}}
  {{- fail (printf "nodes=%d is less than founders=%d. A new single-node cluster needs founders=1. A running cluster cannot shrink below its founders: restore a backup into a smaller cluster instead" $nodes $founders) -}}
{{- end -}}
{{- if and (eq $founders 1) (gt $nodes 1) -}}
  {{- fail "a cluster with founders=1 cannot grow on Kubernetes: if its first pod lost its disk, that pod would form a second cluster. Install a release with three founders, and restore a backup into it" -}}
{{- end -}}
{{- range .left -}}
  {{- if has . $pods -}}
    {{- fail (printf "the node of %s has left the cluster, and its name cannot be reused. Lower `nodes`, or delete the pod's disk and move the pod from `left` to `newNodes`" .) -}}
  {{- end -}}
{{- end -}}
{{- if and .newNodes (eq $nodes 1) -}}
  {{- fail "newNodes: a single node has no cluster to join. Install a new release, and restore a backup" -}}
{{- end -}}
{{- $taken := concat $pods .left -}}
{{- range $pod, $new := .newNodes -}}
  {{- if or (has $new.name $taken) (eq $new.name ($new.replaces | default "")) -}}
    {{- fail (printf "newNodes: the node of %s needs a name that has never been used, not %s" $pod $new.name) -}}
  {{- end -}}
  {{- $taken = append $taken $new.name -}}
  {{- if not (or (has $pod $pods) (has $pod $.Values.left)) -}}
    {{- fail (printf "newNodes: there is no pod %s. The pods are %s" $pod (join ", " $pods)) -}}
  {{- end -}}
{{- end -}}
{{- if and (not .tls.secret) (or (not .tls.plain) (ne .tls.clients "none")) -}}
  {{- fail "tls.plain=false and tls.clients need a certificate: set tls.secret" -}}
{{- end -}}
{{- if and (ne .tls.clients "none") (not .tls.caKey) -}}
  {{- fail "tls.clients needs the CA certificate that verifies client certificates: set tls.caKey" -}}
{{- end -}}
{{- if and .service.kafkaNodePort (not (and .doors.kafka .tls.plain)) -}}
  {{- fail "service.kafkaNodePort exposes the Kafka protocol without TLS, so it needs `doors.kafka=true` and tls.plain=true" -}}
{{- end -}}
{{- if and .monitoring.prometheusRule (not .monitoring.serviceMonitor) -}}
  {{- fail "monitoring.prometheusRule needs the metrics that the ServiceMonitor collects: set monitoring.serviceMonitor=true" -}}
{{- end -}}
{{- with .backup -}}
  {{- if and .s3.url .claim -}}
    {{- fail "a backup can have only one target: set either backup.s3.url or backup.claim" -}}
  {{- end -}}
  {{- if ne (empty .s3.url) (empty (or .s3.secret .s3.serviceAccount)) -}}
    {{- fail "a backup to S3 needs both backup.s3.url and credentials: backup.s3.secret or backup.s3.serviceAccount" -}}
  {{- end -}}
  {{- if and .keySecret .plain -}}
    {{- fail "a backup is either encrypted or plain: set only one of backup.keySecret and backup.plain" -}}
  {{- end -}}
  {{- if and (or .s3.url .claim) $.Values.encryption.secret (not (or .keySecret .plain)) -}}
    {{- fail "the disks are encrypted: set backup.keySecret to encrypt the backups too, or backup.plain=true" -}}
  {{- end -}}
{{- end -}}
{{- end -}}
