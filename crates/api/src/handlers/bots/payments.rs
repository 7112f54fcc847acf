//! Checkouts, sellers' confirmations and the callbacks of an app's payment provider (docs/features/payments.md).

use std::time::Duration;

use futures_util::future::try_join;
use serde::Deserialize;
use serde_json::json;
use stentor_content::fields::FORWARDED_FROM;
use stentor_engine::{bot::scope, conversation::payment, effect::Outcome};
use stentor_proto::{
    backoff::Backoff,
    ids::AppId,
    internal::{
        BeginPayment, BotCheck, BotUpdateRow, ConfirmPayment, FindPaymentRequest, SettlePayment, change_payment::Step,
    },
    payment_queries::Find,
    reason::Reason,
    v1::{
        Bot, BotScope, BotUpdateKind, CheckoutRequest, CheckoutResponse, ConfirmCheckoutRequest, Payment,
        PaymentStatus, Refusal,
    },
};
use stentor_transport::{
    payment::{Callback, checkout_url},
    token::Claims,
};
use tokio::time::{Instant, sleep};
use twox_hash::XxHash3_64;

use crate::{
    card::{Card, Invoice},
    handlers::{Handlers, actor, conversation_id, fresh_id, user_id},
};

/// How long a checkout waits for its seller.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(10);
const CONFIRM_POLL: Backoff = Backoff { first_ms: 10, max_ms: 250 };
/// How long the provider accepts a checkout token.
const CHECKOUT_LIFETIME_S: u64 = 15 * 60;
/// The number in a payment's id has at most 15 digits.
const SALTS: u64 = 10_000_000_000_000;

/// The body of a callback.
#[derive(Deserialize)]
struct Report {
    r#type: ReportType,
    conversation: String,
    payment: String,
    amount: u64,
    currency: String,
    charge: String,
}

#[derive(Deserialize, PartialEq)]
enum ReportType {
    #[serde(rename = "payment.paid")]
    Paid,
    #[serde(rename = "payment.refunded")]
    Refunded,
}

impl Handlers {
    /// Whether the caller may send invoices.
    pub(in crate::handlers) fn may_sell(&self, claims: &Claims) -> bool {
        let integrations = self.cluster.integrations(&claims.app);
        claims.admin
            || scope::bot(&integrations, claims.user.as_str()).is_some_and(|bot| scope::has(bot, BotScope::Payments))
    }

    /// Begins a payment, or continues the caller's unpaid one, and returns the provider's page.
    pub async fn checkout(&self, claims: &Claims, request: CheckoutRequest) -> Result<CheckoutResponse, Refusal> {
        let CheckoutRequest { conversation, seq, client_id } = request;
        let id = conversation_id(&conversation)?;
        let (seller, invoice) = self.invoice(claims, &conversation, seq).await?;
        let provider =
            self.cluster.integrations(&claims.app).payment_provider.clone().ok_or(Reason::NoPaymentProvider)?;
        let check_seller = || Box::pin(self.selling_bot(claims, (&conversation, seq), &seller, invoice.confirm));
        let bot = check_seller().await?;
        let client_id = if client_id.is_empty() { fresh_id(self.cluster.host()) } else { client_id };
        let begin = BeginPayment {
            seq,
            seller: seller.clone(),
            amount: invoice.total(),
            currency: invoice.currency,
            payload: invoice.payload,
            repeatable: invoice.repeatable,
            confirm: invoice.confirm,
            checkout: XxHash3_64::oneshot(client_id.as_bytes()),
            salt: self.cluster.host().random::<u64>() % SALTS,
        };
        self.propose(&claims.app, &id, &payment::change(&claims.app, &id, Some(actor(claims)), Step::Begin(begin)))
            .await?;
        let own = FindPaymentRequest { conversation: conversation.clone(), seq, payment: String::new() };
        let mut payment = self.query::<Find>(claims, &conversation, &own).await?;
        if let Some(bot) = bot.filter(|_| payment.status() == PaymentStatus::Unconfirmed) {
            payment = self.ask_seller(claims, (&conversation, &client_id), &bot, payment).await?;
            // The seller, the payer or the invoice may have changed during the wait.
            if payment.status() == PaymentStatus::Open {
                check_seller().await?;
            }
        }
        match payment.status() {
            PaymentStatus::Open => {}
            PaymentStatus::Paid | PaymentStatus::Refunded => return Err(Reason::AlreadyPaid.into()),
            PaymentStatus::Refused => return Err(Reason::CheckoutRefused.with(payment.refusal)),
            _ => return Err(Reason::CheckoutRefused.with("the seller has not responded within 10 s")),
        }
        let token = json!({
            "app": claims.app.as_str(), "conversation": conversation, "payment": payment.id, "user": payment.payer,
            "title": invoice.title, "amount": payment.amount, "currency": payment.currency, "payload": payment.payload,
            "exp": self.cluster.host().wall_ms() / 1_000 + CHECKOUT_LIFETIME_S,
        });
        Ok(CheckoutResponse { url: checkout_url(&provider, &token)?, payment: Some(payment) })
    }

    /// An invoice that the caller sees, with its sender.
    async fn invoice(&self, claims: &Claims, conversation: &str, seq: u64) -> Result<(String, Invoice), Refusal> {
        let message = self.read_earlier(claims, conversation, seq).await?;
        if message.is_gone() {
            return Err(Reason::UnknownEvent.into());
        }
        match Card::parse(&message.content_type, &message.body) {
            Ok(Some(Card::Invoice(invoice))) => Ok((String::from_utf8_lossy(&message.author).into_owned(), invoice)),
            _ => Err(Reason::BadKind.invalid("seq", seq, "the seq of an invoice")),
        }
    }

    /// The bot that has sent an invoice; `None` for an admin token. Nobody should pay a seller who can no longer deliver.
    async fn selling_bot(
        &self,
        claims: &Claims,
        (conversation, seq): (&str, u64),
        seller: &str,
        must_confirm: bool,
    ) -> Result<Option<Bot>, Refusal> {
        // One text for all causes, since no response tells a user of a block.
        let closed = || Reason::CheckoutRefused.with("the seller takes no payments");
        if self.cluster.suspensions(&claims.app, &[seller]).await?.pop().flatten().is_some() {
            return Err(closed());
        }
        let seller = Claims { user: user_id(seller)?, device: None, admin: false, ..claims.clone() };
        let Some(bot) = scope::bot(&self.cluster.integrations(&claims.app), seller.user.as_str()).cloned() else {
            let is_removed = must_confirm || self.was_bot(&claims.app, &seller.user).await?;
            return if is_removed { Err(closed()) } else { Ok(None) };
        };
        match self.bot_message(claims, conversation, seq).await {
            Err(refusal) if refusal.reason != Reason::UnknownBot.code() => return Err(refusal),
            // Clients name a forwarded message's author, who would not get the money.
            Ok((message, _)) if !message.fields.contains_key(FORWARDED_FROM) => {}
            _ => return Err(closed()),
        }
        let has_voice = match self.check_voice(&seller, conversation).await {
            Err(refusal) if refusal.retryable => return Err(refusal),
            result => result.is_ok(),
        };
        let (payer, seller) = (&claims.user, &seller.user);
        let blocks = try_join(self.blocks(claims, payer, seller), self.blocks(claims, seller, payer)).await?;
        let sells = !bot.disabled && scope::has(&bot, BotScope::Payments) && has_voice && blocks == (false, false);
        if sells { Ok(Some(bot)) } else { Err(closed()) }
    }

    /// Refuses a caller who has left the conversation, or is muted or blocked there.
    async fn check_voice(&self, claims: &Claims, conversation: &str) -> Result<(), Refusal> {
        self.bot_members(claims, conversation, Vec::new(), BotCheck::Press).await.map(drop)
    }

    /// Returns the payment once its seller has responded, or after the timeout.
    async fn ask_seller(
        &self,
        claims: &Claims,
        (conversation, client_id): (&str, &str),
        bot: &Bot,
        mut payment: Payment,
    ) -> Result<Payment, Refusal> {
        let update = BotUpdateRow {
            kind: BotUpdateKind::Checkout.into(),
            conversation: conversation.to_owned(),
            user: payment.payer.clone(),
            about_seq: payment.seq,
            payment: payment.id.clone(),
            ..BotUpdateRow::default()
        };
        self.queue_update(&claims.app, bot, update, client_id).await?;
        let (deadline, mut polls) = (Instant::now() + CONFIRM_TIMEOUT, 0);
        while payment.status() == PaymentStatus::Unconfirmed && Instant::now() < deadline {
            sleep(CONFIRM_POLL.ceiling(polls)).await;
            polls += 1;
            payment = self.find_payment(claims, conversation, &payment.id).await?;
        }
        Ok(payment)
    }

    /// Reads a payment, whoever the caller is.
    pub(crate) async fn find_payment(&self, claims: &Claims, conversation: &str, id: &str) -> Result<Payment, Refusal> {
        let seq = payment::PaymentId::parse(id)?.seq;
        let request = FindPaymentRequest { conversation: conversation.to_owned(), payment: id.to_owned(), seq };
        self.query::<Find>(claims, conversation, &request).await
    }

    /// Accepts or refuses a checkout as its seller.
    pub async fn confirm_checkout(&self, claims: &Claims, request: ConfirmCheckoutRequest) -> Result<Payment, Refusal> {
        let ConfirmCheckoutRequest { conversation, payment, refusal } = request;
        let id = conversation_id(&conversation)?;
        self.check_labels(claims, &[("refusal", &refusal)])?;
        if self.bot_of(claims).is_ok() {
            let found = self.find_payment(claims, &conversation, &payment).await?;
            match found.status() {
                // This also checks that the invoice still exists. A seller can refuse after deleting it.
                PaymentStatus::Unconfirmed if refusal.is_empty() => {
                    Box::pin(self.bot_message(claims, &conversation, found.seq)).await?;
                }
                PaymentStatus::Unconfirmed => self.check_voice(claims, &conversation).await?,
                _ => {}
            }
        }
        let step = Step::Confirm(ConfirmPayment { payment: payment.clone(), refusal });
        self.propose(&claims.app, &id, &payment::change(&claims.app, &id, Some(actor(claims)), step)).await?;
        self.find_payment(claims, &conversation, &payment).await
    }

    /// Applies a provider's callback. Returns whether it is a repeat.
    pub async fn settle_payment(&self, app: &str, callback: Callback<'_>) -> Result<bool, Refusal> {
        // The same for an unknown app, so that strangers learn nothing.
        let unsigned =
            || Reason::Unauthenticated.with("the signature is not the provider's, or its timestamp is not current");
        let app = AppId::new(app).map_err(|_| unsigned())?;
        self.cluster.keys().check_not_paused(app.as_str())?;
        let (integrations, now_ms) = (self.cluster.integrations(&app), self.cluster.host().wall_ms());
        if !integrations.payment_provider.as_ref().is_some_and(|provider| callback.is_signed_by(provider, now_ms)) {
            return Err(unsigned());
        }
        let Report { r#type, conversation, payment, amount, currency, charge } = serde_json::from_slice(callback.body)
            .map_err(|error| Reason::Malformed.with(format!("{:.200}", error.to_string())))?;
        let step =
            Step::Settle(SettlePayment { payment, refund: r#type == ReportType::Refunded, amount, currency, charge });
        let made = payment::change(&app, &conversation_id(&conversation)?, None, step);
        match self.submit(&app, &conversation, &made).await?.into_result() {
            Ok(outcome) => Ok(outcome == Outcome::Done),
            Err(refusal) if refusal.reason == Reason::UnknownConversation.code() => Err(Reason::UnknownPayment.into()),
            Err(refusal) => Err(refusal),
        }
    }
}
