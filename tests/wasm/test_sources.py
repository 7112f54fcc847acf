"""Which edits of the sources need a new WebAssembly module. `scripts/wasm.sh check` runs it."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts"))
from wasm_sources import digest, read_files

API, CLIENT, EVENT = (f"proto/proto/stentor/v1/{name}.proto" for name in ("api", "client", "event"))
DEVICE, REASONS = "client/mls/src/device.rs", "proto/src/reason.rs"
RPC = "rpc Frob(FrobRequest) returns (FrobRequest) { option (retry) = RETRY_READ; }"
FIELD = "string frob = 999;"
REASON = 'Frob = 999, "FROB", false, "frob";'

# An edit is a file, a text in it, and what is inserted after that text. An empty text stands for the file's start.
UNUSED = {
    "an RPC": [(API, "service Messages {", RPC), (API, "", f"message FrobRequest {{ {FIELD} }}")],
    "a field of an admin call": [(API, "message UpgradeRequest {", FIELD)],
    "a trailing comment": [(EVENT, "message Event {", " // Frob\n"), (DEVICE, "impl Device {", " // Frob\n")],
    "a reason": [(REASONS, "\nreasons! {", REASON)],
    "a server module": [("proto/src/feed.rs", "", "fn frob() {}")],
    "a module that nothing names": [("proto/src/bundle.rs", "", "fn frob() {}")],
    "a constant": [("proto/src/encryption.rs", "", "pub const FROB: Frob = Frob { a: 1 };")],
    "a function": [("proto/src/content.rs", "impl Send {", "pub fn frob() -> Result<A, B> {}")],
    "a unit test": [("proto/src/ids.rs", "mod tests {", "fn frob() {}")],
    "an internal file": [("proto/build.rs", "let internal = [", '"stentor/internal/v1/frob.proto",')],
}
USED = {
    "the device": [(DEVICE, "impl Device {", "fn frob() {}")],
    "a string that looks like a comment": [("client/mls/build.rs", '"stentor/', "// frob")],
    "a named module": [("proto/src/record.rs", "", "fn frob() {}")],
    "a method of a generated type": [("proto/src/content.rs", "impl Send {", "fn frob() {}")],
    "a named reason": [(REASONS, '"COMMIT_NEEDED", false, "', "frob")],
    "a field of an event": [(EVENT, "message Event {", FIELD)],
    "a message that only a field names": [(CLIENT, "message UserPresence {", FIELD)],
    "a called RPC": [(API, "rpc GetWelcome(", "Frob")],
    "a dependency's version": [("Cargo.toml", '\nopenmls = "', "=")],
}


class Sources(unittest.TestCase):
    files = read_files()

    def edited(self, edits):
        files = dict(self.files)
        for path, after, text in edits:
            self.assertTrue(after in files[path], f"{path} lacks {after!r}")
            files[path] = files[path].replace(after, after + text, 1)
        return digest(files)

    def test_only_what_the_module_uses_counts(self):
        before = self.edited([])
        changed = [name for name, edits in (UNUSED | USED).items() if self.edited(edits) != before]
        self.assertEqual(changed, list(USED))

    def test_a_part_counts_once_the_module_names_it(self):
        for name, use in (
            ("an RPC", "messages::Frob"),
            ("a reason", "Reason::ALL"),
            ("a constant", "encryption::FROB"),
            ("a module that nothing names", "bundle::A"),
        ):
            uses = [(DEVICE, "", f"use {use};")]
            self.assertNotEqual(self.edited(uses), self.edited(uses + UNUSED[name]), name)


if __name__ == "__main__":
    unittest.main()
