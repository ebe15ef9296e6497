# Three nodes of Warren on Kubernetes, each with a disk of its own. The Helm chart in chart/ has these defaults, and more options.
#
#   docker build -f node/Dockerfile -t REGISTRY/warren:0.4.0 . && docker push REGISTRY/warren:0.4.0      then put that name below, at `image`
#   kubectl create secret generic warren --from-literal=cluster-secret=$(openssl rand -hex 24) \
#     --from-literal=user=admin --from-literal=password=$(openssl rand -hex 12)
#   kubectl apply -f warren.yaml
#
# Clients connect to amqp://warren:5672, those of Kafka to warren:9092, browsers and tools to http://warren:15672.
# A change of this file, or of the image, replaces one node after the other, and waits until each has its data.

# The names by which the nodes find each other: warren-0.warren-nodes and so on. They stay when a pod moves, and exist before it is ready.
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
# For clients: any node serves every queue.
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
# Maintenance of machines stops one node at a time. With one of three nodes away, two are a majority.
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
  # Fixed when the cluster is new, together with WARREN_CLUSTER_NODES.
  replicas: 3
  # A new cluster forms when all its nodes are there, so none may wait for the one before it.
  podManagementPolicy: Parallel
  # A restarted node leads queues again after three seconds. Only then the next one may stop.
  minReadySeconds: 10
  selector:
    matchLabels: *labels
  template:
    metadata:
      labels: *labels
    spec:
      # The node waits until the others serve clients (`preStop`), hands over what it leads (10 seconds at most), and closes its files. So an update while
      # another node is down waits for that one, for ten minutes at most.
      terminationGracePeriodSeconds: 600
      # A service whose name begins with "warren" would set variables that look like settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # Two nodes on one machine are lost together. To try this on a single machine, write ScheduleAnyway.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: *labels
        # Nodes in three zones outlast the loss of one.
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: *labels
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        # The disk belongs to the node's user.
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: warren
          image: warren:0.4.0
          env:
            - name: WARREN_NODE_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # Kubernetes 1.35 and later copy this label from the machine to the pod. Before that it is empty, and the nodes have no zones.
            - name: WARREN_NODE_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            - name: WARREN_CLUSTER_NODES
              value: 1=warren-0@warren-0.warren-nodes:25672,2=warren-1@warren-1.warren-nodes:25672,3=warren-2@warren-2.warren-nodes:25672
            # Kafka's clients are told this address of each node. The whole name works in every namespace.
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: WARREN_KAFKA_ADDRESS
              value: $(WARREN_NODE_NAME).warren-nodes.$(POD_NAMESPACE).svc:9092
            - name: WARREN_CLUSTER_SECRET
              valueFrom: { secretKeyRef: { name: warren, key: cluster-secret } }
            # The first user, made when the cluster is new.
            - name: WARREN_DEFAULT_USER
              valueFrom: { secretKeyRef: { name: warren, key: user } }
            - name: WARREN_DEFAULT_PASSWORD
              valueFrom: { secretKeyRef: { name: warren, key: password } }
          ports:
            - { name: amqp, containerPort: 5672 }
            - { name: kafka, containerPort: 9092 }
            - { name: http, containerPort: 15672 }
            - { name: peers, containerPort: 25672 }
          # Ready: clients can come here, and the next node of an upgrade may stop. A lost majority does not count, or no node would be left for clients.
          readinessProbe:
            httpGet: { path: /health/ready, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          # Restarts a process that answers nothing for a minute, and no node for want of a majority or for a full disk.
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
  # Stays when the StatefulSet or a pod is deleted. Plan twice the bytes of all waiting messages, and some GiB.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 20Gi } }
