//! Executes `Output::Unit`. Each call to the service manager runs on its own task, with a timeout.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use sansio::edge::{Input, UnitAnswer, UnitCall, UnitError, UnitId};
use tokio::sync::mpsc;

/// Makes one call to the service manager. It needs no timeout of its own, because the driver drops
/// the future when the call's timeout expires.
pub type UnitHandler =
    Arc<dyn Fn(UnitCall) -> Pin<Box<dyn Future<Output = UnitAnswer> + Send>> + Send + Sync>;

/// Starts a call. Its answer arrives in the inbox.
pub(crate) fn start_call<R: Send + 'static>(
    handler: Option<&UnitHandler>,
    id: UnitId,
    call: UnitCall,
    inbox: mpsc::UnboundedSender<Input<R>>,
) {
    let timeout = Duration::from_millis(call.timeout_ms);
    let Some(answer) = handler.map(|handler| handler(call)) else {
        let why = "this daemon has no connection to a service manager".to_owned();
        let answer = UnitAnswer::Refused(UnitError::Unreachable(why));
        let _ = inbox.send(Input::Unit { id, answer });
        return;
    };
    tokio::spawn(async move {
        let answer = tokio::time::timeout(timeout, answer).await;
        let answer = answer.unwrap_or(UnitAnswer::Refused(UnitError::Timeout));
        // This fails only while the daemon exits.
        let _ = inbox.send(Input::Unit { id, answer });
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(timeout_ms: u64) -> UnitCall {
        UnitCall { unit: "x.service".into(), verb: sansio::edge::UnitVerb::Status, timeout_ms }
    }

    async fn answer(units: Option<UnitHandler>) -> Input<()> {
        let (inbox, mut answers) = mpsc::unbounded_channel();
        start_call(units.as_ref(), UnitId(3), call(20), inbox);
        answers.recv().await.expect("an answer")
    }

    #[tokio::test]
    async fn every_question_is_answered() {
        let hangs: UnitHandler = Arc::new(|_| Box::pin(std::future::pending()));
        let refused = UnitAnswer::Refused(UnitError::Timeout);
        assert_eq!(answer(Some(hangs)).await, Input::Unit { id: UnitId(3), answer: refused });
        let accepts: UnitHandler = Arc::new(|_| Box::pin(std::future::ready(UnitAnswer::Accepted)));
        let accepted = UnitAnswer::Accepted;
        assert_eq!(answer(Some(accepts)).await, Input::Unit { id: UnitId(3), answer: accepted });
        let without_handler = answer(None).await;
        assert!(
            matches!(
                without_handler,
                Input::Unit { answer: UnitAnswer::Refused(UnitError::Unreachable(_)), .. }
            ),
            "{without_handler:?}"
        );
    }
}
