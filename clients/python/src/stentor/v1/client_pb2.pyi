from stentor.v1 import event_pb2 as _event_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class PresenceState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PRESENCE_STATE_UNSPECIFIED: _ClassVar[PresenceState]
    PRESENCE_STATE_ONLINE: _ClassVar[PresenceState]
    PRESENCE_STATE_AWAY: _ClassVar[PresenceState]
    PRESENCE_STATE_BUSY: _ClassVar[PresenceState]
    PRESENCE_STATE_OFFLINE: _ClassVar[PresenceState]
PRESENCE_STATE_UNSPECIFIED: PresenceState
PRESENCE_STATE_ONLINE: PresenceState
PRESENCE_STATE_AWAY: PresenceState
PRESENCE_STATE_BUSY: PresenceState
PRESENCE_STATE_OFFLINE: PresenceState

class Hello(_message.Message):
    __slots__ = ("min_version", "max_version", "token", "session_nonce", "agent", "max_frame_bytes", "with_deleted", "device", "with_erasures", "with_read_positions", "device_kind")
    MIN_VERSION_FIELD_NUMBER: _ClassVar[int]
    MAX_VERSION_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    SESSION_NONCE_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    MAX_FRAME_BYTES_FIELD_NUMBER: _ClassVar[int]
    WITH_DELETED_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    WITH_ERASURES_FIELD_NUMBER: _ClassVar[int]
    WITH_READ_POSITIONS_FIELD_NUMBER: _ClassVar[int]
    DEVICE_KIND_FIELD_NUMBER: _ClassVar[int]
    min_version: int
    max_version: int
    token: str
    session_nonce: bytes
    agent: str
    max_frame_bytes: int
    with_deleted: bool
    device: str
    with_erasures: bool
    with_read_positions: bool
    device_kind: str
    def __init__(self, min_version: _Optional[int] = ..., max_version: _Optional[int] = ..., token: _Optional[str] = ..., session_nonce: _Optional[bytes] = ..., agent: _Optional[str] = ..., max_frame_bytes: _Optional[int] = ..., with_deleted: bool = ..., device: _Optional[str] = ..., with_erasures: bool = ..., with_read_positions: bool = ..., device_kind: _Optional[str] = ...) -> None: ...

class Cursor(_message.Message):
    __slots__ = ("conversation", "seq")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ...) -> None: ...

class Resume(_message.Message):
    __slots__ = ("delivered", "only_listed", "user_seq", "credit_bytes", "with_contacts")
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    ONLY_LISTED_FIELD_NUMBER: _ClassVar[int]
    USER_SEQ_FIELD_NUMBER: _ClassVar[int]
    CREDIT_BYTES_FIELD_NUMBER: _ClassVar[int]
    WITH_CONTACTS_FIELD_NUMBER: _ClassVar[int]
    delivered: _containers.RepeatedCompositeFieldContainer[Cursor]
    only_listed: bool
    user_seq: int
    credit_bytes: int
    with_contacts: bool
    def __init__(self, delivered: _Optional[_Iterable[_Union[Cursor, _Mapping]]] = ..., only_listed: bool = ..., user_seq: _Optional[int] = ..., credit_bytes: _Optional[int] = ..., with_contacts: bool = ...) -> None: ...

class Subscribe(_message.Message):
    __slots__ = ("conversation", "after_seq", "from_head")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    AFTER_SEQ_FIELD_NUMBER: _ClassVar[int]
    FROM_HEAD_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    after_seq: int
    from_head: bool
    def __init__(self, conversation: _Optional[str] = ..., after_seq: _Optional[int] = ..., from_head: bool = ...) -> None: ...

class Unsubscribe(_message.Message):
    __slots__ = ("conversation",)
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    def __init__(self, conversation: _Optional[str] = ...) -> None: ...

class Send(_message.Message):
    __slots__ = ("conversation", "send_no", "done_no", "client_id", "first_try_ms", "kind", "content_type", "sent_at_ms", "body", "expect_version", "expect_epoch", "text", "reply_to", "vanish_after_ms", "vanish_from_read", "entities", "fields", "silent", "system", "files")
    class FieldsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEND_NO_FIELD_NUMBER: _ClassVar[int]
    DONE_NO_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    FIRST_TRY_MS_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    SENT_AT_MS_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    EXPECT_VERSION_FIELD_NUMBER: _ClassVar[int]
    EXPECT_EPOCH_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    REPLY_TO_FIELD_NUMBER: _ClassVar[int]
    VANISH_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    VANISH_FROM_READ_FIELD_NUMBER: _ClassVar[int]
    ENTITIES_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    SILENT_FIELD_NUMBER: _ClassVar[int]
    SYSTEM_FIELD_NUMBER: _ClassVar[int]
    FILES_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    send_no: int
    done_no: int
    client_id: str
    first_try_ms: int
    kind: _event_pb2.EventKind
    content_type: str
    sent_at_ms: int
    body: bytes
    expect_version: int
    expect_epoch: int
    text: str
    reply_to: int
    vanish_after_ms: int
    vanish_from_read: bool
    entities: _containers.RepeatedCompositeFieldContainer[_event_pb2.TextEntity]
    fields: _containers.ScalarMap[str, str]
    silent: bool
    system: bool
    files: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, conversation: _Optional[str] = ..., send_no: _Optional[int] = ..., done_no: _Optional[int] = ..., client_id: _Optional[str] = ..., first_try_ms: _Optional[int] = ..., kind: _Optional[_Union[_event_pb2.EventKind, str]] = ..., content_type: _Optional[str] = ..., sent_at_ms: _Optional[int] = ..., body: _Optional[bytes] = ..., expect_version: _Optional[int] = ..., expect_epoch: _Optional[int] = ..., text: _Optional[str] = ..., reply_to: _Optional[int] = ..., vanish_after_ms: _Optional[int] = ..., vanish_from_read: bool = ..., entities: _Optional[_Iterable[_Union[_event_pb2.TextEntity, _Mapping]]] = ..., fields: _Optional[_Mapping[str, str]] = ..., silent: bool = ..., system: bool = ..., files: _Optional[_Iterable[str]] = ...) -> None: ...

class SendRun(_message.Message):
    __slots__ = ("conversation", "send_no", "done_no", "items")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEND_NO_FIELD_NUMBER: _ClassVar[int]
    DONE_NO_FIELD_NUMBER: _ClassVar[int]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    send_no: int
    done_no: int
    items: _containers.RepeatedCompositeFieldContainer[SendItem]
    def __init__(self, conversation: _Optional[str] = ..., send_no: _Optional[int] = ..., done_no: _Optional[int] = ..., items: _Optional[_Iterable[_Union[SendItem, _Mapping]]] = ...) -> None: ...

class SendItem(_message.Message):
    __slots__ = ("kind", "content_type", "sent_at_ms", "body", "reply_to", "vanish_after_ms")
    KIND_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    SENT_AT_MS_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    REPLY_TO_FIELD_NUMBER: _ClassVar[int]
    VANISH_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    kind: _event_pb2.EventKind
    content_type: str
    sent_at_ms: int
    body: bytes
    reply_to: int
    vanish_after_ms: int
    def __init__(self, kind: _Optional[_Union[_event_pb2.EventKind, str]] = ..., content_type: _Optional[str] = ..., sent_at_ms: _Optional[int] = ..., body: _Optional[bytes] = ..., reply_to: _Optional[int] = ..., vanish_after_ms: _Optional[int] = ...) -> None: ...

class MoveCursors(_message.Message):
    __slots__ = ("delivered", "read")
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    delivered: _containers.RepeatedCompositeFieldContainer[Cursor]
    read: _containers.RepeatedCompositeFieldContainer[Cursor]
    def __init__(self, delivered: _Optional[_Iterable[_Union[Cursor, _Mapping]]] = ..., read: _Optional[_Iterable[_Union[Cursor, _Mapping]]] = ...) -> None: ...

class Signal(_message.Message):
    __slots__ = ("conversation", "content_type", "body", "to_user", "to_device", "id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    TO_USER_FIELD_NUMBER: _ClassVar[int]
    TO_DEVICE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    content_type: str
    body: bytes
    to_user: str
    to_device: str
    id: int
    def __init__(self, conversation: _Optional[str] = ..., content_type: _Optional[str] = ..., body: _Optional[bytes] = ..., to_user: _Optional[str] = ..., to_device: _Optional[str] = ..., id: _Optional[int] = ...) -> None: ...

class Credit(_message.Message):
    __slots__ = ("bytes",)
    BYTES_FIELD_NUMBER: _ClassVar[int]
    bytes: int
    def __init__(self, bytes: _Optional[int] = ...) -> None: ...

class Activity(_message.Message):
    __slots__ = ("away",)
    AWAY_FIELD_NUMBER: _ClassVar[int]
    away: bool
    def __init__(self, away: bool = ...) -> None: ...

class Ping(_message.Message):
    __slots__ = ("token",)
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    token: int
    def __init__(self, token: _Optional[int] = ...) -> None: ...

class Request(_message.Message):
    __slots__ = ("id", "history", "create", "add", "remove", "show", "list", "send_state", "get_presence", "set_presence", "watch_presence", "react", "edit", "delete", "pin", "vote", "end_poll", "update", "schedule", "unschedule", "scheduled", "participants", "update_profile", "get_profiles", "set_view", "block", "list_blocked", "set_permissions", "restrict", "list_bans", "create_link", "list_links", "revoke_link", "join", "list_applicants", "answer_applicant", "explain", "read_thread", "count_receipts", "change_role", "rpc")
    ID_FIELD_NUMBER: _ClassVar[int]
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    CREATE_FIELD_NUMBER: _ClassVar[int]
    ADD_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    SHOW_FIELD_NUMBER: _ClassVar[int]
    LIST_FIELD_NUMBER: _ClassVar[int]
    SEND_STATE_FIELD_NUMBER: _ClassVar[int]
    GET_PRESENCE_FIELD_NUMBER: _ClassVar[int]
    SET_PRESENCE_FIELD_NUMBER: _ClassVar[int]
    WATCH_PRESENCE_FIELD_NUMBER: _ClassVar[int]
    REACT_FIELD_NUMBER: _ClassVar[int]
    EDIT_FIELD_NUMBER: _ClassVar[int]
    DELETE_FIELD_NUMBER: _ClassVar[int]
    PIN_FIELD_NUMBER: _ClassVar[int]
    VOTE_FIELD_NUMBER: _ClassVar[int]
    END_POLL_FIELD_NUMBER: _ClassVar[int]
    UPDATE_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_FIELD_NUMBER: _ClassVar[int]
    UNSCHEDULE_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_FIELD_NUMBER: _ClassVar[int]
    PARTICIPANTS_FIELD_NUMBER: _ClassVar[int]
    UPDATE_PROFILE_FIELD_NUMBER: _ClassVar[int]
    GET_PROFILES_FIELD_NUMBER: _ClassVar[int]
    SET_VIEW_FIELD_NUMBER: _ClassVar[int]
    BLOCK_FIELD_NUMBER: _ClassVar[int]
    LIST_BLOCKED_FIELD_NUMBER: _ClassVar[int]
    SET_PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    RESTRICT_FIELD_NUMBER: _ClassVar[int]
    LIST_BANS_FIELD_NUMBER: _ClassVar[int]
    CREATE_LINK_FIELD_NUMBER: _ClassVar[int]
    LIST_LINKS_FIELD_NUMBER: _ClassVar[int]
    REVOKE_LINK_FIELD_NUMBER: _ClassVar[int]
    JOIN_FIELD_NUMBER: _ClassVar[int]
    LIST_APPLICANTS_FIELD_NUMBER: _ClassVar[int]
    ANSWER_APPLICANT_FIELD_NUMBER: _ClassVar[int]
    EXPLAIN_FIELD_NUMBER: _ClassVar[int]
    READ_THREAD_FIELD_NUMBER: _ClassVar[int]
    COUNT_RECEIPTS_FIELD_NUMBER: _ClassVar[int]
    CHANGE_ROLE_FIELD_NUMBER: _ClassVar[int]
    RPC_FIELD_NUMBER: _ClassVar[int]
    id: int
    history: HistoryRequest
    create: CreateRequest
    add: ParticipantRequest
    remove: ParticipantRequest
    show: ShowRequest
    list: ListRequest
    send_state: SendStateRequest
    get_presence: GetPresenceRequest
    set_presence: SetPresenceRequest
    watch_presence: GetPresenceRequest
    react: ReactRequest
    edit: EditRequest
    delete: DeleteRequest
    pin: PinRequest
    vote: VoteRequest
    end_poll: EndPollRequest
    update: UpdateRequest
    schedule: ScheduleRequest
    unschedule: UnscheduleRequest
    scheduled: ListScheduledRequest
    participants: ListParticipantsRequest
    update_profile: UpdateProfileRequest
    get_profiles: GetProfilesRequest
    set_view: SetViewRequest
    block: BlockRequest
    list_blocked: ListBlockedRequest
    set_permissions: SetPermissionsRequest
    restrict: RestrictRequest
    list_bans: ListBansRequest
    create_link: CreateLinkRequest
    list_links: ListLinksRequest
    revoke_link: RevokeLinkRequest
    join: JoinRequest
    list_applicants: ListApplicantsRequest
    answer_applicant: AnswerApplicantRequest
    explain: ExplainRequest
    read_thread: ReadThreadRequest
    count_receipts: CountReceiptsRequest
    change_role: ParticipantRequest
    rpc: Rpc
    def __init__(self, id: _Optional[int] = ..., history: _Optional[_Union[HistoryRequest, _Mapping]] = ..., create: _Optional[_Union[CreateRequest, _Mapping]] = ..., add: _Optional[_Union[ParticipantRequest, _Mapping]] = ..., remove: _Optional[_Union[ParticipantRequest, _Mapping]] = ..., show: _Optional[_Union[ShowRequest, _Mapping]] = ..., list: _Optional[_Union[ListRequest, _Mapping]] = ..., send_state: _Optional[_Union[SendStateRequest, _Mapping]] = ..., get_presence: _Optional[_Union[GetPresenceRequest, _Mapping]] = ..., set_presence: _Optional[_Union[SetPresenceRequest, _Mapping]] = ..., watch_presence: _Optional[_Union[GetPresenceRequest, _Mapping]] = ..., react: _Optional[_Union[ReactRequest, _Mapping]] = ..., edit: _Optional[_Union[EditRequest, _Mapping]] = ..., delete: _Optional[_Union[DeleteRequest, _Mapping]] = ..., pin: _Optional[_Union[PinRequest, _Mapping]] = ..., vote: _Optional[_Union[VoteRequest, _Mapping]] = ..., end_poll: _Optional[_Union[EndPollRequest, _Mapping]] = ..., update: _Optional[_Union[UpdateRequest, _Mapping]] = ..., schedule: _Optional[_Union[ScheduleRequest, _Mapping]] = ..., unschedule: _Optional[_Union[UnscheduleRequest, _Mapping]] = ..., scheduled: _Optional[_Union[ListScheduledRequest, _Mapping]] = ..., participants: _Optional[_Union[ListParticipantsRequest, _Mapping]] = ..., update_profile: _Optional[_Union[UpdateProfileRequest, _Mapping]] = ..., get_profiles: _Optional[_Union[GetProfilesRequest, _Mapping]] = ..., set_view: _Optional[_Union[SetViewRequest, _Mapping]] = ..., block: _Optional[_Union[BlockRequest, _Mapping]] = ..., list_blocked: _Optional[_Union[ListBlockedRequest, _Mapping]] = ..., set_permissions: _Optional[_Union[SetPermissionsRequest, _Mapping]] = ..., restrict: _Optional[_Union[RestrictRequest, _Mapping]] = ..., list_bans: _Optional[_Union[ListBansRequest, _Mapping]] = ..., create_link: _Optional[_Union[CreateLinkRequest, _Mapping]] = ..., list_links: _Optional[_Union[ListLinksRequest, _Mapping]] = ..., revoke_link: _Optional[_Union[RevokeLinkRequest, _Mapping]] = ..., join: _Optional[_Union[JoinRequest, _Mapping]] = ..., list_applicants: _Optional[_Union[ListApplicantsRequest, _Mapping]] = ..., answer_applicant: _Optional[_Union[AnswerApplicantRequest, _Mapping]] = ..., explain: _Optional[_Union[ExplainRequest, _Mapping]] = ..., read_thread: _Optional[_Union[ReadThreadRequest, _Mapping]] = ..., count_receipts: _Optional[_Union[CountReceiptsRequest, _Mapping]] = ..., change_role: _Optional[_Union[ParticipantRequest, _Mapping]] = ..., rpc: _Optional[_Union[Rpc, _Mapping]] = ...) -> None: ...

class Rpc(_message.Message):
    __slots__ = ("method", "request")
    METHOD_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    method: str
    request: bytes
    def __init__(self, method: _Optional[str] = ..., request: _Optional[bytes] = ...) -> None: ...

class GetPresenceRequest(_message.Message):
    __slots__ = ("conversations", "users", "keep_alive")
    CONVERSATIONS_FIELD_NUMBER: _ClassVar[int]
    USERS_FIELD_NUMBER: _ClassVar[int]
    KEEP_ALIVE_FIELD_NUMBER: _ClassVar[int]
    conversations: _containers.RepeatedScalarFieldContainer[str]
    users: _containers.RepeatedScalarFieldContainer[str]
    keep_alive: bool
    def __init__(self, conversations: _Optional[_Iterable[str]] = ..., users: _Optional[_Iterable[str]] = ..., keep_alive: bool = ...) -> None: ...

class GetPresenceResponse(_message.Message):
    __slots__ = ("users",)
    USERS_FIELD_NUMBER: _ClassVar[int]
    users: _containers.RepeatedCompositeFieldContainer[UserPresence]
    def __init__(self, users: _Optional[_Iterable[_Union[UserPresence, _Mapping]]] = ...) -> None: ...

class UserPresence(_message.Message):
    __slots__ = ("user", "state", "text", "last_seen_ms")
    USER_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    LAST_SEEN_MS_FIELD_NUMBER: _ClassVar[int]
    user: str
    state: PresenceState
    text: str
    last_seen_ms: int
    def __init__(self, user: _Optional[str] = ..., state: _Optional[_Union[PresenceState, str]] = ..., text: _Optional[str] = ..., last_seen_ms: _Optional[int] = ...) -> None: ...

class SetPresenceRequest(_message.Message):
    __slots__ = ("state", "text", "for_ms", "hidden", "last_seen_hidden")
    STATE_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    FOR_MS_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_FIELD_NUMBER: _ClassVar[int]
    LAST_SEEN_HIDDEN_FIELD_NUMBER: _ClassVar[int]
    state: PresenceState
    text: str
    for_ms: int
    hidden: bool
    last_seen_hidden: bool
    def __init__(self, state: _Optional[_Union[PresenceState, str]] = ..., text: _Optional[str] = ..., for_ms: _Optional[int] = ..., hidden: bool = ..., last_seen_hidden: bool = ...) -> None: ...

class SetPresenceResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class HistoryRequest(_message.Message):
    __slots__ = ("conversation", "after_seq", "before_seq", "limit", "linearizable", "at_least_seq", "with_deleted", "with_erasures", "held", "thread", "messages_only", "around_ms", "seqs")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    AFTER_SEQ_FIELD_NUMBER: _ClassVar[int]
    BEFORE_SEQ_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    LINEARIZABLE_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_SEQ_FIELD_NUMBER: _ClassVar[int]
    WITH_DELETED_FIELD_NUMBER: _ClassVar[int]
    WITH_ERASURES_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    THREAD_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_ONLY_FIELD_NUMBER: _ClassVar[int]
    AROUND_MS_FIELD_NUMBER: _ClassVar[int]
    SEQS_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    after_seq: int
    before_seq: int
    limit: int
    linearizable: bool
    at_least_seq: int
    with_deleted: bool
    with_erasures: bool
    held: bool
    thread: int
    messages_only: bool
    around_ms: int
    seqs: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, conversation: _Optional[str] = ..., after_seq: _Optional[int] = ..., before_seq: _Optional[int] = ..., limit: _Optional[int] = ..., linearizable: bool = ..., at_least_seq: _Optional[int] = ..., with_deleted: bool = ..., with_erasures: bool = ..., held: bool = ..., thread: _Optional[int] = ..., messages_only: bool = ..., around_ms: _Optional[int] = ..., seqs: _Optional[_Iterable[int]] = ...) -> None: ...

class CreateRequest(_message.Message):
    __slots__ = ("conversation", "kind", "participants", "history_full", "client_id", "first_try_ms", "without_caller", "roles", "details", "permissions", "conceal_subscribers", "encrypted")
    class RolesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: _event_pb2.Role
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[_event_pb2.Role, str]] = ...) -> None: ...
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    PARTICIPANTS_FIELD_NUMBER: _ClassVar[int]
    HISTORY_FULL_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    FIRST_TRY_MS_FIELD_NUMBER: _ClassVar[int]
    WITHOUT_CALLER_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    CONCEAL_SUBSCRIBERS_FIELD_NUMBER: _ClassVar[int]
    ENCRYPTED_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    kind: _event_pb2.ConversationKind
    participants: _containers.RepeatedScalarFieldContainer[str]
    history_full: bool
    client_id: str
    first_try_ms: int
    without_caller: bool
    roles: _containers.ScalarMap[str, _event_pb2.Role]
    details: _event_pb2.Details
    permissions: _event_pb2.Permissions
    conceal_subscribers: bool
    encrypted: bool
    def __init__(self, conversation: _Optional[str] = ..., kind: _Optional[_Union[_event_pb2.ConversationKind, str]] = ..., participants: _Optional[_Iterable[str]] = ..., history_full: bool = ..., client_id: _Optional[str] = ..., first_try_ms: _Optional[int] = ..., without_caller: bool = ..., roles: _Optional[_Mapping[str, _event_pb2.Role]] = ..., details: _Optional[_Union[_event_pb2.Details, _Mapping]] = ..., permissions: _Optional[_Union[_event_pb2.Permissions, _Mapping]] = ..., conceal_subscribers: bool = ..., encrypted: bool = ...) -> None: ...

class ParticipantRequest(_message.Message):
    __slots__ = ("conversation", "user", "role", "expect_version", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    EXPECT_VERSION_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    user: str
    role: _event_pb2.Role
    expect_version: int
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., user: _Optional[str] = ..., role: _Optional[_Union[_event_pb2.Role, str]] = ..., expect_version: _Optional[int] = ..., client_id: _Optional[str] = ...) -> None: ...

class ReactRequest(_message.Message):
    __slots__ = ("conversation", "seq", "reaction", "remove", "client_id", "user")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    REACTION_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    reaction: str
    remove: bool
    client_id: str
    user: str
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., reaction: _Optional[str] = ..., remove: bool = ..., client_id: _Optional[str] = ..., user: _Optional[str] = ...) -> None: ...

class EditRequest(_message.Message):
    __slots__ = ("conversation", "seq", "content_type", "text", "body", "client_id", "entities", "fields", "expect_epoch")
    class FieldsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    ENTITIES_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    EXPECT_EPOCH_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    content_type: str
    text: str
    body: bytes
    client_id: str
    entities: _containers.RepeatedCompositeFieldContainer[_event_pb2.TextEntity]
    fields: _containers.ScalarMap[str, str]
    expect_epoch: int
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., content_type: _Optional[str] = ..., text: _Optional[str] = ..., body: _Optional[bytes] = ..., client_id: _Optional[str] = ..., entities: _Optional[_Iterable[_Union[_event_pb2.TextEntity, _Mapping]]] = ..., fields: _Optional[_Mapping[str, str]] = ..., expect_epoch: _Optional[int] = ...) -> None: ...

class DeleteRequest(_message.Message):
    __slots__ = ("conversation", "seq", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., client_id: _Optional[str] = ...) -> None: ...

class PinRequest(_message.Message):
    __slots__ = ("conversation", "seq", "remove", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    remove: bool
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., remove: bool = ..., client_id: _Optional[str] = ...) -> None: ...

class VoteRequest(_message.Message):
    __slots__ = ("conversation", "seq", "choices", "client_id", "user", "expect_edited_seq")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    CHOICES_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    EXPECT_EDITED_SEQ_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    choices: _containers.RepeatedScalarFieldContainer[int]
    client_id: str
    user: str
    expect_edited_seq: int
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., choices: _Optional[_Iterable[int]] = ..., client_id: _Optional[str] = ..., user: _Optional[str] = ..., expect_edited_seq: _Optional[int] = ...) -> None: ...

class EndPollRequest(_message.Message):
    __slots__ = ("conversation", "seq", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., client_id: _Optional[str] = ...) -> None: ...

class UpdateRequest(_message.Message):
    __slots__ = ("conversation", "details", "expect_version", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    EXPECT_VERSION_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    details: _event_pb2.Details
    expect_version: int
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., details: _Optional[_Union[_event_pb2.Details, _Mapping]] = ..., expect_version: _Optional[int] = ..., client_id: _Optional[str] = ...) -> None: ...

class ReadThreadRequest(_message.Message):
    __slots__ = ("conversation", "seq", "upto_seq")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    UPTO_SEQ_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    upto_seq: int
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., upto_seq: _Optional[int] = ...) -> None: ...

class ReadThreadResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class CountReceiptsRequest(_message.Message):
    __slots__ = ("conversation", "seqs")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQS_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seqs: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, conversation: _Optional[str] = ..., seqs: _Optional[_Iterable[int]] = ...) -> None: ...

class CountReceiptsResponse(_message.Message):
    __slots__ = ("counts",)
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    counts: _containers.RepeatedCompositeFieldContainer[ReceiptCount]
    def __init__(self, counts: _Optional[_Iterable[_Union[ReceiptCount, _Mapping]]] = ...) -> None: ...

class ReceiptCount(_message.Message):
    __slots__ = ("seq", "delivered", "read")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    seq: int
    delivered: int
    read: int
    def __init__(self, seq: _Optional[int] = ..., delivered: _Optional[int] = ..., read: _Optional[int] = ...) -> None: ...

class ScheduleRequest(_message.Message):
    __slots__ = ("message", "at_ms", "client_id")
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    message: Send
    at_ms: int
    client_id: str
    def __init__(self, message: _Optional[_Union[Send, _Mapping]] = ..., at_ms: _Optional[int] = ..., client_id: _Optional[str] = ...) -> None: ...

class ScheduleResponse(_message.Message):
    __slots__ = ("id",)
    ID_FIELD_NUMBER: _ClassVar[int]
    id: int
    def __init__(self, id: _Optional[int] = ...) -> None: ...

class UnscheduleRequest(_message.Message):
    __slots__ = ("conversation", "at_ms", "id", "client_id", "user")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    at_ms: int
    id: int
    client_id: str
    user: str
    def __init__(self, conversation: _Optional[str] = ..., at_ms: _Optional[int] = ..., id: _Optional[int] = ..., client_id: _Optional[str] = ..., user: _Optional[str] = ...) -> None: ...

class UnscheduleResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListScheduledRequest(_message.Message):
    __slots__ = ("conversation", "all", "id", "after")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    ALL_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    all: bool
    id: int
    after: str
    def __init__(self, conversation: _Optional[str] = ..., all: bool = ..., id: _Optional[int] = ..., after: _Optional[str] = ...) -> None: ...

class ListScheduledResponse(_message.Message):
    __slots__ = ("messages", "next")
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    messages: _containers.RepeatedCompositeFieldContainer[ScheduledMessage]
    next: str
    def __init__(self, messages: _Optional[_Iterable[_Union[ScheduledMessage, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class ScheduledMessage(_message.Message):
    __slots__ = ("id", "at_ms", "kind", "content_type", "body", "reply_to", "refusal", "entities", "vanish_after_ms", "vanish_from_read", "user", "fields", "silent", "system", "files")
    class FieldsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    REPLY_TO_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    ENTITIES_FIELD_NUMBER: _ClassVar[int]
    VANISH_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    VANISH_FROM_READ_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    SILENT_FIELD_NUMBER: _ClassVar[int]
    SYSTEM_FIELD_NUMBER: _ClassVar[int]
    FILES_FIELD_NUMBER: _ClassVar[int]
    id: int
    at_ms: int
    kind: _event_pb2.EventKind
    content_type: str
    body: bytes
    reply_to: int
    refusal: str
    entities: _containers.RepeatedCompositeFieldContainer[_event_pb2.TextEntity]
    vanish_after_ms: int
    vanish_from_read: bool
    user: str
    fields: _containers.ScalarMap[str, str]
    silent: bool
    system: bool
    files: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, id: _Optional[int] = ..., at_ms: _Optional[int] = ..., kind: _Optional[_Union[_event_pb2.EventKind, str]] = ..., content_type: _Optional[str] = ..., body: _Optional[bytes] = ..., reply_to: _Optional[int] = ..., refusal: _Optional[str] = ..., entities: _Optional[_Iterable[_Union[_event_pb2.TextEntity, _Mapping]]] = ..., vanish_after_ms: _Optional[int] = ..., vanish_from_read: bool = ..., user: _Optional[str] = ..., fields: _Optional[_Mapping[str, str]] = ..., silent: bool = ..., system: bool = ..., files: _Optional[_Iterable[str]] = ...) -> None: ...

class UpdateResponse(_message.Message):
    __slots__ = ("seq", "version", "repeat")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    REPEAT_FIELD_NUMBER: _ClassVar[int]
    seq: int
    version: int
    repeat: bool
    def __init__(self, seq: _Optional[int] = ..., version: _Optional[int] = ..., repeat: bool = ...) -> None: ...

class RelateResponse(_message.Message):
    __slots__ = ("seq",)
    SEQ_FIELD_NUMBER: _ClassVar[int]
    seq: int
    def __init__(self, seq: _Optional[int] = ...) -> None: ...

class ShowRequest(_message.Message):
    __slots__ = ("conversation", "linearizable")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    LINEARIZABLE_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    linearizable: bool
    def __init__(self, conversation: _Optional[str] = ..., linearizable: bool = ...) -> None: ...

class ListRequest(_message.Message):
    __slots__ = ("after", "limit", "archived", "request")
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    ARCHIVED_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    after: str
    limit: int
    archived: bool
    request: bool
    def __init__(self, after: _Optional[str] = ..., limit: _Optional[int] = ..., archived: bool = ..., request: bool = ...) -> None: ...

class SendStateRequest(_message.Message):
    __slots__ = ("conversation",)
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    def __init__(self, conversation: _Optional[str] = ...) -> None: ...

class ListParticipantsRequest(_message.Message):
    __slots__ = ("conversation", "after", "limit")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    after: str
    limit: int
    def __init__(self, conversation: _Optional[str] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListParticipantsResponse(_message.Message):
    __slots__ = ("participants", "next")
    PARTICIPANTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    participants: _containers.RepeatedCompositeFieldContainer[_event_pb2.Participant]
    next: str
    def __init__(self, participants: _Optional[_Iterable[_Union[_event_pb2.Participant, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class SetPermissionsRequest(_message.Message):
    __slots__ = ("conversation", "permissions", "expect_version", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    EXPECT_VERSION_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    permissions: _event_pb2.Permissions
    expect_version: int
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., permissions: _Optional[_Union[_event_pb2.Permissions, _Mapping]] = ..., expect_version: _Optional[int] = ..., client_id: _Optional[str] = ...) -> None: ...

class RestrictRequest(_message.Message):
    __slots__ = ("conversation", "user", "restriction", "for_ms", "lift", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    RESTRICTION_FIELD_NUMBER: _ClassVar[int]
    FOR_MS_FIELD_NUMBER: _ClassVar[int]
    LIFT_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    user: str
    restriction: _event_pb2.Restriction
    for_ms: int
    lift: bool
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., user: _Optional[str] = ..., restriction: _Optional[_Union[_event_pb2.Restriction, str]] = ..., for_ms: _Optional[int] = ..., lift: bool = ..., client_id: _Optional[str] = ...) -> None: ...

class ListBansRequest(_message.Message):
    __slots__ = ("conversation", "after", "limit")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    after: str
    limit: int
    def __init__(self, conversation: _Optional[str] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListBansResponse(_message.Message):
    __slots__ = ("bans", "next")
    BANS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    bans: _containers.RepeatedCompositeFieldContainer[Ban]
    next: str
    def __init__(self, bans: _Optional[_Iterable[_Union[Ban, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class Ban(_message.Message):
    __slots__ = ("user", "since_ms", "until_ms", "by")
    USER_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    BY_FIELD_NUMBER: _ClassVar[int]
    user: str
    since_ms: int
    until_ms: int
    by: str
    def __init__(self, user: _Optional[str] = ..., since_ms: _Optional[int] = ..., until_ms: _Optional[int] = ..., by: _Optional[str] = ...) -> None: ...

class CreateLinkRequest(_message.Message):
    __slots__ = ("conversation", "for_ms", "max_uses", "approval", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    FOR_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_USES_FIELD_NUMBER: _ClassVar[int]
    APPROVAL_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    for_ms: int
    max_uses: int
    approval: bool
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., for_ms: _Optional[int] = ..., max_uses: _Optional[int] = ..., approval: bool = ..., client_id: _Optional[str] = ...) -> None: ...

class CreateLinkResponse(_message.Message):
    __slots__ = ("token", "link")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    LINK_FIELD_NUMBER: _ClassVar[int]
    token: str
    link: _event_pb2.JoinLink
    def __init__(self, token: _Optional[str] = ..., link: _Optional[_Union[_event_pb2.JoinLink, _Mapping]] = ...) -> None: ...

class ListLinksRequest(_message.Message):
    __slots__ = ("conversation",)
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    def __init__(self, conversation: _Optional[str] = ...) -> None: ...

class ListLinksResponse(_message.Message):
    __slots__ = ("links",)
    LINKS_FIELD_NUMBER: _ClassVar[int]
    links: _containers.RepeatedCompositeFieldContainer[_event_pb2.JoinLink]
    def __init__(self, links: _Optional[_Iterable[_Union[_event_pb2.JoinLink, _Mapping]]] = ...) -> None: ...

class RevokeLinkRequest(_message.Message):
    __slots__ = ("conversation", "link", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    LINK_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    link: str
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., link: _Optional[str] = ..., client_id: _Optional[str] = ...) -> None: ...

class JoinRequest(_message.Message):
    __slots__ = ("token", "conversation", "space", "client_id")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SPACE_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    token: str
    conversation: str
    space: str
    client_id: str
    def __init__(self, token: _Optional[str] = ..., conversation: _Optional[str] = ..., space: _Optional[str] = ..., client_id: _Optional[str] = ...) -> None: ...

class JoinResponse(_message.Message):
    __slots__ = ("conversation", "seq", "waiting")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    waiting: bool
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., waiting: bool = ...) -> None: ...

class ListApplicantsRequest(_message.Message):
    __slots__ = ("conversation", "after", "limit")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    after: str
    limit: int
    def __init__(self, conversation: _Optional[str] = ..., after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListApplicantsResponse(_message.Message):
    __slots__ = ("applicants", "next")
    APPLICANTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    applicants: _containers.RepeatedCompositeFieldContainer[Applicant]
    next: str
    def __init__(self, applicants: _Optional[_Iterable[_Union[Applicant, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class Applicant(_message.Message):
    __slots__ = ("user", "asked_ms", "link")
    USER_FIELD_NUMBER: _ClassVar[int]
    ASKED_MS_FIELD_NUMBER: _ClassVar[int]
    LINK_FIELD_NUMBER: _ClassVar[int]
    user: str
    asked_ms: int
    link: str
    def __init__(self, user: _Optional[str] = ..., asked_ms: _Optional[int] = ..., link: _Optional[str] = ...) -> None: ...

class AnswerApplicantRequest(_message.Message):
    __slots__ = ("conversation", "user", "refuse", "client_id")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    REFUSE_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    user: str
    refuse: bool
    client_id: str
    def __init__(self, conversation: _Optional[str] = ..., user: _Optional[str] = ..., refuse: bool = ..., client_id: _Optional[str] = ...) -> None: ...

class ExplainRequest(_message.Message):
    __slots__ = ("conversation", "user")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    user: str
    def __init__(self, conversation: _Optional[str] = ..., user: _Optional[str] = ...) -> None: ...

class ExplainResponse(_message.Message):
    __slots__ = ("user", "role", "explanations")
    USER_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    EXPLANATIONS_FIELD_NUMBER: _ClassVar[int]
    user: str
    role: _event_pb2.Role
    explanations: _containers.RepeatedCompositeFieldContainer[Explanation]
    def __init__(self, user: _Optional[str] = ..., role: _Optional[_Union[_event_pb2.Role, str]] = ..., explanations: _Optional[_Iterable[_Union[Explanation, _Mapping]]] = ...) -> None: ...

class Explanation(_message.Message):
    __slots__ = ("permission", "allowed", "needed", "refusal")
    PERMISSION_FIELD_NUMBER: _ClassVar[int]
    ALLOWED_FIELD_NUMBER: _ClassVar[int]
    NEEDED_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    permission: _event_pb2.Permission
    allowed: bool
    needed: _event_pb2.Role
    refusal: _event_pb2.Refusal
    def __init__(self, permission: _Optional[_Union[_event_pb2.Permission, str]] = ..., allowed: bool = ..., needed: _Optional[_Union[_event_pb2.Role, str]] = ..., refusal: _Optional[_Union[_event_pb2.Refusal, _Mapping]] = ...) -> None: ...

class Profile(_message.Message):
    __slots__ = ("name", "picture", "fields")
    class FieldsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NAME_FIELD_NUMBER: _ClassVar[int]
    PICTURE_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    name: str
    picture: str
    fields: _containers.ScalarMap[str, str]
    def __init__(self, name: _Optional[str] = ..., picture: _Optional[str] = ..., fields: _Optional[_Mapping[str, str]] = ...) -> None: ...

class UpdateProfileRequest(_message.Message):
    __slots__ = ("user", "profile")
    USER_FIELD_NUMBER: _ClassVar[int]
    PROFILE_FIELD_NUMBER: _ClassVar[int]
    user: str
    profile: Profile
    def __init__(self, user: _Optional[str] = ..., profile: _Optional[_Union[Profile, _Mapping]] = ...) -> None: ...

class UpdateProfileResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetProfilesRequest(_message.Message):
    __slots__ = ("users",)
    USERS_FIELD_NUMBER: _ClassVar[int]
    users: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, users: _Optional[_Iterable[str]] = ...) -> None: ...

class GetProfilesResponse(_message.Message):
    __slots__ = ("profiles", "left")
    PROFILES_FIELD_NUMBER: _ClassVar[int]
    LEFT_FIELD_NUMBER: _ClassVar[int]
    profiles: _containers.RepeatedCompositeFieldContainer[UserProfile]
    left: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, profiles: _Optional[_Iterable[_Union[UserProfile, _Mapping]]] = ..., left: _Optional[_Iterable[str]] = ...) -> None: ...

class UserProfile(_message.Message):
    __slots__ = ("user", "profile")
    USER_FIELD_NUMBER: _ClassVar[int]
    PROFILE_FIELD_NUMBER: _ClassVar[int]
    user: str
    profile: Profile
    def __init__(self, user: _Optional[str] = ..., profile: _Optional[_Union[Profile, _Mapping]] = ...) -> None: ...

class SetViewRequest(_message.Message):
    __slots__ = ("conversation", "archived", "favourite", "muted", "mute_for_ms", "unread", "draft", "save", "unsave", "hidden")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    ARCHIVED_FIELD_NUMBER: _ClassVar[int]
    FAVOURITE_FIELD_NUMBER: _ClassVar[int]
    MUTED_FIELD_NUMBER: _ClassVar[int]
    MUTE_FOR_MS_FIELD_NUMBER: _ClassVar[int]
    UNREAD_FIELD_NUMBER: _ClassVar[int]
    DRAFT_FIELD_NUMBER: _ClassVar[int]
    SAVE_FIELD_NUMBER: _ClassVar[int]
    UNSAVE_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    archived: bool
    favourite: int
    muted: bool
    mute_for_ms: int
    unread: bool
    draft: str
    save: int
    unsave: int
    hidden: bool
    def __init__(self, conversation: _Optional[str] = ..., archived: bool = ..., favourite: _Optional[int] = ..., muted: bool = ..., mute_for_ms: _Optional[int] = ..., unread: bool = ..., draft: _Optional[str] = ..., save: _Optional[int] = ..., unsave: _Optional[int] = ..., hidden: bool = ...) -> None: ...

class SetViewResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class BlockRequest(_message.Message):
    __slots__ = ("user", "remove")
    USER_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    user: str
    remove: bool
    def __init__(self, user: _Optional[str] = ..., remove: bool = ...) -> None: ...

class BlockResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListBlockedRequest(_message.Message):
    __slots__ = ("after", "limit")
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    after: str
    limit: int
    def __init__(self, after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListBlockedResponse(_message.Message):
    __slots__ = ("users", "next")
    USERS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    users: _containers.RepeatedScalarFieldContainer[str]
    next: str
    def __init__(self, users: _Optional[_Iterable[str]] = ..., next: _Optional[str] = ...) -> None: ...

class Welcome(_message.Message):
    __slots__ = ("version", "session_no", "app", "user", "device", "max_frame_bytes", "max_body_bytes", "max_in_flight", "server_ms", "gateway", "max_run_sends", "gateways", "addressed_signals", "encryption", "retention_ms")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    SESSION_NO_FIELD_NUMBER: _ClassVar[int]
    APP_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    MAX_FRAME_BYTES_FIELD_NUMBER: _ClassVar[int]
    MAX_BODY_BYTES_FIELD_NUMBER: _ClassVar[int]
    MAX_IN_FLIGHT_FIELD_NUMBER: _ClassVar[int]
    SERVER_MS_FIELD_NUMBER: _ClassVar[int]
    GATEWAY_FIELD_NUMBER: _ClassVar[int]
    MAX_RUN_SENDS_FIELD_NUMBER: _ClassVar[int]
    GATEWAYS_FIELD_NUMBER: _ClassVar[int]
    ADDRESSED_SIGNALS_FIELD_NUMBER: _ClassVar[int]
    ENCRYPTION_FIELD_NUMBER: _ClassVar[int]
    RETENTION_MS_FIELD_NUMBER: _ClassVar[int]
    version: int
    session_no: int
    app: str
    user: str
    device: str
    max_frame_bytes: int
    max_body_bytes: int
    max_in_flight: int
    server_ms: int
    gateway: str
    max_run_sends: int
    gateways: _containers.RepeatedScalarFieldContainer[str]
    addressed_signals: bool
    encryption: _event_pb2.EncryptionMode
    retention_ms: int
    def __init__(self, version: _Optional[int] = ..., session_no: _Optional[int] = ..., app: _Optional[str] = ..., user: _Optional[str] = ..., device: _Optional[str] = ..., max_frame_bytes: _Optional[int] = ..., max_body_bytes: _Optional[int] = ..., max_in_flight: _Optional[int] = ..., server_ms: _Optional[int] = ..., gateway: _Optional[str] = ..., max_run_sends: _Optional[int] = ..., gateways: _Optional[_Iterable[str]] = ..., addressed_signals: bool = ..., encryption: _Optional[_Union[_event_pb2.EncryptionMode, str]] = ..., retention_ms: _Optional[int] = ...) -> None: ...

class Events(_message.Message):
    __slots__ = ("conversation", "items")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    items: _containers.RepeatedCompositeFieldContainer[_event_pb2.Item]
    def __init__(self, conversation: _Optional[str] = ..., items: _Optional[_Iterable[_Union[_event_pb2.Item, _Mapping]]] = ...) -> None: ...

class ConversationState(_message.Message):
    __slots__ = ("conversation", "head", "last_send_no", "done_no", "delivered", "read", "refusal", "after_seq", "told", "outsider", "sight", "first_seq")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    HEAD_FIELD_NUMBER: _ClassVar[int]
    LAST_SEND_NO_FIELD_NUMBER: _ClassVar[int]
    DONE_NO_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    AFTER_SEQ_FIELD_NUMBER: _ClassVar[int]
    TOLD_FIELD_NUMBER: _ClassVar[int]
    OUTSIDER_FIELD_NUMBER: _ClassVar[int]
    SIGHT_FIELD_NUMBER: _ClassVar[int]
    FIRST_SEQ_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    head: int
    last_send_no: int
    done_no: int
    delivered: int
    read: int
    refusal: _event_pb2.Refusal
    after_seq: int
    told: ReceivedPosition
    outsider: bool
    sight: int
    first_seq: int
    def __init__(self, conversation: _Optional[str] = ..., head: _Optional[int] = ..., last_send_no: _Optional[int] = ..., done_no: _Optional[int] = ..., delivered: _Optional[int] = ..., read: _Optional[int] = ..., refusal: _Optional[_Union[_event_pb2.Refusal, _Mapping]] = ..., after_seq: _Optional[int] = ..., told: _Optional[_Union[ReceivedPosition, _Mapping]] = ..., outsider: bool = ..., sight: _Optional[int] = ..., first_seq: _Optional[int] = ...) -> None: ...

class UpToDate(_message.Message):
    __slots__ = ("conversations",)
    CONVERSATIONS_FIELD_NUMBER: _ClassVar[int]
    conversations: int
    def __init__(self, conversations: _Optional[int] = ...) -> None: ...

class Sent(_message.Message):
    __slots__ = ("conversation", "send_no", "seq", "stamp_ms", "repeat", "more")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEND_NO_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    STAMP_MS_FIELD_NUMBER: _ClassVar[int]
    REPEAT_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    send_no: int
    seq: int
    stamp_ms: int
    repeat: bool
    more: int
    def __init__(self, conversation: _Optional[str] = ..., send_no: _Optional[int] = ..., seq: _Optional[int] = ..., stamp_ms: _Optional[int] = ..., repeat: bool = ..., more: _Optional[int] = ...) -> None: ...

class SendRefused(_message.Message):
    __slots__ = ("conversation", "send_no", "refusal")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEND_NO_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    send_no: int
    refusal: _event_pb2.Refusal
    def __init__(self, conversation: _Optional[str] = ..., send_no: _Optional[int] = ..., refusal: _Optional[_Union[_event_pb2.Refusal, _Mapping]] = ...) -> None: ...

class Response(_message.Message):
    __slots__ = ("id", "refusal", "history", "create", "participant", "show", "list", "send_state", "presence", "presence_set", "related", "updated", "scheduled", "unscheduled", "scheduled_messages", "participants", "profile_updated", "profiles", "view_set", "block_set", "blocked", "bans", "link", "links", "joined", "applicants", "explained", "thread_read", "receipts", "rpc")
    ID_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    CREATE_FIELD_NUMBER: _ClassVar[int]
    PARTICIPANT_FIELD_NUMBER: _ClassVar[int]
    SHOW_FIELD_NUMBER: _ClassVar[int]
    LIST_FIELD_NUMBER: _ClassVar[int]
    SEND_STATE_FIELD_NUMBER: _ClassVar[int]
    PRESENCE_FIELD_NUMBER: _ClassVar[int]
    PRESENCE_SET_FIELD_NUMBER: _ClassVar[int]
    RELATED_FIELD_NUMBER: _ClassVar[int]
    UPDATED_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_FIELD_NUMBER: _ClassVar[int]
    UNSCHEDULED_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    PARTICIPANTS_FIELD_NUMBER: _ClassVar[int]
    PROFILE_UPDATED_FIELD_NUMBER: _ClassVar[int]
    PROFILES_FIELD_NUMBER: _ClassVar[int]
    VIEW_SET_FIELD_NUMBER: _ClassVar[int]
    BLOCK_SET_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_FIELD_NUMBER: _ClassVar[int]
    BANS_FIELD_NUMBER: _ClassVar[int]
    LINK_FIELD_NUMBER: _ClassVar[int]
    LINKS_FIELD_NUMBER: _ClassVar[int]
    JOINED_FIELD_NUMBER: _ClassVar[int]
    APPLICANTS_FIELD_NUMBER: _ClassVar[int]
    EXPLAINED_FIELD_NUMBER: _ClassVar[int]
    THREAD_READ_FIELD_NUMBER: _ClassVar[int]
    RECEIPTS_FIELD_NUMBER: _ClassVar[int]
    RPC_FIELD_NUMBER: _ClassVar[int]
    id: int
    refusal: _event_pb2.Refusal
    history: HistoryResponse
    create: CreateResponse
    participant: ParticipantResponse
    show: _event_pb2.Conversation
    list: ListResponse
    send_state: SendStateResponse
    presence: GetPresenceResponse
    presence_set: SetPresenceResponse
    related: RelateResponse
    updated: UpdateResponse
    scheduled: ScheduleResponse
    unscheduled: UnscheduleResponse
    scheduled_messages: ListScheduledResponse
    participants: ListParticipantsResponse
    profile_updated: UpdateProfileResponse
    profiles: GetProfilesResponse
    view_set: SetViewResponse
    block_set: BlockResponse
    blocked: ListBlockedResponse
    bans: ListBansResponse
    link: CreateLinkResponse
    links: ListLinksResponse
    joined: JoinResponse
    applicants: ListApplicantsResponse
    explained: ExplainResponse
    thread_read: ReadThreadResponse
    receipts: CountReceiptsResponse
    rpc: bytes
    def __init__(self, id: _Optional[int] = ..., refusal: _Optional[_Union[_event_pb2.Refusal, _Mapping]] = ..., history: _Optional[_Union[HistoryResponse, _Mapping]] = ..., create: _Optional[_Union[CreateResponse, _Mapping]] = ..., participant: _Optional[_Union[ParticipantResponse, _Mapping]] = ..., show: _Optional[_Union[_event_pb2.Conversation, _Mapping]] = ..., list: _Optional[_Union[ListResponse, _Mapping]] = ..., send_state: _Optional[_Union[SendStateResponse, _Mapping]] = ..., presence: _Optional[_Union[GetPresenceResponse, _Mapping]] = ..., presence_set: _Optional[_Union[SetPresenceResponse, _Mapping]] = ..., related: _Optional[_Union[RelateResponse, _Mapping]] = ..., updated: _Optional[_Union[UpdateResponse, _Mapping]] = ..., scheduled: _Optional[_Union[ScheduleResponse, _Mapping]] = ..., unscheduled: _Optional[_Union[UnscheduleResponse, _Mapping]] = ..., scheduled_messages: _Optional[_Union[ListScheduledResponse, _Mapping]] = ..., participants: _Optional[_Union[ListParticipantsResponse, _Mapping]] = ..., profile_updated: _Optional[_Union[UpdateProfileResponse, _Mapping]] = ..., profiles: _Optional[_Union[GetProfilesResponse, _Mapping]] = ..., view_set: _Optional[_Union[SetViewResponse, _Mapping]] = ..., block_set: _Optional[_Union[BlockResponse, _Mapping]] = ..., blocked: _Optional[_Union[ListBlockedResponse, _Mapping]] = ..., bans: _Optional[_Union[ListBansResponse, _Mapping]] = ..., link: _Optional[_Union[CreateLinkResponse, _Mapping]] = ..., links: _Optional[_Union[ListLinksResponse, _Mapping]] = ..., joined: _Optional[_Union[JoinResponse, _Mapping]] = ..., applicants: _Optional[_Union[ListApplicantsResponse, _Mapping]] = ..., explained: _Optional[_Union[ExplainResponse, _Mapping]] = ..., thread_read: _Optional[_Union[ReadThreadResponse, _Mapping]] = ..., receipts: _Optional[_Union[CountReceiptsResponse, _Mapping]] = ..., rpc: _Optional[bytes] = ...) -> None: ...

class HistoryResponse(_message.Message):
    __slots__ = ("items", "head", "more", "events", "sight", "related", "older_seq", "newer_seq", "outsider")
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    HEAD_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    SIGHT_FIELD_NUMBER: _ClassVar[int]
    RELATED_FIELD_NUMBER: _ClassVar[int]
    OLDER_SEQ_FIELD_NUMBER: _ClassVar[int]
    NEWER_SEQ_FIELD_NUMBER: _ClassVar[int]
    OUTSIDER_FIELD_NUMBER: _ClassVar[int]
    items: _containers.RepeatedCompositeFieldContainer[_event_pb2.Item]
    head: int
    more: bool
    events: _containers.RepeatedCompositeFieldContainer[_event_pb2.Event]
    sight: int
    related: _containers.RepeatedCompositeFieldContainer[Related]
    older_seq: int
    newer_seq: int
    outsider: bool
    def __init__(self, items: _Optional[_Iterable[_Union[_event_pb2.Item, _Mapping]]] = ..., head: _Optional[int] = ..., more: bool = ..., events: _Optional[_Iterable[_Union[_event_pb2.Event, _Mapping]]] = ..., sight: _Optional[int] = ..., related: _Optional[_Iterable[_Union[Related, _Mapping]]] = ..., older_seq: _Optional[int] = ..., newer_seq: _Optional[int] = ..., outsider: bool = ...) -> None: ...

class Related(_message.Message):
    __slots__ = ("seq", "reactions", "reactions_seq", "edited_seq", "edit", "replies", "replied_seq", "pinned", "poll", "unread_replies")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    REACTIONS_FIELD_NUMBER: _ClassVar[int]
    REACTIONS_SEQ_FIELD_NUMBER: _ClassVar[int]
    EDITED_SEQ_FIELD_NUMBER: _ClassVar[int]
    EDIT_FIELD_NUMBER: _ClassVar[int]
    REPLIES_FIELD_NUMBER: _ClassVar[int]
    REPLIED_SEQ_FIELD_NUMBER: _ClassVar[int]
    PINNED_FIELD_NUMBER: _ClassVar[int]
    POLL_FIELD_NUMBER: _ClassVar[int]
    UNREAD_REPLIES_FIELD_NUMBER: _ClassVar[int]
    seq: int
    reactions: _containers.RepeatedCompositeFieldContainer[_event_pb2.Reaction]
    reactions_seq: int
    edited_seq: int
    edit: bytes
    replies: int
    replied_seq: int
    pinned: bool
    poll: _event_pb2.PollResult
    unread_replies: int
    def __init__(self, seq: _Optional[int] = ..., reactions: _Optional[_Iterable[_Union[_event_pb2.Reaction, _Mapping]]] = ..., reactions_seq: _Optional[int] = ..., edited_seq: _Optional[int] = ..., edit: _Optional[bytes] = ..., replies: _Optional[int] = ..., replied_seq: _Optional[int] = ..., pinned: bool = ..., poll: _Optional[_Union[_event_pb2.PollResult, _Mapping]] = ..., unread_replies: _Optional[int] = ...) -> None: ...

class CreateResponse(_message.Message):
    __slots__ = ("conversation", "seq", "repeat", "invited", "left_out")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    REPEAT_FIELD_NUMBER: _ClassVar[int]
    INVITED_FIELD_NUMBER: _ClassVar[int]
    LEFT_OUT_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    seq: int
    repeat: bool
    invited: _containers.RepeatedScalarFieldContainer[str]
    left_out: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, conversation: _Optional[str] = ..., seq: _Optional[int] = ..., repeat: bool = ..., invited: _Optional[_Iterable[str]] = ..., left_out: _Optional[_Iterable[str]] = ...) -> None: ...

class ParticipantResponse(_message.Message):
    __slots__ = ("seq", "version", "repeat", "invited")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    REPEAT_FIELD_NUMBER: _ClassVar[int]
    INVITED_FIELD_NUMBER: _ClassVar[int]
    seq: int
    version: int
    repeat: bool
    invited: bool
    def __init__(self, seq: _Optional[int] = ..., version: _Optional[int] = ..., repeat: bool = ..., invited: bool = ...) -> None: ...

class ListResponse(_message.Message):
    __slots__ = ("conversations", "next")
    CONVERSATIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    conversations: _containers.RepeatedCompositeFieldContainer[_event_pb2.Conversation]
    next: str
    def __init__(self, conversations: _Optional[_Iterable[_Union[_event_pb2.Conversation, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class SendStateResponse(_message.Message):
    __slots__ = ("last", "done_no")
    LAST_FIELD_NUMBER: _ClassVar[int]
    DONE_NO_FIELD_NUMBER: _ClassVar[int]
    last: int
    done_no: int
    def __init__(self, last: _Optional[int] = ..., done_no: _Optional[int] = ...) -> None: ...

class CursorsMoved(_message.Message):
    __slots__ = ("delivered", "read", "refused")
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    delivered: _containers.RepeatedCompositeFieldContainer[Cursor]
    read: _containers.RepeatedCompositeFieldContainer[Cursor]
    refused: _containers.RepeatedCompositeFieldContainer[CursorRefused]
    def __init__(self, delivered: _Optional[_Iterable[_Union[Cursor, _Mapping]]] = ..., read: _Optional[_Iterable[_Union[Cursor, _Mapping]]] = ..., refused: _Optional[_Iterable[_Union[CursorRefused, _Mapping]]] = ...) -> None: ...

class CursorRefused(_message.Message):
    __slots__ = ("conversation", "refusal")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    refusal: _event_pb2.Refusal
    def __init__(self, conversation: _Optional[str] = ..., refusal: _Optional[_Union[_event_pb2.Refusal, _Mapping]] = ...) -> None: ...

class Signaled(_message.Message):
    __slots__ = ("conversation", "user", "device", "content_type", "body", "to_user", "to_device")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    TO_USER_FIELD_NUMBER: _ClassVar[int]
    TO_DEVICE_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    user: str
    device: str
    content_type: str
    body: bytes
    to_user: str
    to_device: str
    def __init__(self, conversation: _Optional[str] = ..., user: _Optional[str] = ..., device: _Optional[str] = ..., content_type: _Optional[str] = ..., body: _Optional[bytes] = ..., to_user: _Optional[str] = ..., to_device: _Optional[str] = ...) -> None: ...

class SignalRefused(_message.Message):
    __slots__ = ("conversation", "id", "refusal")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    id: int
    refusal: _event_pb2.Refusal
    def __init__(self, conversation: _Optional[str] = ..., id: _Optional[int] = ..., refusal: _Optional[_Union[_event_pb2.Refusal, _Mapping]] = ...) -> None: ...

class Received(_message.Message):
    __slots__ = ("conversation", "positions")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    POSITIONS_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    positions: _containers.RepeatedCompositeFieldContainer[ReceivedPosition]
    def __init__(self, conversation: _Optional[str] = ..., positions: _Optional[_Iterable[_Union[ReceivedPosition, _Mapping]]] = ...) -> None: ...

class ReceivedPosition(_message.Message):
    __slots__ = ("user", "delivered", "read")
    USER_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    user: str
    delivered: int
    read: int
    def __init__(self, user: _Optional[str] = ..., delivered: _Optional[int] = ..., read: _Optional[int] = ...) -> None: ...

class Expired(_message.Message):
    __slots__ = ("conversation", "first_seq")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    FIRST_SEQ_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    first_seq: int
    def __init__(self, conversation: _Optional[str] = ..., first_seq: _Optional[int] = ...) -> None: ...

class PresenceChanged(_message.Message):
    __slots__ = ("users",)
    USERS_FIELD_NUMBER: _ClassVar[int]
    users: _containers.RepeatedCompositeFieldContainer[UserPresence]
    def __init__(self, users: _Optional[_Iterable[_Union[UserPresence, _Mapping]]] = ...) -> None: ...

class ProfilesChanged(_message.Message):
    __slots__ = ("users",)
    USERS_FIELD_NUMBER: _ClassVar[int]
    users: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, users: _Optional[_Iterable[str]] = ...) -> None: ...

class ViewChanged(_message.Message):
    __slots__ = ("conversation", "view")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    VIEW_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    view: _event_pb2.ConversationView
    def __init__(self, conversation: _Optional[str] = ..., view: _Optional[_Union[_event_pb2.ConversationView, _Mapping]] = ...) -> None: ...

class ContactsChanged(_message.Message):
    __slots__ = ("contacts_version", "invitations_version")
    CONTACTS_VERSION_FIELD_NUMBER: _ClassVar[int]
    INVITATIONS_VERSION_FIELD_NUMBER: _ClassVar[int]
    contacts_version: int
    invitations_version: int
    def __init__(self, contacts_version: _Optional[int] = ..., invitations_version: _Optional[int] = ...) -> None: ...

class GoAway(_message.Message):
    __slots__ = ("reason", "within_ms", "gateways")
    REASON_FIELD_NUMBER: _ClassVar[int]
    WITHIN_MS_FIELD_NUMBER: _ClassVar[int]
    GATEWAYS_FIELD_NUMBER: _ClassVar[int]
    reason: str
    within_ms: int
    gateways: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, reason: _Optional[str] = ..., within_ms: _Optional[int] = ..., gateways: _Optional[_Iterable[str]] = ...) -> None: ...

class Fatal(_message.Message):
    __slots__ = ("refusal",)
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    refusal: _event_pb2.Refusal
    def __init__(self, refusal: _Optional[_Union[_event_pb2.Refusal, _Mapping]] = ...) -> None: ...

class Pong(_message.Message):
    __slots__ = ("token",)
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    token: int
    def __init__(self, token: _Optional[int] = ...) -> None: ...
