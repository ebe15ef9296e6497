"""Prints a line of JSON for each sample: its schemas, bytes that fastavro or Google's Protobuf wrote, and what that library reads from them."""

import io
import json
from base64 import b64encode
from decimal import Decimal
from pathlib import Path

import fastavro
import grpc
from google.protobuf.json_format import MessageToDict


def show(kind, texts, data, value):
    as_text = lambda one: b64encode(one).decode() if isinstance(one, bytes) else str(one)
    print(json.dumps({"format": kind, "texts": texts, "data": data, "value": value}, default=as_text))


def signed(bits):
    return [number for power in range(bits) for number in (-(2**power), 2**power - 1)]


def unsigned(bits):
    return [2**power - 1 for power in range(bits + 1)]


text = '\ufeffä "🐇"\n'
size = {"type": "enum", "name": "Size", "symbols": ["S", "L"]}
pair = {"type": "fixed", "name": "Pair", "namespace": "other", "size": 2}
fields = {"size": size, "pair": pair, "again": "other.Pair", "__proto__": "Size", "next": ["null", "Link"]}
link = {"type": "record", "name": "a.b.Link", "fields": [{"name": n, "type": t} for n, t in fields.items()]}
last = {"size": "L", "pair": b"\0\xff", "again": b"ab", "__proto__": "S", "next": None}
decimal = {"logicalType": "decimal", "precision": 30, "scale": 2}
amounts = [Decimal(one) for one in ("-0.05", "1.28", "123456789012345678901234.56")]
for items, values in [
    ("int", signed(32)),
    ({"type": "long"}, signed(64)),
    ("float", [1.5, -0.25]),
    (["null", "boolean", "double", "string", "bytes"], [None, True, False, 0.1, -1e300, text, bytes(range(256))]),
    ({"type": "map", "values": {"type": "array", "items": "null"}}, [{}, {text: [None] * 3, "": []}]),
    (link, [{**last, "next": last}]),
    ({"type": "bytes", **decimal}, amounts),
    ({**pair, "size": 16, **decimal}, amounts),
]:
    schema, out = {"type": "array", "items": items}, io.BytesIO()
    fastavro.schemaless_writer(out, schema, values)
    show("AVRO", [json.dumps(schema)], out.getvalue(), fastavro.schemaless_reader(io.BytesIO(out.getvalue()), schema))

files = ["kinds.proto", "money.proto"]
Kinds = grpc.protos(files[0]).Kinds
numbers = {"aei": signed(32), "bfj": signed(64), "cg": unsigned(32), "dh": unsigned(64), "kl": [0.1, -1.5, float("inf"), float("nan")]}
parts = [
    Kinds(**{name: values for names, values in numbers.items() for name in names}),
    Kinds(m=[True, False], n=[b"", b"\xff"], sizes=[0, -1, 30], inner={"message": text}, option="", named={text: 30}),
    Kinds(prices={-(2**63): {"cents": 1}, 0: {}}, inner={"outer": {"a": [1]}}, line=[{"text": "a"}] * 2, currency=1, named={"": 0}),
]
parts = [part.SerializeToString() for part in parts]
sources = [Path(__file__).with_name(name).read_text() for name in files]
for texts in sources, [grpc.protos(name).DESCRIPTOR.serialized_pb for name in files]:
    # Messages that follow each other are merged.
    for data in *parts, b"".join(parts):
        show("PROTOBUF", texts, b"\0" + data, MessageToDict(Kinds.FromString(data), preserving_proto_field_name=True))
