//! Stream errors (RFC 6120, 4.9), and the one that stands for each refusal that ends a session.

use stentor_proto::{reason::Reason, v1::Refusal};

use crate::{ns, xml::Element};

const STREAM_ERRORS: &str = "urn:ietf:params:xml:ns:xmpp-streams";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StreamCondition {
    BadFormat,
    BadNamespacePrefix,
    Conflict,
    ConnectionTimeout,
    HostUnknown,
    InternalServerError,
    InvalidFrom,
    InvalidNamespace,
    NotAuthorized,
    NotWellFormed,
    PolicyViolation,
    Reset,
    ResourceConstraint,
    RestrictedXml,
    SystemShutdown,
    UndefinedCondition,
    UnsupportedEncoding,
    UnsupportedStanzaType,
    UnsupportedVersion,
}

impl StreamCondition {
    pub(crate) fn with(self, text: impl Into<String>) -> StreamError {
        StreamError { condition: self, text: text.into(), detail: None }
    }

    fn name(self) -> &'static str {
        match self {
            Self::BadFormat => "bad-format",
            Self::BadNamespacePrefix => "bad-namespace-prefix",
            Self::Conflict => "conflict",
            Self::ConnectionTimeout => "connection-timeout",
            Self::HostUnknown => "host-unknown",
            Self::InternalServerError => "internal-server-error",
            Self::InvalidFrom => "invalid-from",
            Self::InvalidNamespace => "invalid-namespace",
            Self::NotAuthorized => "not-authorized",
            Self::NotWellFormed => "not-well-formed",
            Self::PolicyViolation => "policy-violation",
            Self::Reset => "reset",
            Self::ResourceConstraint => "resource-constraint",
            Self::RestrictedXml => "restricted-xml",
            Self::SystemShutdown => "system-shutdown",
            Self::UndefinedCondition => "undefined-condition",
            Self::UnsupportedEncoding => "unsupported-encoding",
            Self::UnsupportedStanzaType => "unsupported-stanza-type",
            Self::UnsupportedVersion => "unsupported-version",
        }
    }

    fn of(reason: Reason) -> Self {
        use Reason::*;
        match reason {
            SessionSuperseded => Self::Conflict,
            TokenExpired => Self::Reset,
            Draining => Self::SystemShutdown,
            Overloaded | RateLimited | TooManyConnections => Self::ResourceConstraint,
            FrameTooLarge => Self::PolicyViolation,
            Internal | Malformed | UnexpectedFrame => Self::InternalServerError,
            _ if reason.retryable() => Self::InternalServerError,
            _ => Self::NotAuthorized,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StreamError {
    pub(crate) condition: StreamCondition,
    pub(crate) text: String,
    /// An application-specific condition.
    pub(crate) detail: Option<Box<Element>>,
}

impl StreamError {
    /// The children of `<stream:error/>`.
    pub(crate) fn children(self) -> impl Iterator<Item = Element> {
        let text = Element::new("text", STREAM_ERRORS).with("xml:lang", "en").with_text(self.text);
        [Element::new(self.condition.name(), STREAM_ERRORS), text].into_iter().chain(self.detail.map(|it| *it))
    }
}

impl From<Refusal> for StreamError {
    fn from(refusal: Refusal) -> Self {
        let reason = Reason::from_code(&refusal.reason);
        Self {
            condition: reason.map_or(StreamCondition::InternalServerError, StreamCondition::of),
            text: refusal.message,
            detail: Some(Box::new(Element::new("reason", ns::REASON).with_text(refusal.reason))),
        }
    }
}

/// Why a stream ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum End {
    /// Without a fault, with the closing tag.
    Closed,
    /// The connection is gone. Only then can the session be resumed.
    Lost,
    Error(StreamError),
}

impl From<StreamError> for End {
    fn from(error: StreamError) -> Self {
        Self::Error(error)
    }
}

impl From<Refusal> for End {
    fn from(refusal: Refusal) -> Self {
        Self::Error(refusal.into())
    }
}
