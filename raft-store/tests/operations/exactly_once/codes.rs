//! A sign-in code works for its first redeemer and nobody else, until it expires.

use std::collections::BTreeMap;

use bytes::Bytes;
use rand::{RngExt, rngs::StdRng};
use stentor_engine::{effect::Outcome, key::Entity, planted::Bug, rows::Row, user::sign_in_code::codes_key};
use stentor_proto::internal::{PutSignInCode, UseSignInCode, command::Op};
use stentor_raft_store::ShardReader;

use super::{APP, Model, ensure, verify};

/// With one command per second, the user stays below the limit of 16 valid codes.
const LIFETIME_S: u32 = 14;

/// The expiry and the redeemer of each code; the redeemer of an unused one is empty.
#[derive(Default)]
struct Codes {
    codes: BTreeMap<Bytes, (u64, Bytes)>,
    created: u64,
}

impl Model for Codes {
    const TARGET: &str = "ann";

    fn draw(&mut self, random: &mut StdRng, _: u64) -> Op {
        let hash = |number: u64| Bytes::from(format!("{number:32}"));
        if random.random_bool(0.25) {
            self.created += 1;
            let (hash, sealed_token) = (hash(self.created), "token".into());
            return Op::PutSignInCode(PutSignInCode { hash, sealed_token, lifetime_s: LIFETIME_S });
        }
        let code = (self.created + 1).saturating_sub(random.random_range(0..4));
        Op::UseSignInCode(UseSignInCode { hash: hash(code), redeemer: hash(random.random_range(0..3)) })
    }

    fn record(&mut self, op: &Op, outcome: &Outcome, now_ms: u64) -> Result<&'static str, String> {
        let (case, is_valid) = match op {
            Op::PutSignInCode(put) => {
                // A new code removes the expired ones, which ends the deduplication of their creation.
                if !self.codes.contains_key(&put.hash) {
                    self.codes.retain(|_, (expires_ms, _)| *expires_ms > now_ms);
                    self.codes.insert(put.hash.clone(), (now_ms + u64::from(LIFETIME_S) * 1_000, Bytes::new()));
                }
                ("creation", true)
            }
            Op::UseSignInCode(used) => match self.codes.get_mut(&used.hash) {
                None => ("unknown", false),
                Some((expires_ms, _)) if *expires_ms <= now_ms => ("expired", false),
                Some((_, redeemer)) if redeemer.is_empty() => {
                    redeemer.clone_from(&used.redeemer);
                    ("first use", true)
                }
                Some((_, redeemer)) if *redeemer == used.redeemer => ("retry", true),
                Some(_) => ("second redeemer", false),
            },
            _ => unreachable!(),
        };
        ensure((*outcome == Outcome::Done) == is_valid, &format!("wrong outcome for {case}")).map(|()| case)
    }

    async fn check(&self, reader: &ShardReader, now_ms: u64) -> Result<(), String> {
        let row = reader.row(&codes_key(&Entity::user(APP, Self::TARGET))).await.unwrap();
        let stored = if let Some(Row::SignInCodes(row)) = &row { &row.codes[..] } else { &[] };
        let mut valid = self.codes.iter().filter(|(_, code)| code.0 > now_ms);
        ensure(valid.all(|(hash, _)| stored.iter().any(|code| code.hash == *hash)), "a valid code is lost")
    }
}

#[test]
fn a_code_has_one_redeemer() {
    let cases = ["unknown", "expired", "first use", "retry", "second redeemer"];
    verify::<Codes>(&cases, Bug::RetryRevivesCode, "wrong outcome for second redeemer");
}
