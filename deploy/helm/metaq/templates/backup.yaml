{{- $backup := .Values.backup }}
{{- if $backup.schedule }}
{{- if and (not $backup.claim) (hasPrefix "/" $backup.to) }}{{ fail "backup.to is a folder, so it needs backup.claim" }}{{ end }}
{{- $tls := ne .Values.tls.mode "disabled" }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "metaq.name" . }}-backup
  labels: {{- include "metaq.labels" . | nindent 4 }}
spec:
  schedule: {{ quote $backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3 # each try goes on where the last one has stopped
      template:
        spec:
          {{- include "metaq.pod" . | nindent 10 }}
          {{- with $backup.serviceAccount }}
          serviceAccountName: {{ quote . }}
          {{- else }}
          automountServiceAccountToken: false
          {{- end }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "metaq.container" . | nindent 14 }}
              args:
                - backup
                - create
                - --server={{ include "metaq.serviceHost" . }}:8080
                - {{ printf "--to=%s" (required "backup.schedule needs backup.to" $backup.to) | quote }}
                - --keep={{ $backup.keep }}
                {{- if $tls }}
                - --tls-ca=/etc/metaq/tls/ca.crt
                {{- else }}
                - --allow-plain-secrets
                {{- end }}
              env:
                - {name: METAQ_ACCESS_KEY, value: {{ quote $backup.user }} }
                - name: METAQ_SECRET_KEY
                  valueFrom: {secretKeyRef: {name: {{ $backup.password.secret | default (include "metaq.secret" .) | quote }}, key: {{ quote $backup.password.key }} }}
                {{- if .Values.trustedAuthorities }}
                - {name: SSL_CERT_DIR, value: /etc/metaq/authorities}
                {{- end }}
              {{- with $backup.secret }}
              envFrom: [{secretRef: {name: {{ quote . }} }}]
              {{- end }}
              resources: {{ toJson .Values.helperResources }}
              volumeMounts:
                {{- if $backup.claim }}
                - {name: backup, mountPath: /backup}
                {{- end }}
                {{- if $tls }}
                - {name: tls, mountPath: /etc/metaq/tls, readOnly: true}
                {{- end }}
                {{- if .Values.trustedAuthorities }}
                - {name: authorities, mountPath: /etc/metaq/authorities, readOnly: true}
                {{- end }}
          volumes:
            {{- with $backup.claim }}
            - name: backup
              persistentVolumeClaim: {claimName: {{ quote . }} }
            {{- end }}
            {{- if $tls }}
            - name: tls
              secret: {secretName: {{ include "metaq.tlsSecret" . }}, items: [{key: ca.crt, path: ca.crt}]}
            {{- end }}
            {{- with .Values.trustedAuthorities }}
            - name: authorities
              configMap: {name: {{ quote . }} }
            {{- end }}
{{- end }}
