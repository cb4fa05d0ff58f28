//! A pause between two operations that block the executor.

use core::future::poll_fn;
use core::task::Poll;

/// Waits until the other tasks that are ready have run. It yields twice, because some executors
/// begin a round with the task that was woken last. Cancel-safe.
#[doc(hidden)]
pub fn let_others_run() -> impl Future<Output = ()> {
    let mut rounds = 2_u8;
    poll_fn(move |context| {
        if rounds == 0 {
            return Poll::Ready(());
        }
        rounds -= 1;
        context.waker().wake_by_ref();
        Poll::Pending
    })
}
