"""Amazon's SDK for Python with a cluster as its SNS. Prints the operations that have succeeded.

    python sns_round.py http://node1,http://node2,http://node3 name

The environment has the access key and the region.
"""
import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from unittest import TestCase

import boto3
from aws_lambda_powertools.utilities.parser.models import SnsNotificationModel

urls, name = sys.argv[1].split(","), sys.argv[2]
equal, raises = TestCase().assertEqual, TestCase().assertRaises
succeeded = set()
aws = boto3.Session()
aws.events.register("after-call.sns", lambda model, parsed, **_: "Error" in parsed or succeeded.add(model.name))
sns, other = (aws.client("sns", endpoint_url=url) for url in urls[:2])
sqs = aws.resource("sqs", endpoint_url=urls[2])
errors = sns.exceptions


def subscribe(topic, suffix, **attributes):
    queue = sqs.create_queue(QueueName=name + suffix, Attributes={"FifoQueue": "true"} if suffix == ".fifo" else {})
    answer = sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue.attributes["QueueArn"], Attributes=attributes)
    return queue, answer["SubscriptionArn"]


def receive(queue, count):
    messages = []
    while len(messages) < count:
        more = queue.receive_messages(MaxNumberOfMessages=10, WaitTimeSeconds=20, MessageAttributeNames=["All"])
        assert more, f"{queue.url} had {len(messages)} of {count}"
        for message in more:
            message.delete()
        messages += more
    return messages


def listed(operation, path, **arguments):
    return list(other.get_paginator(operation).paginate(**arguments).search(path))


def statements():
    policy = json.loads(other.get_topic_attributes(TopicArn=topic)["Attributes"]["Policy"])
    return [statement["Sid"] for statement in policy["Statement"]]


# A topic, its attributes and tags.
text = '<é & "😀">+'
topic = sns.create_topic(Name=name, Attributes={}, Tags=[{"Key": "old", "Value": "1"}])["TopicArn"]
equal(listed("list_topics", "Topics[].TopicArn").count(topic), 1)
sns.set_topic_attributes(TopicArn=topic, AttributeName="DisplayName", AttributeValue=text)
equal(other.get_topic_attributes(TopicArn=topic)["Attributes"]["DisplayName"], text)
sns.tag_resource(ResourceArn=topic, Tags=[{"Key": "new", "Value": ""}])
sns.untag_resource(ResourceArn=topic, TagKeys=["old"])
equal(other.list_tags_for_resource(ResourceArn=topic)["Tags"], [{"Key": "new", "Value": ""}])
sns.add_permission(TopicArn=topic, Label="friends", AWSAccountId=["111122223333"], ActionName=["Publish"])
equal(statements()[1:], ["friends"])
sns.remove_permission(TopicArn=topic, Label="friends")
equal(statements()[1:], [])

# Raw delivery and the envelope.
raw, of_raw = subscribe(topic, "-raw", RawMessageDelivery="true")
wrapped, of_wrapped = subscribe(topic, "-wrapped")
attributes = {"size": {"DataType": "Number", "StringValue": "7"}, "key": {"DataType": "Binary", "BinaryValue": b"\0\xff"}}
sent = other.publish(TopicArn=topic, Message=text, Subject="news", MessageAttributes=attributes)
equal([(one.body, one.message_attributes) for one in receive(raw, 1)], [(text, attributes)])
parsed = SnsNotificationModel.model_validate_json(receive(wrapped, 1)[0].body)
equal((parsed.MessageId, parsed.TopicArn, parsed.Subject, parsed.Message), (sent["MessageId"], topic, "news", text))
equal({key: one.Value for key, one in parsed.MessageAttributes.items()}, {"size": "7", "key": "AP8="})
sns.unsubscribe(SubscriptionArn=of_wrapped)
equal(listed("list_subscriptions_by_topic", "Subscriptions[].SubscriptionArn", TopicArn=topic), [of_raw])
equal(listed("list_subscriptions", f"Subscriptions[?TopicArn=='{topic}'].SubscriptionArn"), [of_raw])

# A filter.
large = '{"size": [{"numeric": [">", 5]}]}'
sns.set_subscription_attributes(SubscriptionArn=of_raw, AttributeName="FilterPolicy", AttributeValue=large)
equal(other.get_subscription_attributes(SubscriptionArn=of_raw)["Attributes"]["FilterPolicy"], large)
for size in "56":
    other.publish(TopicArn=topic, Message=size, MessageAttributes={"size": {"DataType": "Number", "StringValue": size}})
equal([one.body for one in receive(raw, 1)], ["6"])

# A batch with a repeat, to a FIFO topic.
fifo = sns.create_topic(Name=f"{name}.fifo", Attributes={"FifoTopic": "true", "ContentBasedDeduplication": "true"})["TopicArn"]
ordered, _ = subscribe(fifo, ".fifo")
entries = [{"Id": str(i), "Message": body, "MessageGroupId": "g"} for i, body in enumerate("abac")]
sent = other.publish_batch(TopicArn=fifo, PublishBatchRequestEntries=entries)
equal(([one["Id"] for one in sent["Successful"]], sent["Failed"]), (list("0123"), []))
equal([SnsNotificationModel.model_validate_json(one.body).Message for one in receive(ordered, 3)], list("abc"))


# An HTTP address.
class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.body = self.rfile.read(int(self.headers["content-length"]))
        self.send_response(204)
        self.end_headers()


with HTTPServer(("127.0.0.1", 0), Handler) as server:
    sns.subscribe(TopicArn=topic, Protocol="http", Endpoint=f"http://127.0.0.1:{server.server_port}/")
    server.handle_request()
    other.confirm_subscription(TopicArn=topic, Token=json.loads(server.body)["Token"], AuthenticateOnUnsubscribe="true")
    sns.publish(TopicArn=topic, MessageStructure="json", Message=json.dumps({"default": "other", "http": text}))
    server.handle_request()
    equal(SnsNotificationModel.model_validate_json(server.body).Message, text)

# Typed exceptions.
raises(errors.InvalidParameterException, sns.publish, TopicArn=fifo, Message="no group")
raises(errors.EmptyBatchRequestException, sns.publish_batch, TopicArn=fifo, PublishBatchRequestEntries=[])
raises(errors.BatchEntryIdsNotDistinctException, sns.publish_batch, TopicArn=fifo, PublishBatchRequestEntries=entries * 2)
sns.delete_topic(TopicArn=topic)
raises(errors.NotFoundException, other.publish, TopicArn=topic, Message="late")
raises(errors.NotFoundException, other.get_subscription_attributes, SubscriptionArn=of_raw)
raises(errors.ResourceNotFoundException, other.list_tags_for_resource, ResourceArn=topic)
print(*sorted(succeeded), sep="\n")
