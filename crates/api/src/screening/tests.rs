//! What word filters match, what masking keeps, and which responses of a hook count.

use stentor_proto::v1::{EntityKind, FilterAction, TextEntity, WordFilter};

use super::{content::Content, hook::decision, words::WordFilters, *};

fn filter(action: FilterAction, words: &[&str]) -> WordFilter {
    WordFilter {
        name: "list".into(),
        action: action.into(),
        words: words.iter().map(|&word| word.into()).collect(),
        ..WordFilter::default()
    }
}

fn text(body: &str) -> Content {
    Content { body: body.to_owned().into(), ..Content::default() }
}

fn entity(kind: EntityKind, start: u32, length: u32, value: &str) -> TextEntity {
    TextEntity { kind: kind.into(), start, length, value: value.into() }
}

#[test]
fn words_match_in_any_disguise_but_not_within_other_words() {
    let words = ["ass", "free money", "scam*", "*coin", "赌博", "시발", "Straße", "1488", "cop", "🖕", "दम"];
    let filters = WordFilters::new(&[filter(FilterAction::Block, &words)]);
    let blocked = "ASS|you ass!|ass1|_ass_|a\u{200d}s\u{ad}s|ａｓｓ|a\u{336}s\u{336}s\u{336}|áss|𝐚𝐬𝐬|\u{430}ss|你ass好|\
        free \n\u{a0}money|scammers|shitcoin|网上赌博网站|赌\u{200b}博|야시발아|STRASSE|x1488|🖕🏽|दम";
    for text in blocked.split('|') {
        assert!(filters.find(text).is_blocked, "{text}");
    }
    for text in "classic|assume|a ss|freemoney|noscam|coins|赌气|시밟|114880|\u{441}\u{43e}\u{440}|दम्भ|".split('|')
    {
        assert!(filters.find(text).is_empty(), "{text}");
    }
}

/// Both lists have texts between bars.
fn assert_hits(filters: &[WordFilter], hit: &str, harmless: &str) {
    let filters = WordFilters::new(filters);
    hit.split('|').for_each(|text| assert!(!filters.find(text).is_empty(), "missed: {text}"));
    harmless.split('|').for_each(|text| assert!(filters.find(text).is_empty(), "hit: {text}"));
}

#[test]
fn an_entry_with_accents_matches_only_with_them() {
    assert_hits(
        &[filter(FilterAction::Block, &["cặc", "đĩ", "coño", "cocô*", "piç", "бой", "กู", "バカ", "시바"])],
        "CẶC|că\u{323}c|ca\u{323}\u{306}c|Đĩ!|con\u{303}o|ｃｏñｏ|c\u{336}oñ\u{336}o|coñ\u{43e}|cocôs|PİÇ|бой|กูไป|ﾊﾞｶ",
        "các|cac|đi|dĩ|cono|coño\u{301}|e\u{301}coño|coco|cocô\u{301}|pic|бои|กู้|ﾊﾞｶﾞ|시바\u{11af}",
    );
}

#[test]
fn optional_accents_and_neighbouring_ids_hide_no_word() {
    let filters = [filter(FilterAction::Block, &["μαλάκα", "козёл", "أحمق", "darn"])];
    assert_hits(&filters, "ΜΑΛΑΚΑ|козел|احمق|a1b2c3d4e5f6g7h8-darn-you", "козелок");
}

#[test]
fn an_exact_filter_ignores_only_case_and_invisible_characters() {
    assert_hits(
        &[WordFilter { exact: true, ..filter(FilterAction::Block, &["sik", "ano", "ass", "coño", "scam*"]) }],
        "SİK|Ano!|a\u{200b}no|con\u{303}o|scammer",
        "sık|şık|año|ano\u{301}|aß|ass1|ａｓｓ|\u{430}ss",
    );
}

#[test]
fn an_allow_list_covers_only_its_own_text_and_filter() {
    let allowed = ["Dick Van Dyke", "cockpit*", "cono", "性能"].map(String::from).to_vec();
    for action in [FilterAction::Block, FilterAction::Mask] {
        let rude = WordFilter { allowed: allowed.clone(), ..filter(action, &["dick", "*cock*", "coño", "性"]) };
        assert_hits(
            &[rude, filter(action, &["cockpits"])],
            "dick van|Dick Van Dyke is a dick|cockpitcock|coño|性能性|cockpits",
            "DICK  van Dyke|the cockpit|cockpitdoor|高性能",
        );
    }
    assert!(check_filter(&WordFilter { allowed, ..filter(FilterAction::Block, &[]) }).is_err());
    let blank = WordFilter { allowed: vec!["*".into()], ..filter(FilterAction::Block, &["a"]) };
    assert!(check_filter(&blank).unwrap_err().message.contains("allowed[0]"));
}

#[test]
fn words_do_not_match_by_chance_in_ids() {
    assert_hits(
        &[filter(FilterAction::Block, &["ass", "*wtf*", "1488", "ghp_*", "bad.example", "x7Kq2Lm9"])],
        "ghp_a1B2c3D4e5F6g7H8i9|bad.example/a1B2c3D4e5F6g7H8i9|a.example/kick-ass-songs-of-2020|to/a1B2c3D4e5/x7Kq2Lm9",
        "a.example/x9ass3Q|commit a1488fe|3f2b8c1d-1488-4e7a-9b3c-5d6e7f8a9b0c|Q2x9kWtFz7Lp0aB3/ass+R8vN1yH4==",
    );
}

#[test]
fn masking_changes_no_other_byte_of_json_and_no_value_for_programs() {
    let filters = WordFilters::new(&[filter(FilterAction::Mask, &["darn", "text"])]);
    let body = r#"{ "z": 12345678901234567890123, "id" : "darn \"", "id": "\u00e9", "a": [1.10, "darn"] }"#;
    let buttons = r#"{"rows":[[{"text":"Darn","data":"darn"}]]}"#;
    let content = |body: &str, buttons: &str| Content {
        content_type: "application/json".into(),
        fields: [("stentor.buttons".into(), buttons.into()), ("stentor.thread".into(), "darn".into())].into(),
        ..text(body)
    };
    let expected = content(&body.replace("darn", "****"), &buttons.replace("Darn", "****"));
    assert_eq!(content(body, buttons).filtered(&filters, 1_000), Ok(Some(expected)));
}

#[test]
fn ids_that_clients_show_are_filtered() {
    let forwarded =
        |author: &str| Content { fields: [("stentor.forwarded_from".into(), author.into())].into(), ..text("hi") };
    for action in [FilterAction::Block, FilterAction::Mask] {
        let filters = WordFilters::new(&[filter(action, &["darn"])]);
        assert_eq!(forwarded("darn-you").filtered(&filters, 1_000), Ok(Some(forwarded("/"))));
        assert_eq!(forwarded("darnell").filtered(&filters, 1_000), Ok(None));
        for (name, body) in [
            ("contact", r#"{"name":"Al","user":"darn"}"#),
            ("press", r#"{"button":"darn"}"#),
            ("sticker", r#"{"picture":"darn you"}"#),
            ("invitation", r#"{"token":"darn you"}"#),
        ] {
            let content = Content { content_type: format!("application/vnd.stentor.{name}+json").into(), ..text(body) };
            assert_ne!(content.filtered(&filters, 1_000), Ok(None), "{name}");
        }
    }
}

#[test]
fn masking_keeps_entities_on_their_text_and_covers_links_fields_and_json() {
    let filters = WordFilters::new(&[filter(FilterAction::Mask, &["darn", "赌博", "darn it"])]);
    let masked = |content: &Content| content.filtered(&filters, 1_000).unwrap();
    assert_eq!(masked(&text("darning")), None);
    let entities = vec![
        entity(EntityKind::Bold, 3, 6, ""),
        entity(EntityKind::Mention, 10, 5, "darn"),
        entity(EntityKind::Link, 0, 3, "https://darn.example"),
    ];
    let fields = [("note".to_owned(), "oh DARN".to_owned())].into();
    let new = masked(&Content { entities, fields, ..text("赌博场 @anna da\u{301}rn it!") }).unwrap();
    assert_eq!(new.body, "**场 @anna ********!");
    assert_eq!(new.entities, [entity(EntityKind::Bold, 1, 4, ""), entity(EntityKind::Mention, 6, 5, "darn")]);
    assert_eq!(new.fields["note"], "oh ****");

    let typed = |content_type: &'static str, body: &str| Content { content_type: content_type.into(), ..text(body) };
    let poll = masked(&typed("application/vnd.stentor.poll+json", r#"{"darn":["\u0064arn"]}"#)).unwrap();
    assert_eq!(poll.body, r#"{"darn":["****"]}"#);
    assert_eq!(masked(&typed("Application/JSON; x=y", "{darn")).unwrap().body, "{****");
    for hidden in [r#"{"n":1e999,"q":"\u0064arn"}"#, r#"["\ud800","oh\ndarn"]"#] {
        assert_eq!(typed("application/json", hidden).filtered(&filters, 1_000).unwrap_err().reason, "WORD_BLOCKED");
    }
    assert_eq!(masked(&typed("application/json", r"[\\u0064arn \u00支 \支 \")), None);
    assert_eq!(masked(&typed("application/octet-stream", "darn")), None);
    let invalid = Content { body: b"\xffdarn"[..].into(), ..Content::default() };
    assert_eq!(masked(&invalid).unwrap().body, "\u{fffd}****");
}

#[test]
fn a_card_is_masked_but_keeps_its_ids() {
    let filters = WordFilters::new(&[filter(FilterAction::Mask, &["darn"])]);
    let masked = |id: &str| {
        let body = format!(r#"{{"tasks":[{{"id":"{id}","text":"darn socks"}}],"title":"Mend"}}"#);
        Content { content_type: crate::card::TASK_LIST.into(), ..text(&body) }.filtered(&filters, 1_000)
    };
    let body = masked("a").unwrap().unwrap().body;
    assert_eq!(body, r#"{"tasks":[{"id":"a","text":"**** socks"}],"title":"Mend"}"#);
    assert_eq!(
        masked("darn").unwrap().unwrap().body,
        r#"{"tasks":[{"id":"darn","text":"**** socks"}],"title":"Mend"}"#
    );
}

#[test]
fn any_masked_text_stays_valid_and_has_no_word_left() {
    let filters = WordFilters::new(&[filter(FilterAction::Mask, &["ab", "*ba*", "支", "a b", "ss", "가"])]);
    let alphabet: Vec<char> = "aabb ß支가각\u{301}\u{200b}ﷺé\n1".chars().collect();
    for seed in 0..3_000_u64 {
        let draw = |n: u64| twox_hash::XxHash3_64::oneshot_with_seed(seed, &n.to_le_bytes()) as usize;
        let body: String = (0..1 + seed % 12).map(|n| alphabet[draw(n) % alphabet.len()]).collect();
        let start = body.char_indices().nth(draw(99) % body.chars().count()).unwrap().0;
        let entities = vec![entity(EntityKind::Bold, start as u32, (body.len() - start) as u32, "")];
        let Some(new) = Content { entities, ..text(&body) }.filtered(&filters, 1_000).unwrap() else { continue };
        let new = str::from_utf8(&new.body).unwrap();
        assert_eq!(new.chars().count(), body.chars().count(), "{seed}");
        assert!(!new.contains(['支', '가']) && !new.contains("ba"), "{seed}: {new}");
    }
}

#[test]
fn a_filter_with_an_unusable_word_or_name_is_refused() {
    assert_eq!(check_filter(&filter(FilterAction::Mask, &["a*", "b c"])), Ok(()));
    for word in ["", " ", "**", "\u{200b}", &"x".repeat(129)] {
        assert!(check_filter(&filter(FilterAction::Block, &["ok", word])).unwrap_err().message.contains("words[1]"));
    }
    assert!(check_filter(&WordFilter { name: "a b".into(), ..filter(FilterAction::Block, &[]) }).is_err());
    assert!(check_filter(&WordFilter { action: 9, ..filter(FilterAction::Block, &[]) }).is_err());
}

#[test]
fn only_a_clear_response_of_the_hook_is_a_decision() {
    let original = Content { entities: vec![entity(EntityKind::Bold, 0, 5, "")], ..text("hello") };
    let decide = |body: &str| decision(body.as_bytes(), &original, 10);
    for body in ["", " \n", "\u{feff}{\"action\":\"allow\",\"more\":1}", r#"{"action":"rewrite","text":"hello"}"#] {
        assert_eq!(decide(body), Ok(Ok(None)), "{body}");
    }
    let refusal = decide(r#"{"action":"refuse","message":"no \u001b[2Jlinks"}"#).unwrap().unwrap_err();
    assert_eq!((&refusal.reason[..], &refusal.message[..]), ("HOOK_REFUSED", "no [2Jlinks"));
    assert_eq!(decide(r#"{"action":"rewrite","text":"hi"}"#), Ok(Ok(Some(text("hi")))));
    let tagged = decide(r#"{"action":"rewrite","fields":{"lang":"en"}}"#).unwrap().unwrap().unwrap();
    assert_eq!((&tagged.entities, &tagged.fields["lang"][..]), (&original.entities, "en"));
    for body in [
        "OK",
        "{}",
        r#"{"action":"deny"}"#,
        r#"{"action":"rewrite"}"#,
        r#"{"action":"rewrite","text":""}"#,
        r#"{"action":"rewrite","text":"longer than ten"}"#,
        r#"{"action":"rewrite","entities":[{"kind":"ENTITY_KIND_BOLD","length":6}]}"#,
    ] {
        assert!(decide(body).is_err(), "{body}");
    }
}

#[test]
fn ciphertext_is_never_rewritten_but_can_be_refused() {
    let entities = vec![entity(EntityKind::Mention, 0, 0, "ann")];
    let sealed = Content { content_type: "message/mls".into(), entities, ..text("darn") };
    assert_eq!(sealed.filtered(&WordFilters::new(&[filter(FilterAction::Block, &["darn"])]), 10), Ok(None));
    let rewrite = br#"{"action":"rewrite","fields":{"lang":"en"}}"#;
    assert_eq!(decision(rewrite, &sealed, 10), Ok(Ok(None)));
    assert!(decision(br#"{"action":"refuse"}"#, &sealed, 10).unwrap().is_err());
    // The content type alone does not protect readable fields.
    let posing = Content { fields: [("a".into(), "b".into())].into(), entities: Vec::new(), ..sealed };
    assert!(decision(rewrite, &posing, 10).unwrap().unwrap().is_some());
}
