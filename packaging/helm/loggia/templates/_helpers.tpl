{{- define "loggia.labels" -}}
app.kubernetes.io/name: loggia
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "loggia.validate" }}
  {{- if not .Values.regions }}
    {{- required "regions: name at least one, as in --set regions.west.replicas=1,bootstrap=west" "" }}
  {{- end }}
  {{- if and .Values.bootstrap (not (hasKey .Values.regions .Values.bootstrap)) }}
    {{- fail (printf "bootstrap: %q must be one of the regions" .Values.bootstrap) }}
  {{- end }}
  {{- range keys (pick .Values.config "data" "region" "zone" "listen" "advertise" "gossip" "stores") }}
    {{- fail (printf "config.%s: the chart sets this key; see regions in values.yaml" .) }}
  {{- end }}
  {{- range keys (pick (.Values.config.cluster | default dict) "bootstrap" "token" "token_file") }}
    {{- fail (printf "config.cluster.%s: use the values bootstrap and joinSecret" .) }}
  {{- end }}
  {{- range $name, $region := .Values.regions }}
    {{- if and (gt (int $region.replicas) 1) (not $region.stores) }}
      {{- fail (printf "regions.%s: several replicas must share their stores; set stores to an S3 bucket" $name) }}
    {{- end }}
    {{- if and $region.advertise (ne (len ($region.advertise | default list)) (int ($region.replicas | default 1))) }}
      {{- fail (printf "regions.%s.advertise: must have one entry for each of the region's pods" $name) }}
    {{- end }}
    {{- if or (eq $name "nodes") (gt (len (print $.Release.Name $name)) 51) }}
      {{- fail (printf "regions.%s: must not be 'nodes', or exceed 51 characters together with the release name" $name) }}
    {{- end }}
  {{- end }}
{{- end }}
