//! Calls that go on when their callers are dropped: whoever polls beside a timer that is shorter than a round trip would never
//! see an answer.

use std::{sync::Mutex, time::Duration};

use ottla_base::{
    env::{Env, until},
    types::Mono,
};
use tokio::sync::oneshot;

use crate::{ClientError, NO_PANIC};

/// The answer to a call in a task of its own.
pub(crate) type Soon<T> = oneshot::Receiver<Result<T, ClientError>>;

/// Begins a call, which ends early if nobody waits for its answer any more.
pub(crate) fn soon<E: Env, T: Send + 'static>(
    env: &E,
    name: &'static str,
    call: impl Future<Output = Result<T, ClientError>> + Send + 'static,
) -> Soon<T> {
    let (mut sender, answer) = oneshot::channel();
    env.spawn(name, async move {
        if let Some(answered) = until(sender.closed(), call).await {
            // If nobody wants it any more, it is dropped.
            let _ = sender.send(answered);
        }
    });
    answer
}

/// Waits for the answer.
pub(crate) async fn answer<T>(soon: &mut Soon<T>) -> Result<T, ClientError> {
    soon.await.unwrap_or(Err(ClientError::Disconnected))
}

/// An answer that nobody has taken is of use for so long.
const LEFT_FOR: Duration = Duration::from_secs(5);

/// Questions whose callers were dropped before the answer came: whoever asks the same takes it.
pub(crate) struct Left<Q, A>(Mutex<Vec<Question<Q, A>>>);

struct Question<Q, A> {
    question: Q,
    asked_at: Mono,
    answer: Soon<A>,
}

impl<Q, A> Default for Left<Q, A> {
    fn default() -> Left<Q, A> {
        Left(Mutex::default())
    }
}

impl<Q: PartialEq, A: Send + 'static> Left<Q, A> {
    /// Asks by `call`, unless a caller that was dropped has left the same question.
    pub(crate) async fn ask<E: Env, F>(
        &self,
        env: &E,
        question: Q,
        call: impl FnOnce() -> F,
    ) -> Result<A, ClientError>
    where
        F: Future<Output = Result<A, ClientError>> + Send + 'static,
    {
        let new =
            |question| Question { question, asked_at: env.now(), answer: soon(env, "client-ask", call()) };
        let question = self.take(question, env.now()).unwrap_or_else(new);
        let mut asked = Asked { left: self, question: Some(question) };
        let answered = answer(&mut asked.question.as_mut().expect("it was just put there").answer).await;
        asked.question = None;
        answered
    }

    /// Forgets all questions: the answers have changed.
    pub(crate) fn forget(&self) {
        self.0.lock().expect(NO_PANIC).clear();
    }

    /// Takes up a question that was left, or gives the new one back.
    fn take(&self, question: Q, now: Mono) -> Result<Question<Q, A>, Q> {
        let mut left = self.0.lock().expect(NO_PANIC);
        left.retain(|left| now.since(left.asked_at) < LEFT_FOR);
        let same = left.iter().position(|left| left.question == question);
        same.map(|at| left.swap_remove(at)).ok_or(question)
    }
}

/// A question whose caller waits.
struct Asked<'a, Q, A> {
    left: &'a Left<Q, A>,
    question: Option<Question<Q, A>>,
}

impl<Q, A> Drop for Asked<'_, Q, A> {
    fn drop(&mut self) {
        self.left.0.lock().expect(NO_PANIC).extend(self.question.take());
    }
}
