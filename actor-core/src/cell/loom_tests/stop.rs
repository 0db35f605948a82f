//! Stops and panics: the actor ends once, and each job runs or is refused.

use super::*;

#[test]
fn loom_a_job_that_races_with_a_stop_runs_or_is_refused() {
    three_threads(|| {
        let actor = Actor::new();
        let stopping = spawn(&actor, Actor::stop);
        let calling = spawn(&actor, |actor| actor.call(1));
        actor.push(2);
        stopping.join().unwrap();
        calling.join().unwrap();
        let (ran, refused) = actor.ran_and_refused();
        assert_eq!(sorted([ran, refused].concat()), [1, 2]);
    });
}

#[test]
fn loom_an_actor_that_is_stopped_twice_ends_once() {
    three_threads(|| {
        let actor = Actor::new();
        let one = spawn(&actor, Actor::stop);
        let two = spawn(&actor, Actor::stop);
        actor.call(1);
        one.join().unwrap();
        two.join().unwrap();
        let (ran, refused) = actor.ran_and_refused();
        assert_eq!([ran, refused].concat(), [1]);
    });
}

#[test]
fn loom_a_job_that_races_with_the_end_of_a_panicked_actor_is_refused() {
    with_busy_actor(ROOMY, |actor, state| {
        let other = spawn(&actor, |actor| {
            actor.push(1);
            actor.call(2);
        });
        actor.end(state);
        other.join().unwrap();
        let (ran, refused) = actor.ran_and_refused();
        assert!(ran.is_empty());
        assert_eq!(refused, [1, 2]);
        assert!(actor.mailbox.has_ended());
    });
}

/// The inline path: a caller that runs a call itself has the state, and must end the actor when the call panics.
#[test]
fn loom_a_panic_on_a_callers_thread_that_races_with_a_stop_and_a_call_ends_the_actor_once() {
    three_threads(|| {
        let actor = Actor::new();
        let stopping = spawn(&actor, |actor| {
            if let Some(state) = actor.mailbox.stop(Stop::Now) {
                actor.end(state);
            }
        });
        let calling = spawn(&actor, |actor| actor.call(1));
        if let Some((state, _)) = actor.mailbox.take(0, LIMIT) {
            actor.end(state);
        } else {
            actor.stop();
        }
        stopping.join().unwrap();
        calling.join().unwrap();
        let (ran, refused) = actor.ran_and_refused();
        assert_eq!([ran, refused].concat(), [1]);
        assert!(actor.mailbox.has_ended());
    });
}

#[test]
fn loom_a_running_method_is_notified_of_an_urgent_stop() {
    with_busy_actor(ROOMY, |actor, state| {
        let other = spawn(&actor, |actor| assert!(actor.mailbox.stop(Stop::Now).is_none()));
        let (woken, waker) = waker();
        if !actor.mailbox.poll_stop_now(&waker) {
            woken.wait();
            assert!(actor.mailbox.poll_stop_now(&waker));
        }
        other.join().unwrap();
        actor.work(state);
        assert!(actor.ran_and_refused().0.is_empty());
    });
}

#[test]
fn loom_messages_that_are_taken_together_run_in_order_or_are_refused() {
    loom::model(|| {
        let actor = Actor::new();
        let Some(state) = actor.mailbox.take_for_later() else { panic!("it is idle") };
        (1..=3).for_each(|job| actor.send(job));
        let stopper = spawn(&actor, Actor::stop);
        actor.work_through(state);
        stopper.join().unwrap();
        let (ran, refused) = actor.ran_and_refused();
        assert_eq!([ran, refused].concat(), [1, 2, 3]);
    });
}
