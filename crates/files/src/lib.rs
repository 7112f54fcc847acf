//! Stores the encrypted bytes of files in a folder or an object store.
