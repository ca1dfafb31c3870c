{{- include "loggia.validate" . }}
{{- $domain := printf "%s.svc.%s" .Release.Namespace .Values.clusterDomain }}
{{- $seeds := dig "cluster" "join" list .Values.config }}
{{- range $name, $_ := .Values.regions }}
  {{- $seeds = append $seeds (printf "%s-%s-0.%s-nodes.%s:7443" $.Release.Name $name $.Release.Name $domain) }}
{{- end }}
{{- $seeds = append $seeds (printf "%s-nodes.%s:7443" .Release.Name $domain) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "loggia.labels" . | nindent 4 }}
data:
{{- range $name, $region := .Values.regions }}
  {{- $service := printf "%s-%s" $.Release.Name $name }}
  {{- $zone := dig "zone" "" $region | toString }}
  {{- $hosts := list "localhost" "127.0.0.1" $service (printf "%s.%s" $service $.Release.Namespace)
    (printf "%s.%s.svc" $service $.Release.Namespace) (printf "%s.%s" $service $domain) }}
  {{- $localStore := dict "kind" "filesystem" "path" "/var/lib/loggia/store" "zone" $zone }}
  {{- range $ordinal := until (int ($region.replicas | default 1)) }}
    {{- $pod := printf "%s-%d" $service $ordinal }}
    {{- $address := printf "%s.%s-nodes.%s:7443" $pod $.Release.Name $domain }}
    {{- $cluster := dict "join" (without $seeds $address) "token_file" (print "/etc/loggia/join/" $pod) }}
    {{- if and (eq $name $.Values.bootstrap) (eq $ordinal 0) }}
      {{- $cluster = dict "bootstrap" true }}
    {{- end }}
    {{- $gossip := dict "listen" "0.0.0.0:7946" }}
    {{- $podHosts := $hosts }}
    {{- with $region.advertise }}
      {{- $podHosts = append $hosts (trimSuffix ":7443" $address) }}
      {{- $address = (index . $ordinal).address }}
      {{- $_ := set $gossip "advertise" (index . $ordinal).gossip }}
    {{- end }}
    {{- $node := dict "data" "/var/lib/loggia/data" "region" $name "zone" $zone "cluster" $cluster
      "listen" "0.0.0.0:7443" "advertise" $address "gossip" $gossip
      "hosts" (concat $podHosts ($.Values.config.hosts | default list))
      "stores" ($region.stores | default (list $localStore)) }}
  {{ $pod }}.yaml: |
    {{- mergeOverwrite (deepCopy $.Values.config) $node | toYaml | nindent 4 }}
  {{- end }}
{{- end }}
