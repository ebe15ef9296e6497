"""Logs in to Kafka's door by a token, and stores a record. Arguments: an address, a token."""

import sys
import time

from confluent_kafka import Producer

servers, token = sys.argv[1], sys.argv[2]
failures = []
producer = Producer(
    {
        "bootstrap.servers": servers,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "OAUTHBEARER",
        "oauth_cb": lambda _: (token, time.time() + 300),
    }
)
producer.produce("by-token", b"a record", on_delivery=lambda error, _: failures.append(error))
producer.flush(20)
print("stored" if failures == [None] else f"failed: {failures}")
