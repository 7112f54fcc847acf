//! Derives user ids from the names and ids of another product's users.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fs, io,
    path::Path,
};

use stentor_cli_core::{failure::Failure, text_file};
use stentor_demo::parse::clean_user;
use stentor_proto::ids::{AppId, MAX_USER_BYTES, UserId};
use stentor_transport::erased_name;

use crate::transfer::{
    source::invalid,
    warnings::{Caveat, Warnings},
};

/// The engine's limit for a display name (docs/limits.md).
const MAX_NAME_BYTES: usize = 256;

/// Somebody who has an id in another product.
#[derive(Debug)]
pub(in crate::transfer) struct Person {
    /// The product and the id there, such as `slack:U1`.
    pub(in crate::transfer) source_id: String,
    pub(in crate::transfer) user: UserId,
    pub(in crate::transfer) display_name: String,
    /// The user ids that an import can give this person.
    pub(in crate::transfer) candidates: [String; 3],
}

/// The ids that are decided before a conversion: by `--user-map`, and by earlier imports.
#[derive(Debug, Default)]
pub(in crate::transfer) struct UserMap {
    given: HashMap<String, UserId>,
    users: HashMap<String, UserId>,
    source_ids: HashMap<UserId, String>,
    /// The ids of imported groups and channels, by source id.
    pub(in crate::transfer) conversations: HashMap<String, String>,
    /// The app, and the hashed names of the users whom it has erased.
    pub(in crate::transfer) erased: Option<(AppId, HashSet<String>)>,
}

impl UserMap {
    pub(super) fn is_erased(&self, user: &UserId) -> bool {
        let erased = self.erased.as_ref().filter(|(_, names)| !names.is_empty());
        erased.is_some_and(|(app, names)| names.contains(&erased_name(app.as_str(), user.as_str())))
    }

    pub(in crate::transfer) fn user_of(&self, source_id: &str) -> Option<&UserId> {
        self.users.get(source_id)
    }

    /// Records that a user stands for a source id. Returns false if the user stands for one already.
    pub(in crate::transfer) fn assign(&mut self, source_id: &str, user: &UserId) -> bool {
        let is_new = !self.source_ids.contains_key(user);
        self.source_ids.entry(user.clone()).or_insert_with(|| source_id.to_owned());
        self.users.entry(source_id.to_owned()).or_insert_with(|| user.clone());
        is_new
    }

    /// Whether the person has another user, or the user is somebody else's.
    pub(in crate::transfer) fn contradicts(&self, person: &Person) -> bool {
        match self.user_of(&person.source_id) {
            Some(user) => *user != person.user,
            None => self.source_ids.contains_key(&person.user),
        }
    }

    pub(in crate::transfer) fn read(path: &Path) -> Result<Self, Failure> {
        let read = || -> io::Result<Self> {
            let text = text_file::read(fs::File::open(path)?)?;
            let entry = |(from, to): (String, String)| match UserId::new(&to) {
                Ok(user) => Ok((clean_user(&from), user)),
                Err(bad) => Err(invalid(format!("{to:?}: {bad}"))),
            };
            let map: BTreeMap<String, String> = serde_json::from_str(&text)?;
            map.into_iter().map(entry).collect::<io::Result<_>>().map(|given| Self { given, ..Self::default() })
        };
        read().map_err(|error| {
            Failure::misuse(format_args!("{} is no JSON object of names and user ids: {error}", path.display()))
        })
    }
}

/// The users of one input.
pub(super) struct Users<'a> {
    pub(super) map: &'a UserMap,
    /// The prefix of source ids, such as `slack:`.
    pub(super) product: &'static str,
    pub(super) people: Vec<Person>,
    /// By the product's id, or by name where it has no ids.
    known: HashMap<String, UserId>,
    taken: HashSet<UserId>,
    /// For each name that the map was used for, the product's id of that person.
    mapped_names: HashMap<String, String>,
}

impl<'a> Users<'a> {
    pub(super) fn new(map: &'a UserMap) -> Self {
        Self {
            map,
            product: "",
            people: Vec::new(),
            known: HashMap::new(),
            taken: map.given.values().cloned().collect(),
            mapped_names: HashMap::new(),
        }
    }

    pub(super) fn known(&self, id: &str) -> Option<UserId> {
        self.known.get(id).or_else(|| self.map.given.get(id)).cloned()
    }

    /// The user id for a name. With the product's own `id`, two people of the same name stay two users.
    pub(super) fn resolve(&mut self, id: Option<&str>, name: &str, warnings: &mut Warnings) -> io::Result<UserId> {
        let key = id.unwrap_or(name);
        if let Some(user) = self.known.get(key) {
            return Ok(user.clone());
        }
        let name = clean_user(name);
        let source_id = id.filter(|id| !id.is_empty()).map(|id| self.source_id(id));
        let earlier = source_id.as_deref().and_then(|id| self.map.user_of(id)).cloned();
        let user = match self.mapped(id, key, &name)?.or(earlier) {
            Some(user) => user,
            None => self.derive(id, &name, warnings)?,
        };
        if let Some(source_id) = source_id {
            let [plain, qualified] = candidates(key, &name);
            let candidates = [user.to_string(), plain, qualified];
            self.people.push(Person { source_id, user: user.clone(), display_name: String::new(), candidates });
            if user.as_str() != name {
                self.set_display_name(&user, &name);
            }
        }
        self.taken.insert(user.clone());
        self.known.insert(key.to_owned(), user.clone());
        Ok(user)
    }

    /// The id of a person or a conversation with its product.
    pub(super) fn source_id(&self, id: &str) -> String {
        format!("{}{}", self.product, valid(id, MAX_NAME_BYTES))
    }

    /// Sets the display name of the user whom [`Self::resolve`] has just met for the first time.
    pub(super) fn set_display_name(&mut self, user: &UserId, name: &str) {
        if let Some(person) = self.people.last_mut().filter(|person| person.user == *user) {
            person.display_name = shortened(name.replace(char::is_control, " ").trim(), MAX_NAME_BYTES).to_owned();
        }
    }

    /// The map's entry for a person. An entry by name must not merge people whom the product distinguishes.
    fn mapped(&mut self, id: Option<&str>, key: &str, name: &str) -> io::Result<Option<UserId>> {
        if let Some(user) = self.map.given.get(key) {
            return Ok(Some(user.clone()));
        }
        let user = self.map.given.get(name).cloned();
        if let Some(id) = id.filter(|_| user.is_some()) {
            let id = valid(id, MAX_NAME_BYTES);
            let earlier = user.as_ref().and_then(|user| self.map.source_ids.get(user)?.strip_prefix(self.product));
            let first = earlier.unwrap_or(&id).to_owned();
            let first = self.mapped_names.entry(name.to_owned()).or_insert(first);
            if *first != id {
                return Err(invalid(format!(
                    "the user map names {name:?}, and both {first:?} and {id:?} have this name; map them by these ids"
                )));
            }
        }
        Ok(user)
    }

    fn derive(&self, id: Option<&str>, name: &str, warnings: &mut Warnings) -> io::Result<UserId> {
        let [plain, qualified] = candidates(id.unwrap_or_default(), name);
        let is_taken =
            |user: &str| id.is_some() && (self.taken.contains(user) || self.map.source_ids.contains_key(user));
        let user = if is_taken(&plain) { qualified } else { plain };
        if is_taken(&user) {
            return Err(invalid(format!("the user `{user}` is another person; map {name:?} by id with --user-map")));
        }
        if name.is_empty() {
            warnings.add(Caveat::Users, &format!("a user without a name, such as a deleted one, becomes `{user}`"));
        } else if user != name {
            warnings
                .add(Caveat::Users, &format!("the name {name:?} is taken or no valid id; the user becomes `{user}`"));
        } else if !self.map.given.is_empty() {
            warnings.add(Caveat::Users, &format!("`{user}` is not in the user map, and keeps this name"));
        }
        UserId::new(&user).map_err(|bad| invalid(format!("the name {name:?}: {bad}")))
    }
}

/// The user id for a name, and the one for a second person of that name.
fn candidates(id: &str, name: &str) -> [String; 2] {
    let wanted = [name, id].into_iter().find(|name| !name.is_empty()).unwrap_or("unknown");
    let qualified = format!("{} ({})", valid(wanted, MAX_USER_BYTES / 2), valid(id, MAX_USER_BYTES / 4));
    [valid(wanted, MAX_USER_BYTES), qualified]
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
    fn an_earlier_import_decides_who_has_a_name() {
        let (mut map, alex) = (UserMap::default(), UserId::new("Alex").unwrap());
        map.assign("telegram:user1", &alex);
        let resolve = |map: &UserMap, id: &str, name: &str| {
            let mut users = Users { product: "telegram:", ..Users::new(map) };
            users.resolve(Some(id), name, &mut Warnings::default()).ok().map(|user| user.to_string())
        };
        assert_eq!(resolve(&map, "user2", "Alex").unwrap(), "Alex (user2)");
        assert_eq!(resolve(&map, "user1", "Alexandra").unwrap(), "Alex");
        map.given.insert("Alex".into(), alex);
        assert_eq!(resolve(&map, "user2", "Alex"), None);
    }

    #[test]
    fn a_mapped_name_stands_for_one_person() {
        let user = |id: &str| UserId::new(id).unwrap();
        let given = HashMap::from([("Ann".to_owned(), user("u-1")), ("user3".to_owned(), user("u-3"))]);
        let map = UserMap { given, ..UserMap::default() };
        let (mut users, mut warnings) = (Users::new(&map), Warnings::default());
        assert_eq!(users.resolve(Some("user1"), "Ann", &mut warnings).unwrap(), user("u-1"));
        assert_eq!(users.resolve(Some("user3"), "Ann", &mut warnings).unwrap(), user("u-3"));
        let error = users.resolve(Some("user2"), "Ann", &mut warnings).unwrap_err().to_string();
        assert!(error.contains("user1") && error.contains("user2"), "{error}");
    }
}
