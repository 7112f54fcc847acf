//! Who may call a method of `Admin`: the cluster's operator, or the admin of an app
//! (docs/operations/tenants.md, "Levels").

use stentor_api::{Cluster, bearer, caller};
use stentor_proto::{reason::Reason, v1::Refusal};
use stentor_transport::{
    for_app::{ForApp, OPERATOR_APP},
    token::Claims,
};
use tonic::{Status, metadata::MetadataMap};

use super::{Api, because, refused};

/// The least privileged caller of a method while apps are isolated. Without that safeguard, any admin may call all methods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Level {
    /// The method concerns the cluster or several apps.
    Operator,
    /// The method reads and changes nothing outside the caller's app.
    AppAdmin,
}

/// Refuses something that is reserved for the operator.
pub(super) fn operator_only(what: &str) -> Refusal {
    Reason::OperatorOnly.with(format!("only the cluster's operator may {what}"))
}

impl Api {
    /// The claims of an admin who may call a method of this level.
    pub(super) async fn admin(&self, metadata: &MetadataMap, level: Level, method: &str) -> Result<Claims, Status> {
        let claims = caller(self, metadata).await?.claims;
        if !claims.admin {
            return Err(because(Reason::AdminOnly));
        }
        if level == Level::Operator && self.is_confined(metadata) {
            return Err(refused(operator_only(&format!("call Admin/{method}, since this cluster isolates its apps"))));
        }
        Ok(claims)
    }

    /// Whether an authenticated call's token is the operator's, whichever app the call acts on.
    pub(super) fn is_operator(&self, metadata: &MetadataMap) -> bool {
        let token = bearer(metadata).and_then(|bearer| ForApp::split(bearer).ok());
        token.and_then(|(token, _)| self.verify_token(token).ok()).is_some_and(|own| {
            let has_operator_key = self.node.operator_keys.lock().iter().any(|key| own.is_signed_by(key));
            has_operator_key && own.admin && own.app.as_str() == OPERATOR_APP
        })
    }

    /// Whether the caller must stay inside the app.
    pub(super) fn is_confined(&self, metadata: &MetadataMap) -> bool {
        self.safeguards().isolate_apps && !self.is_operator(metadata)
    }

    /// In a cluster without an operator, every admin has that part.
    pub(super) fn may_set_limits(&self, metadata: &MetadataMap) -> bool {
        !(self.node.config.has_operator() || self.safeguards().isolate_apps) || self.is_operator(metadata)
    }
}
