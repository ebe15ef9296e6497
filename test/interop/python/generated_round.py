# Publishes and receives with a client that was generated from /api/openapi. Arguments: the URLs of two nodes.
import base64
import io
import sys

from warren_client import AuthenticatedClient, models
from warren_client.api.default import (
    get_queues,
    get_queues_vhost_queue,
    post_queues_vhost_queue_ack,
    post_queues_vhost_queue_batch,
    post_queues_vhost_queue_messages,
    post_queues_vhost_queue_receive,
    put_queues_vhost_queue,
)
from warren_client.types import File

login = base64.b64encode(b"guest:guest").decode()
one, other = (AuthenticatedClient(url, token=login, prefix="Basic") for url in sys.argv[1:3])
queue = ("/", "generated")

declared = put_queues_vhost_queue.sync_detailed(*queue, client=one, body=models.PutQueuesVhostQueueBody(durable=True))
print("declared", declared.status_code.value)

for _ in range(2):
    body = File(payload=io.BytesIO(b"first"))
    published = post_queues_vhost_queue_messages.sync(*queue, client=one, body=body, idempotency_key="k")
    print("published, repeat", published.repeat)
batch = models.PostQueuesVhostQueueBatchBody.from_dict({"messages": [{"payload": {"n": 2}}, {"payload": "third"}]})
published = post_queues_vhost_queue_batch.sync(*queue, client=one, body=batch)
print("batch", *(message.status for message in published.messages))

messages = []
while len(messages) < 3:
    wanted = models.PostQueuesVhostQueueReceiveBody(count=10, wait_seconds=5)
    messages += post_queues_vhost_queue_receive.sync(*queue, client=other, body=wanted).messages
print("received", *(message.payload for message in messages))

handles = models.PostQueuesVhostQueueAckBody(handles=[message.handle for message in messages])
print("acknowledged", len(post_queues_vhost_queue_ack.sync(*queue, client=other, body=handles).leases))
print("left", get_queues_vhost_queue.sync(*queue, client=other).messages)
print("listed", *(row.name for row in get_queues.sync(client=one) if row.name == "generated"))
print("refused:", post_queues_vhost_queue_receive.sync("/", "missing", client=one).reason)
