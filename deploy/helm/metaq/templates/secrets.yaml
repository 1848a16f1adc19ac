{{- if not .Values.existingSecret }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "metaq.secret" . }}
  labels: {{- include "metaq.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # the volumes stay too, and have the administrator with this password
data:
  {{- with lookup "v1" "Secret" .Release.Namespace (include "metaq.secret" .) }}
  {{- toYaml .data | nindent 2 }}
  {{- else }}
  {{- $password := randAlphaNum 32 }}
  cluster-secret: {{ randAlphaNum 64 | b64enc }}
  admin-password: {{ $password | b64enc }}
  initial-user: {{ dict "username" "admin" "password" $password | toJson | b64enc }}
  {{- end }}
{{- end }}
