//! DNS lookups, one at a time for each name. A lookup cannot be cancelled, and holds a thread of the pool that also serves
//! the disks. Without this limit, requests to a name with a silent name server would take all those threads.

use std::{
    collections::BTreeMap,
    net::{SocketAddr, ToSocketAddrs},
    sync::Arc,
};

use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};

type Found = Result<Vec<SocketAddr>, String>;
type Lookup = watch::Receiver<Option<Found>>;

/// A quarter of the pool's threads.
const MAX_RUNNING: usize = 128;

/// By name. The channel of a finished lookup is closed.
static RUNNING: Mutex<BTreeMap<String, Lookup>> = Mutex::new(BTreeMap::new());

/// Bounds the running lookups of one kind of name, so that those from users cannot block those from admins.
pub(super) struct Lookups(Arc<Semaphore>);

impl Default for Lookups {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(MAX_RUNNING)))
    }
}

/// The addresses of a name, with port 0.
pub(super) async fn addresses(name: &str, lookups: &Lookups) -> Found {
    let owned = name.to_owned();
    let ask = move || (owned.as_str(), 0_u16).to_socket_addrs().map(Vec::from_iter).map_err(|error| error.to_string());
    let mut lookup = join(name, lookups, ask).await;
    let found = lookup.wait_for(Option::is_some).await.ok().and_then(|found| Option::clone(&found));
    found.unwrap_or_else(|| Err("the DNS lookup was cancelled".to_owned()))
}

/// The running lookup of a name, or a new one that calls `ask`.
async fn join(name: &str, lookups: &Lookups, ask: impl FnOnce() -> Found + Send + 'static) -> Lookup {
    let permit = lookups.0.clone().acquire_owned().await;
    let mut running = RUNNING.lock();
    running.retain(|_, lookup| lookup.has_changed().is_ok());
    let start = || {
        let (done, lookup) = watch::channel(None);
        tokio::task::spawn_blocking(move || drop((done.send_replace(Some(ask())), permit)));
        lookup
    };
    running.entry(name.to_owned()).or_insert_with(start).clone()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn silent_names_of_one_kind_leave_threads_for_the_other() {
        let (users, admins, mut releases) = (Lookups::default(), Lookups::default(), Vec::new());
        for number in 0..MAX_RUNNING {
            let (release, released) = std::sync::mpsc::channel::<Found>();
            releases.push(release);
            drop(join(&format!("{number}.silent"), &users, move || released.recv().unwrap_or(Ok(Vec::new()))).await);
        }
        let mut further = Box::pin(join("further.test", &users, || Ok(Vec::new())));
        assert!(addresses("127.0.0.1", &admins).await.is_ok());
        assert!(futures_util::poll!(tokio::task::unconstrained(&mut further)).is_pending());
        releases.pop();
        assert_eq!(*further.await.wait_for(Option::is_some).await.unwrap(), Some(Ok(Vec::new())));
    }

    #[tokio::test]
    async fn an_abandoned_lookup_is_joined_until_it_ends() {
        let lookups = &Lookups::default();
        let (release, released) = std::sync::mpsc::channel::<()>();
        drop(
            join("slow.test", lookups, move || released.recv().map(|()| Vec::new()).map_err(|error| error.to_string()))
                .await,
        );
        let mut joined = join("slow.test", lookups, || Err("second".to_owned())).await;
        let mut other = join("other.test", lookups, || Err("other".to_owned())).await;
        assert_eq!(*other.wait_for(Option::is_some).await.unwrap(), Some(Err("other".to_owned())));
        release.send(()).unwrap();
        while joined.changed().await.is_ok() {}
        assert_eq!(*joined.borrow(), Some(Ok(Vec::new())));
        let mut later = join("slow.test", lookups, || Err("third".to_owned())).await;
        assert_eq!(*later.wait_for(Option::is_some).await.unwrap(), Some(Err("third".to_owned())));
    }
}
