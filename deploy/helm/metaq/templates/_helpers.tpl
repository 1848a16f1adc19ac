{{/* The name of the StatefulSet and of the clients' service. It leaves room for suffixes within DNS's 63 characters. */}}
{{- define "metaq.name" -}}
{{- ternary .Release.Name (printf "%s-metaq" .Release.Name) (contains "metaq" .Release.Name) | trunc 45 | trimSuffix "-" -}}
{{- end }}

{{- define "metaq.serviceHost" -}}
{{ include "metaq.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "metaq.nodesHost" -}}
{{ include "metaq.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* All names of the clients' service, separated by commas. */}}
{{- define "metaq.serviceNames" -}}
{{- $name := include "metaq.name" . -}}
{{ $name }},{{ $name }}.{{ .Release.Namespace }},{{ $name }}.{{ .Release.Namespace }}.svc,{{ include "metaq.serviceHost" . }}
{{- end }}

{{- define "metaq.secret" -}}
{{ .Values.existingSecret | default (include "metaq.name" .) }}
{{- end }}

{{- define "metaq.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "metaq.name" .)) }}
{{- end }}

{{- define "metaq.selector" -}}
app.kubernetes.io/name: metaq
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "metaq.labels" -}}
{{ include "metaq.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The configuration file. */}}
{{- define "metaq.settings" -}}
{{- $settings := dict
  "join" (printf "%s:10911" (include "metaq.nodesHost" .))
  "join-nodes" .Values.replicas
  "cluster-secret-file" "/etc/metaq/secret/cluster-secret"
  "cluster-tls-mode" "enforcing"
  "http-hosts" (include "metaq.serviceNames" .)
  "tls-mode" .Values.tls.mode
  (ternary "require-authentication" "allow-anonymous" .Values.authentication) true -}}
{{- if ne .Values.tls.mode "disabled" -}}
{{- $_ := set $settings "tls-cert-file" "/etc/metaq/tls/tls.crt" -}}
{{- $_ := set $settings "tls-key-file" "/etc/metaq/tls/tls.key" -}}
{{- end -}}
{{- range $name, $value := .Values.settings -}}
{{- $_ := set $settings $name $value -}}
{{- end -}}
{{- toYaml $settings -}}
{{- end }}
