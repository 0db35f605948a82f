//! Jobs that wait for room in the mailbox, or leave it without running.

use super::*;

#[test]
fn loom_a_job_that_waits_for_room_is_told_when_there_is_some() {
    with_busy_actor(1, |actor, state| {
        actor.push(1);
        let other = spawn(&actor, |actor| {
            let (woken, waker) = waker();
            let Some(ticket) = actor.push(2) else { return };
            if actor.mailbox.poll_admitted(ticket, &waker).is_pending() {
                woken.wait();
                assert!(actor.mailbox.poll_admitted(ticket, &waker).is_ready());
            }
        });
        actor.work(state);
        other.join().unwrap();
        assert_eq!(actor.ran(), [1, 2]);
    });
}

#[test]
fn loom_room_that_a_withdrawn_job_leaves_is_passed_on() {
    with_busy_actor(1, |actor, state| {
        let first = actor.push(1).unwrap();
        let second = actor.push(2).unwrap();
        let other = spawn(&actor, move |actor| {
            let (woken, waker) = waker();
            if actor.mailbox.poll_admitted(second, &waker).is_pending() {
                woken.wait();
            }
        });
        assert_eq!(actor.mailbox.withdraw(first), Some(1));
        other.join().unwrap();
        actor.work(state);
        assert_eq!(actor.ran(), [2]);
    });
}

#[test]
fn loom_a_sender_waiting_for_mailbox_room_wakes_when_the_actor_ends() {
    with_busy_actor(1, |actor, state| {
        actor.push(1);
        let ticket = actor.push(2).unwrap();
        let other = spawn(&actor, move |actor| {
            let (woken, waker) = waker();
            if actor.mailbox.poll_admitted(ticket, &waker).is_pending() {
                woken.wait();
            }
        });
        actor.end(state);
        other.join().unwrap();
        assert_eq!(actor.ran_and_refused().1, [1, 2]);
    });
}

#[test]
fn loom_a_withdrawn_job_has_not_run_and_one_that_ran_cannot_be_withdrawn() {
    with_busy_actor(ROOMY, |actor, state| {
        let ticket = actor.push(1).unwrap();
        actor.push(2);
        let other = spawn(&actor, move |actor| actor.mailbox.withdraw(ticket));
        actor.work(state);
        match other.join().unwrap() {
            Some(1) => assert_eq!(actor.ran(), [2]),
            None => assert_eq!(actor.ran(), [1, 2]),
            Some(_) => panic!("another job was withdrawn"),
        }
    });
}

#[test]
fn loom_a_job_that_makes_room_has_not_run() {
    with_busy_actor(ROOMY, |actor, state| {
        actor.push(1);
        actor.push(2);
        let other = spawn(&actor, |actor| actor.refused.lock().unwrap().extend(actor.mailbox.displace()));
        actor.work(state);
        other.join().unwrap();
        let refused = actor.refused.lock().unwrap().clone();
        assert_eq!(sorted([actor.ran(), refused].concat()), [1, 2]);
    });
}
