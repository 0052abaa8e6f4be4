{{- with .Values.backup.url }}
{{- $url := splitn "?" 2 . }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $.Release.Name }}-backup
  labels: {{- include "lakestream.labels" $ | nindent 4 }}
spec:
  schedule: {{ $.Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A backup that hangs must not hold up the later ones.
      activeDeadlineSeconds: 14400
      template:
        metadata:
          # Without the gateways' labels, which the services select.
          labels: {{- toYaml $.Values.podLabels | nindent 12 }}
        spec:
          restartPolicy: Never
          {{- include "lakestream.pod" $ | nindent 10 }}
          {{- with dig "nodeAffinity" "" ($.Values.affinity | default dict) }}
          affinity:
            nodeAffinity: {{- toYaml . | nindent 14 }}
          {{- end }}
          containers:
            - name: backup
              args:
                - backup
                - {{ printf "%s/$(POD)%s" (trimSuffix "/" $url._0) (empty $url._1 | ternary "" (print "?" $url._1)) | quote }}
              env:
                - name: POD
                  valueFrom: {fieldRef: {fieldPath: metadata.name}}
                - name: LAKESTREAM_DEPLOYMENT
                  value: /etc/lakestream/config/lakestream.toml
                {{- with $.Values.extraEnv }}{{ toYaml . | nindent 16 }}{{ end }}
              {{- include "lakestream.container" $ | nindent 14 }}
{{- end }}
