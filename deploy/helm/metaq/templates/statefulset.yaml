{{- $tls := ne .Values.tls.mode "disabled" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "metaq.name" . }}
  labels: {{- include "metaq.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "metaq.name" . }}-nodes
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel # no node is ready before all have founded the cluster
  selector:
    matchLabels: {{- include "metaq.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "metaq.selector" . | nindent 8 }}
      annotations:
        checksum/settings: {{ include "metaq.settings" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spread.hosts }}
          labelSelector:
            matchLabels: {{- include "metaq.selector" . | nindent 14 }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spread.zones }}
          labelSelector:
            matchLabels: {{- include "metaq.selector" . | nindent 14 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
      containers:
        - name: metaq
          image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion | toString) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [server, --config, /etc/metaq/settings/metaq.yaml]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: METAQ_ADVERTISE
              value: $(POD_NAME).{{ include "metaq.nodesHost" . }}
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
          # /healthz answers from the start, also during a recovery or a copy. /readyz waits until the node has caught up.
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 30}
          livenessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 3}
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: settings, mountPath: /etc/metaq/settings, readOnly: true}
            - {name: secret, mountPath: /etc/metaq/secret, readOnly: true}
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
        - name: secret
          secret:
            secretName: {{ include "metaq.secret" . }}
            defaultMode: 288 # 0440
            items: [{key: cluster-secret, path: cluster-secret}]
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
        resources: {requests: {storage: {{ quote .Values.storage.size }} }}
