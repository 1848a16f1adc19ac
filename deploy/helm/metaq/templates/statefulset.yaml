{{- $tls := ne .Values.tls.mode "disabled" }}
{{- $askZone := eq .Values.zoneFrom "machine" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "metaq.name" . }}
  labels: {{- include "metaq.labels" . | nindent 4 }}
  annotations:
    metaq.io/volume-size: {{ quote .Values.storage.size }}
spec:
  serviceName: {{ include "metaq.name" . }}-nodes
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel # no node is ready before all have founded the cluster
  updateStrategy: {type: OnDelete} # see controller.yaml
  selector:
    matchLabels: {{- include "metaq.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "metaq.selector" . | nindent 8 }}
      annotations:
        checksum/settings: {{ omit (include "metaq.settings" . | fromYaml) "join-nodes" | toJson | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "metaq.pod" . | nindent 6 }}
      serviceAccountName: {{ include "metaq.name" . }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ add .Values.restartPauseSeconds 50 }}
      # A spread constraint alone is satisfied when only one machine is eligible.
      affinity:
        podAntiAffinity:
          {{- $pods := dict "matchLabels" (include "metaq.selector" . | fromYaml) }}
          {{- if eq .Values.spread.hosts "DoNotSchedule" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {{ toJson $pods }} }
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
            - weight: 100
              podAffinityTerm: {topologyKey: {{ . }}, labelSelector: {{ toJson $pods }} }
            {{- end }}
      topologySpreadConstraints:
        - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: {{ .Values.spread.zones }}, labelSelector: {{ toJson $pods }} }
      {{- if $askZone }}
      initContainers:
        - name: zone
          {{- include "metaq.container" . | nindent 10 }}
          args: [kubernetes, zone, $(MACHINE), /etc/metaq/zone/zone.yaml]
          env:
            - name: MACHINE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: zone, mountPath: /etc/metaq/zone}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      {{- end }}
      containers:
        - name: metaq
          {{- include "metaq.container" . | nindent 10 }}
          args: [server, {{ if $askZone }}--config, /etc/metaq/zone/zone.yaml, {{ end }}--config, /etc/metaq/settings/metaq.yaml]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: METAQ_ADVERTISE
              value: $(POD_NAME).{{ .Values.external.domain | default (include "metaq.nodesHost" .) }}
            {{- if eq .Values.zoneFrom "pod" }}
            - name: METAQ_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- end }}
            {{- if .Values.authentication }}
            - name: METAQ_INITIAL_USER
              valueFrom: {secretKeyRef: {name: {{ include "metaq.secret" . }}, key: initial-user, optional: true}}
            {{- end }}
            {{- if .Values.trustedAuthorities }}
            - {name: SSL_CERT_DIR, value: /etc/metaq/authorities}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: nameserver, containerPort: 9876}
            - {name: broker, containerPort: 10911}
            - {name: http, containerPort: 8080}
            - {name: grpc, containerPort: 8081}
            {{- if .Values.kafka }}
            - {name: kafka, containerPort: 9092}
            {{- end }}
            {{- if .Values.amqp }}
            - {name: amqp, containerPort: 5672}
            {{- end }}
            {{- if .Values.stomp }}
            - {name: stomp, containerPort: 61613}
            {{- end }}
          # /healthz answers from the start, also during a recovery or a copy. /readyz waits until the node has caught up.
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 30}
          livenessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 3}
          resources: {{ toJson .Values.resources }}
          lifecycle:
            preStop:
              exec:
                command: [/usr/bin/metaq, kubernetes, prepare-stop, {{ include "metaq.clusterFlags" . }}]
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: settings, mountPath: /etc/metaq/settings, readOnly: true}
            - {name: secret, mountPath: /etc/metaq/secret, readOnly: true}
            {{- if $askZone }}
            - {name: zone, mountPath: /etc/metaq/zone, readOnly: true}
            {{- end }}
            {{- if $tls }}
            - {name: tls, mountPath: /etc/metaq/tls, readOnly: true}
            {{- end }}
            {{- if .Values.trustedAuthorities }}
            - {name: authorities, mountPath: /etc/metaq/authorities, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: settings
          configMap: {name: {{ include "metaq.name" . | quote }} }
        - {{- include "metaq.secretVolume" . | nindent 10 }}
        {{- if $askZone }}
        - {name: zone, emptyDir: {}}
        - name: account # only the init container gets the token
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 600}
              - configMap: {name: kube-root-ca.crt}
              - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
        {{- end }}
        {{- if $tls }}
        - name: tls
          secret: {secretName: {{ include "metaq.tlsSecret" . }}, defaultMode: 288}
        {{- end }}
        {{- with .Values.trustedAuthorities }}
        - name: authorities
          configMap: {name: {{ quote . }} }
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ include "metaq.claimSize" . | quote }} }}
