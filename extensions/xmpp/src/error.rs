//! Stanza errors (RFC 6120, 8.3), and the one that stands for each refusal.

use stentor_proto::{reason::Reason, v1::Refusal};

use crate::{ns, xml::Element};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Condition {
    BadRequest,
    Conflict,
    FeatureNotImplemented,
    Forbidden,
    InternalServerError,
    ItemNotFound,
    JidMalformed,
    NotAcceptable,
    NotAllowed,
    NotAuthorized,
    PolicyViolation,
    RegistrationRequired,
    RemoteServerNotFound,
    ResourceConstraint,
    ServiceUnavailable,
}

impl Condition {
    /// The element's name and the error's `type`.
    fn spelling(self) -> (&'static str, &'static str) {
        match self {
            Self::BadRequest => ("bad-request", "modify"),
            Self::Conflict => ("conflict", "cancel"),
            Self::FeatureNotImplemented => ("feature-not-implemented", "cancel"),
            Self::Forbidden => ("forbidden", "auth"),
            Self::InternalServerError => ("internal-server-error", "wait"),
            Self::ItemNotFound => ("item-not-found", "cancel"),
            Self::JidMalformed => ("jid-malformed", "modify"),
            Self::NotAcceptable => ("not-acceptable", "modify"),
            Self::NotAllowed => ("not-allowed", "cancel"),
            Self::NotAuthorized => ("not-authorized", "auth"),
            Self::PolicyViolation => ("policy-violation", "modify"),
            Self::RegistrationRequired => ("registration-required", "auth"),
            Self::RemoteServerNotFound => ("remote-server-not-found", "cancel"),
            Self::ResourceConstraint => ("resource-constraint", "wait"),
            Self::ServiceUnavailable => ("service-unavailable", "cancel"),
        }
    }

    fn of(reason: Reason) -> Self {
        use Reason::*;
        match reason {
            Overloaded | RateLimited | SlowMode | RoomBusy | StorageQuota | DeletionUnderWay => {
                Self::ResourceConstraint
            }
            UnknownConversation | UnknownEvent | UnknownFile | UnknownRequest | UnknownInvitation | RecipientErased => {
                Self::ItemNotFound
            }
            NotAParticipant | PermissionDenied | Banned | Muted | NotAContact | AdminOnly | GuestReadOnly => {
                Self::Forbidden
            }
            AlreadyExists | AlreadyParticipant | LastOwner | ClientIdReused => Self::Conflict,
            Malformed | BadId | BadKind | EmptyBody => Self::BadRequest,
            WordBlocked | HookRefused | BodyTooLarge | MentionDenied => Self::PolicyViolation,
            Unauthenticated | TokenExpired | TokenRevoked | UserSuspended => Self::NotAuthorized,
            DirectIsFixed | EncryptionRequired | MessageRequestPending => Self::NotAllowed,
            NotBuilt => Self::FeatureNotImplemented,
            _ if reason.retryable() => Self::InternalServerError,
            _ => Self::NotAcceptable,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StanzaError {
    pub(crate) condition: Condition,
    pub(crate) text: String,
    pub(crate) reason: Option<Reason>,
    /// An application-specific condition.
    pub(crate) detail: Option<Box<Element>>,
}

impl StanzaError {
    pub(crate) fn new(condition: Condition, text: impl Into<String>) -> Self {
        Self { condition, text: text.into(), reason: None, detail: None }
    }

    pub(crate) fn bad_request(text: impl Into<String>) -> Self {
        Self::new(Condition::BadRequest, text)
    }

    /// The response to a request that its addressee does not serve.
    pub(crate) fn unsupported() -> Self {
        Self::new(Condition::ServiceUnavailable, "this address does not support the request")
    }

    pub(crate) fn is(&self, reason: Reason) -> bool {
        self.reason == Some(reason)
    }

    /// The `<error/>` child of a stanza.
    pub(crate) fn element(&self) -> Element {
        let (name, kind) = self.condition.spelling();
        let reason = self.reason.map(|reason| Element::new("reason", ns::REASON).with_text(reason.code()));
        Element::client("error")
            .with("type", kind)
            .with_child(Element::new(name, ns::STANZAS))
            .with_child(Element::new("text", ns::STANZAS).with("xml:lang", "en").with_text(&self.text))
            .with_children(self.detail.as_deref().cloned().or(reason))
    }
}

impl From<Refusal> for StanzaError {
    fn from(refusal: Refusal) -> Self {
        let reason = Reason::from_code(&refusal.reason);
        let condition = reason.map_or(Condition::InternalServerError, Condition::of);
        Self { condition, text: refusal.message, reason, detail: None }
    }
}
