//! Service discovery (XEP-0030), entity capabilities (XEP-0115) and ping (XEP-0199).

use std::sync::Arc;

use crate::{
    dispatch::{Iq, IqResult},
    error::StanzaError,
    session::Session,
};

pub(crate) async fn iq(_: &Arc<Session>, _: &Iq<'_>) -> IqResult {
    Err(StanzaError::unsupported())
}
