apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "metaq.name" . }}
  labels: {{- include "metaq.labels" . | nindent 4 }}
data:
  metaq.yaml: |
    {{- include "metaq.settings" . | nindent 4 }}
