{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "metaq.name" . }}
  labels:
    {{- include "metaq.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "metaq.selector" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: http
      interval: {{ .Values.serviceMonitor.interval }}
      {{- if eq .Values.tls.mode "enforcing" }}
      scheme: https
      tlsConfig:
        serverName: {{ include "metaq.serviceHost" . }}
        ca:
          secret: {name: {{ include "metaq.tlsSecret" . }}, key: ca.crt}
      {{- end }}
{{- end }}
