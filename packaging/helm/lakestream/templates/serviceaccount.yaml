{{- if not .Values.serviceAccountName }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "lakestream.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.serviceAccountAnnotations | nindent 4 }}
automountServiceAccountToken: false
{{- else if .Values.serviceAccountAnnotations }}
{{- fail "serviceAccountAnnotations excludes serviceAccountName; annotate that account yourself" }}
{{- end }}
