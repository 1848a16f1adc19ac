{{- if include "metaq.makesCertificate" . }}
{{- $authority := (lookup "v1" "Secret" .Release.Namespace (include "metaq.authoritySecret" .)).data }}
{{- $certificate := (lookup "v1" "Secret" .Release.Namespace (include "metaq.tlsSecret" .)).data }}
{{- if not (or $authority $certificate) }}
{{- $new := genCA (printf "%s-ca" (include "metaq.name" .)) 3650 }}
{{- $authority = dict "ca.crt" (b64enc $new.Cert) "ca.key" (b64enc $new.Key) }}
{{- end }}
{{- with $authority }}
{{- if include "metaq.missingNames" $ }}
{{- $signer := buildCustomCert (get . "ca.crt") (get . "ca.key") }}
{{- $new := genSignedCert (include "metaq.name" $) (list "127.0.0.1") (include "metaq.certificateNames" $ | splitList "," | compact) 3650 $signer }}
{{- $certificate = dict "ca.crt" (get . "ca.crt") "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) }}
{{- end }}
# No pod mounts this key. It signs the certificate again when a name is added.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "metaq.authoritySecret" $ }}
  labels: {{- include "metaq.labels" $ | nindent 4 }}
data: {{ toJson . }}
{{- end }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ include "metaq.tlsSecret" . }}
  labels: {{- include "metaq.labels" . | nindent 4 }}
data: {{ toJson $certificate }}
{{- end }}
