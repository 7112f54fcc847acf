//! Stemming, on both engines and in the check of a hit.

use super::*;

type Texts = &'static [&'static str];

/// The languages, a text, the queries that find it, and those that do not.
const TABLE: &[(Texts, &str, Texts, Texts)] = &[
    (&[], "invoices", &["invoice*"], &["invoice"]),
    (
        &["en"],
        "Running late with the invoice",
        &["invoices", "invoices*", "runs", "runni*", "late -run"],
        &["\"run\"", "\"invoices\"", "invoi", "late -running"],
    ),
    (&["en"], "listOpenPolicies", &["policy", "opened"], &["police"]),
    (&["de"], "Die Rechnungen der HÄUSER", &["Rechnung", "Haus", "häusern"], &["Recht"]),
    (&["ru"], "Перенесём встре\u{301}чу в Москве, invoices", &["встреча", "Москва"], &["invoice", "мост"]),
    (&["en", "ru"], "Встречи, invoices", &["встреча invoice"], &["встреча voice"]),
    (&["fr"], "Ils chantèrent", &["chanter", "chanterent"], &["chat"]),
    (&["tr"], "KİTAPLARI", &["kitap"], &["kit"]),
    (&["ar"], "وسيارتها للمعلمين", &["سيارة", "السيارات", "معلم", "المعلمون"], &["علم"]),
    (&["he"], "בפגישות והמסמכים", &["פגישה", "הפגישה", "מסמך"], &["גישה"]),
];

pub(super) async fn check(index: &Index) {
    let document = |seq, text, codes: &[&str]| {
        Change::Put(Document { languages: Languages::new(codes), ..message("room", seq, text) })
    };
    let mut changes: Vec<Change> = (1..).zip(TABLE).map(|(seq, row)| document(seq, row.1, row.0)).collect();
    changes.extend([document(101, "walked", &["en"]), document(102, "walk", &["en"])]);
    apply(index, "stems", changes).await;
    let request =
        |text, codes: &[&str]| Search::new(app("stems"), Scope::App, Query::parse(text, false, Languages::new(codes)));
    for (seq, &(codes, text, found, missed)) in (1..).zip(TABLE) {
        for &query in found.iter().chain(missed) {
            let request = request(query, codes);
            let is_shown = request.query.matches(text) && !request.query.highlights(text).is_empty();
            let is_found = seqs(index, request).await.contains(&seq);
            assert_eq!([is_found, is_shown], [found.contains(&query); 2], "{query} in {text}");
        }
    }
    // The typed form outranks a shorter and newer message.
    assert_eq!(seqs(index, request("walked", &["en"])).await, [101, 102]);
}
