# Scales the Deployment `worker` to one pod per 50 messages in the queue `orders`, using KEDA's RabbitMQ scaler.
#
# The user `keda` needs the tag `monitoring`. KEDA runs in another namespace, so the URL must include Warren's namespace:
#
#   kubectl create secret generic warren-keda --from-literal=host=http://keda:PASSWORD@warren.NAMESPACE.svc:15672/
#   kubectl apply -f keda.yaml

apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata:
  name: warren
spec:
  secretTargetRef:
    - { parameter: host, name: warren-keda, key: host }
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: worker
spec:
  scaleTargetRef: { name: worker }
  maxReplicaCount: 20
  triggers:
    - type: rabbitmq
      authenticationRef: { name: warren }
      metadata:
        # Over HTTP the count includes unacknowledged messages, so KEDA does not stop busy workers.
        protocol: http
        vhostName: /
        queueName: orders
        mode: QueueLength
        value: "50"
