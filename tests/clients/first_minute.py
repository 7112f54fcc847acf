"""The first minute of a backend in Python, with what grpc_tools.protoc made of the proto files: create a conversation,
send, read, follow live events. Must end with an error when anything is not as it should be."""

import os
import sys

import grpc
from stentor.v1 import api_pb2, api_pb2_grpc, client_pb2, event_pb2

address, ca, token = sys.argv[1:4]
with open(ca, "rb") as pem:
    channel = grpc.secure_channel(address, grpc.ssl_channel_credentials(pem.read()))
metadata = [("authorization", f"Bearer {token}")]
conversations = api_pb2_grpc.ConversationsStub(channel)
messages = api_pb2_grpc.MessagesStub(channel)

created = conversations.Create(
    client_pb2.CreateRequest(kind=event_pb2.CONVERSATION_KIND_GROUP, participants=["bob"]), metadata=metadata
)
conversation = created.conversation
sent = messages.Send(client_pb2.Send(conversation=conversation, text="hello"), metadata=metadata)
page = messages.History(client_pb2.HistoryRequest(conversation=conversation), metadata=metadata)
assert [event.text for event in page.events if event.text] == ["hello"], page
assert page.events[-1].seq == sent.seq, (page, sent)

live = messages.Subscribe(api_pb2.SubscribeRequest(conversation=conversation, from_head=True), metadata=metadata, timeout=30)
for told in live:
    if told.up_to_date:
        messages.Send(client_pb2.Send(conversation=conversation, text="live"), metadata=metadata)
    if told.events:
        assert [event.text for event in told.events] == ["live"], told
        break
live.cancel()

try:
    messages.Send(client_pb2.Send(conversation="nowhere", text="x"), metadata=metadata)
    sys.exit("a conversation that does not exist took a message")
except grpc.RpcError as error:
    assert error.code() == grpc.StatusCode.NOT_FOUND, error
print(os.path.basename(__file__), "ok")
