"""Logs in twice by a token that expires soon, and renews one of the connections. Arguments: a port, the provider's address for tokens, the resources of a
short and of a long token, the scopes."""

import json
import sys
import urllib.parse
import urllib.request

import pika

port, address, short, long, scopes = int(sys.argv[1]), *sys.argv[2:]


def fetch_token(resource):
    login = {"client_id": "program", "client_secret": "of-the-program", "grant_type": "client_credentials"}
    fields = urllib.parse.urlencode({**login, "resource": resource, "scope": scopes})
    with urllib.request.urlopen(address, fields.encode()) as answer:
        return json.load(answer)["access_token"]


def connect(token):
    login = pika.PlainCredentials("", token)
    return pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", port, credentials=login))


first = fetch_token(short)
renewed, silent = connect(first), connect(first)
channel = renewed.channel()
channel.confirm_delivery()
channel.queue_declare("pika-token", durable=True)
channel.basic_publish("", "pika-token", b"one", mandatory=True)
print("confirmed")
renewed.update_secret(fetch_token(long), "it expires")
try:
    silent.sleep(30)
    print("the other connection is open")
except pika.exceptions.ConnectionClosedByBroker as error:
    print("the other connection:", error.reply_text)
renewed.sleep(1)
channel.basic_publish("", "pika-token", b"two", mandatory=True)
print("confirmed")
renewed.close()
