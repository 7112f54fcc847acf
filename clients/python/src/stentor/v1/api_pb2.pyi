from google.protobuf import descriptor_pb2 as _descriptor_pb2
from stentor.v1 import event_pb2 as _event_pb2
from stentor.v1 import client_pb2 as _client_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Retry(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    RETRY_UNSPECIFIED: _ClassVar[Retry]
    RETRY_READ: _ClassVar[Retry]
    RETRY_IDEMPOTENT: _ClassVar[Retry]
    RETRY_KEYED: _ClassVar[Retry]

class BrokerAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    BROKER_ACTION_UNSPECIFIED: _ClassVar[BrokerAction]
    BROKER_ACTION_DRAIN: _ClassVar[BrokerAction]
    BROKER_ACTION_RESUME: _ClassVar[BrokerAction]
    BROKER_ACTION_REMOVE: _ClassVar[BrokerAction]

class UpgradeAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    UPGRADE_ACTION_UNSPECIFIED: _ClassVar[UpgradeAction]
    UPGRADE_ACTION_HOLD: _ClassVar[UpgradeAction]
    UPGRADE_ACTION_FINALIZE: _ClassVar[UpgradeAction]

class Reach(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REACH_UNSPECIFIED: _ClassVar[Reach]
    REACH_ANYBODY: _ClassVar[Reach]
    REACH_CONTACTS: _ClassVar[Reach]
    REACH_CONSENT: _ClassVar[Reach]

class RatePreset(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    RATE_PRESET_UNSPECIFIED: _ClassVar[RatePreset]
    RATE_PRESET_PEOPLE: _ClassVar[RatePreset]
    RATE_PRESET_NONE: _ClassVar[RatePreset]

class ContactState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CONTACT_STATE_UNSPECIFIED: _ClassVar[ContactState]
    CONTACT_STATE_CONTACT: _ClassVar[ContactState]
    CONTACT_STATE_INCOMING: _ClassVar[ContactState]
    CONTACT_STATE_OUTGOING: _ClassVar[ContactState]

class ParticipantAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PARTICIPANT_ACTION_UNSPECIFIED: _ClassVar[ParticipantAction]
    PARTICIPANT_ACTION_ADD: _ClassVar[ParticipantAction]
    PARTICIPANT_ACTION_REMOVE: _ClassVar[ParticipantAction]
    PARTICIPANT_ACTION_CHANGE_ROLE: _ClassVar[ParticipantAction]

class Directory(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DIRECTORY_UNSPECIFIED: _ClassVar[Directory]
    DIRECTORY_EVERYBODY: _ClassVar[Directory]
    DIRECTORY_EXACT_ID: _ClassVar[Directory]
    DIRECTORY_OFF: _ClassVar[Directory]

class FeedEntryKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    FEED_ENTRY_KIND_UNSPECIFIED: _ClassVar[FeedEntryKind]
    FEED_ENTRY_KIND_EVENT: _ClassVar[FeedEntryKind]
    FEED_ENTRY_KIND_ERASED: _ClassVar[FeedEntryKind]
    FEED_ENTRY_KIND_EXPIRED: _ClassVar[FeedEntryKind]
    FEED_ENTRY_KIND_RESTORED: _ClassVar[FeedEntryKind]

class FeedStart(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    FEED_START_UNSPECIFIED: _ClassVar[FeedStart]
    FEED_START_OLDEST: _ClassVar[FeedStart]
    FEED_START_NEWEST: _ClassVar[FeedStart]

class WebhookState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    WEBHOOK_STATE_UNSPECIFIED: _ClassVar[WebhookState]
    WEBHOOK_STATE_ACTIVE: _ClassVar[WebhookState]
    WEBHOOK_STATE_PAUSED: _ClassVar[WebhookState]
    WEBHOOK_STATE_DISABLED: _ClassVar[WebhookState]

class DeadLetterAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DEAD_LETTER_ACTION_UNSPECIFIED: _ClassVar[DeadLetterAction]
    DEAD_LETTER_ACTION_REPLAY: _ClassVar[DeadLetterAction]
    DEAD_LETTER_ACTION_DROP: _ClassVar[DeadLetterAction]

class SaslMechanism(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    SASL_MECHANISM_UNSPECIFIED: _ClassVar[SaslMechanism]
    SASL_MECHANISM_PLAIN: _ClassVar[SaslMechanism]
    SASL_MECHANISM_SCRAM_SHA_256: _ClassVar[SaslMechanism]
    SASL_MECHANISM_SCRAM_SHA_512: _ClassVar[SaslMechanism]

class PushProvider(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PUSH_PROVIDER_UNSPECIFIED: _ClassVar[PushProvider]
    PUSH_PROVIDER_WEB: _ClassVar[PushProvider]
    PUSH_PROVIDER_APNS: _ClassVar[PushProvider]
    PUSH_PROVIDER_FCM: _ClassVar[PushProvider]
    PUSH_PROVIDER_CUSTOM: _ClassVar[PushProvider]

class FilterAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    FILTER_ACTION_UNSPECIFIED: _ClassVar[FilterAction]
    FILTER_ACTION_BLOCK: _ClassVar[FilterAction]
    FILTER_ACTION_MASK: _ClassVar[FilterAction]

class HookFailure(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    HOOK_FAILURE_UNSPECIFIED: _ClassVar[HookFailure]
    HOOK_FAILURE_REFUSE: _ClassVar[HookFailure]
    HOOK_FAILURE_ALLOW: _ClassVar[HookFailure]

class ReportCategory(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REPORT_CATEGORY_UNSPECIFIED: _ClassVar[ReportCategory]
    REPORT_CATEGORY_SPAM: _ClassVar[ReportCategory]
    REPORT_CATEGORY_HARASSMENT: _ClassVar[ReportCategory]
    REPORT_CATEGORY_HATE: _ClassVar[ReportCategory]
    REPORT_CATEGORY_VIOLENCE: _ClassVar[ReportCategory]
    REPORT_CATEGORY_SEXUAL: _ClassVar[ReportCategory]
    REPORT_CATEGORY_ILLEGAL: _ClassVar[ReportCategory]
    REPORT_CATEGORY_OTHER: _ClassVar[ReportCategory]

class ReportTarget(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REPORT_TARGET_UNSPECIFIED: _ClassVar[ReportTarget]
    REPORT_TARGET_MESSAGE: _ClassVar[ReportTarget]
    REPORT_TARGET_USER: _ClassVar[ReportTarget]
    REPORT_TARGET_CONVERSATION: _ClassVar[ReportTarget]

class ReportedState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REPORTED_STATE_UNSPECIFIED: _ClassVar[ReportedState]
    REPORTED_STATE_UNCHANGED: _ClassVar[ReportedState]
    REPORTED_STATE_EDITED: _ClassVar[ReportedState]
    REPORTED_STATE_DELETED: _ClassVar[ReportedState]

class CallMode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CALL_MODE_UNSPECIFIED: _ClassVar[CallMode]
    CALL_MODE_PEER_TO_PEER: _ClassVar[CallMode]
    CALL_MODE_LIVEKIT: _ClassVar[CallMode]

class BotScope(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    BOT_SCOPE_UNSPECIFIED: _ClassVar[BotScope]
    BOT_SCOPE_SEND: _ClassVar[BotScope]
    BOT_SCOPE_RECEIVE: _ClassVar[BotScope]
    BOT_SCOPE_FILES: _ClassVar[BotScope]
    BOT_SCOPE_READ_ALL: _ClassVar[BotScope]
    BOT_SCOPE_MANAGE: _ClassVar[BotScope]
    BOT_SCOPE_PAYMENTS: _ClassVar[BotScope]

class BotUpdateKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    BOT_UPDATE_KIND_UNSPECIFIED: _ClassVar[BotUpdateKind]
    BOT_UPDATE_KIND_MESSAGE: _ClassVar[BotUpdateKind]
    BOT_UPDATE_KIND_EDIT: _ClassVar[BotUpdateKind]
    BOT_UPDATE_KIND_PRESS: _ClassVar[BotUpdateKind]
    BOT_UPDATE_KIND_COMMAND: _ClassVar[BotUpdateKind]
    BOT_UPDATE_KIND_MINI_APP: _ClassVar[BotUpdateKind]
    BOT_UPDATE_KIND_PARTICIPANT: _ClassVar[BotUpdateKind]
    BOT_UPDATE_KIND_VOTE: _ClassVar[BotUpdateKind]
    BOT_UPDATE_KIND_CARD: _ClassVar[BotUpdateKind]
    BOT_UPDATE_KIND_CHECKOUT: _ClassVar[BotUpdateKind]
RETRY_UNSPECIFIED: Retry
RETRY_READ: Retry
RETRY_IDEMPOTENT: Retry
RETRY_KEYED: Retry
BROKER_ACTION_UNSPECIFIED: BrokerAction
BROKER_ACTION_DRAIN: BrokerAction
BROKER_ACTION_RESUME: BrokerAction
BROKER_ACTION_REMOVE: BrokerAction
UPGRADE_ACTION_UNSPECIFIED: UpgradeAction
UPGRADE_ACTION_HOLD: UpgradeAction
UPGRADE_ACTION_FINALIZE: UpgradeAction
REACH_UNSPECIFIED: Reach
REACH_ANYBODY: Reach
REACH_CONTACTS: Reach
REACH_CONSENT: Reach
RATE_PRESET_UNSPECIFIED: RatePreset
RATE_PRESET_PEOPLE: RatePreset
RATE_PRESET_NONE: RatePreset
CONTACT_STATE_UNSPECIFIED: ContactState
CONTACT_STATE_CONTACT: ContactState
CONTACT_STATE_INCOMING: ContactState
CONTACT_STATE_OUTGOING: ContactState
PARTICIPANT_ACTION_UNSPECIFIED: ParticipantAction
PARTICIPANT_ACTION_ADD: ParticipantAction
PARTICIPANT_ACTION_REMOVE: ParticipantAction
PARTICIPANT_ACTION_CHANGE_ROLE: ParticipantAction
DIRECTORY_UNSPECIFIED: Directory
DIRECTORY_EVERYBODY: Directory
DIRECTORY_EXACT_ID: Directory
DIRECTORY_OFF: Directory
FEED_ENTRY_KIND_UNSPECIFIED: FeedEntryKind
FEED_ENTRY_KIND_EVENT: FeedEntryKind
FEED_ENTRY_KIND_ERASED: FeedEntryKind
FEED_ENTRY_KIND_EXPIRED: FeedEntryKind
FEED_ENTRY_KIND_RESTORED: FeedEntryKind
FEED_START_UNSPECIFIED: FeedStart
FEED_START_OLDEST: FeedStart
FEED_START_NEWEST: FeedStart
WEBHOOK_STATE_UNSPECIFIED: WebhookState
WEBHOOK_STATE_ACTIVE: WebhookState
WEBHOOK_STATE_PAUSED: WebhookState
WEBHOOK_STATE_DISABLED: WebhookState
DEAD_LETTER_ACTION_UNSPECIFIED: DeadLetterAction
DEAD_LETTER_ACTION_REPLAY: DeadLetterAction
DEAD_LETTER_ACTION_DROP: DeadLetterAction
SASL_MECHANISM_UNSPECIFIED: SaslMechanism
SASL_MECHANISM_PLAIN: SaslMechanism
SASL_MECHANISM_SCRAM_SHA_256: SaslMechanism
SASL_MECHANISM_SCRAM_SHA_512: SaslMechanism
PUSH_PROVIDER_UNSPECIFIED: PushProvider
PUSH_PROVIDER_WEB: PushProvider
PUSH_PROVIDER_APNS: PushProvider
PUSH_PROVIDER_FCM: PushProvider
PUSH_PROVIDER_CUSTOM: PushProvider
FILTER_ACTION_UNSPECIFIED: FilterAction
FILTER_ACTION_BLOCK: FilterAction
FILTER_ACTION_MASK: FilterAction
HOOK_FAILURE_UNSPECIFIED: HookFailure
HOOK_FAILURE_REFUSE: HookFailure
HOOK_FAILURE_ALLOW: HookFailure
REPORT_CATEGORY_UNSPECIFIED: ReportCategory
REPORT_CATEGORY_SPAM: ReportCategory
REPORT_CATEGORY_HARASSMENT: ReportCategory
REPORT_CATEGORY_HATE: ReportCategory
REPORT_CATEGORY_VIOLENCE: ReportCategory
REPORT_CATEGORY_SEXUAL: ReportCategory
REPORT_CATEGORY_ILLEGAL: ReportCategory
REPORT_CATEGORY_OTHER: ReportCategory
REPORT_TARGET_UNSPECIFIED: ReportTarget
REPORT_TARGET_MESSAGE: ReportTarget
REPORT_TARGET_USER: ReportTarget
REPORT_TARGET_CONVERSATION: ReportTarget
REPORTED_STATE_UNSPECIFIED: ReportedState
REPORTED_STATE_UNCHANGED: ReportedState
REPORTED_STATE_EDITED: ReportedState
REPORTED_STATE_DELETED: ReportedState
CALL_MODE_UNSPECIFIED: CallMode
CALL_MODE_PEER_TO_PEER: CallMode
CALL_MODE_LIVEKIT: CallMode
BOT_SCOPE_UNSPECIFIED: BotScope
BOT_SCOPE_SEND: BotScope
BOT_SCOPE_RECEIVE: BotScope
BOT_SCOPE_FILES: BotScope
BOT_SCOPE_READ_ALL: BotScope
BOT_SCOPE_MANAGE: BotScope
BOT_SCOPE_PAYMENTS: BotScope
BOT_UPDATE_KIND_UNSPECIFIED: BotUpdateKind
BOT_UPDATE_KIND_MESSAGE: BotUpdateKind
BOT_UPDATE_KIND_EDIT: BotUpdateKind
BOT_UPDATE_KIND_PRESS: BotUpdateKind
BOT_UPDATE_KIND_COMMAND: BotUpdateKind
BOT_UPDATE_KIND_MINI_APP: BotUpdateKind
BOT_UPDATE_KIND_PARTICIPANT: BotUpdateKind
BOT_UPDATE_KIND_VOTE: BotUpdateKind
BOT_UPDATE_KIND_CARD: BotUpdateKind
BOT_UPDATE_KIND_CHECKOUT: BotUpdateKind
RETRY_FIELD_NUMBER: _ClassVar[int]
retry: _descriptor.FieldDescriptor
FRAME_FIELD_NUMBER: _ClassVar[int]
frame: _descriptor.FieldDescriptor

class SendAnswer(_message.Message):
    __slots__ = ("sent", "refused")
    SENT_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    sent: _client_pb2.Sent
    refused: _client_pb2.SendRefused
    def __init__(self, sent: _Optional[_Union[_client_pb2.Sent, _Mapping]] = ..., refused: _Optional[_Union[_client_pb2.SendRefused, _Mapping]] = ...) -> None: ...

class ListReactionsRequest(_message.Message):
    __slots__ = ("conversation", "seq", "reaction", "choice", "after", "limit")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    REACTION_FIELD_NUMBER: _ClassVar[int]
    CHOICE_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    reaction: str
    choice: int
    after: str
    limit: int
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., reaction: _Optional[str] = ..., choice: _Optional[int] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListReactionsResponse(_message.Message):
    __slots__ = ("reactions", "next", "total")
    REACTIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    reactions: _containers.RepeatedCompositeFieldContainer[UserReaction]
    next: str
    total: int
    def __init__(self, reactions: _Optional[_Iterable[_Union[UserReaction, _Mapping]]] = ..., next: _Optional[str] = ..., total: _Optional[int] = ...) -> None: ...

class UserReaction(_message.Message):
    __slots__ = ("user", "reaction", "choice")
    USER_FIELD_NUMBER: _ClassVar[int]
    REACTION_FIELD_NUMBER: _ClassVar[int]
    CHOICE_FIELD_NUMBER: _ClassVar[int]
    user: str
    reaction: str
    choice: int
    def __init__(self, user: _Optional[str] = ..., reaction: _Optional[str] = ..., choice: _Optional[int] = ...) -> None: ...

class SubscribeRequest(_message.Message):
    __slots__ = ("conversation", "cursors", "from_head", "with_deleted", "with_read_positions", "with_signals", "keep_alive", "with_erasures", "with_contacts")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    CURSORS_FIELD_NUMBER: _ClassVar[int]
    FROM_HEAD_FIELD_NUMBER: _ClassVar[int]
    WITH_DELETED_FIELD_NUMBER: _ClassVar[int]
    WITH_READ_POSITIONS_FIELD_NUMBER: _ClassVar[int]
    WITH_SIGNALS_FIELD_NUMBER: _ClassVar[int]
    KEEP_ALIVE_FIELD_NUMBER: _ClassVar[int]
    WITH_ERASURES_FIELD_NUMBER: _ClassVar[int]
    WITH_CONTACTS_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    cursors: _containers.RepeatedCompositeFieldContainer[_client_pb2.Cursor]
    from_head: bool
    with_deleted: bool
    with_read_positions: bool
    with_signals: bool
    keep_alive: bool
    with_erasures: bool
    with_contacts: bool
    def __init__(self, conversation: _Optional[str] = ..., cursors: _Optional[_Iterable[_Union[_client_pb2.Cursor, _Mapping]]] = ..., from_head: bool = ..., with_deleted: bool = ..., with_read_positions: bool = ..., with_signals: bool = ..., keep_alive: bool = ..., with_erasures: bool = ..., with_contacts: bool = ...) -> None: ...

class SubscribeResponse(_message.Message):
    __slots__ = ("conversation", "events", "after_seq", "refusal", "contacts", "up_to_date", "first_seq", "view", "read", "receipts", "signal")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    AFTER_SEQ_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    CONTACTS_FIELD_NUMBER: _ClassVar[int]
    UP_TO_DATE_FIELD_NUMBER: _ClassVar[int]
    FIRST_SEQ_FIELD_NUMBER: _ClassVar[int]
    VIEW_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    RECEIPTS_FIELD_NUMBER: _ClassVar[int]
    SIGNAL_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    events: _containers.RepeatedCompositeFieldContainer[_event_pb2.Event]
    after_seq: int
    refusal: _event_pb2.Refusal
    contacts: _client_pb2.ContactsChanged
    up_to_date: bool
    first_seq: int
    view: _event_pb2.ConversationView
    read: int
    receipts: _containers.RepeatedCompositeFieldContainer[_client_pb2.ReceivedPosition]
    signal: _client_pb2.Signaled
    def __init__(self, conversation: _Optional[str] = ..., events: _Optional[_Iterable[_Union[_event_pb2.Event, _Mapping]]] = ..., after_seq: _Optional[int] = ..., refusal: _Optional[_Union[_event_pb2.Refusal, _Mapping]] = ..., contacts: _Optional[_Union[_client_pb2.ContactsChanged, _Mapping]] = ..., up_to_date: bool = ..., first_seq: _Optional[int] = ..., view: _Optional[_Union[_event_pb2.ConversationView, _Mapping]] = ..., read: _Optional[int] = ..., receipts: _Optional[_Iterable[_Union[_client_pb2.ReceivedPosition, _Mapping]]] = ..., signal: _Optional[_Union[_client_pb2.Signaled, _Mapping]] = ...) -> None: ...

class ListDevicesRequest(_message.Message):
    __slots__ = ("user",)
    USER_FIELD_NUMBER: _ClassVar[int]
    user: str
    def __init__(self, user: _Optional[str] = ...) -> None: ...

class ListDevicesResponse(_message.Message):
    __slots__ = ("devices",)
    DEVICES_FIELD_NUMBER: _ClassVar[int]
    devices: _containers.RepeatedCompositeFieldContainer[Device]
    def __init__(self, devices: _Optional[_Iterable[_Union[Device, _Mapping]]] = ...) -> None: ...

class Device(_message.Message):
    __slots__ = ("device", "session_no", "registered_ms", "password_expires_ms")
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    SESSION_NO_FIELD_NUMBER: _ClassVar[int]
    REGISTERED_MS_FIELD_NUMBER: _ClassVar[int]
    PASSWORD_EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    device: str
    session_no: int
    registered_ms: int
    password_expires_ms: int
    def __init__(self, device: _Optional[str] = ..., session_no: _Optional[int] = ..., registered_ms: _Optional[int] = ..., password_expires_ms: _Optional[int] = ...) -> None: ...

class CreateDevicePasswordRequest(_message.Message):
    __slots__ = ("device",)
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    device: str
    def __init__(self, device: _Optional[str] = ...) -> None: ...

class CreateDevicePasswordResponse(_message.Message):
    __slots__ = ("password", "expires_ms")
    PASSWORD_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    password: str
    expires_ms: int
    def __init__(self, password: _Optional[str] = ..., expires_ms: _Optional[int] = ...) -> None: ...

class RemoveDeviceRequest(_message.Message):
    __slots__ = ("user", "device", "allow_missing")
    USER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    ALLOW_MISSING_FIELD_NUMBER: _ClassVar[int]
    user: str
    device: str
    allow_missing: bool
    def __init__(self, user: _Optional[str] = ..., device: _Optional[str] = ..., allow_missing: bool = ...) -> None: ...

class RemoveDeviceResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class LocateRequest(_message.Message):
    __slots__ = ("zone",)
    ZONE_FIELD_NUMBER: _ClassVar[int]
    zone: str
    def __init__(self, zone: _Optional[str] = ...) -> None: ...

class LocateResponse(_message.Message):
    __slots__ = ("gateways",)
    GATEWAYS_FIELD_NUMBER: _ClassVar[int]
    gateways: _containers.RepeatedCompositeFieldContainer[Gateway]
    def __init__(self, gateways: _Optional[_Iterable[_Union[Gateway, _Mapping]]] = ...) -> None: ...

class Gateway(_message.Message):
    __slots__ = ("address", "zone")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    address: str
    zone: str
    def __init__(self, address: _Optional[str] = ..., zone: _Optional[str] = ...) -> None: ...

class PreviewRequest(_message.Message):
    __slots__ = ("change_broker", "move_replica")
    CHANGE_BROKER_FIELD_NUMBER: _ClassVar[int]
    MOVE_REPLICA_FIELD_NUMBER: _ClassVar[int]
    change_broker: ChangeBrokerRequest
    move_replica: MoveReplicaRequest
    def __init__(self, change_broker: _Optional[_Union[ChangeBrokerRequest, _Mapping]] = ..., move_replica: _Optional[_Union[MoveReplicaRequest, _Mapping]] = ...) -> None: ...

class PreviewResponse(_message.Message):
    __slots__ = ("moves", "under_way", "leaders")
    MOVES_FIELD_NUMBER: _ClassVar[int]
    UNDER_WAY_FIELD_NUMBER: _ClassVar[int]
    LEADERS_FIELD_NUMBER: _ClassVar[int]
    moves: _containers.RepeatedCompositeFieldContainer[Move]
    under_way: _containers.RepeatedScalarFieldContainer[int]
    leaders: _containers.RepeatedCompositeFieldContainer[Move]
    def __init__(self, moves: _Optional[_Iterable[_Union[Move, _Mapping]]] = ..., under_way: _Optional[_Iterable[int]] = ..., leaders: _Optional[_Iterable[_Union[Move, _Mapping]]] = ...) -> None: ...

class FindConversationsRequest(_message.Message):
    __slots__ = ("prefix", "after", "limit")
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    prefix: str
    after: str
    limit: int
    def __init__(self, prefix: _Optional[str] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class FindConversationsResponse(_message.Message):
    __slots__ = ("conversations", "next")
    CONVERSATIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    conversations: _containers.RepeatedCompositeFieldContainer[_event_pb2.Conversation]
    next: str
    def __init__(self, conversations: _Optional[_Iterable[_Union[_event_pb2.Conversation, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class InspectConversationRequest(_message.Message):
    __slots__ = ("conversation", "local")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    LOCAL_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    local: bool
    def __init__(self, conversation: _Optional[str] = ..., local: bool = ...) -> None: ...

class InspectConversationResponse(_message.Message):
    __slots__ = ("slot", "shard", "replicas")
    SLOT_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    slot: int
    shard: int
    replicas: _containers.RepeatedCompositeFieldContainer[ReplicaHead]
    def __init__(self, slot: _Optional[int] = ..., shard: _Optional[int] = ..., replicas: _Optional[_Iterable[_Union[ReplicaHead, _Mapping]]] = ...) -> None: ...

class ReplicaHead(_message.Message):
    __slots__ = ("broker", "head")
    BROKER_FIELD_NUMBER: _ClassVar[int]
    HEAD_FIELD_NUMBER: _ClassVar[int]
    broker: str
    head: int
    def __init__(self, broker: _Optional[str] = ..., head: _Optional[int] = ...) -> None: ...

class InspectUserRequest(_message.Message):
    __slots__ = ("user", "conversation", "after")
    USER_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    user: str
    conversation: str
    after: str
    def __init__(self, user: _Optional[str] = ..., conversation: _Optional[str] = ..., after: _Optional[str] = ...) -> None: ...

class InspectUserResponse(_message.Message):
    __slots__ = ("shard", "devices", "conversations", "next")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    DEVICES_FIELD_NUMBER: _ClassVar[int]
    CONVERSATIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    shard: int
    devices: _containers.RepeatedCompositeFieldContainer[DeviceSession]
    conversations: _containers.RepeatedScalarFieldContainer[str]
    next: str
    def __init__(self, shard: _Optional[int] = ..., devices: _Optional[_Iterable[_Union[DeviceSession, _Mapping]]] = ..., conversations: _Optional[_Iterable[str]] = ..., next: _Optional[str] = ...) -> None: ...

class DeviceSession(_message.Message):
    __slots__ = ("device", "gateway", "connected_ms", "delivered")
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    GATEWAY_FIELD_NUMBER: _ClassVar[int]
    CONNECTED_MS_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    device: Device
    gateway: str
    connected_ms: int
    delivered: int
    def __init__(self, device: _Optional[_Union[Device, _Mapping]] = ..., gateway: _Optional[str] = ..., connected_ms: _Optional[int] = ..., delivered: _Optional[int] = ...) -> None: ...

class ListConnectedRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListConnectedResponse(_message.Message):
    __slots__ = ("users", "more")
    USERS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    users: _containers.RepeatedScalarFieldContainer[str]
    more: bool
    def __init__(self, users: _Optional[_Iterable[str]] = ..., more: bool = ...) -> None: ...

class HoldRequest(_message.Message):
    __slots__ = ("conversation", "release")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    release: bool
    def __init__(self, conversation: _Optional[str] = ..., release: bool = ...) -> None: ...

class HoldResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class RetentionRequest(_message.Message):
    __slots__ = ("retention_ms",)
    RETENTION_MS_FIELD_NUMBER: _ClassVar[int]
    retention_ms: int
    def __init__(self, retention_ms: _Optional[int] = ...) -> None: ...

class RetentionResponse(_message.Message):
    __slots__ = ("retention_ms",)
    RETENTION_MS_FIELD_NUMBER: _ClassVar[int]
    retention_ms: int
    def __init__(self, retention_ms: _Optional[int] = ...) -> None: ...

class EraseUserRequest(_message.Message):
    __slots__ = ("user", "after")
    USER_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    user: str
    after: bytes
    def __init__(self, user: _Optional[str] = ..., after: _Optional[bytes] = ...) -> None: ...

class EraseUserResponse(_message.Message):
    __slots__ = ("next", "conversations", "messages", "events", "rows", "held", "direct")
    NEXT_FIELD_NUMBER: _ClassVar[int]
    CONVERSATIONS_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    ROWS_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    DIRECT_FIELD_NUMBER: _ClassVar[int]
    next: bytes
    conversations: int
    messages: int
    events: int
    rows: int
    held: _containers.RepeatedScalarFieldContainer[str]
    direct: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, next: _Optional[bytes] = ..., conversations: _Optional[int] = ..., messages: _Optional[int] = ..., events: _Optional[int] = ..., rows: _Optional[int] = ..., held: _Optional[_Iterable[str]] = ..., direct: _Optional[_Iterable[str]] = ...) -> None: ...

class ReadShardRequest(_message.Message):
    __slots__ = ("shard", "users", "since", "whole", "with_ledgers", "end_slot")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    USERS_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    WHOLE_FIELD_NUMBER: _ClassVar[int]
    WITH_LEDGERS_FIELD_NUMBER: _ClassVar[int]
    END_SLOT_FIELD_NUMBER: _ClassVar[int]
    shard: int
    users: bool
    since: bytes
    whole: _containers.RepeatedScalarFieldContainer[bytes]
    with_ledgers: bool
    end_slot: int
    def __init__(self, shard: _Optional[int] = ..., users: bool = ..., since: _Optional[bytes] = ..., whole: _Optional[_Iterable[bytes]] = ..., with_ledgers: bool = ..., end_slot: _Optional[int] = ...) -> None: ...

class ReadShardResponse(_message.Message):
    __slots__ = ("rows", "position", "incremental", "changed")
    ROWS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    INCREMENTAL_FIELD_NUMBER: _ClassVar[int]
    CHANGED_FIELD_NUMBER: _ClassVar[int]
    rows: bytes
    position: bytes
    incremental: bool
    changed: _containers.RepeatedCompositeFieldContainer[KeyRange]
    def __init__(self, rows: _Optional[bytes] = ..., position: _Optional[bytes] = ..., incremental: bool = ..., changed: _Optional[_Iterable[_Union[KeyRange, _Mapping]]] = ...) -> None: ...

class KeyRange(_message.Message):
    __slots__ = ("end",)
    FROM_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    end: bytes
    def __init__(self, end: _Optional[bytes] = ..., **kwargs) -> None: ...

class RestoreRequest(_message.Message):
    __slots__ = ("parts",)
    PARTS_FIELD_NUMBER: _ClassVar[int]
    parts: _containers.RepeatedCompositeFieldContainer[RestorePart]
    def __init__(self, parts: _Optional[_Iterable[_Union[RestorePart, _Mapping]]] = ...) -> None: ...

class RestorePart(_message.Message):
    __slots__ = ("app", "conversation", "user", "first_seq", "records", "rows", "leap", "source")
    APP_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    FIRST_SEQ_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    ROWS_FIELD_NUMBER: _ClassVar[int]
    LEAP_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    app: str
    conversation: str
    user: str
    first_seq: int
    records: _containers.RepeatedScalarFieldContainer[bytes]
    rows: _containers.RepeatedCompositeFieldContainer[BackupRow]
    leap: bool
    source: int
    def __init__(self, app: _Optional[str] = ..., conversation: _Optional[str] = ..., user: _Optional[str] = ..., first_seq: _Optional[int] = ..., records: _Optional[_Iterable[bytes]] = ..., rows: _Optional[_Iterable[_Union[BackupRow, _Mapping]]] = ..., leap: bool = ..., source: _Optional[int] = ...) -> None: ...

class BackupRow(_message.Message):
    __slots__ = ("kind", "sub", "message")
    KIND_FIELD_NUMBER: _ClassVar[int]
    SUB_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    kind: int
    sub: bytes
    message: bytes
    def __init__(self, kind: _Optional[int] = ..., sub: _Optional[bytes] = ..., message: _Optional[bytes] = ...) -> None: ...

class RestoreResponse(_message.Message):
    __slots__ = ("taken",)
    TAKEN_FIELD_NUMBER: _ClassVar[int]
    taken: _containers.RepeatedScalarFieldContainer[bool]
    def __init__(self, taken: _Optional[_Iterable[bool]] = ...) -> None: ...

class NoteBackupRequest(_message.Message):
    __slots__ = ("begun_ms", "lineage")
    BEGUN_MS_FIELD_NUMBER: _ClassVar[int]
    LINEAGE_FIELD_NUMBER: _ClassVar[int]
    begun_ms: int
    lineage: BackupLineage
    def __init__(self, begun_ms: _Optional[int] = ..., lineage: _Optional[_Union[BackupLineage, _Mapping]] = ...) -> None: ...

class NoteBackupResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class BackupLineage(_message.Message):
    __slots__ = ("id", "series", "inherited_ms")
    ID_FIELD_NUMBER: _ClassVar[int]
    SERIES_FIELD_NUMBER: _ClassVar[int]
    INHERITED_MS_FIELD_NUMBER: _ClassVar[int]
    id: int
    series: int
    inherited_ms: int
    def __init__(self, id: _Optional[int] = ..., series: _Optional[int] = ..., inherited_ms: _Optional[int] = ...) -> None: ...

class GetBackupStateRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetBackupStateResponse(_message.Message):
    __slots__ = ("apps", "lineage", "restoring", "safeguards")
    APPS_FIELD_NUMBER: _ClassVar[int]
    LINEAGE_FIELD_NUMBER: _ClassVar[int]
    RESTORING_FIELD_NUMBER: _ClassVar[int]
    SAFEGUARDS_FIELD_NUMBER: _ClassVar[int]
    apps: _containers.RepeatedCompositeFieldContainer[AppSettings]
    lineage: BackupLineage
    restoring: int
    safeguards: Safeguards
    def __init__(self, apps: _Optional[_Iterable[_Union[AppSettings, _Mapping]]] = ..., lineage: _Optional[_Union[BackupLineage, _Mapping]] = ..., restoring: _Optional[int] = ..., safeguards: _Optional[_Union[Safeguards, _Mapping]] = ...) -> None: ...

class AppSettings(_message.Message):
    __slots__ = ("app", "keys", "retention_ms", "revocations", "config", "suspensions", "integrations")
    APP_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    RETENTION_MS_FIELD_NUMBER: _ClassVar[int]
    REVOCATIONS_FIELD_NUMBER: _ClassVar[int]
    CONFIG_FIELD_NUMBER: _ClassVar[int]
    SUSPENSIONS_FIELD_NUMBER: _ClassVar[int]
    INTEGRATIONS_FIELD_NUMBER: _ClassVar[int]
    app: str
    keys: _containers.RepeatedCompositeFieldContainer[SigningKey]
    retention_ms: int
    revocations: _containers.RepeatedCompositeFieldContainer[Revocation]
    config: AppConfig
    suspensions: _containers.RepeatedCompositeFieldContainer[Suspension]
    integrations: bytes
    def __init__(self, app: _Optional[str] = ..., keys: _Optional[_Iterable[_Union[SigningKey, _Mapping]]] = ..., retention_ms: _Optional[int] = ..., revocations: _Optional[_Iterable[_Union[Revocation, _Mapping]]] = ..., config: _Optional[_Union[AppConfig, _Mapping]] = ..., suspensions: _Optional[_Iterable[_Union[Suspension, _Mapping]]] = ..., integrations: _Optional[bytes] = ...) -> None: ...

class Revocation(_message.Message):
    __slots__ = ("token", "user", "device", "issued_ms", "until_ms")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    ISSUED_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    token: bytes
    user: str
    device: str
    issued_ms: int
    until_ms: int
    def __init__(self, token: _Optional[bytes] = ..., user: _Optional[str] = ..., device: _Optional[str] = ..., issued_ms: _Optional[int] = ..., until_ms: _Optional[int] = ...) -> None: ...

class SetRestoreStateRequest(_message.Message):
    __slots__ = ("source", "lineage", "skip_seqs")
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    LINEAGE_FIELD_NUMBER: _ClassVar[int]
    SKIP_SEQS_FIELD_NUMBER: _ClassVar[int]
    source: int
    lineage: BackupLineage
    skip_seqs: bool
    def __init__(self, source: _Optional[int] = ..., lineage: _Optional[_Union[BackupLineage, _Mapping]] = ..., skip_seqs: bool = ...) -> None: ...

class SetRestoreStateResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class RestoreSettingsRequest(_message.Message):
    __slots__ = ("settings",)
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    settings: AppSettings
    def __init__(self, settings: _Optional[_Union[AppSettings, _Mapping]] = ...) -> None: ...

class RestoreSettingsResponse(_message.Message):
    __slots__ = ("in_use", "skipped")
    IN_USE_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    in_use: bool
    skipped: bool
    def __init__(self, in_use: bool = ..., skipped: bool = ...) -> None: ...

class RebalanceRequest(_message.Message):
    __slots__ = ("dry_run",)
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    dry_run: bool
    def __init__(self, dry_run: bool = ...) -> None: ...

class RebalanceResponse(_message.Message):
    __slots__ = ("moves", "under_way", "leaders")
    MOVES_FIELD_NUMBER: _ClassVar[int]
    UNDER_WAY_FIELD_NUMBER: _ClassVar[int]
    LEADERS_FIELD_NUMBER: _ClassVar[int]
    moves: _containers.RepeatedCompositeFieldContainer[Move]
    under_way: _containers.RepeatedScalarFieldContainer[int]
    leaders: int
    def __init__(self, moves: _Optional[_Iterable[_Union[Move, _Mapping]]] = ..., under_way: _Optional[_Iterable[int]] = ..., leaders: _Optional[int] = ...) -> None: ...

class Move(_message.Message):
    __slots__ = ("shard", "to", "reason")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    shard: int
    to: str
    reason: str
    def __init__(self, shard: _Optional[int] = ..., to: _Optional[str] = ..., reason: _Optional[str] = ..., **kwargs) -> None: ...

class MoveReplicaRequest(_message.Message):
    __slots__ = ("shard", "to")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    shard: int
    to: str
    def __init__(self, shard: _Optional[int] = ..., to: _Optional[str] = ..., **kwargs) -> None: ...

class MoveReplicaResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SplitShardRequest(_message.Message):
    __slots__ = ("shard", "end_slot", "dry_run")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    END_SLOT_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    shard: int
    end_slot: int
    dry_run: bool
    def __init__(self, shard: _Optional[int] = ..., end_slot: _Optional[int] = ..., dry_run: bool = ...) -> None: ...

class SplitShardResponse(_message.Message):
    __slots__ = ("parent", "child", "brokers")
    PARENT_FIELD_NUMBER: _ClassVar[int]
    CHILD_FIELD_NUMBER: _ClassVar[int]
    BROKERS_FIELD_NUMBER: _ClassVar[int]
    parent: ShardHalf
    child: ShardHalf
    brokers: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, parent: _Optional[_Union[ShardHalf, _Mapping]] = ..., child: _Optional[_Union[ShardHalf, _Mapping]] = ..., brokers: _Optional[_Iterable[str]] = ...) -> None: ...

class ShardHalf(_message.Message):
    __slots__ = ("shard", "first_slot", "end_slot", "bytes")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    FIRST_SLOT_FIELD_NUMBER: _ClassVar[int]
    END_SLOT_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    shard: int
    first_slot: int
    end_slot: int
    bytes: int
    def __init__(self, shard: _Optional[int] = ..., first_slot: _Optional[int] = ..., end_slot: _Optional[int] = ..., bytes: _Optional[int] = ...) -> None: ...

class AutoSplit(_message.Message):
    __slots__ = ("enabled", "max_bytes", "max_writes_per_s", "shards_per_broker", "delay_ms", "waits_for")
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    MAX_WRITES_PER_S_FIELD_NUMBER: _ClassVar[int]
    SHARDS_PER_BROKER_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    WAITS_FOR_FIELD_NUMBER: _ClassVar[int]
    enabled: bool
    max_bytes: int
    max_writes_per_s: int
    shards_per_broker: int
    delay_ms: int
    waits_for: str
    def __init__(self, enabled: bool = ..., max_bytes: _Optional[int] = ..., max_writes_per_s: _Optional[int] = ..., shards_per_broker: _Optional[int] = ..., delay_ms: _Optional[int] = ..., waits_for: _Optional[str] = ...) -> None: ...

class GetAutoSplitRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SetAutoSplitRequest(_message.Message):
    __slots__ = ("enabled", "max_bytes", "max_writes_per_s", "shards_per_broker", "delay_ms")
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    MAX_WRITES_PER_S_FIELD_NUMBER: _ClassVar[int]
    SHARDS_PER_BROKER_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    enabled: bool
    max_bytes: int
    max_writes_per_s: int
    shards_per_broker: int
    delay_ms: int
    def __init__(self, enabled: bool = ..., max_bytes: _Optional[int] = ..., max_writes_per_s: _Optional[int] = ..., shards_per_broker: _Optional[int] = ..., delay_ms: _Optional[int] = ...) -> None: ...

class ChangeBrokerRequest(_message.Message):
    __slots__ = ("broker", "action")
    BROKER_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    broker: str
    action: BrokerAction
    def __init__(self, broker: _Optional[str] = ..., action: _Optional[_Union[BrokerAction, str]] = ...) -> None: ...

class ChangeBrokerResponse(_message.Message):
    __slots__ = ("state", "replicas")
    STATE_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    state: str
    replicas: int
    def __init__(self, state: _Optional[str] = ..., replicas: _Optional[int] = ...) -> None: ...

class RescueRequest(_message.Message):
    __slots__ = ("confirm_lost", "confirm_empty_shards")
    CONFIRM_LOST_FIELD_NUMBER: _ClassVar[int]
    CONFIRM_EMPTY_SHARDS_FIELD_NUMBER: _ClassVar[int]
    confirm_lost: _containers.RepeatedScalarFieldContainer[str]
    confirm_empty_shards: bool
    def __init__(self, confirm_lost: _Optional[_Iterable[str]] = ..., confirm_empty_shards: bool = ...) -> None: ...

class RescueResponse(_message.Message):
    __slots__ = ("lost", "shards", "done", "ends_upgrade")
    LOST_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    DONE_FIELD_NUMBER: _ClassVar[int]
    ENDS_UPGRADE_FIELD_NUMBER: _ClassVar[int]
    lost: _containers.RepeatedScalarFieldContainer[str]
    shards: _containers.RepeatedCompositeFieldContainer[RescuedShard]
    done: bool
    ends_upgrade: bool
    def __init__(self, lost: _Optional[_Iterable[str]] = ..., shards: _Optional[_Iterable[_Union[RescuedShard, _Mapping]]] = ..., done: bool = ..., ends_upgrade: bool = ...) -> None: ...

class RescuedShard(_message.Message):
    __slots__ = ("shard", "survivor", "last_index", "complete_until_ms", "seq_floor")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    SURVIVOR_FIELD_NUMBER: _ClassVar[int]
    LAST_INDEX_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    SEQ_FLOOR_FIELD_NUMBER: _ClassVar[int]
    shard: int
    survivor: str
    last_index: int
    complete_until_ms: int
    seq_floor: int
    def __init__(self, shard: _Optional[int] = ..., survivor: _Optional[str] = ..., last_index: _Optional[int] = ..., complete_until_ms: _Optional[int] = ..., seq_floor: _Optional[int] = ...) -> None: ...

class RotateGossipKeyRequest(_message.Message):
    __slots__ = ("client_id",)
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    client_id: str
    def __init__(self, client_id: _Optional[str] = ...) -> None: ...

class RotateGossipKeyResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class UpgradeRequest(_message.Message):
    __slots__ = ("action",)
    ACTION_FIELD_NUMBER: _ClassVar[int]
    action: UpgradeAction
    def __init__(self, action: _Optional[_Union[UpgradeAction, str]] = ...) -> None: ...

class UpgradeResponse(_message.Message):
    __slots__ = ("active_level", "newest_level", "held", "waits_for", "nodes")
    ACTIVE_LEVEL_FIELD_NUMBER: _ClassVar[int]
    NEWEST_LEVEL_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    WAITS_FOR_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    active_level: int
    newest_level: int
    held: bool
    waits_for: str
    nodes: _containers.RepeatedCompositeFieldContainer[UpgradeNode]
    def __init__(self, active_level: _Optional[int] = ..., newest_level: _Optional[int] = ..., held: bool = ..., waits_for: _Optional[str] = ..., nodes: _Optional[_Iterable[_Union[UpgradeNode, _Mapping]]] = ...) -> None: ...

class UpgradeNode(_message.Message):
    __slots__ = ("name", "state", "level", "protocol", "held")
    NAME_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    name: str
    state: str
    level: int
    protocol: int
    held: bool
    def __init__(self, name: _Optional[str] = ..., state: _Optional[str] = ..., level: _Optional[int] = ..., protocol: _Optional[int] = ..., held: bool = ...) -> None: ...

class ListAppsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListAppsResponse(_message.Message):
    __slots__ = ("apps",)
    APPS_FIELD_NUMBER: _ClassVar[int]
    apps: _containers.RepeatedCompositeFieldContainer[App]
    def __init__(self, apps: _Optional[_Iterable[_Union[App, _Mapping]]] = ...) -> None: ...

class PutAppRequest(_message.Message):
    __slots__ = ("app",)
    APP_FIELD_NUMBER: _ClassVar[int]
    app: App
    def __init__(self, app: _Optional[_Union[App, _Mapping]] = ...) -> None: ...

class PutAppResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class RemoveAppRequest(_message.Message):
    __slots__ = ("app", "after")
    APP_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    app: str
    after: bytes
    def __init__(self, app: _Optional[str] = ..., after: _Optional[bytes] = ...) -> None: ...

class RemoveAppResponse(_message.Message):
    __slots__ = ("next", "removed", "conversations", "users")
    NEXT_FIELD_NUMBER: _ClassVar[int]
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    CONVERSATIONS_FIELD_NUMBER: _ClassVar[int]
    USERS_FIELD_NUMBER: _ClassVar[int]
    next: bytes
    removed: bool
    conversations: int
    users: int
    def __init__(self, next: _Optional[bytes] = ..., removed: bool = ..., conversations: _Optional[int] = ..., users: _Optional[int] = ...) -> None: ...

class RevokeRequest(_message.Message):
    __slots__ = ("user", "device", "token", "issued_upto_ms")
    USER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    ISSUED_UPTO_MS_FIELD_NUMBER: _ClassVar[int]
    user: str
    device: str
    token: str
    issued_upto_ms: int
    def __init__(self, user: _Optional[str] = ..., device: _Optional[str] = ..., token: _Optional[str] = ..., issued_upto_ms: _Optional[int] = ...) -> None: ...

class RevokeResponse(_message.Message):
    __slots__ = ("until_ms",)
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    until_ms: int
    def __init__(self, until_ms: _Optional[int] = ...) -> None: ...

class App(_message.Message):
    __slots__ = ("app", "keys")
    APP_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    app: str
    keys: _containers.RepeatedCompositeFieldContainer[SigningKey]
    def __init__(self, app: _Optional[str] = ..., keys: _Optional[_Iterable[_Union[SigningKey, _Mapping]]] = ...) -> None: ...

class SigningKey(_message.Message):
    __slots__ = ("kid", "algorithm", "public_key_pem", "development")
    KID_FIELD_NUMBER: _ClassVar[int]
    ALGORITHM_FIELD_NUMBER: _ClassVar[int]
    PUBLIC_KEY_PEM_FIELD_NUMBER: _ClassVar[int]
    DEVELOPMENT_FIELD_NUMBER: _ClassVar[int]
    kid: str
    algorithm: str
    public_key_pem: str
    development: bool
    def __init__(self, kid: _Optional[str] = ..., algorithm: _Optional[str] = ..., public_key_pem: _Optional[str] = ..., development: bool = ...) -> None: ...

class StatusRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class NodeStatus(_message.Message):
    __slots__ = ("name", "role", "state", "leaders", "lag", "api", "zone", "version", "connections", "draining", "disk", "ahead_ms", "consumers")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    LEADERS_FIELD_NUMBER: _ClassVar[int]
    LAG_FIELD_NUMBER: _ClassVar[int]
    API_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    CONNECTIONS_FIELD_NUMBER: _ClassVar[int]
    DRAINING_FIELD_NUMBER: _ClassVar[int]
    DISK_FIELD_NUMBER: _ClassVar[int]
    AHEAD_MS_FIELD_NUMBER: _ClassVar[int]
    CONSUMERS_FIELD_NUMBER: _ClassVar[int]
    name: str
    role: str
    state: str
    leaders: int
    lag: int
    api: str
    zone: str
    version: str
    connections: int
    draining: bool
    disk: DiskStatus
    ahead_ms: int
    consumers: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., role: _Optional[str] = ..., state: _Optional[str] = ..., leaders: _Optional[int] = ..., lag: _Optional[int] = ..., api: _Optional[str] = ..., zone: _Optional[str] = ..., version: _Optional[str] = ..., connections: _Optional[int] = ..., draining: bool = ..., disk: _Optional[_Union[DiskStatus, _Mapping]] = ..., ahead_ms: _Optional[int] = ..., consumers: _Optional[_Iterable[str]] = ...) -> None: ...

class DiskStatus(_message.Message):
    __slots__ = ("size_bytes", "free_bytes", "spare_bytes")
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    FREE_BYTES_FIELD_NUMBER: _ClassVar[int]
    SPARE_BYTES_FIELD_NUMBER: _ClassVar[int]
    size_bytes: int
    free_bytes: int
    spare_bytes: int
    def __init__(self, size_bytes: _Optional[int] = ..., free_bytes: _Optional[int] = ..., spare_bytes: _Optional[int] = ...) -> None: ...

class ShardStatus(_message.Message):
    __slots__ = ("shard", "leader", "term", "last_log_index", "applied_index", "quorum", "voters", "learners", "durable_checkpoint", "bytes", "initialized", "settled", "under_replicated", "voter_ids", "learner_ids", "first_slot", "end_slot", "replicas", "parent", "splitting_into")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    LAST_LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    QUORUM_FIELD_NUMBER: _ClassVar[int]
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    LEARNERS_FIELD_NUMBER: _ClassVar[int]
    DURABLE_CHECKPOINT_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    INITIALIZED_FIELD_NUMBER: _ClassVar[int]
    SETTLED_FIELD_NUMBER: _ClassVar[int]
    UNDER_REPLICATED_FIELD_NUMBER: _ClassVar[int]
    VOTER_IDS_FIELD_NUMBER: _ClassVar[int]
    LEARNER_IDS_FIELD_NUMBER: _ClassVar[int]
    FIRST_SLOT_FIELD_NUMBER: _ClassVar[int]
    END_SLOT_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    PARENT_FIELD_NUMBER: _ClassVar[int]
    SPLITTING_INTO_FIELD_NUMBER: _ClassVar[int]
    shard: int
    leader: str
    term: int
    last_log_index: int
    applied_index: int
    quorum: bool
    voters: _containers.RepeatedScalarFieldContainer[str]
    learners: _containers.RepeatedScalarFieldContainer[str]
    durable_checkpoint: int
    bytes: int
    initialized: bool
    settled: bool
    under_replicated: bool
    voter_ids: _containers.RepeatedScalarFieldContainer[int]
    learner_ids: _containers.RepeatedScalarFieldContainer[int]
    first_slot: int
    end_slot: int
    replicas: _containers.RepeatedCompositeFieldContainer[ReplicaStatus]
    parent: int
    splitting_into: int
    def __init__(self, shard: _Optional[int] = ..., leader: _Optional[str] = ..., term: _Optional[int] = ..., last_log_index: _Optional[int] = ..., applied_index: _Optional[int] = ..., quorum: bool = ..., voters: _Optional[_Iterable[str]] = ..., learners: _Optional[_Iterable[str]] = ..., durable_checkpoint: _Optional[int] = ..., bytes: _Optional[int] = ..., initialized: bool = ..., settled: bool = ..., under_replicated: bool = ..., voter_ids: _Optional[_Iterable[int]] = ..., learner_ids: _Optional[_Iterable[int]] = ..., first_slot: _Optional[int] = ..., end_slot: _Optional[int] = ..., replicas: _Optional[_Iterable[_Union[ReplicaStatus, _Mapping]]] = ..., parent: _Optional[int] = ..., splitting_into: _Optional[int] = ...) -> None: ...

class ReplicaStatus(_message.Message):
    __slots__ = ("broker", "applied_index", "bytes")
    BROKER_FIELD_NUMBER: _ClassVar[int]
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    broker: str
    applied_index: int
    bytes: int
    def __init__(self, broker: _Optional[str] = ..., applied_index: _Optional[int] = ..., bytes: _Optional[int] = ...) -> None: ...

class StatusResponse(_message.Message):
    __slots__ = ("cluster_id", "placement_version", "nodes", "shards", "backup_ms", "restoring", "time_ms")
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    PLACEMENT_VERSION_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    BACKUP_MS_FIELD_NUMBER: _ClassVar[int]
    RESTORING_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    placement_version: int
    nodes: _containers.RepeatedCompositeFieldContainer[NodeStatus]
    shards: _containers.RepeatedCompositeFieldContainer[ShardStatus]
    backup_ms: int
    restoring: bool
    time_ms: int
    def __init__(self, cluster_id: _Optional[str] = ..., placement_version: _Optional[int] = ..., nodes: _Optional[_Iterable[_Union[NodeStatus, _Mapping]]] = ..., shards: _Optional[_Iterable[_Union[ShardStatus, _Mapping]]] = ..., backup_ms: _Optional[int] = ..., restoring: bool = ..., time_ms: _Optional[int] = ...) -> None: ...

class ShardsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ShardsResponse(_message.Message):
    __slots__ = ("shards", "time_ms", "disk")
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    DISK_FIELD_NUMBER: _ClassVar[int]
    shards: _containers.RepeatedCompositeFieldContainer[ShardStatus]
    time_ms: int
    disk: DiskStatus
    def __init__(self, shards: _Optional[_Iterable[_Union[ShardStatus, _Mapping]]] = ..., time_ms: _Optional[int] = ..., disk: _Optional[_Union[DiskStatus, _Mapping]] = ...) -> None: ...

class TransferLeaderRequest(_message.Message):
    __slots__ = ("shard", "broker")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    BROKER_FIELD_NUMBER: _ClassVar[int]
    shard: int
    broker: str
    def __init__(self, shard: _Optional[int] = ..., broker: _Optional[str] = ...) -> None: ...

class TransferLeaderResponse(_message.Message):
    __slots__ = ("leader",)
    LEADER_FIELD_NUMBER: _ClassVar[int]
    leader: str
    def __init__(self, leader: _Optional[str] = ...) -> None: ...

class VerifyLocalRequest(_message.Message):
    __slots__ = ("at", "wait_ms")
    AT_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    at: _containers.RepeatedCompositeFieldContainer[ShardPosition]
    wait_ms: int
    def __init__(self, at: _Optional[_Iterable[_Union[ShardPosition, _Mapping]]] = ..., wait_ms: _Optional[int] = ...) -> None: ...

class ScrubRequest(_message.Message):
    __slots__ = ("force", "min_age_ms", "local", "at")
    FORCE_FIELD_NUMBER: _ClassVar[int]
    MIN_AGE_MS_FIELD_NUMBER: _ClassVar[int]
    LOCAL_FIELD_NUMBER: _ClassVar[int]
    AT_FIELD_NUMBER: _ClassVar[int]
    force: bool
    min_age_ms: int
    local: bool
    at: _containers.RepeatedCompositeFieldContainer[ShardPosition]
    def __init__(self, force: bool = ..., min_age_ms: _Optional[int] = ..., local: bool = ..., at: _Optional[_Iterable[_Union[ShardPosition, _Mapping]]] = ...) -> None: ...

class ScrubResponse(_message.Message):
    __slots__ = ("brokers",)
    BROKERS_FIELD_NUMBER: _ClassVar[int]
    brokers: _containers.RepeatedCompositeFieldContainer[ScrubBacklog]
    def __init__(self, brokers: _Optional[_Iterable[_Union[ScrubBacklog, _Mapping]]] = ...) -> None: ...

class ScrubBacklog(_message.Message):
    __slots__ = ("name", "state", "age_ms", "within_ms")
    NAME_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    WITHIN_MS_FIELD_NUMBER: _ClassVar[int]
    name: str
    state: str
    age_ms: int
    within_ms: int
    def __init__(self, name: _Optional[str] = ..., state: _Optional[str] = ..., age_ms: _Optional[int] = ..., within_ms: _Optional[int] = ...) -> None: ...

class ShardPosition(_message.Message):
    __slots__ = ("shard", "applied_index")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    shard: int
    applied_index: int
    def __init__(self, shard: _Optional[int] = ..., applied_index: _Optional[int] = ...) -> None: ...

class ReplicaReport(_message.Message):
    __slots__ = ("shard", "applied_index", "chain_hash", "events", "rows", "state_hash")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    APPLIED_INDEX_FIELD_NUMBER: _ClassVar[int]
    CHAIN_HASH_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    ROWS_FIELD_NUMBER: _ClassVar[int]
    STATE_HASH_FIELD_NUMBER: _ClassVar[int]
    shard: int
    applied_index: int
    chain_hash: int
    events: int
    rows: int
    state_hash: int
    def __init__(self, shard: _Optional[int] = ..., applied_index: _Optional[int] = ..., chain_hash: _Optional[int] = ..., events: _Optional[int] = ..., rows: _Optional[int] = ..., state_hash: _Optional[int] = ...) -> None: ...

class Problem(_message.Message):
    __slots__ = ("kind", "node", "shard", "what")
    KIND_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    SHARD_FIELD_NUMBER: _ClassVar[int]
    WHAT_FIELD_NUMBER: _ClassVar[int]
    kind: str
    node: str
    shard: int
    what: str
    def __init__(self, kind: _Optional[str] = ..., node: _Optional[str] = ..., shard: _Optional[int] = ..., what: _Optional[str] = ...) -> None: ...

class VerifyLocalResponse(_message.Message):
    __slots__ = ("node", "replicas", "problems", "broker")
    NODE_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    BROKER_FIELD_NUMBER: _ClassVar[int]
    node: str
    replicas: _containers.RepeatedCompositeFieldContainer[ReplicaReport]
    problems: _containers.RepeatedCompositeFieldContainer[Problem]
    broker: int
    def __init__(self, node: _Optional[str] = ..., replicas: _Optional[_Iterable[_Union[ReplicaReport, _Mapping]]] = ..., problems: _Optional[_Iterable[_Union[Problem, _Mapping]]] = ..., broker: _Optional[int] = ...) -> None: ...

class GetAppConfigRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SetAppConfigRequest(_message.Message):
    __slots__ = ("config",)
    CONFIG_FIELD_NUMBER: _ClassVar[int]
    config: AppConfig
    def __init__(self, config: _Optional[_Union[AppConfig, _Mapping]] = ...) -> None: ...

class AppConfig(_message.Message):
    __slots__ = ("policy", "tokens", "limits", "encryption")
    POLICY_FIELD_NUMBER: _ClassVar[int]
    TOKENS_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    ENCRYPTION_FIELD_NUMBER: _ClassVar[int]
    policy: Policy
    tokens: TokenRules
    limits: AppLimits
    encryption: EncryptionPolicy
    def __init__(self, policy: _Optional[_Union[Policy, _Mapping]] = ..., tokens: _Optional[_Union[TokenRules, _Mapping]] = ..., limits: _Optional[_Union[AppLimits, _Mapping]] = ..., encryption: _Optional[_Union[EncryptionPolicy, _Mapping]] = ...) -> None: ...

class EncryptionPolicy(_message.Message):
    __slots__ = ("mode",)
    MODE_FIELD_NUMBER: _ClassVar[int]
    mode: _event_pb2.EncryptionMode
    def __init__(self, mode: _Optional[_Union[_event_pb2.EncryptionMode, str]] = ...) -> None: ...

class Policy(_message.Message):
    __slots__ = ("backend_creates_groups", "backend_creates_channels", "backend_creates_direct", "backend_chooses_ids", "add_users", "direct_messages", "backend_written_fields", "backend_only_fields", "list_subscribers", "mention_everybody", "devices_per_kind", "directory", "user_rates", "people_rates", "max_file_bytes", "file_types", "guests", "device_password_days")
    class DevicesPerKindEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    BACKEND_CREATES_GROUPS_FIELD_NUMBER: _ClassVar[int]
    BACKEND_CREATES_CHANNELS_FIELD_NUMBER: _ClassVar[int]
    BACKEND_CREATES_DIRECT_FIELD_NUMBER: _ClassVar[int]
    BACKEND_CHOOSES_IDS_FIELD_NUMBER: _ClassVar[int]
    ADD_USERS_FIELD_NUMBER: _ClassVar[int]
    DIRECT_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    BACKEND_WRITTEN_FIELDS_FIELD_NUMBER: _ClassVar[int]
    BACKEND_ONLY_FIELDS_FIELD_NUMBER: _ClassVar[int]
    LIST_SUBSCRIBERS_FIELD_NUMBER: _ClassVar[int]
    MENTION_EVERYBODY_FIELD_NUMBER: _ClassVar[int]
    DEVICES_PER_KIND_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    USER_RATES_FIELD_NUMBER: _ClassVar[int]
    PEOPLE_RATES_FIELD_NUMBER: _ClassVar[int]
    MAX_FILE_BYTES_FIELD_NUMBER: _ClassVar[int]
    FILE_TYPES_FIELD_NUMBER: _ClassVar[int]
    GUESTS_FIELD_NUMBER: _ClassVar[int]
    DEVICE_PASSWORD_DAYS_FIELD_NUMBER: _ClassVar[int]
    backend_creates_groups: bool
    backend_creates_channels: bool
    backend_creates_direct: bool
    backend_chooses_ids: bool
    add_users: Reach
    direct_messages: Reach
    backend_written_fields: _containers.RepeatedScalarFieldContainer[str]
    backend_only_fields: _containers.RepeatedScalarFieldContainer[str]
    list_subscribers: _event_pb2.Role
    mention_everybody: _event_pb2.Role
    devices_per_kind: _containers.ScalarMap[str, int]
    directory: Directory
    user_rates: Rates
    people_rates: bool
    max_file_bytes: int
    file_types: _containers.RepeatedScalarFieldContainer[str]
    guests: bool
    device_password_days: int
    def __init__(self, backend_creates_groups: bool = ..., backend_creates_channels: bool = ..., backend_creates_direct: bool = ..., backend_chooses_ids: bool = ..., add_users: _Optional[_Union[Reach, str]] = ..., direct_messages: _Optional[_Union[Reach, str]] = ..., backend_written_fields: _Optional[_Iterable[str]] = ..., backend_only_fields: _Optional[_Iterable[str]] = ..., list_subscribers: _Optional[_Union[_event_pb2.Role, str]] = ..., mention_everybody: _Optional[_Union[_event_pb2.Role, str]] = ..., devices_per_kind: _Optional[_Mapping[str, int]] = ..., directory: _Optional[_Union[Directory, str]] = ..., user_rates: _Optional[_Union[Rates, _Mapping]] = ..., people_rates: bool = ..., max_file_bytes: _Optional[int] = ..., file_types: _Optional[_Iterable[str]] = ..., guests: bool = ..., device_password_days: _Optional[int] = ...) -> None: ...

class TokenRules(_message.Message):
    __slots__ = ("issuer", "audiences", "user_claim", "device_claim", "device_kind_claim", "admin_claim", "guest_claim", "admins", "max_lifetime_s", "configured", "keys_by_url")
    ISSUER_FIELD_NUMBER: _ClassVar[int]
    AUDIENCES_FIELD_NUMBER: _ClassVar[int]
    USER_CLAIM_FIELD_NUMBER: _ClassVar[int]
    DEVICE_CLAIM_FIELD_NUMBER: _ClassVar[int]
    DEVICE_KIND_CLAIM_FIELD_NUMBER: _ClassVar[int]
    ADMIN_CLAIM_FIELD_NUMBER: _ClassVar[int]
    GUEST_CLAIM_FIELD_NUMBER: _ClassVar[int]
    ADMINS_FIELD_NUMBER: _ClassVar[int]
    MAX_LIFETIME_S_FIELD_NUMBER: _ClassVar[int]
    CONFIGURED_FIELD_NUMBER: _ClassVar[int]
    KEYS_BY_URL_FIELD_NUMBER: _ClassVar[int]
    issuer: str
    audiences: _containers.RepeatedScalarFieldContainer[str]
    user_claim: str
    device_claim: str
    device_kind_claim: str
    admin_claim: str
    guest_claim: str
    admins: bool
    max_lifetime_s: int
    configured: bool
    keys_by_url: bool
    def __init__(self, issuer: _Optional[str] = ..., audiences: _Optional[_Iterable[str]] = ..., user_claim: _Optional[str] = ..., device_claim: _Optional[str] = ..., device_kind_claim: _Optional[str] = ..., admin_claim: _Optional[str] = ..., guest_claim: _Optional[str] = ..., admins: bool = ..., max_lifetime_s: _Optional[int] = ..., configured: bool = ..., keys_by_url: bool = ...) -> None: ...

class AppLimits(_message.Message):
    __slots__ = ("storage_bytes", "preset", "user_rates", "app_rates", "bot_rates")
    STORAGE_BYTES_FIELD_NUMBER: _ClassVar[int]
    PRESET_FIELD_NUMBER: _ClassVar[int]
    USER_RATES_FIELD_NUMBER: _ClassVar[int]
    APP_RATES_FIELD_NUMBER: _ClassVar[int]
    BOT_RATES_FIELD_NUMBER: _ClassVar[int]
    storage_bytes: int
    preset: RatePreset
    user_rates: Rates
    app_rates: Rates
    bot_rates: Rates
    def __init__(self, storage_bytes: _Optional[int] = ..., preset: _Optional[_Union[RatePreset, str]] = ..., user_rates: _Optional[_Union[Rates, _Mapping]] = ..., app_rates: _Optional[_Union[Rates, _Mapping]] = ..., bot_rates: _Optional[_Union[Rates, _Mapping]] = ...) -> None: ...

class Safeguards(_message.Message):
    __slots__ = ("isolate_apps", "people_rates")
    ISOLATE_APPS_FIELD_NUMBER: _ClassVar[int]
    PEOPLE_RATES_FIELD_NUMBER: _ClassVar[int]
    isolate_apps: bool
    people_rates: bool
    def __init__(self, isolate_apps: bool = ..., people_rates: bool = ...) -> None: ...

class GetSafeguardsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SetSafeguardsRequest(_message.Message):
    __slots__ = ("isolate_apps", "people_rates")
    ISOLATE_APPS_FIELD_NUMBER: _ClassVar[int]
    PEOPLE_RATES_FIELD_NUMBER: _ClassVar[int]
    isolate_apps: bool
    people_rates: bool
    def __init__(self, isolate_apps: bool = ..., people_rates: bool = ...) -> None: ...

class SuspendUserRequest(_message.Message):
    __slots__ = ("user", "for_ms", "lift")
    USER_FIELD_NUMBER: _ClassVar[int]
    FOR_MS_FIELD_NUMBER: _ClassVar[int]
    LIFT_FIELD_NUMBER: _ClassVar[int]
    user: str
    for_ms: int
    lift: bool
    def __init__(self, user: _Optional[str] = ..., for_ms: _Optional[int] = ..., lift: bool = ...) -> None: ...

class SuspendUserResponse(_message.Message):
    __slots__ = ("suspension",)
    SUSPENSION_FIELD_NUMBER: _ClassVar[int]
    suspension: Suspension
    def __init__(self, suspension: _Optional[_Union[Suspension, _Mapping]] = ...) -> None: ...

class Suspension(_message.Message):
    __slots__ = ("user", "since_ms", "until_ms")
    USER_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    user: str
    since_ms: int
    until_ms: int
    def __init__(self, user: _Optional[str] = ..., since_ms: _Optional[int] = ..., until_ms: _Optional[int] = ...) -> None: ...

class ListSuspensionsRequest(_message.Message):
    __slots__ = ("user", "after", "limit")
    USER_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    user: str
    after: str
    limit: int
    def __init__(self, user: _Optional[str] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListSuspensionsResponse(_message.Message):
    __slots__ = ("suspensions", "next")
    SUSPENSIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    suspensions: _containers.RepeatedCompositeFieldContainer[Suspension]
    next: str
    def __init__(self, suspensions: _Optional[_Iterable[_Union[Suspension, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class ListUsersRequest(_message.Message):
    __slots__ = ("prefix", "after", "limit")
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    prefix: str
    after: str
    limit: int
    def __init__(self, prefix: _Optional[str] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListUsersResponse(_message.Message):
    __slots__ = ("users", "next")
    USERS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    users: _containers.RepeatedCompositeFieldContainer[ListedUser]
    next: str
    def __init__(self, users: _Optional[_Iterable[_Union[ListedUser, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class ListedUser(_message.Message):
    __slots__ = ("user", "profile", "suspension")
    USER_FIELD_NUMBER: _ClassVar[int]
    PROFILE_FIELD_NUMBER: _ClassVar[int]
    SUSPENSION_FIELD_NUMBER: _ClassVar[int]
    user: str
    profile: _client_pb2.Profile
    suspension: Suspension
    def __init__(self, user: _Optional[str] = ..., profile: _Optional[_Union[_client_pb2.Profile, _Mapping]] = ..., suspension: _Optional[_Union[Suspension, _Mapping]] = ...) -> None: ...

class GetHoldRequest(_message.Message):
    __slots__ = ("conversation",)
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    def __init__(self, conversation: _Optional[str] = ...) -> None: ...

class GetHoldResponse(_message.Message):
    __slots__ = ("held", "since_ms", "by")
    HELD_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    BY_FIELD_NUMBER: _ClassVar[int]
    held: bool
    since_ms: int
    by: str
    def __init__(self, held: bool = ..., since_ms: _Optional[int] = ..., by: _Optional[str] = ...) -> None: ...

class Rates(_message.Message):
    __slots__ = ("sends", "send_bytes", "signals", "calls", "creations", "additions", "sessions", "connections")
    SENDS_FIELD_NUMBER: _ClassVar[int]
    SEND_BYTES_FIELD_NUMBER: _ClassVar[int]
    SIGNALS_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    CREATIONS_FIELD_NUMBER: _ClassVar[int]
    ADDITIONS_FIELD_NUMBER: _ClassVar[int]
    SESSIONS_FIELD_NUMBER: _ClassVar[int]
    CONNECTIONS_FIELD_NUMBER: _ClassVar[int]
    sends: RateLimit
    send_bytes: RateLimit
    signals: RateLimit
    calls: RateLimit
    creations: RateLimit
    additions: RateLimit
    sessions: RateLimit
    connections: int
    def __init__(self, sends: _Optional[_Union[RateLimit, _Mapping]] = ..., send_bytes: _Optional[_Union[RateLimit, _Mapping]] = ..., signals: _Optional[_Union[RateLimit, _Mapping]] = ..., calls: _Optional[_Union[RateLimit, _Mapping]] = ..., creations: _Optional[_Union[RateLimit, _Mapping]] = ..., additions: _Optional[_Union[RateLimit, _Mapping]] = ..., sessions: _Optional[_Union[RateLimit, _Mapping]] = ..., connections: _Optional[int] = ...) -> None: ...

class RateLimit(_message.Message):
    __slots__ = ("per_minute", "burst")
    PER_MINUTE_FIELD_NUMBER: _ClassVar[int]
    BURST_FIELD_NUMBER: _ClassVar[int]
    per_minute: int
    burst: int
    def __init__(self, per_minute: _Optional[int] = ..., burst: _Optional[int] = ...) -> None: ...

class GetAppUsageRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class AppUsage(_message.Message):
    __slots__ = ("storage_bytes", "storage_quota_bytes", "storage_full", "unmeasured_shards")
    STORAGE_BYTES_FIELD_NUMBER: _ClassVar[int]
    STORAGE_QUOTA_BYTES_FIELD_NUMBER: _ClassVar[int]
    STORAGE_FULL_FIELD_NUMBER: _ClassVar[int]
    UNMEASURED_SHARDS_FIELD_NUMBER: _ClassVar[int]
    storage_bytes: int
    storage_quota_bytes: int
    storage_full: bool
    unmeasured_shards: int
    def __init__(self, storage_bytes: _Optional[int] = ..., storage_quota_bytes: _Optional[int] = ..., storage_full: bool = ..., unmeasured_shards: _Optional[int] = ...) -> None: ...

class RequestContactRequest(_message.Message):
    __slots__ = ("user", "owner", "accepted")
    USER_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    user: str
    owner: str
    accepted: bool
    def __init__(self, user: _Optional[str] = ..., owner: _Optional[str] = ..., accepted: bool = ...) -> None: ...

class AnswerContactRequest(_message.Message):
    __slots__ = ("user", "owner", "decline")
    USER_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    DECLINE_FIELD_NUMBER: _ClassVar[int]
    user: str
    owner: str
    decline: bool
    def __init__(self, user: _Optional[str] = ..., owner: _Optional[str] = ..., decline: bool = ...) -> None: ...

class RemoveContactRequest(_message.Message):
    __slots__ = ("user", "owner")
    USER_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    user: str
    owner: str
    def __init__(self, user: _Optional[str] = ..., owner: _Optional[str] = ...) -> None: ...

class ContactResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListContactsRequest(_message.Message):
    __slots__ = ("owner", "state", "after", "limit")
    OWNER_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    owner: str
    state: ContactState
    after: str
    limit: int
    def __init__(self, owner: _Optional[str] = ..., state: _Optional[_Union[ContactState, str]] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListContactsResponse(_message.Message):
    __slots__ = ("contacts", "next")
    CONTACTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    contacts: _containers.RepeatedCompositeFieldContainer[Contact]
    next: str
    def __init__(self, contacts: _Optional[_Iterable[_Union[Contact, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class Contact(_message.Message):
    __slots__ = ("user", "state", "since_ms")
    USER_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    user: str
    state: ContactState
    since_ms: int
    def __init__(self, user: _Optional[str] = ..., state: _Optional[_Union[ContactState, str]] = ..., since_ms: _Optional[int] = ...) -> None: ...

class ListInvitationsRequest(_message.Message):
    __slots__ = ("after", "limit")
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    after: str
    limit: int
    def __init__(self, after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListInvitationsResponse(_message.Message):
    __slots__ = ("invitations", "next")
    INVITATIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    invitations: _containers.RepeatedCompositeFieldContainer[ReceivedInvitation]
    next: str
    def __init__(self, invitations: _Optional[_Iterable[_Union[ReceivedInvitation, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class ReceivedInvitation(_message.Message):
    __slots__ = ("conversation", "title", "inviter", "invited_ms")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    TITLE_FIELD_NUMBER: _ClassVar[int]
    INVITER_FIELD_NUMBER: _ClassVar[int]
    INVITED_MS_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    title: str
    inviter: str
    invited_ms: int
    def __init__(self, conversation: _Optional[str] = ..., title: _Optional[str] = ..., inviter: _Optional[str] = ..., invited_ms: _Optional[int] = ...) -> None: ...

class AnswerInvitationRequest(_message.Message):
    __slots__ = ("conversation", "decline")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    DECLINE_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    decline: bool
    def __init__(self, conversation: _Optional[str] = ..., decline: bool = ...) -> None: ...

class AnswerInvitationResponse(_message.Message):
    __slots__ = ("seq",)
    SEQ_FIELD_NUMBER: _ClassVar[int]
    seq: int
    def __init__(self, seq: _Optional[int] = ...) -> None: ...

class WithdrawInvitationRequest(_message.Message):
    __slots__ = ("conversation", "user")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    user: str
    def __init__(self, conversation: _Optional[str] = ..., user: _Optional[str] = ...) -> None: ...

class WithdrawInvitationResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListInvitedRequest(_message.Message):
    __slots__ = ("conversation", "after", "limit")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    after: str
    limit: int
    def __init__(self, conversation: _Optional[str] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListInvitedResponse(_message.Message):
    __slots__ = ("users", "next")
    USERS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    users: _containers.RepeatedCompositeFieldContainer[InvitedUser]
    next: str
    def __init__(self, users: _Optional[_Iterable[_Union[InvitedUser, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class InvitedUser(_message.Message):
    __slots__ = ("user", "inviter", "role", "invited_ms", "lapsed")
    USER_FIELD_NUMBER: _ClassVar[int]
    INVITER_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    INVITED_MS_FIELD_NUMBER: _ClassVar[int]
    LAPSED_FIELD_NUMBER: _ClassVar[int]
    user: str
    inviter: str
    role: _event_pb2.Role
    invited_ms: int
    lapsed: bool
    def __init__(self, user: _Optional[str] = ..., inviter: _Optional[str] = ..., role: _Optional[_Union[_event_pb2.Role, str]] = ..., invited_ms: _Optional[int] = ..., lapsed: bool = ...) -> None: ...

class AnswerMessageRequestRequest(_message.Message):
    __slots__ = ("conversation", "decline")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    DECLINE_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    decline: bool
    def __init__(self, conversation: _Optional[str] = ..., decline: bool = ...) -> None: ...

class AnswerMessageRequestResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListPinsRequest(_message.Message):
    __slots__ = ("conversation",)
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    def __init__(self, conversation: _Optional[str] = ...) -> None: ...

class ListPinsResponse(_message.Message):
    __slots__ = ("pins",)
    PINS_FIELD_NUMBER: _ClassVar[int]
    pins: _containers.RepeatedCompositeFieldContainer[PinnedMessage]
    def __init__(self, pins: _Optional[_Iterable[_Union[PinnedMessage, _Mapping]]] = ...) -> None: ...

class PinnedMessage(_message.Message):
    __slots__ = ("seq", "hidden")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_FIELD_NUMBER: _ClassVar[int]
    seq: int
    hidden: bool
    def __init__(self, seq: _Optional[int] = ..., hidden: bool = ...) -> None: ...

class InboxRequest(_message.Message):
    __slots__ = ("requests", "after", "limit", "archived", "unread", "favourites", "spaces", "conversations")
    REQUESTS_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    ARCHIVED_FIELD_NUMBER: _ClassVar[int]
    UNREAD_FIELD_NUMBER: _ClassVar[int]
    FAVOURITES_FIELD_NUMBER: _ClassVar[int]
    SPACES_FIELD_NUMBER: _ClassVar[int]
    CONVERSATIONS_FIELD_NUMBER: _ClassVar[int]
    requests: bool
    after: str
    limit: int
    archived: bool
    unread: bool
    favourites: bool
    spaces: bool
    conversations: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, requests: bool = ..., after: _Optional[str] = ..., limit: _Optional[int] = ..., archived: bool = ..., unread: bool = ..., favourites: bool = ..., spaces: bool = ..., conversations: _Optional[_Iterable[str]] = ...) -> None: ...

class InboxResponse(_message.Message):
    __slots__ = ("entries", "next", "unread")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    UNREAD_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[InboxEntry]
    next: str
    unread: UnreadTotal
    def __init__(self, entries: _Optional[_Iterable[_Union[InboxEntry, _Mapping]]] = ..., next: _Optional[str] = ..., unread: _Optional[_Union[UnreadTotal, _Mapping]] = ...) -> None: ...

class InboxEntry(_message.Message):
    __slots__ = ("conversation", "last_message", "activity_ms", "vanishes_ms", "last_call")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    LAST_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    ACTIVITY_MS_FIELD_NUMBER: _ClassVar[int]
    VANISHES_MS_FIELD_NUMBER: _ClassVar[int]
    LAST_CALL_FIELD_NUMBER: _ClassVar[int]
    conversation: _event_pb2.Conversation
    last_message: _event_pb2.Event
    activity_ms: int
    vanishes_ms: int
    last_call: _event_pb2.Event
    def __init__(self, conversation: _Optional[_Union[_event_pb2.Conversation, _Mapping]] = ..., last_message: _Optional[_Union[_event_pb2.Event, _Mapping]] = ..., activity_ms: _Optional[int] = ..., vanishes_ms: _Optional[int] = ..., last_call: _Optional[_Union[_event_pb2.Event, _Mapping]] = ...) -> None: ...

class CountUnreadRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class UnreadTotal(_message.Message):
    __slots__ = ("requests", "conversations", "messages", "more_messages")
    REQUESTS_FIELD_NUMBER: _ClassVar[int]
    CONVERSATIONS_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    MORE_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    requests: int
    conversations: int
    messages: int
    more_messages: bool
    def __init__(self, requests: _Optional[int] = ..., conversations: _Optional[int] = ..., messages: _Optional[int] = ..., more_messages: bool = ...) -> None: ...

class DeleteConversationRequest(_message.Message):
    __slots__ = ("conversation", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., client_id: _Optional[str] = ...) -> None: ...

class DeleteConversationResponse(_message.Message):
    __slots__ = ("finished",)
    FINISHED_FIELD_NUMBER: _ClassVar[int]
    finished: bool
    def __init__(self, finished: bool = ...) -> None: ...

class ClearRequest(_message.Message):
    __slots__ = ("conversation", "for_everybody", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    FOR_EVERYBODY_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    for_everybody: bool
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., for_everybody: bool = ..., client_id: _Optional[str] = ...) -> None: ...

class ClearResponse(_message.Message):
    __slots__ = ("cleared_seq",)
    CLEARED_SEQ_FIELD_NUMBER: _ClassVar[int]
    cleared_seq: int
    def __init__(self, cleared_seq: _Optional[int] = ...) -> None: ...

class DeleteForMeRequest(_message.Message):
    __slots__ = ("conversation", "seq")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ...) -> None: ...

class DeleteForMeResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SignalResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SendBatchRequest(_message.Message):
    __slots__ = ("sends", "client_id", "first_try_ms")
    SENDS_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    FIRST_TRY_MS_FIELD_NUMBER: _ClassVar[int]
    sends: _containers.RepeatedCompositeFieldContainer[BatchSend]
    client_id: str
    first_try_ms: int
    def __init__(self, sends: _Optional[_Iterable[_Union[BatchSend, _Mapping]]] = ..., client_id: _Optional[str] = ..., first_try_ms: _Optional[int] = ...) -> None: ...

class BatchSend(_message.Message):
    __slots__ = ("message", "sender")
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    message: _client_pb2.Send
    sender: str
    def __init__(self, message: _Optional[_Union[_client_pb2.Send, _Mapping]] = ..., sender: _Optional[str] = ...) -> None: ...

class DeleteBatchRequest(_message.Message):
    __slots__ = ("messages", "client_id")
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    messages: _containers.RepeatedCompositeFieldContainer[BatchDelete]
    client_id: str
    def __init__(self, messages: _Optional[_Iterable[_Union[BatchDelete, _Mapping]]] = ..., client_id: _Optional[str] = ...) -> None: ...

class BatchDelete(_message.Message):
    __slots__ = ("conversation", "seq")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ...) -> None: ...

class ChangeParticipantsRequest(_message.Message):
    __slots__ = ("conversation", "changes", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    changes: _containers.RepeatedCompositeFieldContainer[ParticipantChange]
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., changes: _Optional[_Iterable[_Union[ParticipantChange, _Mapping]]] = ..., client_id: _Optional[str] = ...) -> None: ...

class ParticipantChange(_message.Message):
    __slots__ = ("user", "action", "role")
    USER_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    user: str
    action: ParticipantAction
    role: _event_pb2.Role
    def __init__(self, user: _Optional[str] = ..., action: _Optional[_Union[ParticipantAction, str]] = ..., role: _Optional[_Union[_event_pb2.Role, str]] = ...) -> None: ...

class BatchResponse(_message.Message):
    __slots__ = ("results", "refused")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[BatchResult]
    refused: int
    def __init__(self, results: _Optional[_Iterable[_Union[BatchResult, _Mapping]]] = ..., refused: _Optional[int] = ...) -> None: ...

class BatchResult(_message.Message):
    __slots__ = ("seq", "refusal")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    seq: int
    refusal: _event_pb2.Refusal
    def __init__(self, seq: _Optional[int] = ..., refusal: _Optional[_Union[_event_pb2.Refusal, _Mapping]] = ...) -> None: ...

class ListPublicRequest(_message.Message):
    __slots__ = ("prefix", "after", "limit", "query")
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    QUERY_FIELD_NUMBER: _ClassVar[int]
    prefix: str
    after: str
    limit: int
    query: str
    def __init__(self, prefix: _Optional[str] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ..., query: _Optional[str] = ...) -> None: ...

class ListPublicResponse(_message.Message):
    __slots__ = ("conversations", "next")
    CONVERSATIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    conversations: _containers.RepeatedCompositeFieldContainer[PublicConversation]
    next: str
    def __init__(self, conversations: _Optional[_Iterable[_Union[PublicConversation, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class PublicConversation(_message.Message):
    __slots__ = ("conversation", "kind", "participants", "title", "picture")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    PARTICIPANTS_FIELD_NUMBER: _ClassVar[int]
    TITLE_FIELD_NUMBER: _ClassVar[int]
    PICTURE_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    kind: _event_pb2.ConversationKind
    participants: int
    title: str
    picture: str
    def __init__(self, conversation: _Optional[str] = ..., kind: _Optional[_Union[_event_pb2.ConversationKind, str]] = ..., participants: _Optional[int] = ..., title: _Optional[str] = ..., picture: _Optional[str] = ...) -> None: ...

class SearchUsersRequest(_message.Message):
    __slots__ = ("query", "after", "limit")
    QUERY_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    query: str
    after: str
    limit: int
    def __init__(self, query: _Optional[str] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class SearchUsersResponse(_message.Message):
    __slots__ = ("users", "next", "exact_id_only", "incomplete")
    USERS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    EXACT_ID_ONLY_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    users: _containers.RepeatedCompositeFieldContainer[FoundUser]
    next: str
    exact_id_only: bool
    incomplete: bool
    def __init__(self, users: _Optional[_Iterable[_Union[FoundUser, _Mapping]]] = ..., next: _Optional[str] = ..., exact_id_only: bool = ..., incomplete: bool = ...) -> None: ...

class FoundUser(_message.Message):
    __slots__ = ("user", "name", "picture", "bot")
    USER_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PICTURE_FIELD_NUMBER: _ClassVar[int]
    BOT_FIELD_NUMBER: _ClassVar[int]
    user: str
    name: str
    picture: str
    bot: bool
    def __init__(self, user: _Optional[str] = ..., name: _Optional[str] = ..., picture: _Optional[str] = ..., bot: bool = ...) -> None: ...

class WatchProfilesRequest(_message.Message):
    __slots__ = ("users",)
    USERS_FIELD_NUMBER: _ClassVar[int]
    users: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, users: _Optional[_Iterable[str]] = ...) -> None: ...

class WatchProfilesResponse(_message.Message):
    __slots__ = ("profiles", "left")
    PROFILES_FIELD_NUMBER: _ClassVar[int]
    LEFT_FIELD_NUMBER: _ClassVar[int]
    profiles: _containers.RepeatedCompositeFieldContainer[_client_pb2.UserProfile]
    left: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, profiles: _Optional[_Iterable[_Union[_client_pb2.UserProfile, _Mapping]]] = ..., left: _Optional[_Iterable[str]] = ...) -> None: ...

class SetUserAvatarRequest(_message.Message):
    __slots__ = ("user", "image")
    USER_FIELD_NUMBER: _ClassVar[int]
    IMAGE_FIELD_NUMBER: _ClassVar[int]
    user: str
    image: bytes
    def __init__(self, user: _Optional[str] = ..., image: _Optional[bytes] = ...) -> None: ...

class SetConversationAvatarRequest(_message.Message):
    __slots__ = ("conversation", "image", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    IMAGE_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    image: bytes
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., image: _Optional[bytes] = ..., client_id: _Optional[str] = ...) -> None: ...

class SetAvatarResponse(_message.Message):
    __slots__ = ("picture",)
    PICTURE_FIELD_NUMBER: _ClassVar[int]
    picture: str
    def __init__(self, picture: _Optional[str] = ...) -> None: ...

class GetUserAvatarRequest(_message.Message):
    __slots__ = ("user",)
    USER_FIELD_NUMBER: _ClassVar[int]
    user: str
    def __init__(self, user: _Optional[str] = ...) -> None: ...

class GetConversationAvatarRequest(_message.Message):
    __slots__ = ("conversation",)
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    def __init__(self, conversation: _Optional[str] = ...) -> None: ...

class Avatar(_message.Message):
    __slots__ = ("picture", "content_type", "image")
    PICTURE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    IMAGE_FIELD_NUMBER: _ClassVar[int]
    picture: str
    content_type: str
    image: bytes
    def __init__(self, picture: _Optional[str] = ..., content_type: _Optional[str] = ..., image: _Optional[bytes] = ...) -> None: ...

class SignOutRequest(_message.Message):
    __slots__ = ("token",)
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    token: str
    def __init__(self, token: _Optional[str] = ...) -> None: ...

class SignOutResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class CreateSignInCodeRequest(_message.Message):
    __slots__ = ("token", "lifetime_s", "client_id")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    LIFETIME_S_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    token: str
    lifetime_s: int
    client_id: str
    def __init__(self, token: _Optional[str] = ..., lifetime_s: _Optional[int] = ..., client_id: _Optional[str] = ...) -> None: ...

class CreateSignInCodeResponse(_message.Message):
    __slots__ = ("code",)
    CODE_FIELD_NUMBER: _ClassVar[int]
    code: str
    def __init__(self, code: _Optional[str] = ...) -> None: ...

class RedeemSignInCodeRequest(_message.Message):
    __slots__ = ("code", "client_id")
    CODE_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    code: str
    client_id: str
    def __init__(self, code: _Optional[str] = ..., client_id: _Optional[str] = ...) -> None: ...

class RedeemSignInCodeResponse(_message.Message):
    __slots__ = ("token",)
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    token: str
    def __init__(self, token: _Optional[str] = ...) -> None: ...

class File(_message.Message):
    __slots__ = ("id", "name", "content_type", "size", "kind", "width", "height", "duration_ms", "waveform", "thumbhash", "has_thumbnail", "sender", "seq", "url", "thumbnail_url", "url_expires_ms", "key")
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    SIZE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    WIDTH_FIELD_NUMBER: _ClassVar[int]
    HEIGHT_FIELD_NUMBER: _ClassVar[int]
    DURATION_MS_FIELD_NUMBER: _ClassVar[int]
    WAVEFORM_FIELD_NUMBER: _ClassVar[int]
    THUMBHASH_FIELD_NUMBER: _ClassVar[int]
    HAS_THUMBNAIL_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    THUMBNAIL_URL_FIELD_NUMBER: _ClassVar[int]
    URL_EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    id: str
    name: str
    content_type: str
    size: int
    kind: _event_pb2.FileKind
    width: int
    height: int
    duration_ms: int
    waveform: bytes
    thumbhash: bytes
    has_thumbnail: bool
    sender: str
    seq: int
    url: str
    thumbnail_url: str
    url_expires_ms: int
    key: FileKey
    def __init__(self, id: _Optional[str] = ..., name: _Optional[str] = ..., content_type: _Optional[str] = ..., size: _Optional[int] = ..., kind: _Optional[_Union[_event_pb2.FileKind, str]] = ..., width: _Optional[int] = ..., height: _Optional[int] = ..., duration_ms: _Optional[int] = ..., waveform: _Optional[bytes] = ..., thumbhash: _Optional[bytes] = ..., has_thumbnail: bool = ..., sender: _Optional[str] = ..., seq: _Optional[int] = ..., url: _Optional[str] = ..., thumbnail_url: _Optional[str] = ..., url_expires_ms: _Optional[int] = ..., key: _Optional[_Union[FileKey, _Mapping]] = ...) -> None: ...

class FileKey(_message.Message):
    __slots__ = ("secret", "digest", "thumbnail_bytes", "thumbnail_digest")
    SECRET_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    THUMBNAIL_BYTES_FIELD_NUMBER: _ClassVar[int]
    THUMBNAIL_DIGEST_FIELD_NUMBER: _ClassVar[int]
    secret: bytes
    digest: bytes
    thumbnail_bytes: int
    thumbnail_digest: bytes
    def __init__(self, secret: _Optional[bytes] = ..., digest: _Optional[bytes] = ..., thumbnail_bytes: _Optional[int] = ..., thumbnail_digest: _Optional[bytes] = ...) -> None: ...

class GetFilesRequest(_message.Message):
    __slots__ = ("conversation", "ids", "held")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    ids: _containers.RepeatedScalarFieldContainer[str]
    held: bool
    def __init__(self, conversation: _Optional[str] = ..., ids: _Optional[_Iterable[str]] = ..., held: bool = ...) -> None: ...

class GetFilesResponse(_message.Message):
    __slots__ = ("files",)
    FILES_FIELD_NUMBER: _ClassVar[int]
    files: _containers.RepeatedCompositeFieldContainer[File]
    def __init__(self, files: _Optional[_Iterable[_Union[File, _Mapping]]] = ...) -> None: ...

class ListFilesRequest(_message.Message):
    __slots__ = ("conversation", "kinds", "after", "limit")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    KINDS_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    kinds: _containers.RepeatedScalarFieldContainer[_event_pb2.FileKind]
    after: str
    limit: int
    def __init__(self, conversation: _Optional[str] = ..., kinds: _Optional[_Iterable[_Union[_event_pb2.FileKind, str]]] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListFilesResponse(_message.Message):
    __slots__ = ("files", "next")
    FILES_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    files: _containers.RepeatedCompositeFieldContainer[File]
    next: str
    def __init__(self, files: _Optional[_Iterable[_Union[File, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class CopyFileRequest(_message.Message):
    __slots__ = ("conversation", "id", "to_conversation", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    TO_CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    id: str
    to_conversation: str
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., id: _Optional[str] = ..., to_conversation: _Optional[str] = ..., client_id: _Optional[str] = ...) -> None: ...

class FeedEntry(_message.Message):
    __slots__ = ("id", "kind", "app", "conversation", "conversation_kind", "from_seq", "to_seq", "time_ms", "event")
    ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    APP_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_KIND_FIELD_NUMBER: _ClassVar[int]
    FROM_SEQ_FIELD_NUMBER: _ClassVar[int]
    TO_SEQ_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    id: str
    kind: FeedEntryKind
    app: str
    conversation: str
    conversation_kind: _event_pb2.ConversationKind
    from_seq: int
    to_seq: int
    time_ms: int
    event: _event_pb2.Event
    def __init__(self, id: _Optional[str] = ..., kind: _Optional[_Union[FeedEntryKind, str]] = ..., app: _Optional[str] = ..., conversation: _Optional[str] = ..., conversation_kind: _Optional[_Union[_event_pb2.ConversationKind, str]] = ..., from_seq: _Optional[int] = ..., to_seq: _Optional[int] = ..., time_ms: _Optional[int] = ..., event: _Optional[_Union[_event_pb2.Event, _Mapping]] = ...) -> None: ...

class GroupTokenRequest(_message.Message):
    __slots__ = ("group", "client_id")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    group: str
    client_id: str
    def __init__(self, group: _Optional[str] = ..., client_id: _Optional[str] = ...) -> None: ...

class GroupTokenResponse(_message.Message):
    __slots__ = ("token",)
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    token: str
    def __init__(self, token: _Optional[str] = ...) -> None: ...

class ListGroupsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListGroupsResponse(_message.Message):
    __slots__ = ("groups", "built_in", "shards", "unavailable_shards")
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    BUILT_IN_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABLE_SHARDS_FIELD_NUMBER: _ClassVar[int]
    groups: _containers.RepeatedCompositeFieldContainer[ConsumerStatus]
    built_in: _containers.RepeatedCompositeFieldContainer[ConsumerStatus]
    shards: int
    unavailable_shards: int
    def __init__(self, groups: _Optional[_Iterable[_Union[ConsumerStatus, _Mapping]]] = ..., built_in: _Optional[_Iterable[_Union[ConsumerStatus, _Mapping]]] = ..., shards: _Optional[int] = ..., unavailable_shards: _Optional[int] = ...) -> None: ...

class ConsumerStatus(_message.Message):
    __slots__ = ("name", "created_ms", "lag_entries", "lag_ms", "expired_shards")
    NAME_FIELD_NUMBER: _ClassVar[int]
    CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    LAG_ENTRIES_FIELD_NUMBER: _ClassVar[int]
    LAG_MS_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_SHARDS_FIELD_NUMBER: _ClassVar[int]
    name: str
    created_ms: int
    lag_entries: int
    lag_ms: int
    expired_shards: int
    def __init__(self, name: _Optional[str] = ..., created_ms: _Optional[int] = ..., lag_entries: _Optional[int] = ..., lag_ms: _Optional[int] = ..., expired_shards: _Optional[int] = ...) -> None: ...

class ResetGroupRequest(_message.Message):
    __slots__ = ("group", "to")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    group: str
    to: FeedStart
    def __init__(self, group: _Optional[str] = ..., to: _Optional[_Union[FeedStart, str]] = ...) -> None: ...

class ResetGroupResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class DeleteGroupRequest(_message.Message):
    __slots__ = ("group",)
    GROUP_FIELD_NUMBER: _ClassVar[int]
    group: str
    def __init__(self, group: _Optional[str] = ...) -> None: ...

class DeleteGroupResponse(_message.Message):
    __slots__ = ("existed",)
    EXISTED_FIELD_NUMBER: _ClassVar[int]
    existed: bool
    def __init__(self, existed: bool = ...) -> None: ...

class PullRequest(_message.Message):
    __slots__ = ("group", "position", "part", "parts", "max_entries", "wait_ms", "without_content", "skip_expired")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    PART_FIELD_NUMBER: _ClassVar[int]
    PARTS_FIELD_NUMBER: _ClassVar[int]
    MAX_ENTRIES_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    WITHOUT_CONTENT_FIELD_NUMBER: _ClassVar[int]
    SKIP_EXPIRED_FIELD_NUMBER: _ClassVar[int]
    group: str
    position: str
    part: int
    parts: int
    max_entries: int
    wait_ms: int
    without_content: bool
    skip_expired: bool
    def __init__(self, group: _Optional[str] = ..., position: _Optional[str] = ..., part: _Optional[int] = ..., parts: _Optional[int] = ..., max_entries: _Optional[int] = ..., wait_ms: _Optional[int] = ..., without_content: bool = ..., skip_expired: bool = ...) -> None: ...

class PullResponse(_message.Message):
    __slots__ = ("entries", "position", "caught_up", "missed")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    CAUGHT_UP_FIELD_NUMBER: _ClassVar[int]
    MISSED_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[FeedEntry]
    position: str
    caught_up: bool
    missed: bool
    def __init__(self, entries: _Optional[_Iterable[_Union[FeedEntry, _Mapping]]] = ..., position: _Optional[str] = ..., caught_up: bool = ..., missed: bool = ...) -> None: ...

class AckRequest(_message.Message):
    __slots__ = ("group", "position")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    group: str
    position: str
    def __init__(self, group: _Optional[str] = ..., position: _Optional[str] = ...) -> None: ...

class AckResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class DeliveryFilter(_message.Message):
    __slots__ = ("types", "conversation_prefix", "conversation_kinds")
    TYPES_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_PREFIX_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_KINDS_FIELD_NUMBER: _ClassVar[int]
    types: _containers.RepeatedScalarFieldContainer[str]
    conversation_prefix: str
    conversation_kinds: _containers.RepeatedScalarFieldContainer[_event_pb2.ConversationKind]
    def __init__(self, types: _Optional[_Iterable[str]] = ..., conversation_prefix: _Optional[str] = ..., conversation_kinds: _Optional[_Iterable[_Union[_event_pb2.ConversationKind, str]]] = ...) -> None: ...

class WebhookSettings(_message.Message):
    __slots__ = ("url", "description", "filter", "with_text", "retry_for_ms", "timeout_ms", "max_in_flight")
    URL_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    FILTER_FIELD_NUMBER: _ClassVar[int]
    WITH_TEXT_FIELD_NUMBER: _ClassVar[int]
    RETRY_FOR_MS_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_IN_FLIGHT_FIELD_NUMBER: _ClassVar[int]
    url: str
    description: str
    filter: DeliveryFilter
    with_text: bool
    retry_for_ms: int
    timeout_ms: int
    max_in_flight: int
    def __init__(self, url: _Optional[str] = ..., description: _Optional[str] = ..., filter: _Optional[_Union[DeliveryFilter, _Mapping]] = ..., with_text: bool = ..., retry_for_ms: _Optional[int] = ..., timeout_ms: _Optional[int] = ..., max_in_flight: _Optional[int] = ...) -> None: ...

class Webhook(_message.Message):
    __slots__ = ("id", "settings", "state", "created_ms", "old_secret_until_ms", "status")
    ID_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    OLD_SECRET_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    id: str
    settings: WebhookSettings
    state: WebhookState
    created_ms: int
    old_secret_until_ms: int
    status: DeliveryStatus
    def __init__(self, id: _Optional[str] = ..., settings: _Optional[_Union[WebhookSettings, _Mapping]] = ..., state: _Optional[_Union[WebhookState, str]] = ..., created_ms: _Optional[int] = ..., old_secret_until_ms: _Optional[int] = ..., status: _Optional[_Union[DeliveryStatus, _Mapping]] = ...) -> None: ...

class DeliveryStatus(_message.Message):
    __slots__ = ("unread_entries", "lag_ms", "pending_conversations", "failing_conversations", "dead_letters", "last_success_ms", "last_error", "last_error_ms", "expired_ms", "unreachable_shards")
    UNREAD_ENTRIES_FIELD_NUMBER: _ClassVar[int]
    LAG_MS_FIELD_NUMBER: _ClassVar[int]
    PENDING_CONVERSATIONS_FIELD_NUMBER: _ClassVar[int]
    FAILING_CONVERSATIONS_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTERS_FIELD_NUMBER: _ClassVar[int]
    LAST_SUCCESS_MS_FIELD_NUMBER: _ClassVar[int]
    LAST_ERROR_FIELD_NUMBER: _ClassVar[int]
    LAST_ERROR_MS_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_MS_FIELD_NUMBER: _ClassVar[int]
    UNREACHABLE_SHARDS_FIELD_NUMBER: _ClassVar[int]
    unread_entries: int
    lag_ms: int
    pending_conversations: int
    failing_conversations: int
    dead_letters: int
    last_success_ms: int
    last_error: str
    last_error_ms: int
    expired_ms: int
    unreachable_shards: int
    def __init__(self, unread_entries: _Optional[int] = ..., lag_ms: _Optional[int] = ..., pending_conversations: _Optional[int] = ..., failing_conversations: _Optional[int] = ..., dead_letters: _Optional[int] = ..., last_success_ms: _Optional[int] = ..., last_error: _Optional[str] = ..., last_error_ms: _Optional[int] = ..., expired_ms: _Optional[int] = ..., unreachable_shards: _Optional[int] = ...) -> None: ...

class CreateWebhookRequest(_message.Message):
    __slots__ = ("settings", "client_id")
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    settings: WebhookSettings
    client_id: str
    def __init__(self, settings: _Optional[_Union[WebhookSettings, _Mapping]] = ..., client_id: _Optional[str] = ...) -> None: ...

class WebhookWithSecret(_message.Message):
    __slots__ = ("webhook", "secret")
    WEBHOOK_FIELD_NUMBER: _ClassVar[int]
    SECRET_FIELD_NUMBER: _ClassVar[int]
    webhook: Webhook
    secret: str
    def __init__(self, webhook: _Optional[_Union[Webhook, _Mapping]] = ..., secret: _Optional[str] = ...) -> None: ...

class ListWebhooksRequest(_message.Message):
    __slots__ = ("with_status",)
    WITH_STATUS_FIELD_NUMBER: _ClassVar[int]
    with_status: bool
    def __init__(self, with_status: bool = ...) -> None: ...

class ListWebhooksResponse(_message.Message):
    __slots__ = ("webhooks",)
    WEBHOOKS_FIELD_NUMBER: _ClassVar[int]
    webhooks: _containers.RepeatedCompositeFieldContainer[Webhook]
    def __init__(self, webhooks: _Optional[_Iterable[_Union[Webhook, _Mapping]]] = ...) -> None: ...

class UpdateWebhookRequest(_message.Message):
    __slots__ = ("webhook", "settings", "paused")
    WEBHOOK_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    webhook: str
    settings: WebhookSettings
    paused: bool
    def __init__(self, webhook: _Optional[str] = ..., settings: _Optional[_Union[WebhookSettings, _Mapping]] = ..., paused: bool = ...) -> None: ...

class RemoveWebhookRequest(_message.Message):
    __slots__ = ("webhook",)
    WEBHOOK_FIELD_NUMBER: _ClassVar[int]
    webhook: str
    def __init__(self, webhook: _Optional[str] = ...) -> None: ...

class RemoveWebhookResponse(_message.Message):
    __slots__ = ("removed",)
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    removed: bool
    def __init__(self, removed: bool = ...) -> None: ...

class RotateWebhookSecretRequest(_message.Message):
    __slots__ = ("webhook", "overlap_ms", "client_id")
    WEBHOOK_FIELD_NUMBER: _ClassVar[int]
    OVERLAP_MS_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    webhook: str
    overlap_ms: int
    client_id: str
    def __init__(self, webhook: _Optional[str] = ..., overlap_ms: _Optional[int] = ..., client_id: _Optional[str] = ...) -> None: ...

class TestWebhookRequest(_message.Message):
    __slots__ = ("webhook",)
    WEBHOOK_FIELD_NUMBER: _ClassVar[int]
    webhook: str
    def __init__(self, webhook: _Optional[str] = ...) -> None: ...

class TestWebhookResponse(_message.Message):
    __slots__ = ("delivered", "status", "error", "duration_ms")
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    DURATION_MS_FIELD_NUMBER: _ClassVar[int]
    delivered: bool
    status: int
    error: str
    duration_ms: int
    def __init__(self, delivered: bool = ..., status: _Optional[int] = ..., error: _Optional[str] = ..., duration_ms: _Optional[int] = ...) -> None: ...

class DeadLetter(_message.Message):
    __slots__ = ("id", "conversation", "kind", "from_seq", "to_seq", "failed_ms", "error")
    ID_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    FROM_SEQ_FIELD_NUMBER: _ClassVar[int]
    TO_SEQ_FIELD_NUMBER: _ClassVar[int]
    FAILED_MS_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    id: str
    conversation: str
    kind: FeedEntryKind
    from_seq: int
    to_seq: int
    failed_ms: int
    error: str
    def __init__(self, id: _Optional[str] = ..., conversation: _Optional[str] = ..., kind: _Optional[_Union[FeedEntryKind, str]] = ..., from_seq: _Optional[int] = ..., to_seq: _Optional[int] = ..., failed_ms: _Optional[int] = ..., error: _Optional[str] = ...) -> None: ...

class ListDeadLettersRequest(_message.Message):
    __slots__ = ("webhook", "after", "limit")
    WEBHOOK_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    webhook: str
    after: str
    limit: int
    def __init__(self, webhook: _Optional[str] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListDeadLettersResponse(_message.Message):
    __slots__ = ("dead_letters", "next")
    DEAD_LETTERS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    dead_letters: _containers.RepeatedCompositeFieldContainer[DeadLetter]
    next: str
    def __init__(self, dead_letters: _Optional[_Iterable[_Union[DeadLetter, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class ResolveDeadLettersRequest(_message.Message):
    __slots__ = ("webhook", "ids", "action")
    WEBHOOK_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    webhook: str
    ids: _containers.RepeatedScalarFieldContainer[str]
    action: DeadLetterAction
    def __init__(self, webhook: _Optional[str] = ..., ids: _Optional[_Iterable[str]] = ..., action: _Optional[_Union[DeadLetterAction, str]] = ...) -> None: ...

class ResolveDeadLettersResponse(_message.Message):
    __slots__ = ("resolved",)
    RESOLVED_FIELD_NUMBER: _ClassVar[int]
    resolved: int
    def __init__(self, resolved: _Optional[int] = ...) -> None: ...

class KafkaSink(_message.Message):
    __slots__ = ("brokers", "topic", "filter", "with_text", "tls", "sasl", "username", "password", "max_batch_bytes")
    BROKERS_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    FILTER_FIELD_NUMBER: _ClassVar[int]
    WITH_TEXT_FIELD_NUMBER: _ClassVar[int]
    TLS_FIELD_NUMBER: _ClassVar[int]
    SASL_FIELD_NUMBER: _ClassVar[int]
    USERNAME_FIELD_NUMBER: _ClassVar[int]
    PASSWORD_FIELD_NUMBER: _ClassVar[int]
    MAX_BATCH_BYTES_FIELD_NUMBER: _ClassVar[int]
    brokers: _containers.RepeatedScalarFieldContainer[str]
    topic: str
    filter: DeliveryFilter
    with_text: bool
    tls: bool
    sasl: SaslMechanism
    username: str
    password: str
    max_batch_bytes: int
    def __init__(self, brokers: _Optional[_Iterable[str]] = ..., topic: _Optional[str] = ..., filter: _Optional[_Union[DeliveryFilter, _Mapping]] = ..., with_text: bool = ..., tls: bool = ..., sasl: _Optional[_Union[SaslMechanism, str]] = ..., username: _Optional[str] = ..., password: _Optional[str] = ..., max_batch_bytes: _Optional[int] = ...) -> None: ...

class GetKafkaSinkRequest(_message.Message):
    __slots__ = ("with_status",)
    WITH_STATUS_FIELD_NUMBER: _ClassVar[int]
    with_status: bool
    def __init__(self, with_status: bool = ...) -> None: ...

class GetKafkaSinkResponse(_message.Message):
    __slots__ = ("sink", "status")
    SINK_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    sink: KafkaSink
    status: DeliveryStatus
    def __init__(self, sink: _Optional[_Union[KafkaSink, _Mapping]] = ..., status: _Optional[_Union[DeliveryStatus, _Mapping]] = ...) -> None: ...

class SetKafkaSinkRequest(_message.Message):
    __slots__ = ("sink", "remove")
    SINK_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    sink: KafkaSink
    remove: bool
    def __init__(self, sink: _Optional[_Union[KafkaSink, _Mapping]] = ..., remove: bool = ...) -> None: ...

class SetKafkaSinkResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class PushToken(_message.Message):
    __slots__ = ("provider", "token", "p256dh", "auth", "sandbox", "voip_token")
    PROVIDER_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    P256DH_FIELD_NUMBER: _ClassVar[int]
    AUTH_FIELD_NUMBER: _ClassVar[int]
    SANDBOX_FIELD_NUMBER: _ClassVar[int]
    VOIP_TOKEN_FIELD_NUMBER: _ClassVar[int]
    provider: PushProvider
    token: str
    p256dh: str
    auth: str
    sandbox: bool
    voip_token: str
    def __init__(self, provider: _Optional[_Union[PushProvider, str]] = ..., token: _Optional[str] = ..., p256dh: _Optional[str] = ..., auth: _Optional[str] = ..., sandbox: bool = ..., voip_token: _Optional[str] = ...) -> None: ...

class PushPreferences(_message.Message):
    __slots__ = ("level", "preview", "quiet_hours", "muted_until_ms")
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    PREVIEW_FIELD_NUMBER: _ClassVar[int]
    QUIET_HOURS_FIELD_NUMBER: _ClassVar[int]
    MUTED_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    level: _event_pb2.PushLevel
    preview: bool
    quiet_hours: QuietHours
    muted_until_ms: int
    def __init__(self, level: _Optional[_Union[_event_pb2.PushLevel, str]] = ..., preview: bool = ..., quiet_hours: _Optional[_Union[QuietHours, _Mapping]] = ..., muted_until_ms: _Optional[int] = ...) -> None: ...

class QuietHours(_message.Message):
    __slots__ = ("start_minute", "end_minute")
    START_MINUTE_FIELD_NUMBER: _ClassVar[int]
    END_MINUTE_FIELD_NUMBER: _ClassVar[int]
    start_minute: int
    end_minute: int
    def __init__(self, start_minute: _Optional[int] = ..., end_minute: _Optional[int] = ...) -> None: ...

class PushSettings(_message.Message):
    __slots__ = ("preferences", "devices", "conversation")
    PREFERENCES_FIELD_NUMBER: _ClassVar[int]
    DEVICES_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    preferences: PushPreferences
    devices: _containers.RepeatedCompositeFieldContainer[PushDevice]
    conversation: PushPreferences
    def __init__(self, preferences: _Optional[_Union[PushPreferences, _Mapping]] = ..., devices: _Optional[_Iterable[_Union[PushDevice, _Mapping]]] = ..., conversation: _Optional[_Union[PushPreferences, _Mapping]] = ...) -> None: ...

class PushDevice(_message.Message):
    __slots__ = ("device", "provider", "time_zone", "registered_ms", "preferences")
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    PROVIDER_FIELD_NUMBER: _ClassVar[int]
    TIME_ZONE_FIELD_NUMBER: _ClassVar[int]
    REGISTERED_MS_FIELD_NUMBER: _ClassVar[int]
    PREFERENCES_FIELD_NUMBER: _ClassVar[int]
    device: str
    provider: PushProvider
    time_zone: str
    registered_ms: int
    preferences: PushPreferences
    def __init__(self, device: _Optional[str] = ..., provider: _Optional[_Union[PushProvider, str]] = ..., time_zone: _Optional[str] = ..., registered_ms: _Optional[int] = ..., preferences: _Optional[_Union[PushPreferences, _Mapping]] = ...) -> None: ...

class GetPushKeyRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetPushKeyResponse(_message.Message):
    __slots__ = ("vapid_key",)
    VAPID_KEY_FIELD_NUMBER: _ClassVar[int]
    vapid_key: str
    def __init__(self, vapid_key: _Optional[str] = ...) -> None: ...

class RegisterPushRequest(_message.Message):
    __slots__ = ("user", "device", "token", "time_zone", "shared")
    USER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    TIME_ZONE_FIELD_NUMBER: _ClassVar[int]
    SHARED_FIELD_NUMBER: _ClassVar[int]
    user: str
    device: str
    token: PushToken
    time_zone: str
    shared: bool
    def __init__(self, user: _Optional[str] = ..., device: _Optional[str] = ..., token: _Optional[_Union[PushToken, _Mapping]] = ..., time_zone: _Optional[str] = ..., shared: bool = ...) -> None: ...

class UnregisterPushRequest(_message.Message):
    __slots__ = ("user", "device")
    USER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    user: str
    device: str
    def __init__(self, user: _Optional[str] = ..., device: _Optional[str] = ...) -> None: ...

class GetPushSettingsRequest(_message.Message):
    __slots__ = ("user", "conversation")
    USER_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    user: str
    conversation: str
    def __init__(self, user: _Optional[str] = ..., conversation: _Optional[str] = ...) -> None: ...

class SetPushPreferencesRequest(_message.Message):
    __slots__ = ("user", "device", "this_device", "conversation", "preferences")
    USER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    THIS_DEVICE_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    PREFERENCES_FIELD_NUMBER: _ClassVar[int]
    user: str
    device: str
    this_device: bool
    conversation: str
    preferences: PushPreferences
    def __init__(self, user: _Optional[str] = ..., device: _Optional[str] = ..., this_device: bool = ..., conversation: _Optional[str] = ..., preferences: _Optional[_Union[PushPreferences, _Mapping]] = ...) -> None: ...

class ExplainPushRequest(_message.Message):
    __slots__ = ("user", "conversation", "seq")
    USER_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    user: str
    conversation: str
    seq: int
    def __init__(self, user: _Optional[str] = ..., conversation: _Optional[str] = ..., seq: _Optional[int] = ...) -> None: ...

class ExplainPushResponse(_message.Message):
    __slots__ = ("devices",)
    DEVICES_FIELD_NUMBER: _ClassVar[int]
    devices: _containers.RepeatedCompositeFieldContainer[PushDecision]
    def __init__(self, devices: _Optional[_Iterable[_Union[PushDecision, _Mapping]]] = ...) -> None: ...

class PushDecision(_message.Message):
    __slots__ = ("device", "provider", "notifies", "reason", "message", "attempts")
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    PROVIDER_FIELD_NUMBER: _ClassVar[int]
    NOTIFIES_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    device: str
    provider: PushProvider
    notifies: bool
    reason: str
    message: str
    attempts: _containers.RepeatedCompositeFieldContainer[PushAttempt]
    def __init__(self, device: _Optional[str] = ..., provider: _Optional[_Union[PushProvider, str]] = ..., notifies: bool = ..., reason: _Optional[str] = ..., message: _Optional[str] = ..., attempts: _Optional[_Iterable[_Union[PushAttempt, _Mapping]]] = ...) -> None: ...

class PushAttempt(_message.Message):
    __slots__ = ("device", "seq", "time_ms", "result", "message")
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    device: str
    seq: int
    time_ms: int
    result: str
    message: str
    def __init__(self, device: _Optional[str] = ..., seq: _Optional[int] = ..., time_ms: _Optional[int] = ..., result: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class TestPushRequest(_message.Message):
    __slots__ = ("user", "device")
    USER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    user: str
    device: str
    def __init__(self, user: _Optional[str] = ..., device: _Optional[str] = ...) -> None: ...

class TestPushResponse(_message.Message):
    __slots__ = ("attempts",)
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    attempts: _containers.RepeatedCompositeFieldContainer[PushAttempt]
    def __init__(self, attempts: _Optional[_Iterable[_Union[PushAttempt, _Mapping]]] = ...) -> None: ...

class PushPayload(_message.Message):
    __slots__ = ("app", "user", "conversation", "seq", "time_ms", "sender", "sender_name", "conversation_title", "kind", "text", "title", "body", "mention", "badge", "tag", "call", "video", "ring_until_ms", "stop_reason")
    APP_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    SENDER_NAME_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_TITLE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    TITLE_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    MENTION_FIELD_NUMBER: _ClassVar[int]
    BADGE_FIELD_NUMBER: _ClassVar[int]
    TAG_FIELD_NUMBER: _ClassVar[int]
    CALL_FIELD_NUMBER: _ClassVar[int]
    VIDEO_FIELD_NUMBER: _ClassVar[int]
    RING_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    STOP_REASON_FIELD_NUMBER: _ClassVar[int]
    app: str
    user: str
    conversation: str
    seq: int
    time_ms: int
    sender: str
    sender_name: str
    conversation_title: str
    kind: str
    text: str
    title: str
    body: str
    mention: bool
    badge: int
    tag: str
    call: int
    video: bool
    ring_until_ms: int
    stop_reason: str
    def __init__(self, app: _Optional[str] = ..., user: _Optional[str] = ..., conversation: _Optional[str] = ..., seq: _Optional[int] = ..., time_ms: _Optional[int] = ..., sender: _Optional[str] = ..., sender_name: _Optional[str] = ..., conversation_title: _Optional[str] = ..., kind: _Optional[str] = ..., text: _Optional[str] = ..., title: _Optional[str] = ..., body: _Optional[str] = ..., mention: bool = ..., badge: _Optional[int] = ..., tag: _Optional[str] = ..., call: _Optional[int] = ..., video: bool = ..., ring_until_ms: _Optional[int] = ..., stop_reason: _Optional[str] = ...) -> None: ...

class GetPushDeliveryRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SetPushDeliveryRequest(_message.Message):
    __slots__ = ("delay_ms", "round_ms", "webhook_url")
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    ROUND_MS_FIELD_NUMBER: _ClassVar[int]
    WEBHOOK_URL_FIELD_NUMBER: _ClassVar[int]
    delay_ms: int
    round_ms: int
    webhook_url: str
    def __init__(self, delay_ms: _Optional[int] = ..., round_ms: _Optional[int] = ..., webhook_url: _Optional[str] = ...) -> None: ...

class PushDelivery(_message.Message):
    __slots__ = ("active", "delay_ms", "round_ms", "webhook_url", "webhook_secret")
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    ROUND_MS_FIELD_NUMBER: _ClassVar[int]
    WEBHOOK_URL_FIELD_NUMBER: _ClassVar[int]
    WEBHOOK_SECRET_FIELD_NUMBER: _ClassVar[int]
    active: bool
    delay_ms: int
    round_ms: int
    webhook_url: str
    webhook_secret: str
    def __init__(self, active: bool = ..., delay_ms: _Optional[int] = ..., round_ms: _Optional[int] = ..., webhook_url: _Optional[str] = ..., webhook_secret: _Optional[str] = ...) -> None: ...

class GetPushProvidersRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SetPushProvidersRequest(_message.Message):
    __slots__ = ("vapid", "apns", "fcm", "remove_apns", "remove_fcm")
    VAPID_FIELD_NUMBER: _ClassVar[int]
    APNS_FIELD_NUMBER: _ClassVar[int]
    FCM_FIELD_NUMBER: _ClassVar[int]
    REMOVE_APNS_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FCM_FIELD_NUMBER: _ClassVar[int]
    vapid: SetVapid
    apns: SetApns
    fcm: SetFcm
    remove_apns: bool
    remove_fcm: bool
    def __init__(self, vapid: _Optional[_Union[SetVapid, _Mapping]] = ..., apns: _Optional[_Union[SetApns, _Mapping]] = ..., fcm: _Optional[_Union[SetFcm, _Mapping]] = ..., remove_apns: bool = ..., remove_fcm: bool = ...) -> None: ...

class SetVapid(_message.Message):
    __slots__ = ("subject", "private_key", "replace_key")
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    PRIVATE_KEY_FIELD_NUMBER: _ClassVar[int]
    REPLACE_KEY_FIELD_NUMBER: _ClassVar[int]
    subject: str
    private_key: str
    replace_key: bool
    def __init__(self, subject: _Optional[str] = ..., private_key: _Optional[str] = ..., replace_key: bool = ...) -> None: ...

class SetApns(_message.Message):
    __slots__ = ("team_id", "key_id", "private_key", "topic", "sandbox", "url")
    TEAM_ID_FIELD_NUMBER: _ClassVar[int]
    KEY_ID_FIELD_NUMBER: _ClassVar[int]
    PRIVATE_KEY_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    SANDBOX_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    team_id: str
    key_id: str
    private_key: str
    topic: str
    sandbox: bool
    url: str
    def __init__(self, team_id: _Optional[str] = ..., key_id: _Optional[str] = ..., private_key: _Optional[str] = ..., topic: _Optional[str] = ..., sandbox: bool = ..., url: _Optional[str] = ...) -> None: ...

class SetFcm(_message.Message):
    __slots__ = ("service_account", "project_id", "url")
    SERVICE_ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    PROJECT_ID_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    service_account: str
    project_id: str
    url: str
    def __init__(self, service_account: _Optional[str] = ..., project_id: _Optional[str] = ..., url: _Optional[str] = ...) -> None: ...

class PushProviders(_message.Message):
    __slots__ = ("web_push", "apns", "fcm")
    WEB_PUSH_FIELD_NUMBER: _ClassVar[int]
    APNS_FIELD_NUMBER: _ClassVar[int]
    FCM_FIELD_NUMBER: _ClassVar[int]
    web_push: WebPushProvider
    apns: ApnsProvider
    fcm: FcmProvider
    def __init__(self, web_push: _Optional[_Union[WebPushProvider, _Mapping]] = ..., apns: _Optional[_Union[ApnsProvider, _Mapping]] = ..., fcm: _Optional[_Union[FcmProvider, _Mapping]] = ...) -> None: ...

class WebPushProvider(_message.Message):
    __slots__ = ("public_key", "subject")
    PUBLIC_KEY_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    public_key: str
    subject: str
    def __init__(self, public_key: _Optional[str] = ..., subject: _Optional[str] = ...) -> None: ...

class ApnsProvider(_message.Message):
    __slots__ = ("team_id", "key_id", "topic", "sandbox", "url")
    TEAM_ID_FIELD_NUMBER: _ClassVar[int]
    KEY_ID_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    SANDBOX_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    team_id: str
    key_id: str
    topic: str
    sandbox: bool
    url: str
    def __init__(self, team_id: _Optional[str] = ..., key_id: _Optional[str] = ..., topic: _Optional[str] = ..., sandbox: bool = ..., url: _Optional[str] = ...) -> None: ...

class FcmProvider(_message.Message):
    __slots__ = ("project_id", "client_email", "key_id", "token_url", "url")
    PROJECT_ID_FIELD_NUMBER: _ClassVar[int]
    CLIENT_EMAIL_FIELD_NUMBER: _ClassVar[int]
    KEY_ID_FIELD_NUMBER: _ClassVar[int]
    TOKEN_URL_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    project_id: str
    client_email: str
    key_id: str
    token_url: str
    url: str
    def __init__(self, project_id: _Optional[str] = ..., client_email: _Optional[str] = ..., key_id: _Optional[str] = ..., token_url: _Optional[str] = ..., url: _Optional[str] = ...) -> None: ...

class SearchRequest(_message.Message):
    __slots__ = ("query", "conversation", "sender", "from_ms", "before_ms", "has_file", "newest_first", "after", "limit")
    QUERY_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    FROM_MS_FIELD_NUMBER: _ClassVar[int]
    BEFORE_MS_FIELD_NUMBER: _ClassVar[int]
    HAS_FILE_FIELD_NUMBER: _ClassVar[int]
    NEWEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    query: str
    conversation: str
    sender: str
    from_ms: int
    before_ms: int
    has_file: bool
    newest_first: bool
    after: str
    limit: int
    def __init__(self, query: _Optional[str] = ..., conversation: _Optional[str] = ..., sender: _Optional[str] = ..., from_ms: _Optional[int] = ..., before_ms: _Optional[int] = ..., has_file: bool = ..., newest_first: bool = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class SearchResponse(_message.Message):
    __slots__ = ("hits", "next", "building")
    HITS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    BUILDING_FIELD_NUMBER: _ClassVar[int]
    hits: _containers.RepeatedCompositeFieldContainer[SearchHit]
    next: str
    building: bool
    def __init__(self, hits: _Optional[_Iterable[_Union[SearchHit, _Mapping]]] = ..., next: _Optional[str] = ..., building: bool = ...) -> None: ...

class SearchHit(_message.Message):
    __slots__ = ("conversation", "event", "highlights", "label", "label_highlights")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    HIGHLIGHTS_FIELD_NUMBER: _ClassVar[int]
    LABEL_FIELD_NUMBER: _ClassVar[int]
    LABEL_HIGHLIGHTS_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    event: _event_pb2.Event
    highlights: _containers.RepeatedCompositeFieldContainer[Highlight]
    label: str
    label_highlights: _containers.RepeatedCompositeFieldContainer[Highlight]
    def __init__(self, conversation: _Optional[str] = ..., event: _Optional[_Union[_event_pb2.Event, _Mapping]] = ..., highlights: _Optional[_Iterable[_Union[Highlight, _Mapping]]] = ..., label: _Optional[str] = ..., label_highlights: _Optional[_Iterable[_Union[Highlight, _Mapping]]] = ...) -> None: ...

class Highlight(_message.Message):
    __slots__ = ("start", "length")
    START_FIELD_NUMBER: _ClassVar[int]
    LENGTH_FIELD_NUMBER: _ClassVar[int]
    start: int
    length: int
    def __init__(self, start: _Optional[int] = ..., length: _Optional[int] = ...) -> None: ...

class GetSearchStatusRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SearchStatus(_message.Message):
    __slots__ = ("state", "engine", "shards", "built_shards", "nodes", "documents", "bytes", "unpurged_documents", "problem")
    STATE_FIELD_NUMBER: _ClassVar[int]
    ENGINE_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    BUILT_SHARDS_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    DOCUMENTS_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    UNPURGED_DOCUMENTS_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    state: str
    engine: str
    shards: int
    built_shards: int
    nodes: _containers.RepeatedScalarFieldContainer[str]
    documents: int
    bytes: int
    unpurged_documents: int
    problem: str
    def __init__(self, state: _Optional[str] = ..., engine: _Optional[str] = ..., shards: _Optional[int] = ..., built_shards: _Optional[int] = ..., nodes: _Optional[_Iterable[str]] = ..., documents: _Optional[int] = ..., bytes: _Optional[int] = ..., unpurged_documents: _Optional[int] = ..., problem: _Optional[str] = ...) -> None: ...

class ChangeSearchRequest(_message.Message):
    __slots__ = ("enabled", "rebuild", "client_id")
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    REBUILD_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    enabled: bool
    rebuild: bool
    client_id: str
    def __init__(self, enabled: bool = ..., rebuild: bool = ..., client_id: _Optional[str] = ...) -> None: ...

class ChangeSearchResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetContentChecksRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ContentChecks(_message.Message):
    __slots__ = ("filters", "hook")
    FILTERS_FIELD_NUMBER: _ClassVar[int]
    HOOK_FIELD_NUMBER: _ClassVar[int]
    filters: _containers.RepeatedCompositeFieldContainer[WordFilter]
    hook: SendHook
    def __init__(self, filters: _Optional[_Iterable[_Union[WordFilter, _Mapping]]] = ..., hook: _Optional[_Union[SendHook, _Mapping]] = ...) -> None: ...

class WordFilter(_message.Message):
    __slots__ = ("name", "action", "words")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    WORDS_FIELD_NUMBER: _ClassVar[int]
    name: str
    action: FilterAction
    words: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., action: _Optional[_Union[FilterAction, str]] = ..., words: _Optional[_Iterable[str]] = ...) -> None: ...

class PutWordFilterRequest(_message.Message):
    __slots__ = ("filter",)
    FILTER_FIELD_NUMBER: _ClassVar[int]
    filter: WordFilter
    def __init__(self, filter: _Optional[_Union[WordFilter, _Mapping]] = ...) -> None: ...

class SendHook(_message.Message):
    __slots__ = ("url", "timeout_ms", "on_failure")
    URL_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    ON_FAILURE_FIELD_NUMBER: _ClassVar[int]
    url: str
    timeout_ms: int
    on_failure: HookFailure
    def __init__(self, url: _Optional[str] = ..., timeout_ms: _Optional[int] = ..., on_failure: _Optional[_Union[HookFailure, str]] = ...) -> None: ...

class SetSendHookRequest(_message.Message):
    __slots__ = ("hook", "rotate_secret", "client_id")
    HOOK_FIELD_NUMBER: _ClassVar[int]
    ROTATE_SECRET_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    hook: SendHook
    rotate_secret: bool
    client_id: str
    def __init__(self, hook: _Optional[_Union[SendHook, _Mapping]] = ..., rotate_secret: bool = ..., client_id: _Optional[str] = ...) -> None: ...

class SetSendHookResponse(_message.Message):
    __slots__ = ("secret",)
    SECRET_FIELD_NUMBER: _ClassVar[int]
    secret: str
    def __init__(self, secret: _Optional[str] = ...) -> None: ...

class ReportRequest(_message.Message):
    __slots__ = ("conversation", "seq", "user", "category", "comment", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    CATEGORY_FIELD_NUMBER: _ClassVar[int]
    COMMENT_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    user: str
    category: ReportCategory
    comment: str
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., user: _Optional[str] = ..., category: _Optional[_Union[ReportCategory, str]] = ..., comment: _Optional[str] = ..., client_id: _Optional[str] = ...) -> None: ...

class ReportResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Complaint(_message.Message):
    __slots__ = ("reporter", "category", "comment", "time_ms", "edited_seq")
    REPORTER_FIELD_NUMBER: _ClassVar[int]
    CATEGORY_FIELD_NUMBER: _ClassVar[int]
    COMMENT_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    EDITED_SEQ_FIELD_NUMBER: _ClassVar[int]
    reporter: str
    category: ReportCategory
    comment: str
    time_ms: int
    edited_seq: int
    def __init__(self, reporter: _Optional[str] = ..., category: _Optional[_Union[ReportCategory, str]] = ..., comment: _Optional[str] = ..., time_ms: _Optional[int] = ..., edited_seq: _Optional[int] = ...) -> None: ...

class Resolution(_message.Message):
    __slots__ = ("remove_message", "ban", "suspend", "for_ms", "by", "time_ms")
    REMOVE_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    BAN_FIELD_NUMBER: _ClassVar[int]
    SUSPEND_FIELD_NUMBER: _ClassVar[int]
    FOR_MS_FIELD_NUMBER: _ClassVar[int]
    BY_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    remove_message: bool
    ban: bool
    suspend: bool
    for_ms: int
    by: str
    time_ms: int
    def __init__(self, remove_message: bool = ..., ban: bool = ..., suspend: bool = ..., for_ms: _Optional[int] = ..., by: _Optional[str] = ..., time_ms: _Optional[int] = ...) -> None: ...

class Report(_message.Message):
    __slots__ = ("id", "target", "conversation", "seq", "user", "complaints", "count", "resolution", "state", "message")
    ID_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    COMPLAINTS_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    RESOLUTION_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    id: int
    target: ReportTarget
    conversation: str
    seq: int
    user: str
    complaints: _containers.RepeatedCompositeFieldContainer[Complaint]
    count: int
    resolution: Resolution
    state: ReportedState
    message: _event_pb2.Event
    def __init__(self, id: _Optional[int] = ..., target: _Optional[_Union[ReportTarget, str]] = ..., conversation: _Optional[str] = ..., seq: _Optional[int] = ..., user: _Optional[str] = ..., complaints: _Optional[_Iterable[_Union[Complaint, _Mapping]]] = ..., count: _Optional[int] = ..., resolution: _Optional[_Union[Resolution, _Mapping]] = ..., state: _Optional[_Union[ReportedState, str]] = ..., message: _Optional[_Union[_event_pb2.Event, _Mapping]] = ...) -> None: ...

class ListReportsRequest(_message.Message):
    __slots__ = ("resolved", "target", "category", "conversation", "user", "after", "limit")
    RESOLVED_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    CATEGORY_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    resolved: bool
    target: ReportTarget
    category: ReportCategory
    conversation: str
    user: str
    after: str
    limit: int
    def __init__(self, resolved: bool = ..., target: _Optional[_Union[ReportTarget, str]] = ..., category: _Optional[_Union[ReportCategory, str]] = ..., conversation: _Optional[str] = ..., user: _Optional[str] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListReportsResponse(_message.Message):
    __slots__ = ("reports", "next", "open")
    REPORTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    reports: _containers.RepeatedCompositeFieldContainer[Report]
    next: str
    open: int
    def __init__(self, reports: _Optional[_Iterable[_Union[Report, _Mapping]]] = ..., next: _Optional[str] = ..., open: _Optional[int] = ...) -> None: ...

class CountReportsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class CountReportsResponse(_message.Message):
    __slots__ = ("open",)
    OPEN_FIELD_NUMBER: _ClassVar[int]
    open: int
    def __init__(self, open: _Optional[int] = ...) -> None: ...

class GetReportRequest(_message.Message):
    __slots__ = ("id",)
    ID_FIELD_NUMBER: _ClassVar[int]
    id: int
    def __init__(self, id: _Optional[int] = ...) -> None: ...

class GetReportResponse(_message.Message):
    __slots__ = ("report", "versions", "context")
    REPORT_FIELD_NUMBER: _ClassVar[int]
    VERSIONS_FIELD_NUMBER: _ClassVar[int]
    CONTEXT_FIELD_NUMBER: _ClassVar[int]
    report: Report
    versions: _containers.RepeatedCompositeFieldContainer[_event_pb2.Event]
    context: _containers.RepeatedCompositeFieldContainer[_event_pb2.Event]
    def __init__(self, report: _Optional[_Union[Report, _Mapping]] = ..., versions: _Optional[_Iterable[_Union[_event_pb2.Event, _Mapping]]] = ..., context: _Optional[_Iterable[_Union[_event_pb2.Event, _Mapping]]] = ...) -> None: ...

class ResolveReportRequest(_message.Message):
    __slots__ = ("id", "dismiss", "remove_message", "ban", "suspend", "for_ms")
    ID_FIELD_NUMBER: _ClassVar[int]
    DISMISS_FIELD_NUMBER: _ClassVar[int]
    REMOVE_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    BAN_FIELD_NUMBER: _ClassVar[int]
    SUSPEND_FIELD_NUMBER: _ClassVar[int]
    FOR_MS_FIELD_NUMBER: _ClassVar[int]
    id: int
    dismiss: bool
    remove_message: bool
    ban: bool
    suspend: bool
    for_ms: int
    def __init__(self, id: _Optional[int] = ..., dismiss: bool = ..., remove_message: bool = ..., ban: bool = ..., suspend: bool = ..., for_ms: _Optional[int] = ...) -> None: ...

class AuditRecord(_message.Message):
    __slots__ = ("id", "time_ms", "action", "actor", "actor_app", "admin", "as_user", "target", "seq", "user", "detail", "result", "erased")
    ID_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    ACTOR_APP_FIELD_NUMBER: _ClassVar[int]
    ADMIN_FIELD_NUMBER: _ClassVar[int]
    AS_USER_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    ERASED_FIELD_NUMBER: _ClassVar[int]
    id: int
    time_ms: int
    action: str
    actor: str
    actor_app: str
    admin: bool
    as_user: str
    target: str
    seq: int
    user: str
    detail: str
    result: str
    erased: bool
    def __init__(self, id: _Optional[int] = ..., time_ms: _Optional[int] = ..., action: _Optional[str] = ..., actor: _Optional[str] = ..., actor_app: _Optional[str] = ..., admin: bool = ..., as_user: _Optional[str] = ..., target: _Optional[str] = ..., seq: _Optional[int] = ..., user: _Optional[str] = ..., detail: _Optional[str] = ..., result: _Optional[str] = ..., erased: bool = ...) -> None: ...

class ListAuditRecordsRequest(_message.Message):
    __slots__ = ("cluster", "action", "actor", "target", "user", "since_ms", "until_ms", "after", "limit")
    CLUSTER_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    cluster: bool
    action: str
    actor: str
    target: str
    user: str
    since_ms: int
    until_ms: int
    after: str
    limit: int
    def __init__(self, cluster: bool = ..., action: _Optional[str] = ..., actor: _Optional[str] = ..., target: _Optional[str] = ..., user: _Optional[str] = ..., since_ms: _Optional[int] = ..., until_ms: _Optional[int] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListAuditRecordsResponse(_message.Message):
    __slots__ = ("records", "next", "retention_ms")
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    RETENTION_MS_FIELD_NUMBER: _ClassVar[int]
    records: _containers.RepeatedCompositeFieldContainer[AuditRecord]
    next: str
    retention_ms: int
    def __init__(self, records: _Optional[_Iterable[_Union[AuditRecord, _Mapping]]] = ..., next: _Optional[str] = ..., retention_ms: _Optional[int] = ...) -> None: ...

class SetAuditRetentionRequest(_message.Message):
    __slots__ = ("retention_ms",)
    RETENTION_MS_FIELD_NUMBER: _ClassVar[int]
    retention_ms: int
    def __init__(self, retention_ms: _Optional[int] = ...) -> None: ...

class SetAuditRetentionResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class CallState(_message.Message):
    __slots__ = ("call", "mode", "video", "relay_only", "started_by", "started_ms", "answered_ms", "devices", "rings_for_ms", "room_no", "max_devices")
    CALL_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    VIDEO_FIELD_NUMBER: _ClassVar[int]
    RELAY_ONLY_FIELD_NUMBER: _ClassVar[int]
    STARTED_BY_FIELD_NUMBER: _ClassVar[int]
    STARTED_MS_FIELD_NUMBER: _ClassVar[int]
    ANSWERED_MS_FIELD_NUMBER: _ClassVar[int]
    DEVICES_FIELD_NUMBER: _ClassVar[int]
    RINGS_FOR_MS_FIELD_NUMBER: _ClassVar[int]
    ROOM_NO_FIELD_NUMBER: _ClassVar[int]
    MAX_DEVICES_FIELD_NUMBER: _ClassVar[int]
    call: int
    mode: CallMode
    video: bool
    relay_only: bool
    started_by: str
    started_ms: int
    answered_ms: int
    devices: _containers.RepeatedCompositeFieldContainer[CallDevice]
    rings_for_ms: int
    room_no: int
    max_devices: int
    def __init__(self, call: _Optional[int] = ..., mode: _Optional[_Union[CallMode, str]] = ..., video: bool = ..., relay_only: bool = ..., started_by: _Optional[str] = ..., started_ms: _Optional[int] = ..., answered_ms: _Optional[int] = ..., devices: _Optional[_Iterable[_Union[CallDevice, _Mapping]]] = ..., rings_for_ms: _Optional[int] = ..., room_no: _Optional[int] = ..., max_devices: _Optional[int] = ...) -> None: ...

class CallDevice(_message.Message):
    __slots__ = ("user", "device", "joined_seq")
    USER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    JOINED_SEQ_FIELD_NUMBER: _ClassVar[int]
    user: str
    device: str
    joined_seq: int
    def __init__(self, user: _Optional[str] = ..., device: _Optional[str] = ..., joined_seq: _Optional[int] = ...) -> None: ...

class StartCallRequest(_message.Message):
    __slots__ = ("conversation", "video", "relay_only", "peer_to_peer", "silent", "ring_ms", "lease_ms", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    VIDEO_FIELD_NUMBER: _ClassVar[int]
    RELAY_ONLY_FIELD_NUMBER: _ClassVar[int]
    PEER_TO_PEER_FIELD_NUMBER: _ClassVar[int]
    SILENT_FIELD_NUMBER: _ClassVar[int]
    RING_MS_FIELD_NUMBER: _ClassVar[int]
    LEASE_MS_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    video: bool
    relay_only: bool
    peer_to_peer: bool
    silent: bool
    ring_ms: int
    lease_ms: int
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., video: bool = ..., relay_only: bool = ..., peer_to_peer: bool = ..., silent: bool = ..., ring_ms: _Optional[int] = ..., lease_ms: _Optional[int] = ..., client_id: _Optional[str] = ...) -> None: ...

class JoinCallRequest(_message.Message):
    __slots__ = ("conversation", "call", "lease_ms", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    CALL_FIELD_NUMBER: _ClassVar[int]
    LEASE_MS_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    call: int
    lease_ms: int
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., call: _Optional[int] = ..., lease_ms: _Optional[int] = ..., client_id: _Optional[str] = ...) -> None: ...

class JoinCallResponse(_message.Message):
    __slots__ = ("call", "seq", "joined_seq", "renew_after_ms", "ice_servers", "livekit")
    CALL_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    JOINED_SEQ_FIELD_NUMBER: _ClassVar[int]
    RENEW_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    ICE_SERVERS_FIELD_NUMBER: _ClassVar[int]
    LIVEKIT_FIELD_NUMBER: _ClassVar[int]
    call: CallState
    seq: int
    joined_seq: int
    renew_after_ms: int
    ice_servers: _containers.RepeatedCompositeFieldContainer[IceServer]
    livekit: LiveKitAccess
    def __init__(self, call: _Optional[_Union[CallState, _Mapping]] = ..., seq: _Optional[int] = ..., joined_seq: _Optional[int] = ..., renew_after_ms: _Optional[int] = ..., ice_servers: _Optional[_Iterable[_Union[IceServer, _Mapping]]] = ..., livekit: _Optional[_Union[LiveKitAccess, _Mapping]] = ...) -> None: ...

class IceServer(_message.Message):
    __slots__ = ("urls", "username", "credential")
    URLS_FIELD_NUMBER: _ClassVar[int]
    USERNAME_FIELD_NUMBER: _ClassVar[int]
    CREDENTIAL_FIELD_NUMBER: _ClassVar[int]
    urls: _containers.RepeatedScalarFieldContainer[str]
    username: str
    credential: str
    def __init__(self, urls: _Optional[_Iterable[str]] = ..., username: _Optional[str] = ..., credential: _Optional[str] = ...) -> None: ...

class LiveKitAccess(_message.Message):
    __slots__ = ("url", "token")
    URL_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    url: str
    token: str
    def __init__(self, url: _Optional[str] = ..., token: _Optional[str] = ...) -> None: ...

class DeclineCallRequest(_message.Message):
    __slots__ = ("conversation", "call", "busy")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    CALL_FIELD_NUMBER: _ClassVar[int]
    BUSY_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    call: int
    busy: bool
    def __init__(self, conversation: _Optional[str] = ..., call: _Optional[int] = ..., busy: bool = ...) -> None: ...

class LeaveCallRequest(_message.Message):
    __slots__ = ("conversation", "call", "joined_seq", "user")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    CALL_FIELD_NUMBER: _ClassVar[int]
    JOINED_SEQ_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    call: int
    joined_seq: int
    user: str
    def __init__(self, conversation: _Optional[str] = ..., call: _Optional[int] = ..., joined_seq: _Optional[int] = ..., user: _Optional[str] = ...) -> None: ...

class EndCallRequest(_message.Message):
    __slots__ = ("conversation", "call")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    CALL_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    call: int
    def __init__(self, conversation: _Optional[str] = ..., call: _Optional[int] = ...) -> None: ...

class RenewCallRequest(_message.Message):
    __slots__ = ("conversation", "call", "joined_seq", "lease_ms")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    CALL_FIELD_NUMBER: _ClassVar[int]
    JOINED_SEQ_FIELD_NUMBER: _ClassVar[int]
    LEASE_MS_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    call: int
    joined_seq: int
    lease_ms: int
    def __init__(self, conversation: _Optional[str] = ..., call: _Optional[int] = ..., joined_seq: _Optional[int] = ..., lease_ms: _Optional[int] = ...) -> None: ...

class GetCallRequest(_message.Message):
    __slots__ = ("conversation",)
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    def __init__(self, conversation: _Optional[str] = ...) -> None: ...

class CallResponse(_message.Message):
    __slots__ = ("call", "seq")
    CALL_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    call: CallState
    seq: int
    def __init__(self, call: _Optional[_Union[CallState, _Mapping]] = ..., seq: _Optional[int] = ...) -> None: ...

class EnableEncryptionRequest(_message.Message):
    __slots__ = ("conversation", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., client_id: _Optional[str] = ...) -> None: ...

class CommitRequest(_message.Message):
    __slots__ = ("conversation", "client_id", "expect_epoch", "expect_changes", "commit", "welcome", "group_info")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    EXPECT_EPOCH_FIELD_NUMBER: _ClassVar[int]
    EXPECT_CHANGES_FIELD_NUMBER: _ClassVar[int]
    COMMIT_FIELD_NUMBER: _ClassVar[int]
    WELCOME_FIELD_NUMBER: _ClassVar[int]
    GROUP_INFO_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    client_id: str
    expect_epoch: int
    expect_changes: int
    commit: _event_pb2.CommitEvent
    welcome: bytes
    group_info: bytes
    def __init__(self, conversation: _Optional[str] = ..., client_id: _Optional[str] = ..., expect_epoch: _Optional[int] = ..., expect_changes: _Optional[int] = ..., commit: _Optional[_Union[_event_pb2.CommitEvent, _Mapping]] = ..., welcome: _Optional[bytes] = ..., group_info: _Optional[bytes] = ...) -> None: ...

class CommitResponse(_message.Message):
    __slots__ = ("seq", "repeat")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    REPEAT_FIELD_NUMBER: _ClassVar[int]
    seq: int
    repeat: bool
    def __init__(self, seq: _Optional[int] = ..., repeat: bool = ...) -> None: ...

class AnnotateRequest(_message.Message):
    __slots__ = ("conversation", "seq", "body", "expect_epoch", "moderate", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    EXPECT_EPOCH_FIELD_NUMBER: _ClassVar[int]
    MODERATE_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    body: bytes
    expect_epoch: int
    moderate: bool
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., body: _Optional[bytes] = ..., expect_epoch: _Optional[int] = ..., moderate: bool = ..., client_id: _Optional[str] = ...) -> None: ...

class GetGroupRequest(_message.Message):
    __slots__ = ("conversation", "with_group_info", "upto_removal")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    WITH_GROUP_INFO_FIELD_NUMBER: _ClassVar[int]
    UPTO_REMOVAL_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    with_group_info: bool
    upto_removal: bool
    def __init__(self, conversation: _Optional[str] = ..., with_group_info: bool = ..., upto_removal: bool = ...) -> None: ...

class GetGroupResponse(_message.Message):
    __slots__ = ("encrypted_seq", "head", "epoch", "group_epoch", "needs_commit", "group_info", "welcome_seq", "welcome_epoch")
    ENCRYPTED_SEQ_FIELD_NUMBER: _ClassVar[int]
    HEAD_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    GROUP_EPOCH_FIELD_NUMBER: _ClassVar[int]
    NEEDS_COMMIT_FIELD_NUMBER: _ClassVar[int]
    GROUP_INFO_FIELD_NUMBER: _ClassVar[int]
    WELCOME_SEQ_FIELD_NUMBER: _ClassVar[int]
    WELCOME_EPOCH_FIELD_NUMBER: _ClassVar[int]
    encrypted_seq: int
    head: int
    epoch: int
    group_epoch: int
    needs_commit: bool
    group_info: bytes
    welcome_seq: int
    welcome_epoch: int
    def __init__(self, encrypted_seq: _Optional[int] = ..., head: _Optional[int] = ..., epoch: _Optional[int] = ..., group_epoch: _Optional[int] = ..., needs_commit: bool = ..., group_info: _Optional[bytes] = ..., welcome_seq: _Optional[int] = ..., welcome_epoch: _Optional[int] = ...) -> None: ...

class WelcomeRequest(_message.Message):
    __slots__ = ("conversation", "epoch")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    epoch: int
    def __init__(self, conversation: _Optional[str] = ..., epoch: _Optional[int] = ...) -> None: ...

class GetWelcomeResponse(_message.Message):
    __slots__ = ("welcome",)
    WELCOME_FIELD_NUMBER: _ClassVar[int]
    welcome: bytes
    def __init__(self, welcome: _Optional[bytes] = ...) -> None: ...

class ConfirmWelcomeResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListGroupKeysRequest(_message.Message):
    __slots__ = ("conversation",)
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    def __init__(self, conversation: _Optional[str] = ...) -> None: ...

class ListGroupKeysResponse(_message.Message):
    __slots__ = ("changes", "users")
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    USERS_FIELD_NUMBER: _ClassVar[int]
    changes: int
    users: _containers.RepeatedCompositeFieldContainer[UserKeys]
    def __init__(self, changes: _Optional[int] = ..., users: _Optional[_Iterable[_Union[UserKeys, _Mapping]]] = ...) -> None: ...

class UserKeys(_message.Message):
    __slots__ = ("user", "user_key", "devices")
    USER_FIELD_NUMBER: _ClassVar[int]
    USER_KEY_FIELD_NUMBER: _ClassVar[int]
    DEVICES_FIELD_NUMBER: _ClassVar[int]
    user: str
    user_key: bytes
    devices: _containers.RepeatedCompositeFieldContainer[DeviceKey]
    def __init__(self, user: _Optional[str] = ..., user_key: _Optional[bytes] = ..., devices: _Optional[_Iterable[_Union[DeviceKey, _Mapping]]] = ...) -> None: ...

class DeviceKey(_message.Message):
    __slots__ = ("device", "key", "signature", "approval_proof", "created_ms")
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    APPROVAL_PROOF_FIELD_NUMBER: _ClassVar[int]
    CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    device: str
    key: bytes
    signature: bytes
    approval_proof: bytes
    created_ms: int
    def __init__(self, device: _Optional[str] = ..., key: _Optional[bytes] = ..., signature: _Optional[bytes] = ..., approval_proof: _Optional[bytes] = ..., created_ms: _Optional[int] = ...) -> None: ...

class ClaimKeyPackagesRequest(_message.Message):
    __slots__ = ("conversation", "devices", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    DEVICES_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    devices: _containers.RepeatedCompositeFieldContainer[DeviceKeyPackage]
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., devices: _Optional[_Iterable[_Union[DeviceKeyPackage, _Mapping]]] = ..., client_id: _Optional[str] = ...) -> None: ...

class ClaimKeyPackagesResponse(_message.Message):
    __slots__ = ("devices",)
    DEVICES_FIELD_NUMBER: _ClassVar[int]
    devices: _containers.RepeatedCompositeFieldContainer[DeviceKeyPackage]
    def __init__(self, devices: _Optional[_Iterable[_Union[DeviceKeyPackage, _Mapping]]] = ...) -> None: ...

class DeviceKeyPackage(_message.Message):
    __slots__ = ("user", "device", "key_package")
    USER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    KEY_PACKAGE_FIELD_NUMBER: _ClassVar[int]
    user: str
    device: str
    key_package: bytes
    def __init__(self, user: _Optional[str] = ..., device: _Optional[str] = ..., key_package: _Optional[bytes] = ...) -> None: ...

class GetKeysRequest(_message.Message):
    __slots__ = ("user",)
    USER_FIELD_NUMBER: _ClassVar[int]
    user: str
    def __init__(self, user: _Optional[str] = ...) -> None: ...

class GetKeysResponse(_message.Message):
    __slots__ = ("keys", "key_packages", "approval_secrets", "recovery_secrets")
    KEYS_FIELD_NUMBER: _ClassVar[int]
    KEY_PACKAGES_FIELD_NUMBER: _ClassVar[int]
    APPROVAL_SECRETS_FIELD_NUMBER: _ClassVar[int]
    RECOVERY_SECRETS_FIELD_NUMBER: _ClassVar[int]
    keys: UserKeys
    key_packages: int
    approval_secrets: bytes
    recovery_secrets: bytes
    def __init__(self, keys: _Optional[_Union[UserKeys, _Mapping]] = ..., key_packages: _Optional[int] = ..., approval_secrets: _Optional[bytes] = ..., recovery_secrets: _Optional[bytes] = ...) -> None: ...

class PublishKeysRequest(_message.Message):
    __slots__ = ("expect_user_key", "user_key", "device", "key_packages", "key_packages_no", "last_resort")
    EXPECT_USER_KEY_FIELD_NUMBER: _ClassVar[int]
    USER_KEY_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    KEY_PACKAGES_FIELD_NUMBER: _ClassVar[int]
    KEY_PACKAGES_NO_FIELD_NUMBER: _ClassVar[int]
    LAST_RESORT_FIELD_NUMBER: _ClassVar[int]
    expect_user_key: bytes
    user_key: bytes
    device: DeviceKey
    key_packages: _containers.RepeatedScalarFieldContainer[bytes]
    key_packages_no: int
    last_resort: bytes
    def __init__(self, expect_user_key: _Optional[bytes] = ..., user_key: _Optional[bytes] = ..., device: _Optional[_Union[DeviceKey, _Mapping]] = ..., key_packages: _Optional[_Iterable[bytes]] = ..., key_packages_no: _Optional[int] = ..., last_resort: _Optional[bytes] = ...) -> None: ...

class PublishKeysResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ShareSecretsRequest(_message.Message):
    __slots__ = ("expect_user_key", "device", "secrets")
    EXPECT_USER_KEY_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    SECRETS_FIELD_NUMBER: _ClassVar[int]
    expect_user_key: bytes
    device: str
    secrets: bytes
    def __init__(self, expect_user_key: _Optional[bytes] = ..., device: _Optional[str] = ..., secrets: _Optional[bytes] = ...) -> None: ...

class ShareSecretsResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class PutArchivePartRequest(_message.Message):
    __slots__ = ("expect_user_key", "id", "data")
    EXPECT_USER_KEY_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    expect_user_key: bytes
    id: bytes
    data: bytes
    def __init__(self, expect_user_key: _Optional[bytes] = ..., id: _Optional[bytes] = ..., data: _Optional[bytes] = ...) -> None: ...

class PutArchivePartResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListArchivePartsRequest(_message.Message):
    __slots__ = ("after",)
    AFTER_FIELD_NUMBER: _ClassVar[int]
    after: bytes
    def __init__(self, after: _Optional[bytes] = ...) -> None: ...

class ListArchivePartsResponse(_message.Message):
    __slots__ = ("parts", "next")
    PARTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    parts: _containers.RepeatedCompositeFieldContainer[ArchivePart]
    next: bytes
    def __init__(self, parts: _Optional[_Iterable[_Union[ArchivePart, _Mapping]]] = ..., next: _Optional[bytes] = ...) -> None: ...

class ArchivePart(_message.Message):
    __slots__ = ("id", "version")
    ID_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    id: bytes
    version: int
    def __init__(self, id: _Optional[bytes] = ..., version: _Optional[int] = ...) -> None: ...

class GetArchivePartRequest(_message.Message):
    __slots__ = ("id",)
    ID_FIELD_NUMBER: _ClassVar[int]
    id: bytes
    def __init__(self, id: _Optional[bytes] = ...) -> None: ...

class GetArchivePartResponse(_message.Message):
    __slots__ = ("data",)
    DATA_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    def __init__(self, data: _Optional[bytes] = ...) -> None: ...

class Bot(_message.Message):
    __slots__ = ("user", "number", "scopes", "origins", "disabled", "created_ms", "webhook_url")
    USER_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    SCOPES_FIELD_NUMBER: _ClassVar[int]
    ORIGINS_FIELD_NUMBER: _ClassVar[int]
    DISABLED_FIELD_NUMBER: _ClassVar[int]
    CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    WEBHOOK_URL_FIELD_NUMBER: _ClassVar[int]
    user: str
    number: int
    scopes: _containers.RepeatedScalarFieldContainer[BotScope]
    origins: _containers.RepeatedScalarFieldContainer[str]
    disabled: bool
    created_ms: int
    webhook_url: str
    def __init__(self, user: _Optional[str] = ..., number: _Optional[int] = ..., scopes: _Optional[_Iterable[_Union[BotScope, str]]] = ..., origins: _Optional[_Iterable[str]] = ..., disabled: bool = ..., created_ms: _Optional[int] = ..., webhook_url: _Optional[str] = ...) -> None: ...

class CreateBotRequest(_message.Message):
    __slots__ = ("user", "name", "scopes", "origins", "client_id")
    USER_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    SCOPES_FIELD_NUMBER: _ClassVar[int]
    ORIGINS_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    user: str
    name: str
    scopes: _containers.RepeatedScalarFieldContainer[BotScope]
    origins: _containers.RepeatedScalarFieldContainer[str]
    client_id: str
    def __init__(self, user: _Optional[str] = ..., name: _Optional[str] = ..., scopes: _Optional[_Iterable[_Union[BotScope, str]]] = ..., origins: _Optional[_Iterable[str]] = ..., client_id: _Optional[str] = ...) -> None: ...

class BotWithToken(_message.Message):
    __slots__ = ("bot", "token")
    BOT_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    bot: Bot
    token: str
    def __init__(self, bot: _Optional[_Union[Bot, _Mapping]] = ..., token: _Optional[str] = ...) -> None: ...

class ListBotsRequest(_message.Message):
    __slots__ = ("with_inboxes",)
    WITH_INBOXES_FIELD_NUMBER: _ClassVar[int]
    with_inboxes: bool
    def __init__(self, with_inboxes: bool = ...) -> None: ...

class ListBotsResponse(_message.Message):
    __slots__ = ("bots", "inboxes")
    class InboxesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: BotInbox
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[BotInbox, _Mapping]] = ...) -> None: ...
    BOTS_FIELD_NUMBER: _ClassVar[int]
    INBOXES_FIELD_NUMBER: _ClassVar[int]
    bots: _containers.RepeatedCompositeFieldContainer[Bot]
    inboxes: _containers.MessageMap[str, BotInbox]
    def __init__(self, bots: _Optional[_Iterable[_Union[Bot, _Mapping]]] = ..., inboxes: _Optional[_Mapping[str, BotInbox]] = ...) -> None: ...

class UpdateBotRequest(_message.Message):
    __slots__ = ("user", "scopes", "origins", "remove_origins", "disabled")
    USER_FIELD_NUMBER: _ClassVar[int]
    SCOPES_FIELD_NUMBER: _ClassVar[int]
    ORIGINS_FIELD_NUMBER: _ClassVar[int]
    REMOVE_ORIGINS_FIELD_NUMBER: _ClassVar[int]
    DISABLED_FIELD_NUMBER: _ClassVar[int]
    user: str
    scopes: _containers.RepeatedScalarFieldContainer[BotScope]
    origins: _containers.RepeatedScalarFieldContainer[str]
    remove_origins: bool
    disabled: bool
    def __init__(self, user: _Optional[str] = ..., scopes: _Optional[_Iterable[_Union[BotScope, str]]] = ..., origins: _Optional[_Iterable[str]] = ..., remove_origins: bool = ..., disabled: bool = ...) -> None: ...

class ReplaceBotTokenRequest(_message.Message):
    __slots__ = ("user", "client_id")
    USER_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    user: str
    client_id: str
    def __init__(self, user: _Optional[str] = ..., client_id: _Optional[str] = ...) -> None: ...

class RemoveBotRequest(_message.Message):
    __slots__ = ("user",)
    USER_FIELD_NUMBER: _ClassVar[int]
    user: str
    def __init__(self, user: _Optional[str] = ...) -> None: ...

class RemoveBotResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetBotAddressRequest(_message.Message):
    __slots__ = ("user", "conversation")
    USER_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    user: str
    conversation: str
    def __init__(self, user: _Optional[str] = ..., conversation: _Optional[str] = ...) -> None: ...

class BotAddress(_message.Message):
    __slots__ = ("slack_path", "telegram_chat_id")
    SLACK_PATH_FIELD_NUMBER: _ClassVar[int]
    TELEGRAM_CHAT_ID_FIELD_NUMBER: _ClassVar[int]
    slack_path: str
    telegram_chat_id: int
    def __init__(self, slack_path: _Optional[str] = ..., telegram_chat_id: _Optional[int] = ...) -> None: ...

class BotInbox(_message.Message):
    __slots__ = ("pending", "dropped", "last_error", "last_error_ms")
    PENDING_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    LAST_ERROR_FIELD_NUMBER: _ClassVar[int]
    LAST_ERROR_MS_FIELD_NUMBER: _ClassVar[int]
    pending: int
    dropped: int
    last_error: str
    last_error_ms: int
    def __init__(self, pending: _Optional[int] = ..., dropped: _Optional[int] = ..., last_error: _Optional[str] = ..., last_error_ms: _Optional[int] = ...) -> None: ...

class BotCommand(_message.Message):
    __slots__ = ("name", "description", "private")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    PRIVATE_FIELD_NUMBER: _ClassVar[int]
    name: str
    description: str
    private: bool
    def __init__(self, name: _Optional[str] = ..., description: _Optional[str] = ..., private: bool = ...) -> None: ...

class ListConversationBotsRequest(_message.Message):
    __slots__ = ("conversation",)
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    def __init__(self, conversation: _Optional[str] = ...) -> None: ...

class ListConversationBotsResponse(_message.Message):
    __slots__ = ("bots",)
    BOTS_FIELD_NUMBER: _ClassVar[int]
    bots: _containers.RepeatedCompositeFieldContainer[ConversationBot]
    def __init__(self, bots: _Optional[_Iterable[_Union[ConversationBot, _Mapping]]] = ...) -> None: ...

class ConversationBot(_message.Message):
    __slots__ = ("user", "commands", "reads_all")
    USER_FIELD_NUMBER: _ClassVar[int]
    COMMANDS_FIELD_NUMBER: _ClassVar[int]
    READS_ALL_FIELD_NUMBER: _ClassVar[int]
    user: str
    commands: _containers.RepeatedCompositeFieldContainer[BotCommand]
    reads_all: bool
    def __init__(self, user: _Optional[str] = ..., commands: _Optional[_Iterable[_Union[BotCommand, _Mapping]]] = ..., reads_all: bool = ...) -> None: ...

class PressButtonRequest(_message.Message):
    __slots__ = ("conversation", "seq", "data", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    data: str
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., data: _Optional[str] = ..., client_id: _Optional[str] = ...) -> None: ...

class InvokeRequest(_message.Message):
    __slots__ = ("conversation", "bot", "text", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    BOT_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    bot: str
    text: str
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., bot: _Optional[str] = ..., text: _Optional[str] = ..., client_id: _Optional[str] = ...) -> None: ...

class QueuedUpdate(_message.Message):
    __slots__ = ("update",)
    UPDATE_FIELD_NUMBER: _ClassVar[int]
    update: int
    def __init__(self, update: _Optional[int] = ...) -> None: ...

class LaunchMiniAppRequest(_message.Message):
    __slots__ = ("conversation", "seq", "url", "language")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    LANGUAGE_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    url: str
    language: str
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., url: _Optional[str] = ..., language: _Optional[str] = ...) -> None: ...

class LaunchMiniAppResponse(_message.Message):
    __slots__ = ("url", "origin")
    URL_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    url: str
    origin: str
    def __init__(self, url: _Optional[str] = ..., origin: _Optional[str] = ...) -> None: ...

class MiniAppResultRequest(_message.Message):
    __slots__ = ("conversation", "seq", "url", "data", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    url: str
    data: str
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., url: _Optional[str] = ..., data: _Optional[str] = ..., client_id: _Optional[str] = ...) -> None: ...

class GetMeRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetMeResponse(_message.Message):
    __slots__ = ("bot", "name", "commands", "inbox")
    BOT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    COMMANDS_FIELD_NUMBER: _ClassVar[int]
    INBOX_FIELD_NUMBER: _ClassVar[int]
    bot: Bot
    name: str
    commands: _containers.RepeatedCompositeFieldContainer[BotCommand]
    inbox: BotInbox
    def __init__(self, bot: _Optional[_Union[Bot, _Mapping]] = ..., name: _Optional[str] = ..., commands: _Optional[_Iterable[_Union[BotCommand, _Mapping]]] = ..., inbox: _Optional[_Union[BotInbox, _Mapping]] = ...) -> None: ...

class GetUpdatesRequest(_message.Message):
    __slots__ = ("after", "limit", "wait_ms", "drop_pending")
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    DROP_PENDING_FIELD_NUMBER: _ClassVar[int]
    after: int
    limit: int
    wait_ms: int
    drop_pending: bool
    def __init__(self, after: _Optional[int] = ..., limit: _Optional[int] = ..., wait_ms: _Optional[int] = ..., drop_pending: bool = ...) -> None: ...

class GetUpdatesResponse(_message.Message):
    __slots__ = ("updates",)
    UPDATES_FIELD_NUMBER: _ClassVar[int]
    updates: _containers.RepeatedCompositeFieldContainer[BotUpdate]
    def __init__(self, updates: _Optional[_Iterable[_Union[BotUpdate, _Mapping]]] = ...) -> None: ...

class BotUpdate(_message.Message):
    __slots__ = ("number", "kind", "conversation", "conversation_kind", "title", "user", "time_ms", "event", "about", "data", "button", "payment", "files", "names")
    class NamesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_KIND_FIELD_NUMBER: _ClassVar[int]
    TITLE_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    ABOUT_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    BUTTON_FIELD_NUMBER: _ClassVar[int]
    PAYMENT_FIELD_NUMBER: _ClassVar[int]
    FILES_FIELD_NUMBER: _ClassVar[int]
    NAMES_FIELD_NUMBER: _ClassVar[int]
    number: int
    kind: BotUpdateKind
    conversation: str
    conversation_kind: _event_pb2.ConversationKind
    title: str
    user: str
    time_ms: int
    event: _event_pb2.Event
    about: _event_pb2.Event
    data: str
    button: str
    payment: Payment
    files: _containers.RepeatedCompositeFieldContainer[File]
    names: _containers.ScalarMap[str, str]
    def __init__(self, number: _Optional[int] = ..., kind: _Optional[_Union[BotUpdateKind, str]] = ..., conversation: _Optional[str] = ..., conversation_kind: _Optional[_Union[_event_pb2.ConversationKind, str]] = ..., title: _Optional[str] = ..., user: _Optional[str] = ..., time_ms: _Optional[int] = ..., event: _Optional[_Union[_event_pb2.Event, _Mapping]] = ..., about: _Optional[_Union[_event_pb2.Event, _Mapping]] = ..., data: _Optional[str] = ..., button: _Optional[str] = ..., payment: _Optional[_Union[Payment, _Mapping]] = ..., files: _Optional[_Iterable[_Union[File, _Mapping]]] = ..., names: _Optional[_Mapping[str, str]] = ...) -> None: ...

class SetCommandsRequest(_message.Message):
    __slots__ = ("commands",)
    COMMANDS_FIELD_NUMBER: _ClassVar[int]
    commands: _containers.RepeatedCompositeFieldContainer[BotCommand]
    def __init__(self, commands: _Optional[_Iterable[_Union[BotCommand, _Mapping]]] = ...) -> None: ...

class SetCommandsResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SetBotWebhookRequest(_message.Message):
    __slots__ = ("url", "telegram", "secret", "allowed_updates", "keep_url")
    URL_FIELD_NUMBER: _ClassVar[int]
    TELEGRAM_FIELD_NUMBER: _ClassVar[int]
    SECRET_FIELD_NUMBER: _ClassVar[int]
    ALLOWED_UPDATES_FIELD_NUMBER: _ClassVar[int]
    KEEP_URL_FIELD_NUMBER: _ClassVar[int]
    url: str
    telegram: bool
    secret: str
    allowed_updates: AllowedUpdates
    keep_url: bool
    def __init__(self, url: _Optional[str] = ..., telegram: bool = ..., secret: _Optional[str] = ..., allowed_updates: _Optional[_Union[AllowedUpdates, _Mapping]] = ..., keep_url: bool = ...) -> None: ...

class AllowedUpdates(_message.Message):
    __slots__ = ("types",)
    TYPES_FIELD_NUMBER: _ClassVar[int]
    types: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, types: _Optional[_Iterable[str]] = ...) -> None: ...

class SetBotWebhookResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class BotAnswerRequest(_message.Message):
    __slots__ = ("conversation", "user", "update", "text", "alert", "url")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    UPDATE_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    ALERT_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    user: str
    update: int
    text: str
    alert: bool
    url: str
    def __init__(self, conversation: _Optional[str] = ..., user: _Optional[str] = ..., update: _Optional[int] = ..., text: _Optional[str] = ..., alert: bool = ..., url: _Optional[str] = ...) -> None: ...

class BotAnswerResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class StreamTextRequest(_message.Message):
    __slots__ = ("conversation", "stream", "text")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    STREAM_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    stream: str
    text: str
    def __init__(self, conversation: _Optional[str] = ..., stream: _Optional[str] = ..., text: _Optional[str] = ...) -> None: ...

class StreamTextResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ResolveNumberRequest(_message.Message):
    __slots__ = ("number",)
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    number: int
    def __init__(self, number: _Optional[int] = ...) -> None: ...

class ResolveNumberResponse(_message.Message):
    __slots__ = ("conversation", "user")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    user: str
    def __init__(self, conversation: _Optional[str] = ..., user: _Optional[str] = ...) -> None: ...

class GetCardsRequest(_message.Message):
    __slots__ = ("conversation", "seqs", "attendees_after")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQS_FIELD_NUMBER: _ClassVar[int]
    ATTENDEES_AFTER_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seqs: _containers.RepeatedScalarFieldContainer[int]
    attendees_after: str
    def __init__(self, conversation: _Optional[str] = ..., seqs: _Optional[_Iterable[int]] = ..., attendees_after: _Optional[str] = ...) -> None: ...

class GetCardsResponse(_message.Message):
    __slots__ = ("cards", "remaining")
    CARDS_FIELD_NUMBER: _ClassVar[int]
    REMAINING_FIELD_NUMBER: _ClassVar[int]
    cards: _containers.RepeatedCompositeFieldContainer[CardState]
    remaining: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, cards: _Optional[_Iterable[_Union[CardState, _Mapping]]] = ..., remaining: _Optional[_Iterable[int]] = ...) -> None: ...

class CardState(_message.Message):
    __slots__ = ("seq", "changed_seq", "tasks", "attendees", "accepted", "tentative", "declined", "own")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    CHANGED_SEQ_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    ATTENDEES_FIELD_NUMBER: _ClassVar[int]
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    TENTATIVE_FIELD_NUMBER: _ClassVar[int]
    DECLINED_FIELD_NUMBER: _ClassVar[int]
    OWN_FIELD_NUMBER: _ClassVar[int]
    seq: int
    changed_seq: int
    tasks: _containers.RepeatedCompositeFieldContainer[TaskState]
    attendees: _containers.RepeatedCompositeFieldContainer[Attendee]
    accepted: int
    tentative: int
    declined: int
    own: _event_pb2.Attendance
    def __init__(self, seq: _Optional[int] = ..., changed_seq: _Optional[int] = ..., tasks: _Optional[_Iterable[_Union[TaskState, _Mapping]]] = ..., attendees: _Optional[_Iterable[_Union[Attendee, _Mapping]]] = ..., accepted: _Optional[int] = ..., tentative: _Optional[int] = ..., declined: _Optional[int] = ..., own: _Optional[_Union[_event_pb2.Attendance, str]] = ...) -> None: ...

class TaskState(_message.Message):
    __slots__ = ("task", "done", "done_by", "assignee")
    TASK_FIELD_NUMBER: _ClassVar[int]
    DONE_FIELD_NUMBER: _ClassVar[int]
    DONE_BY_FIELD_NUMBER: _ClassVar[int]
    ASSIGNEE_FIELD_NUMBER: _ClassVar[int]
    task: str
    done: bool
    done_by: str
    assignee: str
    def __init__(self, task: _Optional[str] = ..., done: bool = ..., done_by: _Optional[str] = ..., assignee: _Optional[str] = ...) -> None: ...

class Attendee(_message.Message):
    __slots__ = ("user", "attendance")
    USER_FIELD_NUMBER: _ClassVar[int]
    ATTENDANCE_FIELD_NUMBER: _ClassVar[int]
    user: str
    attendance: _event_pb2.Attendance
    def __init__(self, user: _Optional[str] = ..., attendance: _Optional[_Union[_event_pb2.Attendance, str]] = ...) -> None: ...

class ChangeTaskRequest(_message.Message):
    __slots__ = ("conversation", "seq", "task", "done", "assignee", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    DONE_FIELD_NUMBER: _ClassVar[int]
    ASSIGNEE_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    task: str
    done: bool
    assignee: str
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., task: _Optional[str] = ..., done: bool = ..., assignee: _Optional[str] = ..., client_id: _Optional[str] = ...) -> None: ...

class RespondRequest(_message.Message):
    __slots__ = ("conversation", "seq", "attendance", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    ATTENDANCE_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    attendance: _event_pb2.Attendance
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., attendance: _Optional[_Union[_event_pb2.Attendance, str]] = ..., client_id: _Optional[str] = ...) -> None: ...

class GetCalendarFileRequest(_message.Message):
    __slots__ = ("conversation", "seq")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ...) -> None: ...

class CalendarFile(_message.Message):
    __slots__ = ("name", "text")
    NAME_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    name: str
    text: str
    def __init__(self, name: _Optional[str] = ..., text: _Optional[str] = ...) -> None: ...

class Payment(_message.Message):
    __slots__ = ("id", "seq", "payer", "amount", "currency", "status", "charge", "changed_ms", "refusal", "payload")
    ID_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    PAYER_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    CHARGE_FIELD_NUMBER: _ClassVar[int]
    CHANGED_MS_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    id: str
    seq: int
    payer: str
    amount: int
    currency: str
    status: _event_pb2.PaymentStatus
    charge: str
    changed_ms: int
    refusal: str
    payload: str
    def __init__(self, id: _Optional[str] = ..., seq: _Optional[int] = ..., payer: _Optional[str] = ..., amount: _Optional[int] = ..., currency: _Optional[str] = ..., status: _Optional[_Union[_event_pb2.PaymentStatus, str]] = ..., charge: _Optional[str] = ..., changed_ms: _Optional[int] = ..., refusal: _Optional[str] = ..., payload: _Optional[str] = ...) -> None: ...

class CheckoutRequest(_message.Message):
    __slots__ = ("conversation", "seq", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., client_id: _Optional[str] = ...) -> None: ...

class CheckoutResponse(_message.Message):
    __slots__ = ("payment", "url")
    PAYMENT_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    payment: Payment
    url: str
    def __init__(self, payment: _Optional[_Union[Payment, _Mapping]] = ..., url: _Optional[str] = ...) -> None: ...

class ConfirmCheckoutRequest(_message.Message):
    __slots__ = ("conversation", "payment", "refusal")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    PAYMENT_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    payment: str
    refusal: str
    def __init__(self, conversation: _Optional[str] = ..., payment: _Optional[str] = ..., refusal: _Optional[str] = ...) -> None: ...

class ListPaymentsRequest(_message.Message):
    __slots__ = ("conversation", "seq", "after")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    after: str
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., after: _Optional[str] = ...) -> None: ...

class ListPaymentsResponse(_message.Message):
    __slots__ = ("payments", "next", "closed")
    PAYMENTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    CLOSED_FIELD_NUMBER: _ClassVar[int]
    payments: _containers.RepeatedCompositeFieldContainer[Payment]
    next: str
    closed: bool
    def __init__(self, payments: _Optional[_Iterable[_Union[Payment, _Mapping]]] = ..., next: _Optional[str] = ..., closed: bool = ...) -> None: ...

class SetPaymentProviderRequest(_message.Message):
    __slots__ = ("name", "checkout_url", "new_secret", "revoke_previous", "client_id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    CHECKOUT_URL_FIELD_NUMBER: _ClassVar[int]
    NEW_SECRET_FIELD_NUMBER: _ClassVar[int]
    REVOKE_PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    checkout_url: str
    new_secret: bool
    revoke_previous: bool
    client_id: str
    def __init__(self, name: _Optional[str] = ..., checkout_url: _Optional[str] = ..., new_secret: bool = ..., revoke_previous: bool = ..., client_id: _Optional[str] = ...) -> None: ...

class GetPaymentProviderRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class PaymentProvider(_message.Message):
    __slots__ = ("name", "checkout_url", "callback_path", "secret")
    NAME_FIELD_NUMBER: _ClassVar[int]
    CHECKOUT_URL_FIELD_NUMBER: _ClassVar[int]
    CALLBACK_PATH_FIELD_NUMBER: _ClassVar[int]
    SECRET_FIELD_NUMBER: _ClassVar[int]
    name: str
    checkout_url: str
    callback_path: str
    secret: str
    def __init__(self, name: _Optional[str] = ..., checkout_url: _Optional[str] = ..., callback_path: _Optional[str] = ..., secret: _Optional[str] = ...) -> None: ...
