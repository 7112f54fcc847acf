//! The file that lists the data directories which a rescue has fenced. It is written before any shard is rescued, when the
//! meta shard may be unable to commit.

use std::io;

use stentor_engine::rescue::Fences;
use stentor_proto::{
    Message,
    internal::{Fence, FenceList},
};

use crate::{log::logkey, store::Store};

const NAME: &str = "fenced";

impl Store {
    /// The fences of this directory. Blocks on the disk.
    ///
    /// # Errors
    /// The file cannot be read, or is damaged.
    pub fn fences(&self) -> io::Result<Fences> {
        let bytes = match self.parts.disk.read(&self.dir().join(NAME)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Fences::default()),
            read => read?,
        };
        let list: FenceList = logkey::unseal_message(NAME.as_bytes(), &bytes)
            .map_err(|_| io::Error::new(io::ErrorKind::InvalidData, "DAMAGED: its checksum does not match"))?;
        Ok(Fences::default().with(&list.fences))
    }

    /// Adds fences durably. Blocks on the disk.
    ///
    /// # Errors
    /// The disk refuses; the file then has the old or the new list.
    pub fn add_fences(&self, fences: &[Fence]) -> io::Result<()> {
        // Serializes the writers of the file.
        let _identity = self.parts.identity.lock();
        let list = FenceList { fences: self.fences()?.with(fences).to_proto() };
        let (disk, temporary) = (&self.parts.disk, self.dir().join("fenced.tmp"));
        let mut file = disk.create(&temporary)?;
        file.write_all(&logkey::seal(NAME.as_bytes(), &list.encode_to_vec()))?;
        file.sync_all()?;
        disk.rename(&temporary, &self.dir().join(NAME))?;
        disk.sync_dir(self.dir())
    }
}
