{{- $name := .Release.Name }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-router
  labels: {{- include "ha.routerLabels" . | nindent 4 }}
spec:
  replicas: {{ .Values.router.replicas }}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 100%}
  selector:
    matchLabels: {{- include "ha.routerLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "ha.routerLabels" . | nindent 8 }}
    spec:
      {{- include "ha.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      nodeSelector: {{ toJson .Values.router.nodeSelector }}
      # Spread constraints give no score to a node that lacks one of their labels, and many nodes have no zone.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "ha.routerLabels" . | nindent 20 }}
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: {{- include "ha.routerLabels" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: ha
          image: {{ .Values.router.image | default .Values.image | quote }}
          args:
            - router
            - --agent={{ $name }}-members
            - --credential-file=/run/secrets/ha/credential
            - --state-dir=/var/lib/mysql/router
            - --listen=0.0.0.0:6446
            - --read-listen=0.0.0.0:6447
            - --http=0.0.0.0:6448
            - --allow-remote
            - --read-fallback
          env: {{ toJson .Values.router.env }}
          {{- include "ha.container" . | nindent 10 }}
          resources: {{ toJson .Values.router.resources }}
          ports:
            - {name: write, containerPort: 6446}
            - {name: read, containerPort: 6447}
            - {name: router-http, containerPort: 6448}
          # This passes during a failover, while the router makes clients wait.
          readinessProbe:
            httpGet: {path: /health, port: router-http}
            periodSeconds: 2
            timeoutSeconds: 2
          # New connections arrive until all nodes have updated their rules for the Services.
          lifecycle:
            preStop:
              exec: {command: [sleep, "5"]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/mysql}
            - {name: credential, mountPath: /run/secrets/ha}
      volumes:
        - {name: state, emptyDir: {}}
        - {name: credential, secret: {secretName: {{ $name }}-router}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}-router
  labels: {{- include "ha.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "ha.routerLabels" . | nindent 6 }}
{{- range $port, $service := dict "write" $name "read" (print $name "-read") }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $service }}
  labels: {{- include "ha.labels" $ | nindent 4 }}
spec:
  type: {{ $.Values.router.serviceType }}
  selector: {{- include "ha.routerLabels" $ | nindent 4 }}
  ports:
    - {name: mysql, port: 3306, targetPort: {{ $port }}}
{{- end }}
