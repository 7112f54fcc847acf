//! The formats of `x-request-id` and of W3C Trace Context's `traceparent`. An invalid value is ignored, never refused.

use http::HeaderValue;

use super::TraceContext;

const MAX_ID_BYTES: usize = 128;

/// A copy of a caller's id, so that a long call does not keep the connection's read buffer.
pub(super) fn valid_id(value: &HeaderValue) -> Option<HeaderValue> {
    let is_allowed = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_.:/+=".contains(byte);
    let id = Some(value.as_bytes()).filter(|id| (1..=MAX_ID_BYTES).contains(&id.len()) && id.iter().all(is_allowed))?;
    HeaderValue::from_bytes(id).ok()
}

/// 16 random hex digits.
pub(super) fn new_id() -> Option<HeaderValue> {
    let bits: u64 = rand::random();
    let digits: [u8; 16] = std::array::from_fn(|at| b"0123456789abcdef"[((bits >> (4 * at)) & 15) as usize]);
    HeaderValue::from_bytes(&digits).ok()
}

/// The caller's span, and whether it is sampled.
pub(super) fn parse_traceparent(value: &HeaderValue) -> Option<(TraceContext, bool)> {
    let mut fields = value.to_str().ok()?.split('-');
    let mut hex = |digits: usize| {
        let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        let field = fields.next().filter(|field| field.len() == digits && field.bytes().all(is_digit))?;
        u128::from_str_radix(field, 16).ok()
    };
    let (version, trace, span, flags) = (hex(2)?, hex(32)?, hex(16)?, hex(2)?);
    // Later versions may append fields.
    let is_valid = version != 0xff && (version > 0 || fields.next().is_none()) && trace != 0 && span != 0;
    let context = TraceContext { trace_high: (trace >> 64) as u64, trace_low: trace as u64, span: span as u64 };
    is_valid.then_some((context, flags & 1 == 1))
}

/// The header for a sampled span.
pub(super) fn format_traceparent(TraceContext { trace_high, trace_low, span }: TraceContext) -> Option<HeaderValue> {
    HeaderValue::try_from(format!("00-{trace_high:016x}{trace_low:016x}-{span:016x}-01")).ok()
}
