//! Derives user ids from the names and ids of another product's users.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fs,
    io::{self, Read},
    path::Path,
};

use stentor_cli_core::failure::Failure;
use stentor_demo::parse::clean_user;
use stentor_proto::ids::{MAX_USER_BYTES, UserId};

use crate::transfer::{
    source::{Source, invalid},
    warnings::{Caveat, Warnings},
};

/// The content of `--user-map`.
#[derive(Debug, Default)]
pub(in crate::transfer) struct UserMap(HashMap<String, UserId>);

impl UserMap {
    pub(in crate::transfer) fn read(path: &Path) -> Result<Self, Failure> {
        let read = || -> io::Result<Self> {
            let mut text = Vec::new();
            Source::of(String::new(), fs::File::open(path)?)?.reader()?.read_to_end(&mut text)?;
            let entry = |(from, to): (String, String)| match UserId::new(&to) {
                Ok(user) => Ok((clean_user(&from), user)),
                Err(bad) => Err(invalid(format!("{to:?}: {bad}"))),
            };
            let map: BTreeMap<String, String> = serde_json::from_slice(&text)?;
            map.into_iter().map(entry).collect::<io::Result<_>>().map(Self)
        };
        read().map_err(|error| {
            Failure::misuse(format_args!("{} is no JSON object of names and user ids: {error}", path.display()))
        })
    }
}

/// The users of one input.
pub(super) struct Users<'a> {
    map: &'a UserMap,
    /// By the product's id, or by name where it has no ids.
    known: HashMap<String, UserId>,
    taken: HashSet<UserId>,
    /// For each name that the map was used for, the product's id of that person.
    mapped_names: HashMap<String, String>,
}

impl<'a> Users<'a> {
    pub(super) fn new(map: &'a UserMap) -> Self {
        Self { map, known: HashMap::new(), taken: map.0.values().cloned().collect(), mapped_names: HashMap::new() }
    }

    pub(super) fn known(&self, id: &str) -> Option<UserId> {
        self.known.get(id).or_else(|| self.map.0.get(id)).cloned()
    }

    /// The user id for a name. With the product's own `id`, two people of the same name stay two users.
    pub(super) fn resolve(&mut self, id: Option<&str>, name: &str, warnings: &mut Warnings) -> io::Result<UserId> {
        let key = id.unwrap_or(name);
        if let Some(user) = self.known.get(key) {
            return Ok(user.clone());
        }
        let name = clean_user(name);
        let user = match self.mapped(id, key, &name)? {
            Some(mapped) => mapped,
            None => self.derive(id, &name, warnings)?,
        };
        self.taken.insert(user.clone());
        self.known.insert(key.to_owned(), user.clone());
        Ok(user)
    }

    /// The map's entry for a person. An entry by name must not merge people whom the product distinguishes.
    fn mapped(&mut self, id: Option<&str>, key: &str, name: &str) -> io::Result<Option<UserId>> {
        if let Some(user) = self.map.0.get(key) {
            return Ok(Some(user.clone()));
        }
        let user = self.map.0.get(name).cloned();
        if let Some(id) = id.filter(|_| user.is_some()) {
            let first = self.mapped_names.entry(name.to_owned()).or_insert_with(|| id.to_owned());
            if first.as_str() != id {
                return Err(invalid(format!(
                    "the user map names {name:?}, and both {first:?} and {id:?} have this name; map them by these ids"
                )));
            }
        }
        Ok(user)
    }

    fn derive(&self, id: Option<&str>, name: &str, warnings: &mut Warnings) -> io::Result<UserId> {
        let wanted = [name, id.unwrap_or_default()].into_iter().find(|name| !name.is_empty()).unwrap_or("unknown");
        let mut user = valid(wanted, MAX_USER_BYTES);
        if let Some(id) = id.filter(|_| self.taken.contains(user.as_str())) {
            user = format!("{} ({})", valid(wanted, MAX_USER_BYTES / 2), valid(id, MAX_USER_BYTES / 4));
        }
        if name.is_empty() {
            warnings.add(Caveat::Users, &format!("a user without a name, such as a deleted one, becomes `{user}`"));
        } else if user != name {
            warnings
                .add(Caveat::Users, &format!("the name {name:?} is taken or no valid id; the user becomes `{user}`"));
        } else if !self.map.0.is_empty() {
            warnings.add(Caveat::Users, &format!("`{user}` is not in the user map, and keeps this name"));
        }
        UserId::new(&user).map_err(|bad| invalid(format!("the name {name:?}: {bad}")))
    }
}

fn valid(name: &str, max_bytes: usize) -> String {
    shortened(&clean_user(name).replace('/', "-"), max_bytes).trim_end().to_owned()
}

/// The longest beginning of a text that fits.
pub(super) fn shortened(text: &str, max_bytes: usize) -> &str {
    let end = (0..=max_bytes.min(text.len())).rev().find(|&end| text.is_char_boundary(end));
    &text[..end.unwrap_or_default()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mapped_name_stands_for_one_person() {
        let user = |id: &str| UserId::new(id).unwrap();
        let map = UserMap(HashMap::from([("Ann".to_owned(), user("u-1")), ("user3".to_owned(), user("u-3"))]));
        let (mut users, mut warnings) = (Users::new(&map), Warnings::default());
        assert_eq!(users.resolve(Some("user1"), "Ann", &mut warnings).unwrap(), user("u-1"));
        assert_eq!(users.resolve(Some("user3"), "Ann", &mut warnings).unwrap(), user("u-3"));
        let error = users.resolve(Some("user2"), "Ann", &mut warnings).unwrap_err().to_string();
        assert!(error.contains("user1") && error.contains("user2"), "{error}");
    }
}
