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

{{- define "loggia.bytes" }}
  {{- $units := dict "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 }}
  {{- $unit := regexFind "[A-Za-z]*$" (toString .) }}
  {{- mulf (trimSuffix $unit (toString .)) (get $units $unit | default 1) }}
{{- end }}

{{- /* Refuses an upgrade that would fail halfway, or start a pod as a node that was removed. */}}
{{- define "loggia.checkVolumes" }}
  {{- $release := (index . 0).Release }}
  {{- $name := index . 1 }}
  {{- $size := (index . 3).size }}
  {{- $set := printf "%s-%s" $release.Name $name }}
  {{- with lookup "apps/v1" "StatefulSet" $release.Namespace $set }}
    {{- $current := (first .spec.volumeClaimTemplates).spec.resources.requests.storage }}
    {{- if ne (include "loggia.bytes" $current) (include "loggia.bytes" $size) }}
      {{- fail (printf "regions.%s.persistence.size: %v differs from the StatefulSet's %s; set that in your values file, or follow 'Grow a volume' in the manual" $name $size $current) }}
    {{- end }}
  {{- end }}
  {{- with (lookup "v1" "ConfigMap" $release.Namespace $release.Name).data }}
    {{- $configured := . }}
    {{- range until (int ((index $ 2).replicas | default 1)) }}
      {{- if not (hasKey $configured (printf "%s-%d.yaml" $set .)) }}
        {{- $claim := printf "data-%s-%d" $set . }}
        {{- $found := lookup "v1" "PersistentVolumeClaim" $release.Namespace $claim }}
        {{- if and $found (not (dig "metadata" "annotations" "loggia/reuse" "" $found)) }}
          {{- fail (printf "regions.%s: the claim %s is left from an earlier pod; delete it if that node was removed, or else run: kubectl annotate pvc %s loggia/reuse=true" $name $claim $claim) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
