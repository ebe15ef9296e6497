"""Confluent's serializers in three formats, with a topic for each. The schema of each value refers to another one.

orders.py SERVERS REGISTRY write ITEM    writes an order to each topic
orders.py SERVERS REGISTRY read COUNT    prints the topic, key, item and price of this many orders
"""

import faulthandler
import json
import sys

import grpc
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.protobuf.json_format import MessageToDict

# The test shows the stack if the program does not end.
faulthandler.dump_traceback_later(80)
servers, url, action, argument = sys.argv[1:]
# The registry leaves a rare request unanswered: see the manual.
registry = SchemaRegistryClient({"url": url, "timeout": 15})
protos = grpc.protos("order.proto")


def record(name, **fields):
    return {"type": "record", "name": name, "fields": [{"name": n, "type": t} for n, t in fields.items()]}


def properties(**fields):
    return {"type": "object", "title": "Thing", "properties": fields}


def referring(kind, schema, name, other):
    registry.register_schema(name, Schema(json.dumps(other), kind))
    return Schema(json.dumps(schema), kind, [SchemaReference(name, name, 1)])


def write(item):
    key = {"id": 2**63 - 1}
    order = {**key, "item": item, "price": {"cents": -(2**53) - 1, "currency": "EUR"}, "sizes": {"left": 42}}
    order["at"] = {"seconds": 1700000000}
    sizes, at = {"type": "map", "values": "int"}, record("Time", seconds="long")
    avro = record("shop.Order", id="long", item="string", price="shop.Money", sizes=sizes, at=at)
    avro = referring("AVRO", avro, "shop.Money", record("shop.Money", cents="long", currency="string"))
    integer = {"type": "integer"}
    plain = referring("JSON", properties(price={"$ref": "money.json"}), "money.json", properties(cents=integer))
    topics = {
        "avro": [(AvroSerializer(registry, json.dumps(record("Key", id="long"))), key), (AvroSerializer(registry, avro), order)],
        "json": [(JSONSerializer(json.dumps(properties(id=integer)), registry), key), (JSONSerializer(plain, registry), order)],
        "protobuf": [(ProtobufSerializer(type(one), registry), one) for one in (protos.Key(**key), protos.Events.Order(**order))],
    }
    producer = Producer({"bootstrap.servers": servers, "enable.idempotence": True})
    errors = []
    for topic, parts in topics.items():
        fields = {name: encode(one, SerializationContext(topic, name)) for name, (encode, one) in zip(("key", "value"), parts)}
        producer.produce(topic, **fields, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    assert errors == [None] * 3, errors


def read(count):
    def as_dict(kind):
        # Apicurio Registry fails when this deserializer asks it for the writer's schema: see the manual.
        return lambda *given: MessageToDict(ProtobufDeserializer(kind)(*given))

    topics = {
        "avro": [AvroDeserializer(registry)] * 2,
        "json": [JSONDeserializer(None, schema_registry_client=registry)] * 2,
        "protobuf": [as_dict(protos.Key), as_dict(protos.Events.Order)],
    }
    consumer = Consumer({"bootstrap.servers": servers, "group.id": "billing", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0) for topic in topics])
    for message in consumer.consume(int(count), 60):
        topic = message.topic()
        key = topics[topic][0](message.key(), SerializationContext(topic, "key"))
        order = topics[topic][1](message.value(), SerializationContext(topic, "value"))
        print(topic, key["id"], order["item"], order["price"]["cents"])
    consumer.close()


{"write": write, "read": read}[action](argument)
