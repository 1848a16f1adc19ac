apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "metaq.name" . }}
  labels: {{- include "metaq.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1 # a shard has three replicas, however many nodes there are
  selector:
    matchLabels: {{- include "metaq.selector" . | nindent 6 }}
