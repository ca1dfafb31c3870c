{{- range $name, $region := .Values.regions }}
{{- $repository := required "image.repository: say where you pushed the image" $.Values.image.repository }}
{{- $persistence := merge (deepCopy ($region.persistence | default dict)) $.Values.persistence }}
{{- include "loggia.checkVolumes" (list $ $name $region $persistence) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $.Release.Name }}-{{ $name }}
  labels: {{- include "loggia.labels" $ | nindent 4 }}
spec:
  serviceName: {{ $.Release.Name }}-nodes
  replicas: {{ $region.replicas | default 1 }}
  # No pod is ready before a quorum runs.
  podManagementPolicy: Parallel
  # Rolling updates would restart a voter in every region at once.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {{- include "loggia.labels" $ | nindent 6 }}
      loggia/region: {{ quote $name }}
  template:
    metadata:
      labels: {{- include "loggia.labels" $ | nindent 8 }}
        loggia/region: {{ quote $name }}
      annotations: {{ toJson $.Values.podAnnotations }}
    spec:
      serviceAccountName: {{ $.Values.serviceAccountName | default "default" }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 90
      imagePullSecrets: {{ toJson $.Values.image.pullSecrets }}
      nodeSelector: {{ $region.nodeSelector | default dict | toJson }}
      tolerations: {{ $region.tolerations | default list | toJson }}
      {{- with $region.affinity | default $.Values.affinity }}
      affinity: {{ toJson . }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "loggia.labels" $ | nindent 20 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: loggia
          image: "{{ $repository }}:{{ $.Values.image.tag | default $.Chart.AppVersion }}"
          args:
            - server
            - --config=/etc/loggia/config/$(POD_NAME).yaml
            {{- if not $region.advertise }}
            - --gossip-advertise=[$(POD_IP)]:7946
            {{- end }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            # Transfers use spare buffers only within the pod's memory request.
            - {name: LOGGIA_MEMORY_BUDGET, valueFrom: {resourceFieldRef: {resource: requests.memory}}}
            # For kubectl exec. Only the pod that created or recovered the cluster has the token.
            - {name: LOGGIA_ADDRESS, value: "https://127.0.0.1:7443"}
            - {name: LOGGIA_CACERT, value: /var/lib/loggia/data/ca.crt}
            - {name: LOGGIA_TOKEN_FILE, value: /var/lib/loggia/data/admin.token}
          envFrom: {{ toJson $.Values.envFrom }}
          ports:
            - {name: https, containerPort: 7443}
            - {name: gossip-tcp, containerPort: 7946}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          {{- if semverCompare ">=1.30-0" $.Capabilities.KubeVersion.Version }}
          # Keep serving until the Service has stopped sending connections here.
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          {{- end }}
          startupProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 600
          livenessProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: {{ $.Values.readinessPath | default "/readyz" }}, port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 8
          resources: {{ toJson $.Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/loggia}
            - {name: config, mountPath: /etc/loggia/config}
            - {name: join, mountPath: /etc/loggia/join}
            - {name: tmp, mountPath: /tmp}
            {{- range $.Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ $.Release.Name }}
        - name: join
          secret:
            secretName: {{ $.Values.joinSecret | default (print $.Release.Name "-join") }}
            optional: true
        - {name: tmp, emptyDir: {}}
        {{- range $.Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $persistence.size }}
{{- end }}
