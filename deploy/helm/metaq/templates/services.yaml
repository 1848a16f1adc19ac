# For clients: any ready node. Classic clients then connect to the pods that the routes name.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "metaq.name" . }}
  labels: {{- include "metaq.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.externalTrafficPolicy }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  selector: {{- include "metaq.selector" . | nindent 4 }}
  ports:
    - {name: nameserver, port: 9876, targetPort: nameserver}
    - {name: http, port: 8080, targetPort: http}
    - {name: grpc, port: 8081, targetPort: grpc}
    {{- if .Values.kafka }}
    - {name: kafka, port: 9092, targetPort: kafka}
    {{- end }}
    {{- if .Values.amqp }}
    - {name: amqp, port: 5672, targetPort: amqp}
    {{- end }}
    {{- if .Values.stomp }}
    - {name: stomp, port: 61613, targetPort: stomp}
    {{- end }}
---
# The pods' names. Nodes find each other by its SRV records, before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "metaq.name" . }}-nodes
  labels:
    {{- include "metaq.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "metaq.selector" . | nindent 4 }}
  ports:
    - {name: broker, port: 10911, targetPort: broker}
    - {name: http, port: 8080, targetPort: http}
{{- if .Values.external.domain }}
{{- range $ordinal := until (int .Values.replicas) }}
{{- with $ }}
{{- $pod := printf "%s-%d" (include "metaq.name" .) $ordinal }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}
  labels: {{- include "metaq.labels" . | nindent 4 }}
  {{- /* ExternalDNS reads only the first annotation from v0.22.0 on, and only the second before. */}}
  {{- $host := printf "%s.%s" $pod .Values.external.domain }}
  annotations: {{ merge (dict "external-dns.kubernetes.io/hostname" $host "external-dns.alpha.kubernetes.io/hostname" $host) .Values.external.annotations | toJson }}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  publishNotReadyAddresses: true # routes name a node as soon as it leads one shard
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - {name: nameserver, port: 9876}
    {{- if .Values.kafka }}
    - {name: kafka, port: 9092}
    {{- end }}
    {{- range until 16 }}
    - {name: shard-{{ . }}, port: {{ add 10911 (mul . 100) }} }
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
