//! Tests `stentor message`: replies, edits, reactions and other actions on a message, as other users see them.

use serde_json::json;

use crate::support::{Cluster, wait_until};

#[test]
fn a_message_is_answered_edited_and_reacted_to() {
    let cluster = Cluster::start();
    let tea = cluster.group(&["bob"]);
    let run = |args: &[&str], user: &str| cluster.run(&[args, &["--user", user, "--json"]].concat(), b"");
    let asked = run(&["send", &tea, "tea?"], "ann").well().rows()[0]["seq"].as_u64().unwrap();
    let asked = asked.to_string();
    let reply = run(&["message", "reply", &tea, &asked, "yes, please"], "bob").well().rows().remove(0);
    assert_eq!(reply["reply_to"].to_string(), asked);
    let react =
        |options: &[&str]| run(&[&["message", "react", &tea, &asked, "👍"], options].concat(), "bob").well().rows();
    for (options, changed) in [(&[][..], true), (&[], false), (&["--remove"], true), (&["--remove"], false)] {
        assert_eq!(react(options)[0]["changed"], json!(changed), "{options:?}");
    }
    react(&[]);
    let edit = run(&["message", "edit", &tea, &asked, "tea for two?"], "ann").well().rows().remove(0);
    assert_eq!(run(&["history", &tea, "--limit", "1"], "bob").well().rows()[0]["edits"].to_string(), asked, "{edit}");
    let seen = run(&["history", &tea, "--kind", "message"], "ann").well().rows();
    let told = ["edited", "reactions", "replies"].map(|what| [&seen[0][what], &seen[1][what]]);
    assert_eq!(told[0], [&json!(true), &json!(null)]);
    assert_eq!(told[1], [&json!({ "👍": 1 }), &json!(null)]);
    assert_eq!(told[2], [&json!(1), &json!(null)]);
    let seen: Vec<_> = seen.iter().map(|event| (&event["body"], event["reply_to"].to_string())).collect();
    assert_eq!(seen, [(&json!("tea for two?"), "null".into()), (&json!("yes, please"), asked.clone())]);
    let shown = cluster.run(&["history", &tea, "--user", "ann"], b"").well().stdout;
    assert!(shown.contains(&format!("(to {asked}) yes, please")), "{shown}");
    assert!(shown.contains("tea for two? (edited)  👍 1"), "{shown}");

    for (args, code, reason) in [
        (&["message", "reply", &tea, "99", "x"][..], 3, "UNKNOWN_EVENT"),
        (&["message", "react", &tea, "99", "👍"], 3, "UNKNOWN_EVENT"),
        (&["message", "react", &tea, &asked, ""], 3, "BAD_REACTION"),
        (&["message", "reply", &tea, "0", "x"], 2, "MISUSE"),
        (&["message", "edit", &tea, "4", "x"], 3, "PERMISSION_DENIED"),
        (&["message", "edit", &tea, "1", "x"], 3, "BAD_KIND"),
        (&["message", "reply", "nowhere", "1", "x"], 3, "UNKNOWN_CONVERSATION"),
    ] {
        let ended = run(args, "ann");
        assert_eq!((ended.code, &ended.error()["reason"]), (code, &json!(reason)), "{args:?}: {}", ended.stderr);
    }
}

#[test]
fn messages_are_deleted_pinned_and_voted_on() {
    let cluster = Cluster::start();
    let tea = cluster.group(&["bob"]);
    let run = |args: &[&str], user: &str| cluster.run(&[args, &["--user", user, "--json"]].concat(), b"");
    let told = |args: &[&str], user: &str| run(args, user).well().rows().remove(0);
    let (gone, pinned) = (told(&["send", &tea, "oops"], "ann"), told(&["send", &tea, "rules"], "ann"));
    let (gone, pinned) = (gone["seq"].to_string(), pinned["seq"].to_string());
    let poll = told(&["message", "poll", &tea, "tea?", "yes", "no", "later", "--choices", "2"], "ann");
    let poll = poll["seq"].to_string();
    assert_eq!(told(&["message", "delete", &tea, &gone], "ann")["changed"], json!(true));
    assert_eq!(told(&["message", "delete", &tea, &gone], "ann")["changed"], json!(false), "again");
    told(&["message", "pin", &tea, &pinned], "bob");
    told(&["message", "vote", &tea, &poll, "1", "3"], "bob");
    told(&["message", "vote", &tea, &poll, "3"], "ann");
    told(&["conversation", "update", &tea, "--title", "Tea \u{202e}time", "--field", "colour=green"], "ann");

    let seen = run(&["history", &tea, "--kind", "message"], "bob").well().rows();
    let of = |seq: &str| seen.iter().find(|event| event["seq"].as_u64() == seq.parse().ok()).unwrap();
    assert_eq!((&of(&gone)["deleted"], &of(&gone)["body"]), (&json!(true), &json!("")));
    assert_eq!(of(&pinned)["pinned"], json!(true));
    assert_eq!(of(&poll)["poll"], json!({ "votes": [1, 0, 2], "own": [0, 2], "voters": 2, "ended": false }));
    let shown = told(&["conversation", "show", &tea], "bob");
    assert_eq!(shown["details"], json!({ "title": "Tea \u{202e}time", "fields": { "colour": "green" } }));
    assert_eq!(shown["pinned"].to_string(), format!("[{pinned}]"));
    let shown = cluster.run(&["conversation", "show", &tea, "--user", "ann"], b"").well().stdout;
    assert!(shown.contains("title: Tea \\u{202e}time") && shown.contains("colour = green"), "{shown}");

    told(&["message", "end-poll", &tea, &poll], "ann");
    for (args, user, code, reason) in [
        (&["message", "vote", &tea, &poll, "1"][..], "bob", 3, "POLL_ENDED"),
        (&["message", "vote", &tea, &pinned, "1"], "bob", 3, "BAD_KIND"),
        (&["message", "vote", &tea, &poll, "0"], "bob", 2, "MISUSE"),
        (&["message", "delete", &tea, &pinned], "bob", 3, "PERMISSION_DENIED"),
        (&["message", "edit", &tea, &gone, "x"], "ann", 3, "UNKNOWN_EVENT"),
        (&["conversation", "update", &tea, "--title", "x"], "bob", 3, "PERMISSION_DENIED"),
        (&["conversation", "update", &tea, "--title", "x", "--expect-version", "1"], "ann", 3, "WRONG_VERSION"),
        (&["conversation", "update", &tea, "--title", "two\nlines"], "ann", 3, "BAD_DETAILS"),
        (&["conversation", "update", &tea], "ann", 3, "BAD_DETAILS"),
    ] {
        let ended = run(args, user);
        assert_eq!((ended.code, &ended.error()["reason"]), (code, &json!(reason)), "{args:?}: {}", ended.stderr);
    }
}

#[test]
fn messages_are_sent_later_and_vanish() {
    let cluster = Cluster::start();
    let tea = cluster.group(&["bob"]);
    let told = |args: &[&str]| cluster.run(&[args, &["--json"]].concat(), b"").well().rows();
    let texts = || -> Vec<(String, bool)> {
        let seen = told(&["history", &tea, "--kind", "message"]);
        seen.iter().map(|event| (event["body"].as_str().unwrap().to_owned(), event["deleted"] == true)).collect()
    };
    told(&["message", "schedule", &tea, "never", "--in", "1h"]);
    told(&["message", "schedule", &tea, "later", "--in", "1s"]);
    let waiting = told(&["message", "scheduled", &tea]);
    let never = waiting.iter().find(|message| message["body"] == "never").unwrap()["id"].to_string();
    wait_until("the message is sent", || texts() == [("later".to_owned(), false)]);
    told(&["message", "unschedule", &tea, &never]);
    assert_eq!(told(&["message", "scheduled", &tea]), Vec::<serde_json::Value>::new());
    told(&["conversation", "update", &tea, "--vanish-after", "5s"]);
    let sent = told(&["send", &tea, "for a moment"]);
    assert!(sent[0]["seq"].is_u64());
    wait_until("it has vanished", || texts() == [("later".to_owned(), false), (String::new(), true)]);
}

#[test]
fn contents_threads_and_spaces_are_shown_in_words() {
    let cluster = Cluster::start();
    let run = |command: &str| cluster.run(&command.split(' ').collect::<Vec<_>>(), b"");
    for (command, said) in [
        ("conversation create --id tea --participant bob", "tea"),
        ("message location tea -33.5 151 --live-for 1h", "3"),
        ("message location tea -33.6 151 --update 3", "4"),
        ("message card tea Deploy? --button Yes=y --button Log=https://a.b/?c=d", "5"),
        ("message press tea 5 y --user bob", "6"),
        ("message contact tea Carol --phone 555", "7"),
        ("message sticker tea cats/7 🐈", "8"),
        ("message send tea hi,@bob --mention bob", "9"),
        ("history tea --kind message", "location: -33.6, 151 · live until"),
        ("history tea", "card: Deploy? · [Yes: y] · [Log: https://a.b/?c=d]  (replies: 1, 1 unread)"),
        ("history tea --json", r#""entities":[{"kind":"mention","start":3,"length":4,"value":"bob"}]"#),
        ("message thread tea 5 --read", "(to 5) pressed y"),
        ("history tea", "(replies: 1)"),
        ("message save tea 7", "set"),
        ("message saved", "contact: Carol · 555"),
        ("message receipts tea 9", "read by 0"),
        ("conversation create --id green", "green"),
        ("conversation space add tea green --name Green --open", "added"),
        ("conversation show tea --user bob", "has green: Green"),
        ("conversation space join tea green --user bob", "green"),
        ("conversation remove green bob", "removed"),
        ("conversation space remove tea green", "removed"),
    ] {
        let told = run(command).well().stdout;
        assert!(told.contains(said), "{command}: {told}");
    }
    assert_eq!(run("conversation space join tea green --user bob").code, 3);
    assert_eq!(run("message location tea 1 1 --update 9").code, 2);
    run("conversation invite green bob").well();
    let invitation = run("history direct/ann/bob --kind message --user bob").well().stdout;
    let token = invitation.split_whitespace().last().unwrap();
    assert_eq!(run(&format!("conversation join --user bob {token}")).well().stdout, "green\n");
    assert_eq!(run(&format!("conversation join --user carol {token}")).code, 3);
    assert_eq!(run("message location tea 91 0").code, 2);
}
