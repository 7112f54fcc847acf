//! The search cases. Both engines must pass all of them.

use super::{model, *};
use crate::{IndexError, MAX_CONVERSATIONS, Order, Visible};

/// A text, the queries that find it, and those that do not. A query that ends in `…` is still being typed.
pub(super) const TABLE: &[(&str, &[&str], &[&str])] = &[
    (
        "The quick brown fox",
        &[
            "quick",
            "FOX quick",
            "the",
            "\"quick brown\"",
            "“brown fox”",
            "qui*",
            "q*",
            "\"quick br\"*",
            "fox -dog",
            "-dog",
        ],
        &[
            "qui",
            "quick dog",
            "\"brown quick\"",
            "\"quick fox\"",
            "uick*",
            "fox -quick",
            "fox -qu*",
            "fox -\"the quick\"",
        ],
    ),
    (
        "deployment finished",
        &["depl…", "deployment fin…", "\"deployment fin…", "deployment…", "finished -depl…", "\"deployment finished"],
        &["depl fin…", "depl …", "\"depl\"…"],
    ),
    (
        "a AND b: (not) [or] x~2",
        &["", "  ", " a:", "AND", "(not", "or]", "x~2", "b^", "a\\", "- a", "\"\" a", "*a", "a && b"],
        &["???", "*", "-", "\"", "a OR zebra", "text:a", "\0"],
    ),
    ("Café crème, naïve Ångström", &["cafe", "CAFÉ", "cafe\u{301}", "creme naive", "angstrom"], &["caf"]),
    ("Straße GRÜSSE Łódź Søren Œuvre", &["strasse", "STRAẞE", "grüße", "lodz", "soren", "oeuvre"], &["strase"]),
    ("İstanbul ılık DİYARBAKIR", &["istanbul", "ISTANBUL", "ilik", "ILIK", "diyarbakır"], &[]),
    ("ΟΔΥΣΣΕΥΣ καλημέρα", &["οδυσσευς", "Οδυσσεύς", "ΚΑΛΗΜΕΡΑ", "οδυς*"], &[]),
    ("Мой ёжик", &["мой", "ЕЖИК", "мои\u{306}"], &["мои"]),
    ("Tiếng Việt được", &["tieng viet duoc"], &[]),
    ("مُحَمَّد أحمد كتـــاب ١٢٣", &["محمد", "احمد", "كتاب", "کتاب", "123"], &["حمد"]),
    ("שָׁלוֹם עולם", &["שלום", "עוֹלָם"], &["שלו"]),
    ("Ｆｕｌｌ　ｗｉｄｔｈ １２ ﬁne 𝐛𝐨𝐥𝐝 Stentor™", &["full width 12", "fine", "bold", "ｓｔｅｎｔｏｒ"], &[]),
    ("soft\u{ad}ware zero\u{200d}join a\u{200b}part", &["software", "zerojoin", "part"], &["soft"]),
    ("किताब पढ़ो कुल", &["किताब", "कि*", "कुल", "प\u{95d}ो"], &["कताब", "कल", "कूल"]),
    (
        "微信支付",
        &["支付", "付", "微", "信支", "微信支付", "信支付", "支付 微信", "\"微信 支付\"", "支…", "支付 -宝"],
        &["支微", "付支", "微支", "微信支付宝", "支付 -信"],
    ),
    ("分支，付款", &["分支", "付款", "分支，付款"], &["支付"]),
    ("我用iPhone15拍的𠮷野家", &["iphone15", "用iPhone15拍", "iph*", "𠮷野", "𠮷"], &["用拍"]),
    (
        "病院は機能していない。ガラスとﾊﾟｿｺﾝ",
        &["病院", "機能して", "ガラス", "ｶﾞﾗｽ", "パソコン", "カ\u{3099}ラス"],
        &["カラス", "ハソコン"],
    ),
    (
        "텔레그램을 트위터 대신 ㅋㅋ",
        &["텔레그램", "그램", "\"트위터 대신\"", "ㅋㅋ", "\u{1103}\u{1162}신"],
        &["테", "램그"],
    ),
    ("ฉันไปเที่ยว\u{200b}ป่าน้ำตก", &["เที่ยว", "ป่า", "น้ำตก", "เที่ยวป่า"], &["ปา", "ป้า", "เทียว"]),
    ("ខ្ញុំស្រឡាញ់អ្នក ສະບາຍດີ မင်္ဂလာပါ", &["ស្រឡាញ់", "ບາຍ", "ဂလာ"], &["ຍບາ"]),
    ("ship it🚀👍🏽 ❤️ 🇩🇪🇫🇷 👩‍💻 5€", &["🚀", "it", "👍", "👍🏿", "❤", "🇫🇷", "👩‍💻", "🚀👍", "€"], &["👎", "🇪🇫", "💻", "👍🚀"]),
    (
        "see https://docs.example.com/a-b/setup_guide.html?id=42",
        &["example", "example.com", "docs.example.com/a-b", "setup", "guide.html", "42", "https://docs.exa…"],
        &["example.org", "com.example"],
    ),
    (
        "mail ada.l@example.org or @bob in #general",
        &["ada.l@example.org", "example", "ada", "@bob", "#general"],
        &["bob@example.org"],
    ),
    (
        "10.4.1.74/MYSQL_threads-connected",
        &["mysql", "threads", "10.4.1.74", "*MYSQL*", "threads-connected"],
        &["10.4.1.7"],
    ),
    ("getUserById in HTTPServer", &["getuserbyid", "user", "id", "getUser*", "http", "server", "httpserver"], &["ser"]),
    ("C++ or F#, run --force, don't", &["c++", "c", "f#", "--force", "force", "don’t"], &["c#", "f++", "run -force"]),
    (
        "findUserById(order_id)",
        &["UserById", "userby", "finduser", "user_by_id", "orderId", "orderI…"],
        &["findId", "id_user"],
    ),
    ("key q7Kd9xWz3PbLm1VuRt5", &["q7kd9xwz3pblm1vurt5", "q7Kd*"], &["wz3", "vu"]),
    ("convertUtf8toUtf16beString, i18nL10nUtils", &["convert", "string", "utils"], &["16"]),
    ("INV2024 on iPhone15, sha256sum", &["inv", "2024", "iphone", "15", "sha256", "sum"], &["202", "inv15"]),
    ("AbstractSingletonProxyFactoryBeanConfigurationException", &["exception", "ProxyFactoryBean"], &["except"]),
    (
        "kubectl get pods -n prod",
        &["kubectl get pods -n prod", "pods -n", "kubectl -n…"],
        &["pods -prod", "pods -n -get"],
    ),
    ("find . -name name -5 -支付", &["find . -name name -5 -支付", "find -na*"], &["name -find"]),
    ("re-run - now -> later @bob", &["re-run - now -> later"], &["re -run", "re -now", "re -later", "re -@bob"]),
    (
        "أرسلت الفاتورة للاجتماع ومحمد وبالقلم",
        &["فاتورة", "فات*", "اجتماع", "الاجتماع", "محمد", "قلم", "القلم"],
        &["تورة", "لم"],
    ),
    ("له كتاب", &["الكتاب", "والكتاب"], &["الله", "\"الكتاب\""]),
    (
        "החשבונית בפגישה וכשהילד הים",
        &["חשבונית", "פגישה", "הפגישה", "ילד", "ים", "חשבונית -פגישה"],
        &["גישה", "לד", "\"פגישה\""],
    ),
    ("only C here", &["c"], &["c++"]),
    (
        "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855 end",
        &["e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855", "e3b0c44*", "end"],
        &["e3b0c44"],
    ),
    ("no no no yes", &["\"no no yes\"", "\"no no no\""], &["\"no no no no\"", "\"yes no\""]),
    ("", &["", "-word"], &["word"]),
];

pub(super) fn parse(text: &str) -> Query {
    Query::parse(text.trim_end_matches('…'), text.ends_with('…'), Languages::default())
}

fn within(conversations: &[(&str, u64)]) -> Scope {
    let visible = |&(name, first_seq): &(&str, u64)| Visible { conversation: room(name), first_seq };
    Scope::Conversations(conversations.iter().map(visible).collect())
}

pub(super) async fn run(index: &Index) {
    texts(index).await;
    languages::check(index).await;
    ranking(index).await;
    filters(index).await;
    large_sets(index).await;
    paging(index).await;
    versions(index).await;
    apps(index).await;
    model::check(index).await;
    resets(index).await;
}

async fn texts(index: &Index) {
    apply(index, "texts", (0..).zip(TABLE).map(|(row, case)| put(&format!("row/{row}"), row + 1, case.0)).collect())
        .await;
    let mut wrong = Vec::new();
    for (row, &(text, found, missed)) in TABLE.iter().enumerate() {
        for query in found.iter().chain(missed) {
            let request = Search::new(app("texts"), within(&[(format!("row/{row}").as_str(), 0)]), parse(query));
            if seqs(index, request).await.len() != usize::from(found.contains(query)) {
                wrong.push((text, query));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

async fn ranking(index: &Index) {
    let texts =
        ["red car", "car red", "red cars", "red red", "red car in a much longer message about nothing", "red car"];
    apply(index, "ranking", (1..).zip(texts).map(|(seq, text)| put("room", seq, text)).collect()).await;
    // More occurrences, then shorter, then newer.
    assert_eq!(seqs(index, search("ranking", "red")).await, [4, 6, 2, 1, 3, 5]);
    // Words next to each other, and a whole word before a longer one.
    assert_eq!(seqs(index, search("ranking", "red car")).await, [6, 1, 5, 2]);
    assert_eq!(seqs(index, search("ranking", "car*")).await, [6, 2, 1, 5, 3]);
    assert_eq!(seqs(index, Search { order: Order::Newest, ..search("ranking", "red") }).await, [6, 5, 4, 3, 2, 1]);
}

async fn filters(index: &Index) {
    let changes = vec![
        put("a", 1, "note"),
        Change::Put(Document { sender: user("bob"), ..message("a", 2, "note") }),
        Change::Put(Document { has_file: true, ..message("direct/ada/bob", 3, "note") }),
        Change::Put(Document { sender: None, has_file: true, ..message("b", 4, "") }),
        put("b", 5, "note"),
    ];
    apply(index, "filters", changes).await;
    let (note, all) = (|| search("filters", "note"), || search("filters", ""));
    let cases: [(Search, &[u64]); 10] = [
        (Search { scope: within(&[("a", 0), ("b", 0), ("unknown", 0)]), ..note() }, &[5, 2, 1]),
        (Search { scope: within(&[("a", 2), ("b", 6), ("direct/ada/bob", 3)]), ..note() }, &[3, 2]),
        (Search { scope: within(&[]), ..note() }, &[]),
        (Search { sender: user("bob"), ..note() }, &[2]),
        (Search { sender: user("Bob"), ..note() }, &[]),
        (Search { time_ms: 2..=3, ..note() }, &[3, 2]),
        (Search { time_ms: u64::MAX..=u64::MAX, ..note() }, &[]),
        (Search { has_file: Some(true), ..all() }, &[4, 3]),
        (Search { has_file: Some(false), sender: user("ada"), limit: 1, ..all() }, &[5, 1]),
        (search("filters", "-note"), &[4]),
    ];
    for (request, expected) in cases {
        assert_eq!(seqs(index, request.clone()).await, expected, "{request:?}");
    }
    assert_eq!(index.search(note()).await.unwrap().hits[1].conversation, room("direct/ada/bob"));
    for limit in [0, 1001] {
        assert!(matches!(index.search(Search { limit, ..note() }).await, Err(IndexError::Invalid(_))));
    }
}

/// More words with one prefix than any expansion limit allows, and more conversations than a terms query does by default.
async fn large_sets(index: &Index) {
    let mut changes: Vec<Change> = (1..=1200).map(|n| put(&format!("c{n}"), n, &format!("go w{n}"))).collect();
    changes.push(put("long", 1, &format!("{} needle {} beyond", "x ".repeat(5000), "y".repeat(70_000))));
    apply(index, "large", changes).await;
    for text in ["w*", "\"go w\"*"] {
        assert_eq!(seqs(index, Search { limit: 1000, ..search("large", text) }).await.len(), 1200, "{text}");
    }
    assert_eq!(seqs(index, search("large", "needle")).await, [1]);
    assert!(seqs(index, search("large", "beyond")).await.is_empty());
    assert_eq!(seqs(index, search("large", &format!("\"{}\"", "x ".repeat(5000)))).await, [1]);

    // Conversation n has seq n, which is visible in every hundredth one.
    let visible = |n: u64| Visible { conversation: room(&format!("c{n}")), first_seq: n + n % 100 };
    let mut many: Vec<Visible> = (101..).take(MAX_CONVERSATIONS).map(visible).collect();
    let request = Search { scope: Scope::Conversations(many.clone()), order: Order::Newest, ..search("large", "go") };
    assert_eq!(seqs(index, request).await, (2..=12).rev().map(|n| n * 100).collect::<Vec<u64>>());
    many.push(visible(1));
    let refused = index.search(Search { scope: Scope::Conversations(many), ..search("large", "go") }).await;
    assert!(matches!(refused, Err(IndexError::Invalid(_))));
}

/// Writes between two pages change neither the order nor the scores, also among hits of equal time and seq.
async fn paging(index: &Index) {
    let text = |n: u64| format!("page {}", "filler ".repeat(n as usize % 3));
    apply(index, "paging", (0..30).map(|n| put(&format!("c{n}"), 1 + n % 2, &text(n))).collect()).await;
    for (seq, order) in [(10, Order::Relevance), (11, Order::Newest)] {
        let request = Search { order, limit: 7, ..search("paging", "page") };
        let before = all_hits(index, request.clone()).await;
        let mut changes: Vec<Change> = (0..50).map(|n| put(&format!("other{n}"), seq, "words that dilute")).collect();
        changes.push(put("c0", seq, "page"));
        apply(index, "paging", changes).await;
        assert_eq!(all_hits(index, Search { after: Some(before[6].cursor), ..request }).await, before[7..]);
    }
}

async fn versions(index: &Index) {
    let edit = |version, text: &str| Change::Put(Document { version, ..message("room", 1, text) });
    let range = |seqs, sender: &str| Change::RemoveRange { conversation: room("room"), seqs, sender: user(sender) };
    let steps: Vec<(Vec<Change>, &str, &[u64])> = vec![
        (vec![edit(1, "first"), edit(5, "second"), edit(1, "first")], "second", &[1]),
        (vec![edit(3, "first"), remove("room", 1, 4)], "-first", &[1]),
        (vec![edit(5, "second"), edit(5, "second")], "", &[1]),
        (vec![remove("room", 1, 5), remove("room", 2, 9)], "", &[]),
        (vec![edit(5, "second"), put("room", 2, "late")], "", &[]),
        (
            (3..=6).map(|seq| put("room", seq, "x")).chain([range(0..=4, ""), range(0..=9, "bob")]).collect(),
            "",
            &[6, 5],
        ),
        (vec![range(6..=6, "ada"), put("other", 7, "x")], "", &[7, 5]),
        // A restore brings back the same seqs and versions at once.
        (vec![range(0..=u64::MAX, ""), put("room", 5, "restored"), edit(1, "restored")], "restored", &[5, 1]),
    ];
    for (step, (changes, query, expected)) in steps.into_iter().enumerate() {
        apply(index, "versions", changes).await;
        assert_eq!(seqs(index, search("versions", query)).await, expected, "step {step}");
    }
}

async fn apps(index: &Index) {
    apply(index, "one", vec![put("room", 1, "shared"), state("shard/1", b"\xff\x00"), state("shard/2", b"")]).await;
    let alone = all_hits(index, search("one", "shared")).await;
    apply(index, "two", vec![put("room", 1, "shared"), put("room", 2, "shared"), state("shard/1", b"two")]).await;
    assert_eq!(all_hits(index, Search { scope: within(&[("room", 0)]), ..search("one", "shared") }).await, alone);
    assert_eq!(index.apps().await.unwrap(), [app("one"), app("two")]);
    assert_eq!(index.state(&app("one"), "shard/2").await.unwrap(), Some(Vec::new()));

    apply(index, "two", vec![Change::RemoveApp, put("room", 2, "anew")]).await;
    let forget = |key: &str| Change::State { key: key.to_owned(), value: None };
    apply(index, "one", vec![forget("shard/2"), forget("unknown")]).await;
    assert_eq!(all_hits(index, search("one", "shared")).await, alone);
    assert_eq!(seqs(index, search("two", "")).await, [2]);
    assert_eq!(index.apps().await.unwrap(), [app("one")]);
    assert_eq!(index.state(&app("one"), "shard/1").await.unwrap(), Some(vec![0xff, 0]));
    assert_eq!(index.state(&app("one"), "shard/2").await.unwrap(), None);
    assert_eq!(index.state(&app("two"), "shard/1").await.unwrap(), None);
}

async fn resets(index: &Index) {
    let epoch = index.epoch().await.unwrap();
    index.write(epoch, &app("one"), vec![put("room", 9, "unflushed")]).await.unwrap();
    until("a write is found without a flush", async || seqs(index, search("one", "unflushed")).await == [9]).await;
    let stats = index.stats().await.unwrap();
    assert!(stats.documents > 1200 && stats.bytes > 0 && stats.segments > 0, "{stats:?}");
    assert!(!index.repair().await.unwrap());
    assert_eq!(index.epoch().await.unwrap(), epoch);

    index.reset().await.unwrap();
    for change in [state("shard/1", b"stale"), put("room", 1, "stale"), Change::RemoveApp] {
        let written = index.write(epoch, &app("one"), vec![change]).await;
        assert_eq!(written, Err(IndexError::Replaced));
    }
    assert_eq!(index.state(&app("one"), "shard/1").await.unwrap(), None);
    apply(index, "one", vec![put("room", 3, "shared")]).await;
    assert_eq!(seqs(index, search("one", "")).await, [3]);
}
