{{- $name := .Release.Name }}
{{- $members := include "ha.members" . | fromJsonArray }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-members
  labels: {{- include "ha.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # No pod is ready before the agents have found each other.
  publishNotReadyAddresses: true
  selector: {{- include "ha.memberLabels" . | nindent 4 }}
  ports:
    - {name: agent, port: 8801}
---
# What only a starting pod reads. It is outside the pods' template, so that scaling replaces no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-members
  labels: {{- include "ha.labels" . | nindent 4 }}
data:
  HA_CFG_BOOTSTRAP_EXPECT: {{ len $members | quote }}
  HA_RELEASE: {{ include "ha.release" . | quote }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "ha.labels" . | nindent 4 }}
spec:
  # Unlike maxUnavailable, this still counts the members that `kubectl scale` has taken away.
  minAvailable: {{ sub (len $members) 1 }}
  selector:
    matchLabels: {{- include "ha.memberLabels" . | nindent 6 }}

{{- $server := dict "size" .Values.storage.size "resources" .Values.resources }}
{{- $sets := dict "server" $server }}
{{- if .Values.witness.enabled }}{{ $_ := set $sets "witness" .Values.witness }}{{ end }}
{{- if .Values.delayedReplica }}{{ $_ := set $sets "delayed" $server }}{{ end }}
{{- range $component, $set := $sets }}
{{- with $ }}
{{- $labels := printf "%s\napp.kubernetes.io/component: %s" (include "ha.memberLabels" .) $component }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}{{ if ne $component "server" }}-{{ $component }}{{ end }}
  labels: {{- $labels | nindent 4 }}
  annotations:
    ha/checksum: {{ include "ha.checksum" . | quote }}
    ha/storage: {{ toJson .Values.storage | quote }}
    # Argo CD would run the apply job only when all pods are ready, although that job replaces the broken ones.
    argocd.argoproj.io/ignore-healthcheck: "true"
spec:
  serviceName: {{ $name }}-members
  replicas: {{ eq $component "server" | ternary .Values.servers 1 }}
  podManagementPolicy: Parallel
  # The apply job replaces the pods. A rolling update would ignore the primary and the disruption budget.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
      annotations: {{ merge (dict "kubectl.kubernetes.io/default-container" "ha") .Values.podAnnotations | toJson }}
    spec:
      {{- include "ha.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      serviceAccountName: {{ .Values.serviceAccountName | default "default" | quote }}
      priorityClassName: {{ .Values.priorityClassName | quote }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- if ne $component "delayed" }}
      topologySpreadConstraints:
        {{- range $key, $rule := dict "kubernetes.io/hostname" .Values.spread.nodes "topology.kubernetes.io/zone" .Values.spread.zones }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $rule }}
          nodeTaintsPolicy: Honor
          {{- if eq $rule "DoNotSchedule" }}
          minDomains: 3
          {{- end }}
          labelSelector:
            matchLabels: {{- include "ha.memberLabels" $ | nindent 14 }}
            matchExpressions:
              - {key: app.kubernetes.io/component, operator: NotIn, values: [delayed]}
        {{- end }}
      {{- end }}
      {{- if and (ne $component "delayed") (eq .Values.spread.nodes "ScheduleAnyway") }}
      # Spread constraints give no score to a node that lacks one of their labels, and many nodes have no zone.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "ha.memberLabels" . | nindent 20 }}
      {{- end }}
      {{- if and (eq $component "witness") (eq .Values.spread.nodes "DoNotSchedule") }}
      # Scaling down to two servers must not leave two votes on one node.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchExpressions:
                  - {key: statefulset.kubernetes.io/pod-name, operator: In, values: [{{ $name }}-0, {{ $name }}-1]}
      {{- end }}
      initContainers:
        - name: init
          image: {{ .Values.image | quote }}
          args: [kubernetes, init]
          {{- include "ha.container" . | nindent 10 }}
          resources: {{ toJson $set.resources }}
          envFrom:
            - configMapRef: {name: {{ $name }}-members}
          env: &env
            # With addresses instead of names, a failover needs no DNS.
            - {name: HA_CFG_ADVERTISE, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: HA_CFG_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
            - {name: HA_CFG_JOIN, value: {{ $name }}-members}
            - {name: HA_CFG_SECRET_FILE, value: /run/secrets/ha/secret}
            - {name: HA_CFG_HTTP_LISTEN, value: ":8802"}
            - {name: HA_GRACE_PERIOD, value: {{ .Values.terminationGracePeriodSeconds }}s}
            {{- if eq $component "witness" }}
            - {name: HA_CFG_WITNESS, value: "true"}
            - {name: HA_CFG_ACKNOWLEDGE, value: "true"}
            {{- else }}
            - {{ include "ha.options" . }}
            {{- end }}
            {{- if eq $component "delayed" }}
            - {name: HA_CFG_ROLE, value: follower}
            - {name: HA_CFG_DELAY, value: {{ .Values.delayedReplica | quote }}}
            {{- end }}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
          volumeMounts:
            {{- include "ha.serverMounts" . | nindent 12 }}
            - {name: secret, mountPath: /run/secrets/ha}
            - {name: restore, mountPath: /run/secrets/restore}
      containers:
        - name: ha
          image: {{ .Values.image | quote }}
          args: [agent]
          {{- include "ha.container" . | nindent 10 }}
          resources: {{ toJson $set.resources }}
          envFrom:
            - configMapRef: {name: {{ $name }}-members}
            - secretRef: {name: {{ $name }}-account, optional: true}
          env: *env
          ports:
            - {name: mysql, containerPort: 3306}
            - {name: agent, containerPort: 8801}
            - {name: http, containerPort: 8802}
          # Only the disruption budget uses this. The routers learn from the agents which servers to use.
          readinessProbe:
            httpGet: {path: /drainable, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1
          # This asks the agent alone, so it passes during a crash recovery or a rebuild.
          livenessProbe:
            httpGet: {path: /live, port: http}
            periodSeconds: 30
            timeoutSeconds: 20
            failureThreshold: 10
          volumeMounts:
            {{- include "ha.serverMounts" . | nindent 12 }}
            - {name: secret, mountPath: /run/secrets/ha}
      volumes:
        - {name: run, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        - {name: secret, secret: {secretName: {{ $name }}-cluster}}
        - {name: restore, secret: {secretName: {{ $name }}-restore, optional: true}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $set.size }}}
{{- end }}
{{- end }}
