import os
from pathlib import Path

from stentor import Backend, Signer, StentorError, v1

signer = Signer(app="demo", kid="dev", key=Path(os.environ["KEY"]).read_bytes())
print("token:", signer.sign("bob", device="phone"))

with Backend(f"https://{os.environ['GATEWAY']}", ca=Path(os.environ["CA"]).read_bytes(), signer=signer) as backend:
    group = v1.CreateRequest(
        kind=v1.CONVERSATION_KIND_GROUP, participants=["ann", "bob"], roles={"ann": v1.ROLE_OWNER}, without_caller=True
    )
    conversation = backend.as_admin("shop").conversations.create(group).conversation

    ann = backend.as_user("ann")
    ann.messages.send(v1.Send(conversation=conversation, text="your order has shipped"))
    for participant in ann.conversations.list_participants_all(v1.ListParticipantsRequest(conversation=conversation)):
        print("participant:", participant.user)

    for response in backend.as_user("bob").subscribe(v1.SubscribeRequest(conversation=conversation)):
        for event in response.events:
            if event.text:
                print(f"{event.sender}: {event.text}")
        if response.up_to_date:
            break

    try:
        backend.as_user("eve").messages.send(v1.Send(conversation=conversation, text="hello"))
    except StentorError as error:
        print("refused:", error.reason)
