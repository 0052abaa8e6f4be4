{{- define "lakestream.labels" -}}
app.kubernetes.io/name: lakestream
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "lakestream.replicas" -}}
{{- if and .Values.standby (not .Values.bucket) }}{{ fail "standby needs bucket; otherwise all replicas serve" }}{{ end }}
{{- if and .Values.bucket .Values.replicas }}{{ if .Values.standby }}2{{ else }}1{{ end }}{{ else }}{{ .Values.replicas }}{{ end }}
{{- end }}

{{- define "lakestream.toml" -}}
{{- if .Values.bucket -}}
{{- if or .Values.metadata .Values.wal .Values.compacted .Values.backup.url }}
{{- fail "bucket excludes metadata, wal, compacted and backup.url" }}
{{- end }}
{{- $url := splitn "?" 2 .Values.bucket }}
{{- $prefix := trimSuffix "/" $url._0 }}
{{- $options := empty $url._1 | ternary "" (print "?" $url._1) -}}
metadata = {{ print $prefix "/meta" $options | quote }}
wal = {{ print $prefix "/wal" $options | quote }}
compacted = {{ print $prefix "/compacted" $options | quote }}
{{- else -}}
metadata = {{ required "set bucket, or metadata, wal and compacted" .Values.metadata | quote }}
wal = {{ required "set bucket, or metadata, wal and compacted" .Values.wal | quote }}
compacted = {{ required "set bucket, or metadata, wal and compacted" .Values.compacted | quote }}
{{- end }}
{{ .Values.config }}
[gateway]
{{- if contains "SSL" .Values.protocol }}
{{- $_ := required "secrets.tls must name a TLS secret, or protocol must be one without SSL" .Values.secrets.tls }}
"ssl.certificate.location" = "/etc/lakestream/tls/tls.crt"
"ssl.key.location" = "/etc/lakestream/tls/tls.key"
{{- end }}
{{- range $name, $value := .Values.settings }}
{{ $name | quote }} = {{ toJson $value }}
{{- end }}
{{ end }}

{{/* What the pods of the gateways and of backups share. */}}
{{- define "lakestream.pod" -}}
serviceAccountName: {{ .Values.serviceAccountName | default .Release.Name | quote }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . | quote }}
{{- end }}
imagePullSecrets: {{- toYaml .Values.imagePullSecrets | nindent 2 }}
# A service called "lakestream" would set variables such as LAKESTREAM_PORT, which look like settings.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- /* After `helm upgrade --reuse-values`, values that an earlier chart lacked are missing. */}}
  {{- $user := .Values.userId | default 65532 }}
  {{- if not (kindIs "string" $user) }}
  runAsUser: {{ int64 $user }}
  runAsGroup: {{ int64 $user }}
  fsGroup: {{ int64 $user }}
  {{- end }}
  seccompProfile: {type: RuntimeDefault}
{{- $nodes := deepCopy .Values.nodeSelector }}
{{- with .Values.zone }}{{ $_ := set $nodes "topology.kubernetes.io/zone" . }}{{ end }}
nodeSelector: {{- toYaml $nodes | nindent 2 }}
tolerations: {{- toYaml .Values.tolerations | nindent 2 }}
volumes:
  - {name: scratch, emptyDir: {}}
  - {name: config, configMap: {name: {{ .Release.Name }}}}
  {{- range $name := list "tls" "files" }}
  {{- with get $.Values.secrets $name }}
  - {name: {{ $name }}, secret: {secretName: {{ . | quote }}, defaultMode: 288}}  # 0440
  {{- end }}
  {{- end }}
{{- end }}

{{- define "lakestream.container" -}}
image: {{ required "image must name the image that you built" .Values.image | quote }}
{{- with .Values.secrets.credentials }}
envFrom:
  - secretRef: {name: {{ . | quote }}}
{{- end }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
volumeMounts:
  - {name: scratch, mountPath: /var/lib/lakestream}
  - {name: config, mountPath: /etc/lakestream/config}
  {{- range $name := list "tls" "files" }}
  {{- if get $.Values.secrets $name }}
  - {name: {{ $name }}, mountPath: /etc/lakestream/{{ $name }}}
  {{- end }}
  {{- end }}
{{- end }}
