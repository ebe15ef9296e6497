# A three-node Warren cluster with one volume per node. The Helm chart in chart/ has the same defaults and more options.
#
#   docker build -f node/Dockerfile -t REGISTRY/warren:0.4.0 . && docker push REGISTRY/warren:0.4.0      (then set `image` below to this name)
#   kubectl create secret generic warren --from-literal=cluster-secret=$(openssl rand -hex 24) \
#     --from-literal=user=admin --from-literal=password=$(openssl rand -hex 12)
#   kubectl apply -f warren.yaml
#
# AMQP clients connect to amqp://warren:5672, Kafka clients to warren:9092, and browsers and tools to http://warren:15672.
# When you change this file or the image, Kubernetes replaces one node at a time, and waits until each node has caught up.

# Provides the DNS names that nodes use to reach each other, such as warren-0.warren-nodes. The names are stable, and resolve before a pod is ready.
apiVersion: v1
kind: Service
metadata:
  name: warren-nodes
  labels: &labels
    app.kubernetes.io/name: warren
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: *labels
  ports:
    - { name: peers, port: 25672 }
---
# The Service for clients. Every node serves every queue.
apiVersion: v1
kind: Service
metadata:
  name: warren
  labels: &labels
    app.kubernetes.io/name: warren
spec:
  selector: *labels
  ports:
    - { name: amqp, port: 5672 }
    - { name: kafka, port: 9092 }
    - { name: http, port: 15672 }
---
# Machine maintenance may stop only one node at a time, so that the other two nodes keep a quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: warren
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: warren
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: warren
  labels: &labels
    app.kubernetes.io/name: warren
spec:
  serviceName: warren-nodes
  # Must match WARREN_CLUSTER_NODES. Neither can be changed after the first start.
  replicas: 3
  # A new cluster forms only when all its nodes are running, so the pods must start in parallel.
  podManagementPolicy: Parallel
  # A restarted node becomes a leader again after three seconds. The next node must not stop before that.
  minReadySeconds: 10
  selector:
    matchLabels: *labels
  template:
    metadata:
      labels: *labels
    spec:
      # A stopping node waits until the other nodes are ready (`preStop`), hands over its leadership (up to 10 seconds), and closes its files.
      # If another node is down, an update therefore waits up to ten minutes for that node.
      terminationGracePeriodSeconds: 600
      # Otherwise, a Service whose name starts with "warren" would add WARREN_* variables that look like settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # Two nodes on one machine would fail together. To test on a single machine, use ScheduleAnyway.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: *labels
        # A cluster that spans three zones survives the loss of one zone.
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: *labels
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        # Makes the volume writable for the user that runs the node.
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: warren
          image: warren:0.4.0
          env:
            - name: WARREN_NODE_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # Kubernetes 1.35 and later copy this label from the machine to the pod. In earlier versions, the nodes have no zone.
            - name: WARREN_NODE_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            - name: WARREN_CLUSTER_NODES
              value: 1=warren-0@warren-0.warren-nodes:25672,2=warren-1@warren-1.warren-nodes:25672,3=warren-2@warren-2.warren-nodes:25672
            # Each node advertises WARREN_KAFKA_ADDRESS to Kafka clients. The name includes the namespace, so it resolves from any namespace.
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: WARREN_KAFKA_ADDRESS
              value: $(WARREN_NODE_NAME).warren-nodes.$(POD_NAMESPACE).svc:9092
            - name: WARREN_CLUSTER_SECRET
              valueFrom: { secretKeyRef: { name: warren, key: cluster-secret } }
            # The first user, created when the cluster first forms.
            - name: WARREN_DEFAULT_USER
              valueFrom: { secretKeyRef: { name: warren, key: user } }
            - name: WARREN_DEFAULT_PASSWORD
              valueFrom: { secretKeyRef: { name: warren, key: password } }
          ports:
            - { name: amqp, containerPort: 5672 }
            - { name: kafka, containerPort: 9092 }
            - { name: http, containerPort: 15672 }
            - { name: peers, containerPort: 25672 }
          # A ready node accepts clients, and lets a rolling update continue. A lost quorum does not fail this probe, or clients could reach no node.
          readinessProbe:
            httpGet: { path: /health/ready, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          # Restarts a process that has not responded for a minute. A lost quorum or a full disk does not fail this probe.
          livenessProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            preStop: { exec: { command: [node, /warren/dist/node/kubernetes/before-stop.js] } }
          resources:
            requests: { cpu: "1", memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
  # The volumes remain when you delete the StatefulSet or a pod. Allow twice the size of all queued messages, plus a few GiB.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 20Gi } }
