//! Jobs from several threads: none is lost, none runs twice, and those of one sender keep their order.

use super::*;

#[test]
fn loom_of_two_callers_one_gets_the_state_and_both_jobs_run() {
    loom::model(|| {
        let actor = Actor::new();
        let other = spawn(&actor, |actor| actor.push(1));
        actor.push(2);
        other.join().unwrap();
        assert_eq!(sorted(actor.ran()), [1, 2]);
    });
}

#[test]
fn loom_three_callers_lose_nothing_on_any_path() {
    three_threads(|| {
        let actor = Actor::new();
        let one = spawn(&actor, |actor| actor.call(1));
        let two = spawn(&actor, |actor| actor.push(2));
        actor.call(3);
        one.join().unwrap();
        two.join().unwrap();
        assert_eq!(sorted(actor.ran()), [1, 2, 3]);
    });
}

#[test]
fn loom_a_job_pushed_while_the_state_is_restored_runs() {
    with_busy_actor(ROOMY, |actor, state| {
        let other = spawn(&actor, |actor| actor.push(2));
        actor.run_here(state, 1);
        other.join().unwrap();
        assert_eq!(actor.ran(), [1, 2]);
    });
}

#[test]
fn loom_a_job_pushed_while_the_task_looks_for_work_runs() {
    with_busy_actor(ROOMY, |actor, state| {
        let other = spawn(&actor, |actor| {
            actor.push(1);
            actor.push(2);
        });
        actor.work(state);
        other.join().unwrap();
        assert_eq!(actor.ran(), [1, 2]);
    });
}

#[test]
fn loom_jobs_of_one_sender_run_in_order_whatever_path_others_take() {
    loom::model(|| {
        let actor = Actor::new();
        let other = spawn(&actor, |actor| actor.call(10));
        actor.push(1);
        actor.call(2);
        actor.push(3);
        other.join().unwrap();
        let ran = actor.ran();
        assert_eq!(ran.iter().copied().filter(|job| *job < 10).collect::<Vec<_>>(), [1, 2, 3], "{ran:?}");
        assert_eq!(ran.len(), 4);
    });
}

#[test]
fn loom_no_message_is_lost_or_runs_twice() {
    loom::model(|| {
        let actor = Actor::new();
        let sender = spawn(&actor, |actor| {
            actor.send(1);
            actor.send(2);
        });
        actor.send(3);
        sender.join().unwrap();
        let ran = actor.ran();
        assert!(ran.iter().position(|job| *job == 1) < ran.iter().position(|job| *job == 2));
        assert_eq!(sorted(ran), [1, 2, 3]);
    });
}
