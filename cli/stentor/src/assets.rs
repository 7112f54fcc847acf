//! Embeds `web/dist` and the WebAssembly module for gateways to serve. They are embedded in the last crate, so that an
//! edit of the web chat recompiles only this one.

use stentor_transport::assets::File;

macro_rules! built {
    ($path:literal) => {
        File { path: $path, bytes: include_bytes!(concat!("../../../web/dist", $path)), is_for_anybody: false }
    };
}

/// The SDK and the chat load this module under different paths. A `static` is embedded once.
static MLS: &[u8] = include_bytes!("../../../clients/web/wasm/stentor-mls.wasm");

/// Every file of `web/dist`, and the module.
pub(crate) static ASSETS: &[File] = &[
    File { is_for_anybody: true, ..built!("/stentor.js") },
    File { is_for_anybody: true, ..built!("/stentor-files.js") },
    File { is_for_anybody: true, ..built!("/stentor-stores.js") },
    File { is_for_anybody: true, ..built!("/stentor-offline.js") },
    File { is_for_anybody: true, ..built!("/stentor-calls.js") },
    File { is_for_anybody: true, ..built!("/stentor-bots.js") },
    File { is_for_anybody: true, ..built!("/stentor-livekit.js") },
    File { is_for_anybody: true, ..built!("/stentor-livekit-worker.js") },
    File { is_for_anybody: true, ..built!("/stentor-encryption.js") },
    File { is_for_anybody: true, ..built!("/stentor-mls-worker.js") },
    File { path: "/stentor-mls.wasm", bytes: MLS, is_for_anybody: true },
    File { path: "/chat/chat.wasm", bytes: MLS, is_for_anybody: false },
    built!("/chat/index.html"),
    built!("/chat/chat.js"),
    built!("/chat/chat.css"),
    built!("/chat/emoji.js"),
    built!("/chat/livekit.js"),
    built!("/chat/frame-worker.js"),
    built!("/chat/mls-worker.js"),
    built!("/chat/qr.js"),
    built!("/chat/runtime.js"),
    built!("/chat/icon.svg"),
    built!("/chat/worker.js"),
    built!("/chat/manifest.webmanifest"),
    built!("/chat/icon-192.png"),
    built!("/chat/icon-512.png"),
    built!("/chat/icon-maskable.png"),
    built!("/chat/badge.png"),
    built!("/console/index.html"),
    built!("/console/console.js"),
    built!("/console/console.css"),
    built!("/console/icon.svg"),
];

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_built_file_is_embedded_and_only_the_sdk_is_for_other_origins() {
        let mut built = BTreeSet::from(["/stentor-mls.wasm", "/chat/chat.wasm"].map(str::to_owned));
        for folder in ["/", "/chat/", "/console/"] {
            let entries = std::fs::read_dir(format!("{}/../../web/dist{folder}", env!("CARGO_MANIFEST_DIR"))).unwrap();
            let files = entries.map(Result::unwrap).filter(|file| file.path().is_file());
            built.extend(files.map(|file| format!("{folder}{}", file.file_name().display())));
        }
        assert_eq!(built, ASSETS.iter().map(|file| file.path.to_owned()).collect());
        for file in ASSETS {
            assert_eq!(file.is_for_anybody, file.path.starts_with("/stentor"), "{}", file.path);
            let source = match file.path {
                "/stentor-mls.wasm" | "/chat/chat.wasm" => "clients/web/wasm/stentor-mls.wasm".to_owned(),
                path => format!("web/dist{path}"),
            };
            let stored = std::fs::read(format!("{}/../../{source}", env!("CARGO_MANIFEST_DIR"))).unwrap();
            assert!(file.bytes == stored, "{}", file.path);
        }
    }
}
