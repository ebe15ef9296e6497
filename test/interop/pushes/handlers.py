"""Handlers of pushes behind one HTTPS server, written with the libraries that users have. Each prints what it has understood, as JSON.

Arguments: the address of SQS, the folder with target.pem and target.key, and keys of Standard Webhooks. Fills its queues of SQS first.
"""

import json
import ssl
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import boto3
from aws_lambda_powertools.utilities.batch import BatchProcessor, EventType, SqsFifoPartialProcessor, process_partial_response
from aws_lambda_powertools.utilities.batch.exceptions import BatchProcessingError
from aws_lambda_powertools.utilities.parser import parse
from aws_lambda_powertools.utilities.parser.models import SqsModel, SqsRecordModel
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from cloudevents.core.bindings.http import HTTPMessage, from_http_event
from standardwebhooks import Webhook, WebhookVerificationError

endpoint, folder, *keys = sys.argv[1:]
printing = threading.Lock()
sent_ids = {}


def tell(topic, value):
    with printing:
        print(topic, json.dumps(value), flush=True)


def fill_queues():
    sqs = boto3.client("sqs", endpoint_url=endpoint, region_name="us-east-1", aws_access_key_id="any", aws_secret_access_key="any")
    dead = sqs.create_queue(QueueName="dead")["QueueUrl"]
    arn = sqs.get_queue_attributes(QueueUrl=dead, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    policy = json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 3})
    url = sqs.create_queue(QueueName="standard", Attributes={"RedrivePolicy": policy})["QueueUrl"]
    attributes = {"city": {"DataType": "String", "StringValue": "Köln"}, "raw": {"DataType": "Binary", "BinaryValue": b"\xff"}}
    for body in ["first", "flaky", "poison", "last"]:
        sent_ids[body] = sqs.send_message(QueueUrl=url, MessageBody=body, MessageAttributes=attributes)["MessageId"]
    url = sqs.create_queue(QueueName="ordered.fifo", Attributes={"FifoQueue": "true", "ContentBasedDeduplication": "true"})["QueueUrl"]
    for body in ["a1", "b1", "a2 flaky", "b2", "a3", "b3", "a4"]:
        sqs.send_message(QueueUrl=url, MessageBody=body, MessageGroupId=body[0])


def work(body, receives):
    if body == "poison" or (body.endswith("flaky") and receives == "1"):
        raise ValueError(body)


def standard(request, body):
    def handle(record: SqsRecordModel):
        assert record.messageId == sent_ids[record.body]
        assert record.messageAttributes["city"].stringValue == "Köln"
        assert record.messageAttributes["raw"].binaryValue == "/w=="
        tell("standard", f"{record.body} {record.attributes.ApproximateReceiveCount}")
        work(record.body, record.attributes.ApproximateReceiveCount)

    result = process_partial_response(json.loads(body), handle, BatchProcessor(EventType.SQS, model=SqsRecordModel))
    tell("partial", len(result["batchItemFailures"]))
    return result


def fifo(request, body):
    def handle(record):
        assert record.attributes.message_group_id == record.body[0]
        assert record.attributes.sequence_number and record.attributes.message_deduplication_id
        work(record.body, record.attributes.approximate_receive_count)
        tell(f"group {record.attributes.message_group_id}", record.body)

    event = json.loads(body)
    parse(event, SqsModel)
    return process_partial_response(event, handle, SqsFifoPartialProcessor(skip_group_on_error=True))


def cloud_event(request, body):
    event = from_http_event(HTTPMessage(dict(request.headers), body))
    tell("event", [event.get_type(), event.get_source(), event.get_subject(), event.get_data()])


def webhook(request, body):
    def verify(key):
        try:
            return Webhook(key).verify(body, dict(request.headers))
        except WebhookVerificationError:
            return "refused"

    tell("webhook", [verify(key) for key in keys])


def invocation(request, body):
    """Signs the request again, with its own time and its own choice of headers."""
    given = request.headers["authorization"]
    names = given.split("SignedHeaders=")[1].split(",")[0].split(";")
    again = AWSRequest("POST", f"https://{request.headers['host']}{request.path}", {name: request.headers[name] for name in names}, body)
    again.context["timestamp"] = request.headers["x-amz-date"]
    signer = SigV4Auth(Credentials("AKIDEXAMPLE", "made-up/secret"), "lambda", "eu-west-1")
    signature = signer.signature(signer.string_to_sign(again, signer.canonical_request(again)), again)
    signed = signer.signed_headers(signer.headers_to_sign(again))
    expected = f"AWS4-HMAC-SHA256 Credential={signer.scope(again)}, SignedHeaders={signed}, Signature={signature}"
    tell(request.path, [given, expected])


routes = {"standard": standard, "fifo": fifo, "event": cloud_event, "webhook": webhook, "2015-03-31": invocation}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        self.send_response(200)
        try:
            result = routes[self.path.split("/")[1]](self, body)
        except BatchProcessingError:
            # Lambda answers like this for a function that throws.
            self.send_header("X-Amz-Function-Error", "Unhandled")
            result = {"errorMessage": "all records have failed"}
        answer = json.dumps(result).encode()
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)


fill_queues()
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(f"{folder}/target.pem", f"{folder}/target.key")
server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
server.socket = context.wrap_socket(server.socket, server_side=True)
tell("port", server.server_port)
threading.Thread(target=server.serve_forever, daemon=True).start()
sys.stdin.read()
