//! Matching and highlights without an index, and the bounds of the analyzer and the parser for any text.

use proptest::{prelude::*, test_runner::RngSeed};

use super::cases::{TABLE, parse};
use crate::{
    Cursor, Languages, Query,
    analyzer::{MAX_WORD_CHARS, analyze, tokenize},
};

#[test]
fn a_query_matches_the_texts_that_the_engines_find() {
    let mut wrong = Vec::new();
    for &(text, found, missed) in TABLE {
        let is_wrong = |query: &&&str| parse(query).matches(text) != found.contains(*query);
        wrong.extend(found.iter().chain(missed).filter(is_wrong).map(|query| (text, query)));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn highlights_cover_the_original_characters() {
    let cases: &[(&str, &str, &[&str])] = &[
        ("cafe strasse", "Ein Cafe\u{301} an der Straße, CAFÉ", &["Cafe\u{301}", "Straße", "CAFÉ"]),
        ("dep*", "İİ deploy, depot", &["deploy", "depot"]),
        ("\"big cat\" -dog", "big dog, big  cat", &["big  cat"]),
        ("支付", "用微信支付吧", &["支付"]),
        ("微信 支付 信", "用微信支付吧", &["微信支付"]),
        ("ガラ", "ｱｶﾞﾗｽ", &["ｶﾞﾗ"]),
        ("ป", "ไป่า", &["ป่"]),
        ("👍", "ok👍🏽!", &["👍🏽"]),
        ("user", "getUserById", &["User"]),
        ("example.com", "<b>https://example.com/x</b>", &["example.com"]),
    ];
    for &(query, text, expected) in cases {
        let marked: Vec<&str> = parse(query).highlights(text).into_iter().map(|range| &text[range]).collect();
        assert_eq!(marked, expected, "{query}");
    }
    assert_eq!(parse("a").highlights(&"a ".repeat(1000)).len(), 100);
}

#[test]
fn long_input_is_cut() {
    let words: String = (0..100).map(|n| format!("w{n} ")).collect();
    let query = parse(&words);
    assert!(query.is_truncated() && query.required.len() == 64 && query.matches(&words));
    // A pasted text finds itself, wherever the cut falls.
    for text in ["abcdefghijklmnopqrstuvwxyz0123 ".repeat(50), "支付".repeat(500)] {
        assert!(parse(&text).is_truncated() && parse(&text).matches(&text));
    }
    assert!(tokenize(&"\u{fdfa}".repeat(30_000)).len() <= 32_768);
    assert_eq!(tokenize(&format!("z{}", "\u{301}".repeat(100_000)))[0].text, "z_");
}

fn all_languages() -> Languages {
    Languages::new(&stentor_api::SEARCH_LANGUAGES)
}

fn any_text() -> impl Strategy<Value = String> {
    let special = "[-*\"“ +#_|aAb1яוהלالİßﬃ™½㍿支付ｶﾞ한ป่ำ👍🏽🇩🇪\u{200b}\u{200d}\u{301}\u{600}\u{fe0f}\u{fdfa}]{1,4}";
    prop::collection::vec(prop_oneof![special.boxed(), any::<char>().prop_map(String::from).boxed()], 0..40)
        .prop_map(|pieces| pieces.concat())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn any_text_is_a_query_of_bounded_cost(query in any_text(), text in any_text(), is_typing in any::<bool>()) {
        let parsed = Query::parse(&query, is_typing, all_languages());
        prop_assert!(parsed.required.iter().flatten().map(Vec::len).sum::<usize>() <= 64 + 128);
        let typed = parsed.required.iter().map(|any| &any[0]).chain(parsed.excluded.iter().map(|it| &it.phrase));
        prop_assert!(typed.map(Vec::len).sum::<usize>() <= 64);
        for text in [&text, &query] {
            let ranges = parsed.highlights(text);
            prop_assert!(ranges.iter().all(|range| text.get(range.clone()).is_some_and(|marked| !marked.is_empty())));
            prop_assert!(ranges.is_sorted_by(|a, b| a.end < b.start));
            prop_assert!(!(parsed.matches(text) && parsed.has_words() && ranges.is_empty()));
        }
    }

    #[test]
    fn tokens_are_bounded_and_a_text_finds_itself(text in any_text()) {
        let tokens = analyze(&text, all_languages());
        prop_assert!(tokens.is_empty() || Query::parse(&text, false, all_languages()).matches(&text));
        for form in tokens.iter().flat_map(|token| token.forms()) {
            prop_assert!((1..=MAX_WORD_CHARS + 2).contains(&form.text.chars().count()));
            // OpenSearch splits at these.
            prop_assert!(!form.text.contains([' ', '|']), "{:?}", form);
        }
        let text = text.replace(['"', '“', '”', '„', '«', '»', '＂'], " ");
        let query = Query::parse(&format!("\"{text}\""), false, all_languages());
        prop_assert_eq!(query.matches(&text), !tokenize(&text).is_empty());
    }

    #[test]
    fn any_bytes_are_a_cursor_or_refused(bytes in prop::collection::vec(0..140_u8, 26..31)) {
        if let Some(cursor) = Cursor::from_bytes(&bytes) {
            prop_assert!(f32::from_bits(cursor.score).is_finite());
            prop_assert_eq!(cursor.to_bytes(), bytes);
        }
    }
}
