//! File upload (XEP-0363).

use std::sync::Arc;

use crate::{
    dispatch::{Iq, IqResult},
    error::StanzaError,
    session::Session,
};

pub(crate) async fn iq(_: &Arc<Session>, _: &Iq<'_>) -> IqResult {
    Err(StanzaError::unsupported())
}
