//! The module's imports and exports (docs/internals/encryption.md, "WebAssembly"). A message in either direction has a kind,
//! an id and a list of byte strings. The numbers must match clients/web/src/encryption/wasm.ts.

use std::cell::RefCell;

use bytes::{Buf, BufMut, Bytes};

/// The length that stands for an absent string.
const ABSENT: u32 = u32::MAX;

/// The kinds of messages to the host. Each of the first four gets a [`crate::REPLY`] with its id.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Out {
    Call = 0,
    Get = 1,
    Scan = 2,
    Write = 3,
    /// Nobody waits for this reply any more.
    Cancel = 4,
    /// The result of an operation.
    Done = 5,
    Notice = 6,
    /// The module is about to trap.
    Panic = 7,
}

#[link(wasm_import_module = "host")]
unsafe extern "C" {
    /// Copies the message. It does not call the module.
    safe fn output(kind: u32, id: u32, bytes: *const u8, len: usize);
    /// Fills the bytes from a cryptographic generator.
    fn random(bytes: *mut u8, len: usize);
}

thread_local! {
    static INPUT: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Returns where the host writes its next message.
#[unsafe(no_mangle)]
extern "C" fn reserve(len: usize) -> *mut u8 {
    INPUT.with_borrow_mut(|input| {
        *input = vec![0; len];
        input.as_mut_ptr()
    })
}

/// Takes the message that the host has written, and runs until all operations wait.
#[unsafe(no_mangle)]
extern "C" fn input(kind: u32, id: u32) {
    crate::handle(kind, id, Parts(INPUT.take().into()));
}

pub(crate) fn emit<'a>(kind: Out, id: u32, parts: impl IntoIterator<Item = Option<&'a [u8]>>) {
    let mut message = Vec::new();
    for part in parts {
        message.put_u32_le(part.map_or(ABSENT, |part| part.len() as u32));
        message.put_slice(part.unwrap_or_default());
    }
    output(kind as u32, id, message.as_ptr(), message.len());
}

/// The byte strings of a message that have not been read.
#[derive(Debug)]
pub(crate) struct Parts(Bytes);

impl Parts {
    /// `None` at the end, and for an absent string.
    pub(crate) fn bytes(&mut self) -> Option<Bytes> {
        let len = self.0.try_get_u32_le().ok()? as usize;
        (len <= self.0.len()).then(|| self.0.split_to(len))
    }

    pub(crate) fn text(&mut self) -> Option<String> {
        String::from_utf8(self.bytes()?.into()).ok()
    }
}

/// The backend of getrandom 0.3 and 0.4, which `--cfg getrandom_backend="custom"` selects.
#[unsafe(no_mangle)]
unsafe extern "Rust" fn __getrandom_v03_custom(bytes: *mut u8, len: usize) -> Result<(), getrandom::Error> {
    // SAFETY: getrandom passes a writable range.
    unsafe { random(bytes, len) };
    Ok(())
}

fn fill(bytes: &mut [u8]) -> Result<(), getrandom02::Error> {
    // SAFETY: the range is that of the slice.
    unsafe { random(bytes.as_mut_ptr(), bytes.len()) };
    Ok(())
}
getrandom02::register_custom_getrandom!(fill);
