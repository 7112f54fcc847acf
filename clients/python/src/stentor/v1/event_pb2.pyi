from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ConversationKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CONVERSATION_KIND_UNSPECIFIED: _ClassVar[ConversationKind]
    CONVERSATION_KIND_DIRECT: _ClassVar[ConversationKind]
    CONVERSATION_KIND_GROUP: _ClassVar[ConversationKind]
    CONVERSATION_KIND_CHANNEL: _ClassVar[ConversationKind]

class Role(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ROLE_UNSPECIFIED: _ClassVar[Role]
    ROLE_READER: _ClassVar[Role]
    ROLE_WRITER: _ClassVar[Role]
    ROLE_ADMIN: _ClassVar[Role]
    ROLE_OWNER: _ClassVar[Role]

class EventKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    EVENT_KIND_UNSPECIFIED: _ClassVar[EventKind]
    EVENT_KIND_CREATED: _ClassVar[EventKind]
    EVENT_KIND_PARTICIPANT_ADDED: _ClassVar[EventKind]
    EVENT_KIND_PARTICIPANT_REMOVED: _ClassVar[EventKind]
    EVENT_KIND_ROLE_CHANGED: _ClassVar[EventKind]
    EVENT_KIND_MESSAGE: _ClassVar[EventKind]
    EVENT_KIND_ACTION: _ClassVar[EventKind]

class Relation(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    RELATION_UNSPECIFIED: _ClassVar[Relation]
    RELATION_REACTION_ADDED: _ClassVar[Relation]
    RELATION_REACTION_REMOVED: _ClassVar[Relation]
    RELATION_REPLY: _ClassVar[Relation]
    RELATION_EDIT: _ClassVar[Relation]
    RELATION_DELETED: _ClassVar[Relation]
    RELATION_PINNED: _ClassVar[Relation]
    RELATION_UNPINNED: _ClassVar[Relation]
    RELATION_VOTED: _ClassVar[Relation]
    RELATION_POLL_ENDED: _ClassVar[Relation]
    RELATION_DETAILS: _ClassVar[Relation]
    RELATION_PERMISSIONS: _ClassVar[Relation]
    RELATION_RESTRICTED: _ClassVar[Relation]
    RELATION_LINK: _ClassVar[Relation]
    RELATION_ASKED_TO_JOIN: _ClassVar[Relation]
    RELATION_OPENED: _ClassVar[Relation]
    RELATION_ERASED: _ClassVar[Relation]
    RELATION_CLEARED: _ClassVar[Relation]
    RELATION_CALL: _ClassVar[Relation]
    RELATION_ENCRYPTION_ENABLED: _ClassVar[Relation]
    RELATION_COMMIT: _ClassVar[Relation]
    RELATION_ENCRYPTED: _ClassVar[Relation]
    RELATION_CARD: _ClassVar[Relation]

class HiddenReason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    HIDDEN_REASON_UNSPECIFIED: _ClassVar[HiddenReason]
    HIDDEN_REASON_BEFORE_JOIN: _ClassVar[HiddenReason]
    HIDDEN_REASON_NOT_PARTICIPANT: _ClassVar[HiddenReason]
    HIDDEN_REASON_RETENTION: _ClassVar[HiddenReason]
    HIDDEN_REASON_REDACTED: _ClassVar[HiddenReason]
    HIDDEN_REASON_NOT_FOR_YOU: _ClassVar[HiddenReason]

class Attendance(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ATTENDANCE_UNSPECIFIED: _ClassVar[Attendance]
    ATTENDANCE_ACCEPTED: _ClassVar[Attendance]
    ATTENDANCE_TENTATIVE: _ClassVar[Attendance]
    ATTENDANCE_DECLINED: _ClassVar[Attendance]

class PaymentStatus(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PAYMENT_STATUS_UNSPECIFIED: _ClassVar[PaymentStatus]
    PAYMENT_STATUS_UNCONFIRMED: _ClassVar[PaymentStatus]
    PAYMENT_STATUS_REFUSED: _ClassVar[PaymentStatus]
    PAYMENT_STATUS_OPEN: _ClassVar[PaymentStatus]
    PAYMENT_STATUS_PAID: _ClassVar[PaymentStatus]
    PAYMENT_STATUS_REFUNDED: _ClassVar[PaymentStatus]

class CallStep(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CALL_STEP_UNSPECIFIED: _ClassVar[CallStep]
    CALL_STEP_STARTED: _ClassVar[CallStep]
    CALL_STEP_JOINED: _ClassVar[CallStep]
    CALL_STEP_DECLINED: _ClassVar[CallStep]
    CALL_STEP_LEFT: _ClassVar[CallStep]
    CALL_STEP_MOVED: _ClassVar[CallStep]
    CALL_STEP_ENDED: _ClassVar[CallStep]

class CallReason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CALL_REASON_UNSPECIFIED: _ClassVar[CallReason]
    CALL_REASON_HUNG_UP: _ClassVar[CallReason]
    CALL_REASON_MISSED: _ClassVar[CallReason]
    CALL_REASON_CANCELLED: _ClassVar[CallReason]
    CALL_REASON_DECLINED: _ClassVar[CallReason]
    CALL_REASON_BUSY: _ClassVar[CallReason]
    CALL_REASON_TIMEOUT: _ClassVar[CallReason]
    CALL_REASON_REMOVED: _ClassVar[CallReason]

class FileKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    FILE_KIND_UNSPECIFIED: _ClassVar[FileKind]
    FILE_KIND_PICTURE: _ClassVar[FileKind]
    FILE_KIND_VIDEO: _ClassVar[FileKind]
    FILE_KIND_AUDIO: _ClassVar[FileKind]
    FILE_KIND_VOICE: _ClassVar[FileKind]
    FILE_KIND_STICKER: _ClassVar[FileKind]

class EntityKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ENTITY_KIND_UNSPECIFIED: _ClassVar[EntityKind]
    ENTITY_KIND_MENTION: _ClassVar[EntityKind]
    ENTITY_KIND_MENTION_ALL: _ClassVar[EntityKind]
    ENTITY_KIND_LINK: _ClassVar[EntityKind]
    ENTITY_KIND_CODE: _ClassVar[EntityKind]
    ENTITY_KIND_SPOILER: _ClassVar[EntityKind]
    ENTITY_KIND_BOLD: _ClassVar[EntityKind]
    ENTITY_KIND_ITALIC: _ClassVar[EntityKind]
    ENTITY_KIND_STRIKETHROUGH: _ClassVar[EntityKind]
    ENTITY_KIND_QUOTE: _ClassVar[EntityKind]

class Permission(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PERMISSION_UNSPECIFIED: _ClassVar[Permission]
    PERMISSION_SEND: _ClassVar[Permission]
    PERMISSION_REACT: _ClassVar[Permission]
    PERMISSION_PIN: _ClassVar[Permission]
    PERMISSION_INVITE: _ClassVar[Permission]
    PERMISSION_CHANGE_DETAILS: _ClassVar[Permission]
    PERMISSION_DELETE_MESSAGES: _ClassVar[Permission]

class Restriction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    RESTRICTION_UNSPECIFIED: _ClassVar[Restriction]
    RESTRICTION_BAN: _ClassVar[Restriction]
    RESTRICTION_MUTE: _ClassVar[Restriction]

class EncryptionMode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ENCRYPTION_MODE_UNSPECIFIED: _ClassVar[EncryptionMode]
    ENCRYPTION_MODE_FORBID: _ClassVar[EncryptionMode]
    ENCRYPTION_MODE_ALLOW: _ClassVar[EncryptionMode]
    ENCRYPTION_MODE_REQUIRE: _ClassVar[EncryptionMode]

class PushLevel(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PUSH_LEVEL_UNSPECIFIED: _ClassVar[PushLevel]
    PUSH_LEVEL_ALL: _ClassVar[PushLevel]
    PUSH_LEVEL_MENTIONS: _ClassVar[PushLevel]
    PUSH_LEVEL_NONE: _ClassVar[PushLevel]
CONVERSATION_KIND_UNSPECIFIED: ConversationKind
CONVERSATION_KIND_DIRECT: ConversationKind
CONVERSATION_KIND_GROUP: ConversationKind
CONVERSATION_KIND_CHANNEL: ConversationKind
ROLE_UNSPECIFIED: Role
ROLE_READER: Role
ROLE_WRITER: Role
ROLE_ADMIN: Role
ROLE_OWNER: Role
EVENT_KIND_UNSPECIFIED: EventKind
EVENT_KIND_CREATED: EventKind
EVENT_KIND_PARTICIPANT_ADDED: EventKind
EVENT_KIND_PARTICIPANT_REMOVED: EventKind
EVENT_KIND_ROLE_CHANGED: EventKind
EVENT_KIND_MESSAGE: EventKind
EVENT_KIND_ACTION: EventKind
RELATION_UNSPECIFIED: Relation
RELATION_REACTION_ADDED: Relation
RELATION_REACTION_REMOVED: Relation
RELATION_REPLY: Relation
RELATION_EDIT: Relation
RELATION_DELETED: Relation
RELATION_PINNED: Relation
RELATION_UNPINNED: Relation
RELATION_VOTED: Relation
RELATION_POLL_ENDED: Relation
RELATION_DETAILS: Relation
RELATION_PERMISSIONS: Relation
RELATION_RESTRICTED: Relation
RELATION_LINK: Relation
RELATION_ASKED_TO_JOIN: Relation
RELATION_OPENED: Relation
RELATION_ERASED: Relation
RELATION_CLEARED: Relation
RELATION_CALL: Relation
RELATION_ENCRYPTION_ENABLED: Relation
RELATION_COMMIT: Relation
RELATION_ENCRYPTED: Relation
RELATION_CARD: Relation
HIDDEN_REASON_UNSPECIFIED: HiddenReason
HIDDEN_REASON_BEFORE_JOIN: HiddenReason
HIDDEN_REASON_NOT_PARTICIPANT: HiddenReason
HIDDEN_REASON_RETENTION: HiddenReason
HIDDEN_REASON_REDACTED: HiddenReason
HIDDEN_REASON_NOT_FOR_YOU: HiddenReason
ATTENDANCE_UNSPECIFIED: Attendance
ATTENDANCE_ACCEPTED: Attendance
ATTENDANCE_TENTATIVE: Attendance
ATTENDANCE_DECLINED: Attendance
PAYMENT_STATUS_UNSPECIFIED: PaymentStatus
PAYMENT_STATUS_UNCONFIRMED: PaymentStatus
PAYMENT_STATUS_REFUSED: PaymentStatus
PAYMENT_STATUS_OPEN: PaymentStatus
PAYMENT_STATUS_PAID: PaymentStatus
PAYMENT_STATUS_REFUNDED: PaymentStatus
CALL_STEP_UNSPECIFIED: CallStep
CALL_STEP_STARTED: CallStep
CALL_STEP_JOINED: CallStep
CALL_STEP_DECLINED: CallStep
CALL_STEP_LEFT: CallStep
CALL_STEP_MOVED: CallStep
CALL_STEP_ENDED: CallStep
CALL_REASON_UNSPECIFIED: CallReason
CALL_REASON_HUNG_UP: CallReason
CALL_REASON_MISSED: CallReason
CALL_REASON_CANCELLED: CallReason
CALL_REASON_DECLINED: CallReason
CALL_REASON_BUSY: CallReason
CALL_REASON_TIMEOUT: CallReason
CALL_REASON_REMOVED: CallReason
FILE_KIND_UNSPECIFIED: FileKind
FILE_KIND_PICTURE: FileKind
FILE_KIND_VIDEO: FileKind
FILE_KIND_AUDIO: FileKind
FILE_KIND_VOICE: FileKind
FILE_KIND_STICKER: FileKind
ENTITY_KIND_UNSPECIFIED: EntityKind
ENTITY_KIND_MENTION: EntityKind
ENTITY_KIND_MENTION_ALL: EntityKind
ENTITY_KIND_LINK: EntityKind
ENTITY_KIND_CODE: EntityKind
ENTITY_KIND_SPOILER: EntityKind
ENTITY_KIND_BOLD: EntityKind
ENTITY_KIND_ITALIC: EntityKind
ENTITY_KIND_STRIKETHROUGH: EntityKind
ENTITY_KIND_QUOTE: EntityKind
PERMISSION_UNSPECIFIED: Permission
PERMISSION_SEND: Permission
PERMISSION_REACT: Permission
PERMISSION_PIN: Permission
PERMISSION_INVITE: Permission
PERMISSION_CHANGE_DETAILS: Permission
PERMISSION_DELETE_MESSAGES: Permission
RESTRICTION_UNSPECIFIED: Restriction
RESTRICTION_BAN: Restriction
RESTRICTION_MUTE: Restriction
ENCRYPTION_MODE_UNSPECIFIED: EncryptionMode
ENCRYPTION_MODE_FORBID: EncryptionMode
ENCRYPTION_MODE_ALLOW: EncryptionMode
ENCRYPTION_MODE_REQUIRE: EncryptionMode
PUSH_LEVEL_UNSPECIFIED: PushLevel
PUSH_LEVEL_ALL: PushLevel
PUSH_LEVEL_MENTIONS: PushLevel
PUSH_LEVEL_NONE: PushLevel

class EventHeader(_message.Message):
    __slots__ = ("seq", "kind", "sender", "device", "send_no", "client_id", "content_type", "sent_at_ms", "stamp_ms", "subject", "role", "conversation_kind", "version", "epoch", "relation", "about_seq", "reaction", "time_ms", "message_no", "erased", "choices", "vanishes_ms", "entities", "vanish_after_read_ms", "from_seq", "fields", "silent", "system", "confidential", "files")
    class FieldsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    SEQ_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    SEND_NO_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    SENT_AT_MS_FIELD_NUMBER: _ClassVar[int]
    STAMP_MS_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_KIND_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    RELATION_FIELD_NUMBER: _ClassVar[int]
    ABOUT_SEQ_FIELD_NUMBER: _ClassVar[int]
    REACTION_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_NO_FIELD_NUMBER: _ClassVar[int]
    ERASED_FIELD_NUMBER: _ClassVar[int]
    CHOICES_FIELD_NUMBER: _ClassVar[int]
    VANISHES_MS_FIELD_NUMBER: _ClassVar[int]
    ENTITIES_FIELD_NUMBER: _ClassVar[int]
    VANISH_AFTER_READ_MS_FIELD_NUMBER: _ClassVar[int]
    FROM_SEQ_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    SILENT_FIELD_NUMBER: _ClassVar[int]
    SYSTEM_FIELD_NUMBER: _ClassVar[int]
    CONFIDENTIAL_FIELD_NUMBER: _ClassVar[int]
    FILES_FIELD_NUMBER: _ClassVar[int]
    seq: int
    kind: EventKind
    sender: bytes
    device: bytes
    send_no: int
    client_id: bytes
    content_type: bytes
    sent_at_ms: int
    stamp_ms: int
    subject: bytes
    role: Role
    conversation_kind: ConversationKind
    version: int
    epoch: int
    relation: Relation
    about_seq: int
    reaction: bytes
    time_ms: int
    message_no: int
    erased: bool
    choices: _containers.RepeatedScalarFieldContainer[int]
    vanishes_ms: int
    entities: _containers.RepeatedCompositeFieldContainer[TextEntity]
    vanish_after_read_ms: int
    from_seq: int
    fields: _containers.ScalarMap[str, str]
    silent: bool
    system: bool
    confidential: bool
    files: _containers.RepeatedCompositeFieldContainer[Attachment]
    def __init__(self, seq: _Optional[int] = ..., kind: _Optional[_Union[EventKind, str]] = ..., sender: _Optional[bytes] = ..., device: _Optional[bytes] = ..., send_no: _Optional[int] = ..., client_id: _Optional[bytes] = ..., content_type: _Optional[bytes] = ..., sent_at_ms: _Optional[int] = ..., stamp_ms: _Optional[int] = ..., subject: _Optional[bytes] = ..., role: _Optional[_Union[Role, str]] = ..., conversation_kind: _Optional[_Union[ConversationKind, str]] = ..., version: _Optional[int] = ..., epoch: _Optional[int] = ..., relation: _Optional[_Union[Relation, str]] = ..., about_seq: _Optional[int] = ..., reaction: _Optional[bytes] = ..., time_ms: _Optional[int] = ..., message_no: _Optional[int] = ..., erased: bool = ..., choices: _Optional[_Iterable[int]] = ..., vanishes_ms: _Optional[int] = ..., entities: _Optional[_Iterable[_Union[TextEntity, _Mapping]]] = ..., vanish_after_read_ms: _Optional[int] = ..., from_seq: _Optional[int] = ..., fields: _Optional[_Mapping[str, str]] = ..., silent: bool = ..., system: bool = ..., confidential: bool = ..., files: _Optional[_Iterable[_Union[Attachment, _Mapping]]] = ...) -> None: ...

class Event(_message.Message):
    __slots__ = ("seq", "kind", "sender", "device", "send_no", "client_id", "content_type", "sent_at_ms", "stamp_ms", "text", "body", "subject", "role", "conversation_kind", "version", "epoch", "hidden", "relation", "about_seq", "reaction", "reactions", "reactions_seq", "time_ms", "edited_seq", "replies", "replied_seq", "deleted", "pinned", "poll", "choices", "details", "vanishes_ms", "access", "entities", "vanish_after_read_ms", "from_seq", "erasure", "unread_replies", "fields", "silent", "system", "files", "call", "card")
    class FieldsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    SEQ_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    SEND_NO_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    SENT_AT_MS_FIELD_NUMBER: _ClassVar[int]
    STAMP_MS_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_KIND_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_FIELD_NUMBER: _ClassVar[int]
    RELATION_FIELD_NUMBER: _ClassVar[int]
    ABOUT_SEQ_FIELD_NUMBER: _ClassVar[int]
    REACTION_FIELD_NUMBER: _ClassVar[int]
    REACTIONS_FIELD_NUMBER: _ClassVar[int]
    REACTIONS_SEQ_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    EDITED_SEQ_FIELD_NUMBER: _ClassVar[int]
    REPLIES_FIELD_NUMBER: _ClassVar[int]
    REPLIED_SEQ_FIELD_NUMBER: _ClassVar[int]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    PINNED_FIELD_NUMBER: _ClassVar[int]
    POLL_FIELD_NUMBER: _ClassVar[int]
    CHOICES_FIELD_NUMBER: _ClassVar[int]
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    VANISHES_MS_FIELD_NUMBER: _ClassVar[int]
    ACCESS_FIELD_NUMBER: _ClassVar[int]
    ENTITIES_FIELD_NUMBER: _ClassVar[int]
    VANISH_AFTER_READ_MS_FIELD_NUMBER: _ClassVar[int]
    FROM_SEQ_FIELD_NUMBER: _ClassVar[int]
    ERASURE_FIELD_NUMBER: _ClassVar[int]
    UNREAD_REPLIES_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    SILENT_FIELD_NUMBER: _ClassVar[int]
    SYSTEM_FIELD_NUMBER: _ClassVar[int]
    FILES_FIELD_NUMBER: _ClassVar[int]
    CALL_FIELD_NUMBER: _ClassVar[int]
    CARD_FIELD_NUMBER: _ClassVar[int]
    seq: int
    kind: EventKind
    sender: str
    device: str
    send_no: int
    client_id: str
    content_type: str
    sent_at_ms: int
    stamp_ms: int
    text: str
    body: bytes
    subject: str
    role: Role
    conversation_kind: ConversationKind
    version: int
    epoch: int
    hidden: Hidden
    relation: Relation
    about_seq: int
    reaction: str
    reactions: _containers.RepeatedCompositeFieldContainer[Reaction]
    reactions_seq: int
    time_ms: int
    edited_seq: int
    replies: int
    replied_seq: int
    deleted: bool
    pinned: bool
    poll: PollResult
    choices: _containers.RepeatedScalarFieldContainer[int]
    details: Details
    vanishes_ms: int
    access: AccessChange
    entities: _containers.RepeatedCompositeFieldContainer[TextEntity]
    vanish_after_read_ms: int
    from_seq: int
    erasure: Erasure
    unread_replies: int
    fields: _containers.ScalarMap[str, str]
    silent: bool
    system: bool
    files: _containers.RepeatedCompositeFieldContainer[Attachment]
    call: CallChange
    card: CardChange
    def __init__(self, seq: _Optional[int] = ..., kind: _Optional[_Union[EventKind, str]] = ..., sender: _Optional[str] = ..., device: _Optional[str] = ..., send_no: _Optional[int] = ..., client_id: _Optional[str] = ..., content_type: _Optional[str] = ..., sent_at_ms: _Optional[int] = ..., stamp_ms: _Optional[int] = ..., text: _Optional[str] = ..., body: _Optional[bytes] = ..., subject: _Optional[str] = ..., role: _Optional[_Union[Role, str]] = ..., conversation_kind: _Optional[_Union[ConversationKind, str]] = ..., version: _Optional[int] = ..., epoch: _Optional[int] = ..., hidden: _Optional[_Union[Hidden, _Mapping]] = ..., relation: _Optional[_Union[Relation, str]] = ..., about_seq: _Optional[int] = ..., reaction: _Optional[str] = ..., reactions: _Optional[_Iterable[_Union[Reaction, _Mapping]]] = ..., reactions_seq: _Optional[int] = ..., time_ms: _Optional[int] = ..., edited_seq: _Optional[int] = ..., replies: _Optional[int] = ..., replied_seq: _Optional[int] = ..., deleted: bool = ..., pinned: bool = ..., poll: _Optional[_Union[PollResult, _Mapping]] = ..., choices: _Optional[_Iterable[int]] = ..., details: _Optional[_Union[Details, _Mapping]] = ..., vanishes_ms: _Optional[int] = ..., access: _Optional[_Union[AccessChange, _Mapping]] = ..., entities: _Optional[_Iterable[_Union[TextEntity, _Mapping]]] = ..., vanish_after_read_ms: _Optional[int] = ..., from_seq: _Optional[int] = ..., erasure: _Optional[_Union[Erasure, _Mapping]] = ..., unread_replies: _Optional[int] = ..., fields: _Optional[_Mapping[str, str]] = ..., silent: bool = ..., system: bool = ..., files: _Optional[_Iterable[_Union[Attachment, _Mapping]]] = ..., call: _Optional[_Union[CallChange, _Mapping]] = ..., card: _Optional[_Union[CardChange, _Mapping]] = ...) -> None: ...

class CardChange(_message.Message):
    __slots__ = ("task", "done", "assigned", "attendance", "payment", "status", "reminder")
    TASK_FIELD_NUMBER: _ClassVar[int]
    DONE_FIELD_NUMBER: _ClassVar[int]
    ASSIGNED_FIELD_NUMBER: _ClassVar[int]
    ATTENDANCE_FIELD_NUMBER: _ClassVar[int]
    PAYMENT_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    REMINDER_FIELD_NUMBER: _ClassVar[int]
    task: str
    done: bool
    assigned: bool
    attendance: Attendance
    payment: str
    status: PaymentStatus
    reminder: bool
    def __init__(self, task: _Optional[str] = ..., done: bool = ..., assigned: bool = ..., attendance: _Optional[_Union[Attendance, str]] = ..., payment: _Optional[str] = ..., status: _Optional[_Union[PaymentStatus, str]] = ..., reminder: bool = ...) -> None: ...

class CallChange(_message.Message):
    __slots__ = ("call", "step", "video", "reason", "duration_ms", "ring_ms", "silent")
    CALL_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    VIDEO_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DURATION_MS_FIELD_NUMBER: _ClassVar[int]
    RING_MS_FIELD_NUMBER: _ClassVar[int]
    SILENT_FIELD_NUMBER: _ClassVar[int]
    call: int
    step: CallStep
    video: bool
    reason: CallReason
    duration_ms: int
    ring_ms: int
    silent: bool
    def __init__(self, call: _Optional[int] = ..., step: _Optional[_Union[CallStep, str]] = ..., video: bool = ..., reason: _Optional[_Union[CallReason, str]] = ..., duration_ms: _Optional[int] = ..., ring_ms: _Optional[int] = ..., silent: bool = ...) -> None: ...

class CommitEvent(_message.Message):
    __slots__ = ("message", "reset", "added")
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    RESET_FIELD_NUMBER: _ClassVar[int]
    ADDED_FIELD_NUMBER: _ClassVar[int]
    message: bytes
    reset: bool
    added: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, message: _Optional[bytes] = ..., reset: bool = ..., added: _Optional[_Iterable[bytes]] = ...) -> None: ...

class Attachment(_message.Message):
    __slots__ = ("id", "kind", "width", "height")
    ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    WIDTH_FIELD_NUMBER: _ClassVar[int]
    HEIGHT_FIELD_NUMBER: _ClassVar[int]
    id: str
    kind: FileKind
    width: int
    height: int
    def __init__(self, id: _Optional[str] = ..., kind: _Optional[_Union[FileKind, str]] = ..., width: _Optional[int] = ..., height: _Optional[int] = ...) -> None: ...

class Erasure(_message.Message):
    __slots__ = ("contents", "senders", "subjects")
    CONTENTS_FIELD_NUMBER: _ClassVar[int]
    SENDERS_FIELD_NUMBER: _ClassVar[int]
    SUBJECTS_FIELD_NUMBER: _ClassVar[int]
    contents: _containers.RepeatedScalarFieldContainer[int]
    senders: _containers.RepeatedScalarFieldContainer[int]
    subjects: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, contents: _Optional[_Iterable[int]] = ..., senders: _Optional[_Iterable[int]] = ..., subjects: _Optional[_Iterable[int]] = ...) -> None: ...

class TextEntity(_message.Message):
    __slots__ = ("kind", "start", "length", "value")
    KIND_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    LENGTH_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    kind: EntityKind
    start: int
    length: int
    value: str
    def __init__(self, kind: _Optional[_Union[EntityKind, str]] = ..., start: _Optional[int] = ..., length: _Optional[int] = ..., value: _Optional[str] = ...) -> None: ...

class Details(_message.Message):
    __slots__ = ("title", "description", "picture", "vanish_after_ms", "fields", "vanish_from_read", "retention_ms", "conversations", "open_to")
    class FieldsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class ConversationsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    TITLE_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    PICTURE_FIELD_NUMBER: _ClassVar[int]
    VANISH_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    VANISH_FROM_READ_FIELD_NUMBER: _ClassVar[int]
    RETENTION_MS_FIELD_NUMBER: _ClassVar[int]
    CONVERSATIONS_FIELD_NUMBER: _ClassVar[int]
    OPEN_TO_FIELD_NUMBER: _ClassVar[int]
    title: str
    description: str
    picture: str
    vanish_after_ms: int
    fields: _containers.ScalarMap[str, str]
    vanish_from_read: bool
    retention_ms: int
    conversations: _containers.ScalarMap[str, str]
    open_to: str
    def __init__(self, title: _Optional[str] = ..., description: _Optional[str] = ..., picture: _Optional[str] = ..., vanish_after_ms: _Optional[int] = ..., fields: _Optional[_Mapping[str, str]] = ..., vanish_from_read: bool = ..., retention_ms: _Optional[int] = ..., conversations: _Optional[_Mapping[str, str]] = ..., open_to: _Optional[str] = ...) -> None: ...

class PollResult(_message.Message):
    __slots__ = ("votes", "own", "voters", "ended")
    VOTES_FIELD_NUMBER: _ClassVar[int]
    OWN_FIELD_NUMBER: _ClassVar[int]
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    ENDED_FIELD_NUMBER: _ClassVar[int]
    votes: _containers.RepeatedScalarFieldContainer[int]
    own: _containers.RepeatedScalarFieldContainer[int]
    voters: int
    ended: bool
    def __init__(self, votes: _Optional[_Iterable[int]] = ..., own: _Optional[_Iterable[int]] = ..., voters: _Optional[int] = ..., ended: bool = ...) -> None: ...

class Permissions(_message.Message):
    __slots__ = ("send", "react", "pin", "invite", "change_details", "delete_messages", "slow_mode_s", "public")
    SEND_FIELD_NUMBER: _ClassVar[int]
    REACT_FIELD_NUMBER: _ClassVar[int]
    PIN_FIELD_NUMBER: _ClassVar[int]
    INVITE_FIELD_NUMBER: _ClassVar[int]
    CHANGE_DETAILS_FIELD_NUMBER: _ClassVar[int]
    DELETE_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    SLOW_MODE_S_FIELD_NUMBER: _ClassVar[int]
    PUBLIC_FIELD_NUMBER: _ClassVar[int]
    send: Role
    react: Role
    pin: Role
    invite: Role
    change_details: Role
    delete_messages: Role
    slow_mode_s: int
    public: bool
    def __init__(self, send: _Optional[_Union[Role, str]] = ..., react: _Optional[_Union[Role, str]] = ..., pin: _Optional[_Union[Role, str]] = ..., invite: _Optional[_Union[Role, str]] = ..., change_details: _Optional[_Union[Role, str]] = ..., delete_messages: _Optional[_Union[Role, str]] = ..., slow_mode_s: _Optional[int] = ..., public: bool = ...) -> None: ...

class AccessChange(_message.Message):
    __slots__ = ("permissions", "restriction", "lifted", "until_ms", "link", "revoked", "refused")
    PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    RESTRICTION_FIELD_NUMBER: _ClassVar[int]
    LIFTED_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    LINK_FIELD_NUMBER: _ClassVar[int]
    REVOKED_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    permissions: Permissions
    restriction: Restriction
    lifted: bool
    until_ms: int
    link: JoinLink
    revoked: bool
    refused: bool
    def __init__(self, permissions: _Optional[_Union[Permissions, _Mapping]] = ..., restriction: _Optional[_Union[Restriction, str]] = ..., lifted: bool = ..., until_ms: _Optional[int] = ..., link: _Optional[_Union[JoinLink, _Mapping]] = ..., revoked: bool = ..., refused: bool = ...) -> None: ...

class JoinLink(_message.Message):
    __slots__ = ("link", "created_by", "created_ms", "ends_ms", "max_uses", "uses", "approval", "suspended")
    LINK_FIELD_NUMBER: _ClassVar[int]
    CREATED_BY_FIELD_NUMBER: _ClassVar[int]
    CREATED_MS_FIELD_NUMBER: _ClassVar[int]
    ENDS_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_USES_FIELD_NUMBER: _ClassVar[int]
    USES_FIELD_NUMBER: _ClassVar[int]
    APPROVAL_FIELD_NUMBER: _ClassVar[int]
    SUSPENDED_FIELD_NUMBER: _ClassVar[int]
    link: str
    created_by: str
    created_ms: int
    ends_ms: int
    max_uses: int
    uses: int
    approval: bool
    suspended: bool
    def __init__(self, link: _Optional[str] = ..., created_by: _Optional[str] = ..., created_ms: _Optional[int] = ..., ends_ms: _Optional[int] = ..., max_uses: _Optional[int] = ..., uses: _Optional[int] = ..., approval: bool = ..., suspended: bool = ...) -> None: ...

class Reaction(_message.Message):
    __slots__ = ("reaction", "count", "own")
    REACTION_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    OWN_FIELD_NUMBER: _ClassVar[int]
    reaction: str
    count: int
    own: bool
    def __init__(self, reaction: _Optional[str] = ..., count: _Optional[int] = ..., own: bool = ...) -> None: ...

class Hidden(_message.Message):
    __slots__ = ("to", "reason")
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    to: int
    reason: HiddenReason
    def __init__(self, to: _Optional[int] = ..., reason: _Optional[_Union[HiddenReason, str]] = ..., **kwargs) -> None: ...

class Item(_message.Message):
    __slots__ = ("record", "hidden")
    RECORD_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_FIELD_NUMBER: _ClassVar[int]
    record: bytes
    hidden: Hidden
    def __init__(self, record: _Optional[bytes] = ..., hidden: _Optional[_Union[Hidden, _Mapping]] = ...) -> None: ...

class Participant(_message.Message):
    __slots__ = ("user", "role", "since_seq", "delivered", "read", "muted", "muted_until_ms")
    USER_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    SINCE_SEQ_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    MUTED_FIELD_NUMBER: _ClassVar[int]
    MUTED_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    user: str
    role: Role
    since_seq: int
    delivered: int
    read: int
    muted: bool
    muted_until_ms: int
    def __init__(self, user: _Optional[str] = ..., role: _Optional[_Union[Role, str]] = ..., since_seq: _Optional[int] = ..., delivered: _Optional[int] = ..., read: _Optional[int] = ..., muted: bool = ..., muted_until_ms: _Optional[int] = ...) -> None: ...

class Conversation(_message.Message):
    __slots__ = ("conversation", "kind", "head", "version", "epoch", "participants", "role", "since_seq", "read", "unread", "newest_ms", "max_body_bytes", "details", "pinned", "view", "permissions", "muted", "muted_until_ms", "mentions", "request_pending", "space", "last_message_seq", "ownerless", "conceal_subscribers", "call", "last_call_seq", "encrypted")
    CONVERSATION_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    HEAD_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    PARTICIPANTS_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    SINCE_SEQ_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    UNREAD_FIELD_NUMBER: _ClassVar[int]
    NEWEST_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_BODY_BYTES_FIELD_NUMBER: _ClassVar[int]
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    PINNED_FIELD_NUMBER: _ClassVar[int]
    VIEW_FIELD_NUMBER: _ClassVar[int]
    PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    MUTED_FIELD_NUMBER: _ClassVar[int]
    MUTED_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    MENTIONS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_PENDING_FIELD_NUMBER: _ClassVar[int]
    SPACE_FIELD_NUMBER: _ClassVar[int]
    LAST_MESSAGE_SEQ_FIELD_NUMBER: _ClassVar[int]
    OWNERLESS_FIELD_NUMBER: _ClassVar[int]
    CONCEAL_SUBSCRIBERS_FIELD_NUMBER: _ClassVar[int]
    CALL_FIELD_NUMBER: _ClassVar[int]
    LAST_CALL_SEQ_FIELD_NUMBER: _ClassVar[int]
    ENCRYPTED_FIELD_NUMBER: _ClassVar[int]
    conversation: str
    kind: ConversationKind
    head: int
    version: int
    epoch: int
    participants: int
    role: Role
    since_seq: int
    read: int
    unread: int
    newest_ms: int
    max_body_bytes: int
    details: Details
    pinned: _containers.RepeatedScalarFieldContainer[int]
    view: ConversationView
    permissions: Permissions
    muted: bool
    muted_until_ms: int
    mentions: _containers.RepeatedScalarFieldContainer[int]
    request_pending: bool
    space: bool
    last_message_seq: int
    ownerless: bool
    conceal_subscribers: bool
    call: int
    last_call_seq: int
    encrypted: bool
    def __init__(self, conversation: _Optional[str] = ..., kind: _Optional[_Union[ConversationKind, str]] = ..., head: _Optional[int] = ..., version: _Optional[int] = ..., epoch: _Optional[int] = ..., participants: _Optional[int] = ..., role: _Optional[_Union[Role, str]] = ..., since_seq: _Optional[int] = ..., read: _Optional[int] = ..., unread: _Optional[int] = ..., newest_ms: _Optional[int] = ..., max_body_bytes: _Optional[int] = ..., details: _Optional[_Union[Details, _Mapping]] = ..., pinned: _Optional[_Iterable[int]] = ..., view: _Optional[_Union[ConversationView, _Mapping]] = ..., permissions: _Optional[_Union[Permissions, _Mapping]] = ..., muted: bool = ..., muted_until_ms: _Optional[int] = ..., mentions: _Optional[_Iterable[int]] = ..., request_pending: bool = ..., space: bool = ..., last_message_seq: _Optional[int] = ..., ownerless: bool = ..., conceal_subscribers: bool = ..., call: _Optional[int] = ..., last_call_seq: _Optional[int] = ..., encrypted: bool = ...) -> None: ...

class ConversationView(_message.Message):
    __slots__ = ("archived", "favourite", "muted", "muted_until_ms", "request", "declined", "unread", "draft", "saved", "hidden_seq", "cleared_seq", "deleted", "push_level")
    ARCHIVED_FIELD_NUMBER: _ClassVar[int]
    FAVOURITE_FIELD_NUMBER: _ClassVar[int]
    MUTED_FIELD_NUMBER: _ClassVar[int]
    MUTED_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    DECLINED_FIELD_NUMBER: _ClassVar[int]
    UNREAD_FIELD_NUMBER: _ClassVar[int]
    DRAFT_FIELD_NUMBER: _ClassVar[int]
    SAVED_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_SEQ_FIELD_NUMBER: _ClassVar[int]
    CLEARED_SEQ_FIELD_NUMBER: _ClassVar[int]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    PUSH_LEVEL_FIELD_NUMBER: _ClassVar[int]
    archived: bool
    favourite: int
    muted: bool
    muted_until_ms: int
    request: bool
    declined: bool
    unread: bool
    draft: str
    saved: _containers.RepeatedScalarFieldContainer[int]
    hidden_seq: int
    cleared_seq: int
    deleted: _containers.RepeatedScalarFieldContainer[int]
    push_level: PushLevel
    def __init__(self, archived: bool = ..., favourite: _Optional[int] = ..., muted: bool = ..., muted_until_ms: _Optional[int] = ..., request: bool = ..., declined: bool = ..., unread: bool = ..., draft: _Optional[str] = ..., saved: _Optional[_Iterable[int]] = ..., hidden_seq: _Optional[int] = ..., cleared_seq: _Optional[int] = ..., deleted: _Optional[_Iterable[int]] = ..., push_level: _Optional[_Union[PushLevel, str]] = ...) -> None: ...

class Refusal(_message.Message):
    __slots__ = ("reason", "message", "retryable", "last", "until_ms")
    REASON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    RETRYABLE_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    reason: str
    message: str
    retryable: bool
    last: int
    until_ms: int
    def __init__(self, reason: _Optional[str] = ..., message: _Optional[str] = ..., retryable: bool = ..., last: _Optional[int] = ..., until_ms: _Optional[int] = ...) -> None: ...
