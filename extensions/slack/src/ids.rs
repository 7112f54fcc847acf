//! Translates the `ts` of a message and the `channel` of a request. Tools store both, so their forms never change.

use stentor_engine::bot::numbers::other_user;
use stentor_proto::ids::DIRECT_PREFIX;

/// It gives a `ts` the ten digits that Slack's have, so that it also sorts as a string.
const FIRST_SECOND: u64 = 1_000_000_000;
const PER_SECOND: u64 = 1_000_000;

/// The `ts` of a seq. It is no time.
pub(crate) fn ts(seq: u64) -> String {
    format!("{}.{:06}", FIRST_SECOND + seq / PER_SECOND, seq % PER_SECOND)
}

/// The seq of a `ts` that [`ts`] has made.
pub(crate) fn seq(text: &str) -> Option<u64> {
    let (seconds, fraction) = text.split_once('.')?;
    let seconds = seconds.parse::<u64>().ok()?.checked_sub(FIRST_SECOND)?;
    let seq = seconds.checked_mul(PER_SECOND)?.checked_add(fraction.parse().ok()?)?;
    (seq > 0 && ts(seq) == text).then_some(seq)
}

/// What a `channel` names.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Channel<'a> {
    Conversation(&'a str),
    User(&'a str),
}

impl<'a> Channel<'a> {
    /// A bare id is always a conversation. If it could also be a user, somebody could take the messages for one by choosing the
    /// same id for the other.
    pub(crate) fn parse(channel: &'a str) -> Self {
        let tagged = channel.strip_prefix("<@").and_then(|rest| rest.strip_suffix('>'));
        match tagged.or(channel.strip_prefix('@')) {
            Some(user) => Self::User(user),
            None => Self::Conversation(channel.strip_prefix('#').unwrap_or(channel)),
        }
    }

    /// Whether it names this conversation of the bot.
    pub(crate) fn is(&self, conversation: &str, bot: &str) -> bool {
        match *self {
            Self::Conversation(id) => id == conversation || conversation.strip_prefix('#') == Some(id),
            Self::User(user) => other_user(conversation, bot) == Some(user),
        }
    }

    /// Whether a message for it is meant for one person.
    pub(crate) fn is_private(&self) -> bool {
        match self {
            Self::Conversation(id) => id.starts_with(DIRECT_PREFIX),
            Self::User(_) => true,
        }
    }
}

/// The `channel` that names a conversation.
pub(crate) fn channel(conversation: &str) -> String {
    let is_plain = Channel::parse(conversation) == Channel::Conversation(conversation);
    if is_plain { conversation.to_owned() } else { format!("#{conversation}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ts_gives_its_seq_back() {
        assert_eq!([ts(3), ts(1 << 50)], ["1000000000.000003", "2125899906.842624"]);
        for number in [1, 10, 999_999, 1_000_000, 1 << 32, (1 << 53) + 1, u64::MAX] {
            assert_eq!(seq(&ts(number)), Some(number));
        }
        let beyond = "18447744073709.551616";
        for text in ["", "3", "0.000003", "1000000000.000000", "1000000000.00001", "1000000000.+00001", beyond] {
            assert_eq!(seq(text), None, "{text}");
        }
    }

    #[test]
    fn a_returned_channel_names_its_conversation() {
        for id in ["ops", "#ops", "@ann", "<@ann>", "direct/ann/bot"] {
            assert_eq!(Channel::parse(&channel(id)), Channel::Conversation(id));
        }
        assert!(Channel::parse("<@ann>").is("direct/ann/bot", "bot") && Channel::parse("#ops").is("ops", "bot"));
        assert!(!Channel::parse("@bob").is("direct/ann/bot", "bot") && !Channel::parse("@ops").is("ops", "bot"));
    }
}
