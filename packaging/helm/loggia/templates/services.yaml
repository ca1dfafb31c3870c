apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "loggia.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Nodes must find each other to become ready.
  publishNotReadyAddresses: true
  selector: {{- include "loggia.labels" . | nindent 4 }}
  ports:
    - {name: https, port: 7443}
{{- range $name, $_ := .Values.regions }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-{{ $name }}
  labels: {{- include "loggia.labels" $ | nindent 4 }}
  annotations: {{ toJson $.Values.service.annotations }}
spec:
  type: {{ $.Values.service.type }}
  publishNotReadyAddresses: {{ $.Values.service.publishNotReadyAddresses }}
  selector: {{- include "loggia.labels" $ | nindent 4 }}
    loggia/region: {{ quote $name }}
  ports:
    - {name: https, port: 7443}
{{- end }}
