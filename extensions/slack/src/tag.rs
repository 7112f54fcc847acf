//! Parses mentions and links. Other angle brackets, as in `a < b`, `<nil>` and `Vec<std::string>`, are text.

use stentor_content::entities::is_link;
use stentor_proto::ids::UserId;

const EVERYBODY: [&str; 3] = ["here", "channel", "everyone"];

/// Its parts are still escaped. A missing label is empty.
pub(crate) enum Tag<'a> {
    User {
        id: &'a str,
        label: &'a str,
    },
    Channel {
        id: &'a str,
        label: &'a str,
    },
    Everybody(&'a str),
    Group(&'a str),
    /// Without an address, it is only its label.
    Link {
        address: &'a str,
        label: &'a str,
    },
}

impl<'a> Tag<'a> {
    /// The tag with which `source` begins, and its length: `<@U1>`, `<#C1|general>`, `<!here>`, `<https://example.org|label>`.
    pub(crate) fn parse(source: &'a str) -> Option<(Self, usize)> {
        let content = content(source.strip_prefix('<')?)?;
        let (target, label) = content.split_once('|').unwrap_or((content, ""));
        let label = if label.trim().is_empty() { "" } else { label };
        let is_word = |id: &str| id.starts_with(char::is_alphanumeric) && !id.contains(char::is_whitespace);
        let tag = match target.split_at_checked(1) {
            Some(("@", id)) if id.trim() == id && UserId::check(id.as_bytes()).is_ok() => Self::User { id, label },
            Some(("#", id)) if is_word(id) => Self::Channel { id, label },
            Some(("!", command)) => Self::of_command(command, label)?,
            // A template has left the address empty.
            _ if target.is_empty() && label.starts_with(|c| c != ' ') && !label.contains('|') => {
                Self::Link { address: "", label }
            }
            _ if is_link(target) || has_authority(target) && (is_word(target) || !label.is_empty()) => {
                Self::Link { address: target, label }
            }
            _ => return None,
        };
        Some((tag, content.len() + 2))
    }

    /// The link `[label](address)` with which `source` begins, and its length.
    pub(crate) fn parse_markdown(source: &'a str) -> Option<(Self, usize)> {
        let after = source.strip_prefix('[')?;
        let (label, rest) = after.split_at(after.find(['[', ']'])?);
        let rest = rest.strip_prefix("](")?;
        let (address, rest) = rest.split_at(rest.find(['[', '(', ')'])?);
        let tag = Self::Link { address, label: label.trim() };
        (rest.starts_with(')') && is_link(address)).then_some((tag, label.len() + address.len() + 4))
    }

    /// The mention `@name`.
    pub(crate) fn of_name(name: &'a str) -> Self {
        if EVERYBODY.contains(&name) { Self::Everybody(name) } else { Self::User { id: name, label: "" } }
    }

    fn of_command(command: &'a str, label: &'a str) -> Option<Self> {
        match command.split_once('^') {
            None if EVERYBODY.contains(&command) => Some(Self::Everybody(command)),
            Some(("subteam", id)) if label.is_empty() => Some(Self::Group(id)),
            Some(("subteam", _)) => Some(Self::Link { address: "", label }),
            Some(("date", date)) if !label.is_empty() => {
                Some(Self::Link { address: date.splitn(3, '^').nth(2).unwrap_or_default(), label })
            }
            _ => None,
        }
    }
}

/// The text up to the closing bracket. Few senders escape a label such as `load > 5` or `a -> b`.
fn content(after: &str) -> Option<&str> {
    let segment = after.split('<').next()?;
    let first = segment.find('>')?;
    let is_operator =
        |at: &usize| segment[..*at].ends_with([' ', '-', '=']) && segment[at + 1..].starts_with([' ', '=']);
    let mut ends = segment.match_indices('>').map(|(at, _)| at);
    let end = if segment[..first].contains('|') { ends.find(|at| !is_operator(at)) } else { None };
    Some(&segment[..end.unwrap_or(first)])
}

/// Whether an address begins with a scheme and `//`.
fn has_authority(address: &str) -> bool {
    let is_scheme = |it: &str| !it.is_empty() && it.bytes().all(|byte| byte.is_ascii_alphanumeric());
    address.split_once("://").is_some_and(|(scheme, _)| is_scheme(scheme))
}
