{{/* The name of the StatefulSet and of the clients' service. It leaves room for suffixes within DNS's 63 characters. */}}
{{- define "metaq.name" -}}
{{- if not .Values.backup }}{{ fail "--reuse-values omits the defaults of new values: use --reset-then-reuse-values" }}{{ end -}}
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
{{ $name }},{{ $name }}.{{ .Release.Namespace }},{{ $name }}.{{ .Release.Namespace }}.svc,{{ include "metaq.serviceHost" . }}{{ range .Values.service.hosts }},{{ . }}{{ end }}
{{- end }}

{{- define "metaq.secret" -}}
{{ .Values.existingSecret | default (include "metaq.name" .) }}
{{- end }}

{{- define "metaq.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "metaq.name" .)) }}
{{- end }}

{{- define "metaq.authoritySecret" -}}
{{ include "metaq.name" . }}-authority
{{- end }}

{{- define "metaq.makesCertificate" -}}
{{ if and (ne .Values.tls.mode "disabled") (not .Values.tls.existingSecret) }}true{{ end }}
{{- end }}

{{/* The DNS names that the certificate needs, separated by commas. */}}
{{- define "metaq.certificateNames" -}}
{{ include "metaq.serviceNames" . }},*.{{ include "metaq.nodesHost" . }},localhost{{ with .Values.external.domain }},*.{{ . }}{{ end }}
{{- end }}

{{/* Those that the installed certificate lacks. Templates cannot parse a certificate, so each name is looked up in its DER encoding. */}}
{{- define "metaq.missingNames" -}}
{{- $secret := (lookup "v1" "Secret" .Release.Namespace (include "metaq.tlsSecret" .)).data | default dict -}}
{{- $der := regexReplaceAll `(?s)-----END.*|-----BEGIN CERTIFICATE-----|\s` (get $secret "tls.crt" | b64dec) "" | b64dec -}}
{{- $missing := list -}}
{{- range include "metaq.certificateNames" . | splitList "," -}}
{{- if not (contains (printf "\x82%c%s" (len .) .) $der) }}{{ $missing = append $missing . }}{{ end -}}
{{- end -}}
{{ join ", " $missing }}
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

{{/* Not empty if the nodes refuse secrets without TLS. Clients may depend on the former default, so an upgrade does not change it unasked. */}}
{{- define "metaq.refusesPlainSecrets" -}}
{{- $allow := .Values.tls.allowPlainSecrets -}}
{{- if eq .Values.tls.mode "disabled" -}}
{{- if eq (toString $allow) "false" }}{{ fail "tls.allowPlainSecrets=false needs TLS: change tls.mode" }}{{ end -}}
{{- else if kindIs "bool" $allow -}}
{{- if not $allow }}true{{ end -}}
{{- else if and .Values.authentication (eq .Values.tls.mode "permissive") -}}
{{- $running := dig "data" "metaq.yaml" "" (lookup "v1" "ConfigMap" .Release.Namespace (include "metaq.name" .)) | fromYaml -}}
{{- if and (get $running "require-authentication") (ne (toString (get $running "tls-mode")) "enforcing") (not (hasKey $running "allow-plain-secrets")) -}}
{{- fail "clients may send passwords, tokens and secrets without TLS now: set tls.allowPlainSecrets=false to refuse those, or true to go on serving them" -}}
{{- end -}}
true
{{- end -}}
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
{{- if include "metaq.refusesPlainSecrets" . -}}
{{- $_ := set $settings "allow-plain-secrets" false -}}
{{- end -}}
{{- if .Values.kafka -}}
{{- $_ := set $settings "kafka-port" 9092 -}}
{{- end -}}
{{- if .Values.amqp -}}
{{- $_ := set $settings "amqp-port" 5672 -}}
{{- end -}}
{{- if .Values.stomp -}}
{{- $_ := set $settings "stomp-port" 61613 -}}
{{- end -}}
{{- if or .Values.backup.schedule .Values.backup.to -}}
{{- $_ := set $settings "archive-grace" (include "metaq.archiveGrace" .Values.backup) -}}
{{- end -}}
{{- range $name, $value := .Values.settings -}}
{{- $_ := set $settings $name $value -}}
{{- end -}}
{{- toYaml $settings -}}
{{- end }}

{{/*
A backup names the objects of the archive, so they have to outlast it. It is deleted by the first run after `keep`, and can be restored to any
time since the run before it. A further week is for runs that fail. A `keep` of 0 deletes no backup, and gets the setting's largest value.
*/}}
{{- define "metaq.archiveGrace" -}}
{{- $keep := 0.0 -}}
{{- $hours := dict "d" 24.0 "h" 1.0 "m" (divf 1 60) "s" (divf 1 3600) -}}
{{- range regexFindAll "[0-9.]+ *[a-z]" (.keep | toString | lower) -1 -}}
{{- $keep = addf $keep (mulf (regexFind "[0-9.]+" .) (get $hours (trunc -1 .) | default 0)) -}}
{{- end -}}
{{- $schedule := regexReplaceAll " +" (.schedule | toString | trim | replace "?" "*") " " -}}
{{- $days := 366 -}}
{{- if regexMatch `^(|@hourly|@daily|@midnight|\S+ \S+ \* \* \*)$` $schedule -}}
{{- $days = 1 -}}
{{- else if regexMatch `^(@weekly|\S+ \S+ \* \* \S+)$` $schedule -}}
{{- $days = 7 -}}
{{- else if regexMatch `^(@monthly|\S+ \S+ \S+ \* \S+)$` $schedule -}}
{{- $days = 62 -}}
{{- end -}}
{{- $longest := 175200 -}}
{{ eq $keep 0.0 | ternary $longest (min $longest (add (ceil $keep) (mul 24 (add $days $days 7)))) }}h
{{- end }}

{{- define "metaq.image" -}}
{{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion | toString) }}
{{- end }}

{{/* The size in the claim template, which Kubernetes keeps from changing. */}}
{{- define "metaq.claimSize" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "metaq.name" .) -}}
{{ (index .spec.volumeClaimTemplates 0).spec.resources.requests.storage }}
{{- else -}}
{{ .Values.storage.initialSize | default .Values.storage.size }}
{{- end -}}
{{- end }}

{{/* The flags of `metaq kubernetes`. */}}
{{- define "metaq.clusterFlags" -}}
--name, {{ include "metaq.name" . | quote }}, --domain, {{ include "metaq.nodesHost" . | quote }}, --pause, {{ .Values.restartPauseSeconds | int }}s
{{- end }}

{{/* What all pods of the chart have in common. */}}
{{- define "metaq.pod" -}}
enableServiceLinks: false
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
securityContext: {{ omit .Values.podSecurityContext "runAsUser" "runAsGroup" "fsGroup" | toJson }}
{{- else }}
securityContext: {{ toJson .Values.podSecurityContext }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* What all containers have in common. */}}
{{- define "metaq.container" -}}
image: {{ include "metaq.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{ toJson .Values.securityContext }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{- define "metaq.secretVolume" -}}
name: secret
secret:
  secretName: {{ include "metaq.secret" . }}
  defaultMode: 288 # 0440
  items: [{key: cluster-secret, path: cluster-secret}]
{{- end }}

{{/* A service account with a role. The argument has root, name, setVerbs, rules, and optionally annotations. */}}
{{- define "metaq.account" -}}
{{- $metadata := dict "name" .name "labels" (include "metaq.labels" .root | fromYaml) "annotations" (.annotations | default dict) | toJson -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $metadata }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ include "metaq.name" .root | quote }}], verbs: [{{ .setVerbs }}]}
  {{- range $resource, $verbs := .rules }}
  - {apiGroups: [""], resources: [{{ $resource }}], verbs: [{{ $verbs }}]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ quote .name }} }
subjects:
  - {kind: ServiceAccount, name: {{ quote .name }}, namespace: {{ quote .root.Release.Namespace }} }
{{- end }}
