# For clients: any ready node. Classic clients then connect to the pods that the routes name.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "metaq.name" . }}
  labels: {{- include "metaq.labels" . | nindent 4 }}
spec:
  selector: {{- include "metaq.selector" . | nindent 4 }}
  ports:
    - {name: nameserver, port: 9876, targetPort: nameserver}
    - {name: http, port: 8080, targetPort: http}
    - {name: grpc, port: 8081, targetPort: grpc}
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
