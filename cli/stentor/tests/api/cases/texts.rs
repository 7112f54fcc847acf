//! Cases that check that all kinds of text are returned unchanged.

use serde_json::json;

use super::{
    Case,
    words::{group, seq, shown, within},
};

const TEXTS: [&str; 32] = [
    "三つの願い、叶えて",
    "안녕하세요",
    "שלום עולם",
    "السلام عليكم",
    "नमस्ते दुनिया",
    "สวัสดีชาวโลก",
    "Γειά σου, Κόσμε",
    "Здравствуй, мир",
    "გამარჯობა",
    "ⴰⵣⵓⵍ",
    "𐌷𐌰𐌹𐌻𐍃",
    // Composed or not, it stays as it was typed.
    "\u{e9}",
    "e\u{301}",
    "ﬁ ½ Ａ",
    "👩\u{200d}👩\u{200d}👧\u{200d}👦",
    "🏳\u{fe0f}\u{200d}🌈 🇺🇳 👋🏽 1\u{fe0f}\u{20e3}",
    // Marks of direction, also those that turn what follows.
    "\u{200f}abc\u{200e}",
    "\u{202e}txt.exe\u{202c}",
    "\u{2067}אבג\u{2069} abc",
    "one\u{2028}two\u{2029}three",
    "one\r\ntwo\n\n\tthree",
    "  spaces\u{a0}\u{3000} ",
    "\u{200b}",
    "\u{feff}with a mark",
    "a\0b",
    "\0",
    "\u{1b}[2J\u{7}\u{8}\u{7f}",
    "\u{85}\u{9b}31m",
    "\u{fffd}\u{ffff}\u{10ffff}",
    "\u{e000}\u{f8ff}",
    r#"<b onclick="x()">&amp;</b> '; -- \" \u0041 %00 ${x} {{x}}"#,
    r#"{"text": null}"#,
];

pub(super) fn groups() -> Vec<Vec<Case>> {
    let sent = TEXTS.iter().zip(3..).flat_map(|(text, at)| {
        [
            within("texts", "Messages/Send", json!({ "text": text }), seq(at)),
            shown("texts", at, json!({ "text": text })),
        ]
    });
    vec![[group("texts")].into_iter().chain(sent).collect()]
}
