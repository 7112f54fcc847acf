//! Shares a buffer whose entries are dropped when it is full, since they cannot wait.

use std::collections::BTreeMap;

/// Anybody can use the first `SHARED` units. As many again are a reserve for users who hold less than a sixteenth of
/// that, and one app gets half of the reserve.
#[derive(Debug, Default)]
pub struct Quota<const SHARED: usize> {
    used: usize,
    /// The units of each app, and of each of its users.
    apps: BTreeMap<String, (usize, BTreeMap<String, usize>)>,
}

impl<const SHARED: usize> Quota<SHARED> {
    /// The units that are taken.
    pub fn used(&self) -> usize {
        self.used
    }

    /// Takes units, if the user may have them.
    pub fn take(&mut self, app: &str, user: &str, units: usize) -> bool {
        if self.used + units > SHARED {
            let known = self.apps.get(app).map(|(of_app, users)| (*of_app, users.get(user).copied().unwrap_or(0)));
            let (of_app, of_user) = known.unwrap_or_default();
            if of_user >= SHARED / 16 || of_app + units > SHARED * 3 / 2 || self.used + units > 2 * SHARED {
                return false;
            }
        }
        let (of_app, users) = self.apps.entry(app.to_owned()).or_default();
        *users.entry(user.to_owned()).or_default() += units;
        *of_app += units;
        self.used += units;
        true
    }

    /// Returns units that the user has taken.
    pub fn release(&mut self, app: &str, user: &str, units: usize) {
        let Some((of_app, users)) = self.apps.get_mut(app) else { return };
        let Some(of_user) = users.get_mut(user) else { return };
        *of_user -= units;
        *of_app -= units;
        self.used -= units;
        if *of_user == 0 {
            users.remove(user);
        }
        if users.is_empty() {
            self.apps.remove(app);
        }
    }
}
